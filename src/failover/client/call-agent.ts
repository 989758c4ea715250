// Sends requests to the agents' API, and turns their refusals into errors.
import type { OperationRequestBody } from "../../core/api/operations.ts";
import { agentStatusSchema } from "../../core/api/agent.ts";
import { isAgentTooOld, TOO_OLD, TOO_OLD_REMEDY } from "../../core/api/oldest-release.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { type ExitCode, externalCode, OutlastError } from "../../core/outcome.ts";
import { dataSites, type Plan, PORTS, type Site } from "../../core/plan/plan.ts";
import { requireAddress } from "../../core/plan/site-address.ts";
import { componentUrl } from "../../platform/certificates/tls-identity.ts";
import type { JsonResponse } from "../../platform/protocols/http/client.ts";
import type {
  LossReviewRequest,
  StoreRebuildRequest,
  WorkflowRequestBody,
} from "../../core/api/agent-workflows.ts";
import { type LinkDelay, linkTimeoutMs } from "../../core/failover/link-timings.ts";
import { abortAfter } from "../../platform/runtime/clock.ts";
import { currentHost } from "../host.ts";

const CALL_TIMEOUT_MS = 5_000;
/** How long a command waits for any agent to report on a request that one has accepted. */
export const SILENCE_MAX_MS = 120_000;

export const agentClientError = (
  code: ErrorCode,
  what: string,
  where: string,
  remedy: string,
  exitCode: ExitCode,
): OutlastError =>
  new OutlastError({ code, definite: exitCode === 4 || exitCode === 2, what, where, next: remedy }, exitCode);

/** Throws ADDRESS_MISSING (exit 2). */
export const agentUrl = ({ name, address }: Site): string =>
  componentUrl(requireAddress(address, `site ${name}`), PORTS.agent);

/** Returns the agents to try, in order. A witness is included only if `viaSite` names it, and then refuses the request. */
export function agentsToContact(
  plan: Plan,
  viaSite: string | undefined,
  preferredSite: string | undefined,
): [string, string][] {
  const sites = viaSite === undefined ? dataSites(plan) : plan.sites.filter(({ name }) => name === viaSite);
  const rank = (name: string) => (name === preferredSite ? 0 : 1);
  return sites.toSorted((a, b) => rank(a.name) - rank(b.name)).map((site) => [site.name, agentUrl(site)]);
}

interface AgentRequest extends LinkDelay {
  readonly token: string | null;
  /** Absent: a GET request. */
  readonly payload?:
    | WorkflowRequestBody
    | StoreRebuildRequest
    | OperationRequestBody
    | LossReviewRequest
    | { readonly text: string };
}

/** Returns null if the agent does not respond. */
export async function callAgent(
  baseUrl: string,
  path: string,
  signal: AbortSignal,
  request?: AgentRequest,
  timeoutMs = CALL_TIMEOUT_MS,
): Promise<JsonResponse | null> {
  const timeoutSignal = AbortSignal.any([signal, abortAfter(timeoutMs)]);
  try {
    return request === undefined
      ? await currentHost().requestJson(baseUrl + path, timeoutSignal)
      : await currentHost().requestJson(
          baseUrl + path,
          timeoutSignal,
          request.payload,
          request.token === null ? {} : { authorization: `Bearer ${request.token}` },
        );
    // oxlint-disable-next-line outlast/no-discarded-error -- The next agent may respond, and the caller reports it if none does.
  } catch {
    return null;
  }
}

export const outcomeUnknownError = (what: string, where: string): OutlastError =>
  agentClientError(
    "OUTCOME_UNKNOWN",
    what,
    where,
    "the command may have taken effect, or may still do so: see 'outlast status' and 'outlast history' before you repeat it",
    5,
  );

/** The agents of release 0.1.0 report a write that the store has not confirmed as a refusal, in these words. */
const UNCONFIRMED_WRITE =
  /, or the consensus store did not answer|^the cancellation was not confirmed|^the consensus store did not answer: run/;

/**
 * Sends a request that changes something. Returns null if it was certainly not sent, because the agent does not respond.
 * Once it may have arrived, only the agent's answer shows that nothing happened, so without one this throws
 * OUTCOME_UNKNOWN (exit 5), and the request must not go to another agent. Throws AGENT_TOO_OLD (exit 4).
 */
export async function sendChange(
  [site, baseUrl]: readonly [string, string],
  path: string,
  request: AgentRequest,
  signal: AbortSignal,
): Promise<JsonResponse | null> {
  const probe = await callAgent(baseUrl, AGENT_ROUTES.status.path, signal);
  if (probe === null) return null;
  const status = agentStatusSchema.safeParse(probe.body).data;
  if (status !== undefined && isAgentTooOld(status))
    throw agentClientError(
      "AGENT_TOO_OLD",
      `the agent of ${site} ${TOO_OLD}; nothing was changed`,
      `agent of ${site}`,
      `${TOO_OLD_REMEDY}, or choose another agent with --via`,
      4,
    );
  const response = await callAgent(
    baseUrl,
    path,
    signal,
    request,
    linkTimeoutMs(CALL_TIMEOUT_MS, "command", request),
  );
  if (response === null && signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted after the request was sent",
      `agent of ${site}`,
      "see 'outlast status' and 'outlast history' for the outcome",
      130,
    );
  if (response === null)
    throw outcomeUnknownError("the request was sent, but the agent did not respond", `agent of ${site}`);
  const { error = "", message = error } = (response.body ?? {}) as { error?: string; message?: string };
  if (response.status >= 500 || UNCONFIRMED_WRITE.test(error))
    throw outcomeUnknownError(message || `the agent returned HTTP ${response.status}`, `agent of ${site}`);
  return response;
}

/** Builds a refusal (exit 4). If the certificate is insufficient, the agent's error code says what it lacks. */
export function agentRefusalError(
  site: string,
  { status, body }: JsonResponse,
  defaultCode: ErrorCode,
): OutlastError {
  const { error = `the agent returned HTTP ${status}`, code } = body as { error?: string; code?: string };
  return status === 403 && code !== undefined
    ? agentClientError(
        externalCode(code),
        error,
        `agent of ${site}`,
        "'outlast certificates list' shows each user's roles",
        4,
      )
    : agentClientError(defaultCode, error, `agent of ${site}`, "see 'outlast status'", 4);
}

/** Any agent can accept a request, so the next one is asked if one is down, has another token or lacks the route, as 0.1.0 may. Returns the answer's body, and throws like `sendChange`. */
export async function submitToAnyAgent(
  agents: readonly (readonly [string, string])[],
  path: string,
  request: AgentRequest,
  refusalCode: ErrorCode,
  signal: AbortSignal,
): Promise<unknown> {
  const outdatedSites: string[] = [];
  const failureMessages: string[] = [];
  const sitesRejectingToken: string[] = [];
  for (const [site, baseUrl] of agents) {
    const response = await sendChange([site, baseUrl], path, request, signal);
    if (response?.status === 202) return response.body;
    if (response === null) failureMessages.push(`${site} does not respond`);
    else if (response.status === 401) sitesRejectingToken.push(site);
    else if (response.status === 404) outdatedSites.push(site);
    else throw agentRefusalError(site, response, refusalCode);
  }
  if (outdatedSites.length > 0)
    throw agentClientError(
      "AGENT_TOO_OLD",
      `the agent of ${outdatedSites.join(", ")} is too old for this command`,
      `agents of ${outdatedSites.join(", ")}`,
      "upgrade Outlast on every site",
      4,
    );
  if (sitesRejectingToken.length > 0)
    throw agentClientError(
      "TOKEN_UNKNOWN",
      ["every agent that responded rejected the token", ...failureMessages].join("; "),
      `agents of ${sitesRejectingToken.join(", ")}`,
      "use the file 'token' in the data directory of one of these agents, or the --token-file that they were started with",
      2,
    );
  throw agentClientError(
    "NO_AGENT_ANSWERS",
    "no agent responds",
    failureMessages.join("; "),
    "check that an agent is running and reachable",
    3,
  );
}

/** The agents that a request may go to, with what authorises it and what the history records about it. */
export interface AgentSession extends LinkDelay {
  /** Each site with the base URL of its agent, in the order in which they are tried. */
  readonly agents: readonly (readonly [string, string])[];
  /** Also those that `--via` leaves out, which may be unreachable from here. */
  readonly allAgents: readonly (readonly [string, string])[];
  /** Kubernetes starts the application, after the agents have finished. */
  readonly hasClaims?: boolean;
  readonly token: string | null;
  readonly requester: { readonly by: string; readonly reason?: string };
  readonly signal: AbortSignal;
  /** Receives each step's result as it arrives. */
  readonly print: (line: string) => void;
}

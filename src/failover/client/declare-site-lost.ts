// Implements `--lost`, with which an operator declares one of two sites (ADR 7) or a majority (ADR 72) to be down. A
// surviving site rebuilds the consensus store from its copy, after which a failover can run.
import {
  type AgentStatus,
  agentSiteReportSchema,
  agentStatusSchema,
  reportedEpochOf,
  reportedProblemOf,
} from "../../core/api/agent.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { agentClientError, agentRefusalError, type AgentSession, callAgent } from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import {
  type StoreRebuildRequest,
  type StoreRebuildResponse,
  storeRebuildResponseSchema,
} from "../../core/api/agent-workflows.ts";

const POLL_MS = 200;
const RECOVERY_TIMEOUT_MS = 60_000;
const FAILOVER_WAIT_MS = 15_000;
const FAILOVER_IN_PROGRESS = "a failover is in progress";

type Session = Pick<AgentSession, "token" | "signal" | "print">;

/** Throws OutlastError for a refusal (exit 4) or no response (exit 3). */
export async function requestStoreRebuild(
  { token, signal }: Session,
  [site, baseUrl]: readonly [string, string],
  request: StoreRebuildRequest,
): Promise<StoreRebuildResponse> {
  const response = await callAgent(baseUrl, AGENT_ROUTES.rebuildStore.path, signal, {
    token,
    payload: request,
  });
  if (response === null)
    throw agentClientError(
      "NO_AGENT_ANSWERS",
      "the agent does not respond",
      site,
      "check that the agent is running, and run the command again",
      3,
    );
  if (response.status === 400 && Array.isArray(request.lost))
    throw agentClientError(
      "AGENT_TOO_OLD",
      `the agent of ${site} is too old to force a recovery`,
      `agent of ${site}`,
      "upgrade Outlast on the surviving sites, and restart their agents",
      4,
    );
  if (response.status >= 500)
    throw agentClientError(
      "STORE_NOT_FOUNDED",
      `the agent failed: ${(response.body as { message?: string } | null)?.message ?? `HTTP ${response.status}`}`,
      `agent of ${site}`,
      "check the disk of the agent's data directory, and run the command again",
      3,
    );
  if (response.status !== 202) throw agentRefusalError(site, response, "STORE_NOT_FOUNDED");
  return storeRebuildResponseSchema.parse(response.body);
}

/**
 * Returns true if the surviving site serves without a further failover, as when it was the primary. Throws like
 * `requestStoreRebuild`, and for an unknown outcome (exit 5).
 */
export async function declareSitesLost(
  session: Session,
  survivorAgent: readonly [string, string],
  request: StoreRebuildRequest,
): Promise<boolean> {
  const { signal, print } = session;
  const [site, baseUrl] = survivorAgent;
  const { generation, what } = await requestStoreRebuild(session, survivorAgent, request);
  print(`${site}: ${what}`);

  const startedAtMs = clock.nowMs();
  let deadlineMs = startedAtMs + RECOVERY_TIMEOUT_MS;
  let lastPosition: number | null = null;
  let waitReason = "the agent does not respond";
  while (clock.nowMs() < deadlineMs && !signal.aborted) {
    const statusResponse = await callAgent(baseUrl, AGENT_ROUTES.status.path, signal);
    const status = statusResponse?.status === 200 ? agentStatusSchema.parse(statusResponse.body) : null;
    // A restarted database replays from its last checkpoint, which may take long.
    const { role, position = null } = status?.recovery ?? {};
    if (role === "down" && position !== null && position > (lastPosition ?? position))
      deadlineMs = clock.nowMs() + RECOVERY_TIMEOUT_MS;
    lastPosition = position ?? lastPosition;
    const state = survivorState(status, site, generation);
    const survivor =
      state.kind === "serves" && Array.isArray(request.lost) ? await commitAbility(baseUrl, signal) : state;
    if (survivor.kind === "serves") print(`${site}: serving again`);
    if (survivor.kind !== "waits") return survivor.kind === "serves";
    // A failover that can finish by itself has done so by now. Any other must be continued by a requested failover. That of
    // a forced recovery has accepted the loss already, and is only slow.
    const isOverdue = typeof request.lost === "string" && clock.nowMs() - startedAtMs > FAILOVER_WAIT_MS;
    if (survivor.reason === FAILOVER_IN_PROGRESS && isOverdue) return false;
    waitReason = survivor.reason;
    await clock.sleep(POLL_MS, signal);
  }
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted; the agent goes on rebuilding the consensus store",
      site,
      "run the command again, because a failover may have to follow",
      130,
    );
  throw agentClientError("SITE_NOT_BACK", waitReason, site, "see 'outlast status' and the agent's log", 5);
}

type SurvivorState =
  | { readonly kind: "serves" | "standby" }
  /** The site is neither serving nor a standby yet. */
  | { readonly kind: "waits"; readonly reason: string };
const waiting = (waitReason: string): SurvivorState => ({ kind: "waits", reason: waitReason });

/** An open fence does not show that commits complete without the lost standbys. */
async function commitAbility(baseUrl: string, signal: AbortSignal): Promise<SurvivorState> {
  const report = agentSiteReportSchema.safeParse(
    (await callAgent(baseUrl, AGENT_ROUTES.ready.path, signal))?.body,
  ).data;
  return report?.ableToCommit === true
    ? { kind: "serves" }
    : waiting(report?.because ?? "the agent does not respond");
}

function survivorState(status: AgentStatus | null, site: string, generation: number): SurvivorState {
  const recovery = status?.recovery;
  if (recovery === undefined) return waiting("the agent does not respond");
  const { store, fenceOpenFor, distrust: distrustReason } = recovery;
  const epochStatus = reportedEpochOf(status);
  if (distrustReason !== null) return waiting(distrustReason);
  if ((store.generation ?? 1) < generation || store.readAgeMs === null || epochStatus === null)
    return waiting(reportedProblemOf(store) ?? "the agent has not read the new consensus store yet");
  if (epochStatus.phase !== "opened") return waiting(FAILOVER_IN_PROGRESS);
  if (epochStatus.primary !== site) return { kind: "standby" };
  return fenceOpenFor === null
    ? waiting(reportedProblemOf(recovery) ?? "the site is still fenced")
    : { kind: "serves" };
}

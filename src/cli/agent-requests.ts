// Shared by the commands that send a request to an agent: their options, and the plan, certificate and token that the
// request needs.
import { userInfo } from "node:os";
import { Command, Option } from "commander";
import type { OperationRequestBody } from "../core/api/operations.ts";
import { rejectUnknownSites } from "../core/plan/known-sites.ts";
import { dataSites, type Plan } from "../core/plan/plan.ts";
import {
  agentClientError,
  type AgentSession,
  agentsToContact,
  agentUrl,
} from "../failover/client/call-agent.ts";
import { requestAndFollowOperation } from "../failover/client/run-operation.ts";
import { requestAndFollowWorkflow } from "../failover/client/run-workflow.ts";
import { loadPlan } from "../plan/load.ts";
import { ownUserName } from "../platform/certificates/client-authorization.ts";
import { sharedAgentToken } from "../platform/certificates/join-token.ts";
import { type CertificatesOption, loadTlsIdentity } from "../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../platform/runtime/clock.ts";
import { errorMessage } from "../platform/runtime/error-message.ts";
import { readUserText } from "../platform/runtime/files/files.ts";
import { printLine } from "../platform/runtime/print.ts";
import { interruptSignal } from "../platform/runtime/process.ts";
import { certificatesOption, planOption, TOKEN_VARIABLE } from "./options/shared.ts";
import type { WorkflowRequestBody } from "../core/api/agent-workflows.ts";
import { planDelay } from "../core/failover/link-timings.ts";

export interface AgentCommandOptions extends CertificatesOption {
  readonly file: string;
  readonly via?: string;
  readonly tokenFile?: string;
  readonly by?: string;
  readonly reason?: string;
}

/** A command that talks to agents. */
export const agentCommand = (name: string, description: string): Command =>
  new Command(name)
    .description(description)
    .addOption(planOption("plan file with site addresses"))
    .addOption(
      new Option(
        "--token-file <path>",
        "file with an agent's token ('token' in its data directory); not needed with the join token or a user certificate",
      ).env(TOKEN_VARIABLE),
    )
    .addOption(certificatesOption())
    .option("--via <site>", "send the request to this site's agent only");

export const withRequesterOptions = (command: Command): Command =>
  command
    .option(
      "--by <name>",
      "operator name to record, in addition to the name in a user certificate (default: the current user)",
    )
    .option("--reason <text>", "reason to record in the history");

export const workflowCommand = (name: string, description: string): Command =>
  withRequesterOptions(agentCommand(name, description));

/**
 * Reads an agent's token, or returns null if a user certificate makes it unnecessary. Throws OutlastError (USAGE,
 * TOKEN_NOT_READ, exit 2).
 */
export async function readTokenFile(path: string | undefined): Promise<string | null> {
  if (path === undefined) {
    if (ownUserName() !== null) return null;
    const sharedToken = sharedAgentToken();
    if (sharedToken !== null) return sharedToken;
    throw agentClientError(
      "USAGE",
      "required option '--token-file <path>' not specified",
      "--token-file",
      `give an agent's token file, or set ${TOKEN_VARIABLE}; a user certificate needs no token`,
      2,
    );
  }
  try {
    return (await readUserText(path)).trim();
  } catch (cause) {
    throw agentClientError(
      "TOKEN_NOT_READ",
      `cannot read the token: ${errorMessage(cause)}`,
      `--token-file ${path}`,
      "use the file 'token' in an agent's data directory, or the --token-file that the agents were started with",
      2,
    );
  }
}

export const operatorName = (by: string | undefined): string => by ?? ownUserName() ?? userInfo().username;

/** `preferredSite` is the site whose agent is tried first. */
export async function openAgentSession(
  plan: Plan,
  { tokenFile, via, by, reason }: AgentCommandOptions,
  signal: AbortSignal,
  preferredSite?: string,
): Promise<AgentSession> {
  const token = await readTokenFile(tokenFile);
  const requester = { by: operatorName(by), ...(reason === undefined ? {} : { reason }) };
  const allAgents = dataSites(plan).flatMap((site) =>
    site.address == null ? [] : [[site.name, agentUrl(site)] as const],
  );
  return {
    agents: agentsToContact(plan, via, preferredSite),
    allAgents,
    ...planDelay(plan),
    hasClaims: plan.workload.program?.claims !== undefined,
    token,
    requester,
    signal,
    print: printLine,
  };
}

export async function runWorkflowRequest(
  options: AgentCommandOptions,
  request: Omit<WorkflowRequestBody, "by" | "reason">,
  preferredSite?: string,
): Promise<void> {
  const signal = interruptSignal();
  const plan = await loadPlan(options.file);
  rejectUnknownSites(plan, { "--via": options.via, "--to": request.to, site: request.site });
  await loadTlsIdentity(plan, options, null, clock);
  await requestAndFollowWorkflow(await openAgentSession(plan, options, signal, preferredSite), request);
}

/** Loads the plan and this user's certificate. Throws OutlastError (exit 2; exit 4 if the plan has no primary). */
export async function loadOperatedPlan(
  options: AgentCommandOptions,
  sites: Readonly<Record<string, string | undefined>> = {},
): Promise<Plan> {
  const plan = await loadPlan(options.file);
  rejectUnknownSites(plan, { "--via": options.via, ...sites });
  if (plan.strategy.kind === "distributed")
    throw agentClientError(
      "OPERATION_UNSUPPORTED",
      `this command needs a primary and standbys, and the plan's strategy is ${plan.strategy.kind}`,
      `plan ${plan.name}`,
      "restart the agents one at a time instead",
      4,
    );
  await loadTlsIdentity(plan, options, null, clock);
  return plan;
}

export async function openOperationSession(
  options: AgentCommandOptions,
  request: OperationRequestBody["request"],
): Promise<AgentSession> {
  const signal = interruptSignal();
  const plan = await loadOperatedPlan(options, {
    "--site": "site" in request ? request.site : undefined,
    "--to": "to" in request ? request.to : undefined,
  });
  return await openAgentSession(plan, options, signal);
}

export const runOperationRequest = async (
  options: AgentCommandOptions,
  request: OperationRequestBody["request"],
): Promise<void> => await requestAndFollowOperation(await openOperationSession(options, request), request);

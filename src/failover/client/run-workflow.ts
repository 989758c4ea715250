// Requests a workflow, such as a switchover, from an agent and follows it to its end.
import { isHandover } from "../state-machine/workflows/steps.ts";
import { hasUncleanHandover, UNSAVED_STATE } from "../state-machine/workflows/unclean-handover.ts";
import { agentStatusSchema } from "../../core/api/agent.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import {
  agentClientError,
  type AgentSession,
  callAgent,
  outcomeUnknownError,
  SILENCE_MAX_MS,
  submitToAnyAgent,
} from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import {
  workflowResponseSchema,
  type WorkflowResponse,
  type WorkflowRequestBody,
} from "../../core/api/agent-workflows.ts";
import { verifyClientPath, verifyNewPrimary } from "./verify-primary.ts";

const POLL_MS = 150;

/**
 * Warns of data that even a planned switchover leaves behind. The workflow itself handles agents that do not respond.
 */
async function warnOfUnreplicatedData(
  agents: readonly (readonly [string, string])[],
  signal: AbortSignal,
): Promise<void> {
  const responses = await Promise.all(
    agents.map(([, baseUrl]) => callAgent(baseUrl, AGENT_ROUTES.status.path, signal)),
  );
  for (const response of responses) {
    const status = agentStatusSchema.safeParse(response?.body);
    const unreplicated = status.data?.recovery?.leavesBehind ?? [];
    if (unreplicated.length > 0)
      printProgress(
        `warning: ${status.data?.site} has data that is not replicated to the next primary: ${unreplicated.join(", ")}`,
      );
    for (const { code, cause } of status.data?.recovery?.readiness?.problems ?? [])
      if (code === "SLOT_NOT_SYNCHRONISED") printProgress(`warning: ${status.data?.site}: ${cause}`);
  }
}

/**
 * Prints each step's result as it arrives. Throws OutlastError if another site became the primary or no client gets through (exit 1), the
 * token is unknown (exit 2), no agent responds (exit 3), the request is refused (exit 4), or the outcome or the application's state is unknown (exit 5).
 */
export async function requestAndFollowWorkflow(
  { agents, allAgents, hasClaims = false, token, requester, excessRoundTripMs, signal, print }: AgentSession,
  body: Omit<WorkflowRequestBody, "by" | "reason">,
): Promise<void> {
  const request = { token, excessRoundTripMs, payload: { ...body, ...requester } };
  if (isHandover(body.kind)) await warnOfUnreplicatedData(agents, signal);
  const started = workflowResponseSchema.parse(
    await submitToAnyAgent(agents, AGENT_ROUTES.startWorkflow.path, request, "WORKFLOW_REFUSED", signal),
  );
  let printedCount = 0;
  let lastResponseAtMs = clock.nowMs();
  let reportingUrl = agents[0]?.[1] ?? "";
  for (let current: WorkflowResponse = started; ; ) {
    for (const { what, by: performer } of current.proofs.slice(printedCount)) print(`${performer}: ${what}`);
    printedCount = current.proofs.length;
    if (current.ended === "done") {
      if ((body.to ?? started.from) === undefined && !isHandover(body.kind)) return;
      const primary = await verifyNewPrimary(reportingUrl, { to: body.to, from: started.from }, signal);
      await verifyClientPath({ agents, allAgents, hasClaims, signal }, primary);
      if (!hasUncleanHandover(current.proofs)) return;
      throw agentClientError(
        "SHUTDOWN_UNCONFIRMED",
        `the new primary serves, but ${UNSAVED_STATE}`,
        `site ${started.from ?? "of the old primary"}`,
        "check the application's data; member.log at the old primary says why its shutdown is unconfirmed",
        5,
      );
    }
    if (current.ended !== null && (current.hasPromoted === true || current.hasReleased === true))
      throw agentClientError(
        "SWITCHOVER_INCOMPLETE",
        current.endedBecause ?? current.ended,
        `step ${printedCount + 1}`,
        "remove the cause, then check 'outlast status'",
        1,
      );
    // A rebuild of the store cancels a workflow in a copy of its record, which may lack the last steps.
    if (current.ended === "cancelled" || (current.ended !== null && current.mayHaveChanged === true))
      throw outcomeUnknownError(current.endedBecause ?? current.ended, `step ${printedCount + 1}`);
    if (current.ended !== null)
      throw agentClientError(
        "WORKFLOW_REFUSED",
        current.endedBecause ?? current.ended,
        `step ${printedCount + 1}`,
        "see 'outlast status' and 'outlast history'",
        4,
      );
    if (clock.nowMs() - lastResponseAtMs > SILENCE_MAX_MS)
      throw outcomeUnknownError(`no agent reports on ${started.id} any more`, current.step ?? "");
    await clock.sleep(POLL_MS, signal);
    if (signal.aborted)
      throw agentClientError(
        "INTERRUPTED",
        `interrupted; the agents continue ${started.id}`,
        current.step ?? "",
        "see 'outlast status' and 'outlast history' for the outcome",
        130,
      );
    for (const [, baseUrl] of agents) {
      const response = await callAgent(
        baseUrl,
        AGENT_ROUTES.workflow.path.replace(":id", started.id),
        signal,
      );
      if (response?.status !== 200) continue;
      current = workflowResponseSchema.parse(response.body);
      reportingUrl = baseUrl;
      lastResponseAtMs = clock.nowMs();
      break;
    }
  }
}

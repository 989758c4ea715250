// Requests a routine operation from an agent and follows it. The agents carry it out, so it continues if this command is interrupted.
import {
  type OperationResponse,
  operationResponseSchema,
  type OperationRequestBody,
} from "../../core/api/operations.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import {
  agentClientError,
  type AgentSession,
  callAgent,
  submitToAnyAgent,
  outcomeUnknownError,
  SILENCE_MAX_MS,
} from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";

const POLL_MS = 200;

/** Returns as soon as an agent has accepted the request. Throws OutlastError (refused: exit 4; no agent answers: exit 3; unknown: exit 5). */
export async function submitOperation(
  { agents, token, requester, excessRoundTripMs, signal }: AgentSession,
  request: OperationRequestBody["request"],
): Promise<OperationResponse> {
  const body = { token, excessRoundTripMs, payload: { request, ...requester } };
  const response = await submitToAnyAgent(
    agents,
    AGENT_ROUTES.startOperation.path,
    body,
    "OPERATION_REFUSED",
    signal,
  );
  return operationResponseSchema.parse(response);
}

/** Prints each site's result as it comes. Throws OutlastError (exit 4: nothing was changed; exit 1: it failed midway; exit 5: unknown). */
export async function requestAndFollowOperation(
  session: AgentSession,
  request: OperationRequestBody["request"],
): Promise<void> {
  await followOperation(session, await submitOperation(session, request));
}

/** Throws like `requestAndFollowOperation`. */
export async function followOperation(
  { agents, signal, print }: AgentSession,
  operation: OperationResponse,
): Promise<void> {
  const path = AGENT_ROUTES.operation.path.replace(":id", operation.id);
  const remedy = "see 'outlast status' and 'outlast history'";
  let current: OperationResponse = operation;
  let lastResponseAtMs = clock.nowMs();
  while (current.ended === null) {
    await clock.sleep(POLL_MS, signal);
    if (signal.aborted)
      throw agentClientError(
        "INTERRUPTED",
        "the agents continue without this command",
        current.summary,
        remedy,
        130,
      );
    if (clock.nowMs() - lastResponseAtMs > SILENCE_MAX_MS)
      throw outcomeUnknownError("no agent reports on the operation any more", current.summary);
    for (const [, baseUrl] of agents) {
      const response = await callAgent(baseUrl, path, signal);
      if (response?.status !== 200) continue;
      const printedCount = current.proofs.length;
      current = operationResponseSchema.parse(response.body);
      for (const { what, by } of current.proofs.slice(printedCount)) print(`${by}: ${what}`);
      lastResponseAtMs = clock.nowMs();
      break;
    }
  }
  if (current.ended === "done") return;
  const what = current.endedBecause ?? current.ended;
  // A rebuild of the store cancels an operation in a copy of its record, which may lack the last steps.
  if (current.ended === "cancelled") throw outcomeUnknownError(what, current.summary);
  throw current.changed
    ? agentClientError("OPERATION_FAILED", what, current.summary, remedy, 1)
    : agentClientError(
        "OPERATION_REFUSED",
        what,
        current.summary,
        "remove the cause, and run the command again",
        4,
      );
}

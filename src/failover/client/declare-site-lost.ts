// Implements `--lost`, with which an operator declares one of two sites to be down. The surviving site rebuilds the
// consensus store from its copy (ADR 7), after which a normal failover can run.
import {
  type AgentStatus,
  agentStatusSchema,
  reportedEpochOf,
  reportedProblemOf,
} from "../../core/api/agent.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { agentClientError, agentRefusalError, type AgentSession, callAgent } from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { type StoreRebuildRequest, storeRebuildResponseSchema } from "../../core/api/agent-workflows.ts";

const POLL_MS = 200;
const RECOVERY_TIMEOUT_MS = 60_000;
const FAILOVER_WAIT_MS = 15_000;
const FAILOVER_IN_PROGRESS = "a failover is in progress";

/**
 * Returns true if the surviving site serves without a further failover, as when it was the primary. Throws OutlastError
 * for a refusal (exit 4), no response (exit 3) or an unknown outcome (exit 5).
 */
export async function declareSiteLost(
  { token, signal, print }: Pick<AgentSession, "token" | "signal" | "print">,
  [site, baseUrl]: readonly [string, string],
  request: StoreRebuildRequest,
): Promise<boolean> {
  const response = await callAgent(baseUrl, AGENT_ROUTES.rebuildStore.path, signal, {
    token,
    payload: request,
  });
  if (response === null)
    throw agentClientError(
      "NO_AGENT_ANSWERS",
      "the agent does not respond",
      site,
      "check that the agent is running",
      3,
    );
  if (response.status !== 202) throw agentRefusalError(site, response, "STORE_NOT_FOUNDED");
  const { generation, what } = storeRebuildResponseSchema.parse(response.body);
  print(`${site}: ${what}`);

  const startedAtMs = clock.nowMs();
  const deadlineMs = startedAtMs + RECOVERY_TIMEOUT_MS;
  let waitReason = "the agent does not respond";
  while (clock.nowMs() < deadlineMs && !signal.aborted) {
    const statusResponse = await callAgent(baseUrl, AGENT_ROUTES.status.path, signal);
    const status = statusResponse?.status === 200 ? agentStatusSchema.parse(statusResponse.body) : null;
    const survivor = survivorState(status, site, generation);
    if (survivor.kind === "serves") print(`${site}: serving again`);
    if (survivor.kind !== "waits") return survivor.kind === "serves";
    // A failover that can finish by itself has done so by now. Any other must be continued by a requested failover.
    if (survivor.reason === FAILOVER_IN_PROGRESS && clock.nowMs() - startedAtMs > FAILOVER_WAIT_MS)
      return false;
    waitReason = survivor.reason;
    await clock.sleep(POLL_MS, signal);
  }
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted; the agent continues the recovery",
      site,
      "see 'outlast status'",
      130,
    );
  throw agentClientError("SITE_NOT_BACK", waitReason, site, "see 'outlast status' and the agent's log", 5);
}

type SurvivorState =
  | { readonly kind: "serves" | "standby" }
  /** The site is neither serving nor a standby yet. */
  | { readonly kind: "waits"; readonly reason: string };
const waiting = (waitReason: string): SurvivorState => ({ kind: "waits", reason: waitReason });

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

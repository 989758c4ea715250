// Decides how much less often a standby is polled if the plan has a long tolerance (docs/adr/0086). Pure.
import { planToleranceMs } from "../../../core/failover/lease-timings.ts";
import type { Reading } from "../../../core/outcome.ts";
import { type Plan, READERS_LAG_MAX_MS } from "../../../core/plan/plan.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";

export const IDLE_POLL_MS = 300;
/** A site's status stays less than a second old. */
const STANDBY_POLL_MAX_MS = 900;
const POLLS_PER_TOLERANCE = 5;
/** An observation's age counts as lag, so it must stay a small part of what readers accept. */
const POLLS_PER_READERS_LAG = 10;

/** An asynchronous standby skips none, because the age of its position would add to the estimated data loss. */
export function standbySkippedPolls(
  acknowledgements: number,
  plan: Pick<Plan, "strategy" | "objectives" | "balancer">,
): number {
  if (acknowledgements === 0) return 0;
  const intervalMs = Math.min(
    STANDBY_POLL_MAX_MS,
    (planToleranceMs(plan) ?? 0) / POLLS_PER_TOLERANCE,
    (plan.balancer.readers?.maximumLagMs ?? READERS_LAG_MAX_MS) / POLLS_PER_READERS_LAG,
  );
  return Math.max(0, Math.floor(intervalMs / IDLE_POLL_MS) - 1);
}

/** Whether the member streams from the serving primary, has nothing to replay, and neither a failover nor a workflow is under way. */
export function isSettledStandby(
  { view, member }: Pick<FailoverState, "view" | "member">,
  observed: Reading<MemberObservation>,
): boolean {
  const epochRecord = view?.epoch?.value;
  const replication = observed.kind === "known" ? observed.value.replication : undefined;
  return (
    epochRecord?.phase === "opened" &&
    view?.runningWorkflow == null &&
    member.followedEpoch === epochRecord.epoch &&
    replication?.source != null &&
    replication.replayed >= replication.flushed
  );
}

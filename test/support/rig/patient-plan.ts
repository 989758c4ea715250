// Lengthens the lease of a plan for a rig.
import { BASE_LEASE_TIMINGS } from "../../../src/core/failover/lease-timings.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";

/** Timing is not the subject here, so a busy machine must not cause a failover. */
export function patient(plan: Plan, factor = 1): Plan {
  if (plan.strategy.kind === "distributed") throw new RangeError(plan.strategy.kind);
  const lease = {
    ...BASE_LEASE_TIMINGS,
    ticketMs: 2_000 * factor,
    fenceMs: 2_000 * factor,
    renewalMs: 600 * factor,
    silenceMs: 1_900 * factor,
  };
  const objectives = plan.objectives.map((objective) => ({
    ...objective,
    recoveryTimeMs: objective.recoveryTimeMs * factor,
  }));
  return { ...plan, objectives, strategy: { ...plan.strategy, lease } };
}

// Gives a test's plan the shortest timings. The faults and deadlines of most rigs are sized for those, and a test that relaxes
// the RTO objective for a slow machine would otherwise lengthen the default tolerance too.
import { parseDocument } from "yaml";
import { TOLERANCE_MIN_MS } from "../../src/core/failover/lease-timings.ts";
import { planLeaseTimings } from "../../src/core/failover/link-timings.ts";
import type { Plan } from "../../src/core/plan/plan.ts";

/** A plan that states a tolerance keeps it, with the shortest default lease. */
export function withShortestTolerance(plan: Plan): Plan {
  const { strategy } = plan;
  if (strategy.kind === "distributed" || strategy.kind === "backup-restore" || strategy.lease !== undefined)
    return plan;
  const shortest = { ...plan, strategy: { ...strategy, toleranceMs: TOLERANCE_MIN_MS } };
  if (strategy.toleranceMs === undefined) return shortest;
  return { ...plan, strategy: { ...strategy, lease: planLeaseTimings(shortest) } };
}

/** Relaxes every RTO objective, because this machine may be slow and speed is measured in bench/. */
export function withRelaxedRto(planText: string, toleranceMs = TOLERANCE_MIN_MS): string {
  const document = parseDocument(planText.replaceAll(/\brto: \w+/g, "rto: 5m"));
  const has = (key: string) => document.hasIn(["spec", "strategy", key]);
  const isReplicated = String(document.getIn(["spec", "strategy", "kind"])).endsWith("-replication");
  if (isReplicated && !has("tolerance") && !has("lease"))
    document.setIn(["spec", "strategy", "tolerance"], `${toleranceMs}ms`);
  return document.toString({ lineWidth: 0 });
}

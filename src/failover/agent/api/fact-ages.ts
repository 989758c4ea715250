// Tracks how long each fact in an agent's status has had its value. Ages are reported instead of times, because clocks
// on different machines are not comparable. They reset when the agent restarts, so they are lower bounds.
import { type AgentStatus, reportedProblemOf } from "../../../core/api/agent.ts";
import { STREAMING_FACT_PREFIX } from "../../../core/failover/status-facts.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";

export type FactAges = Readonly<Record<string, { readonly value: boolean; readonly sinceMs: number }>>;

/** Returns the boolean facts on which the status conditions are based (src/failover/status). */
export function statusFacts(
  status: AgentStatus,
  report: SiteHealthReport,
): Readonly<Record<string, boolean>> {
  const { member, recovery } = status;
  const facts: Record<string, boolean> = {
    "able-to-commit": report.ableToCommit,
    member: member.observed.kind === "known" && member.observed.value.quorum,
  };
  if (recovery === undefined) return facts;
  facts["store"] = reportedProblemOf(recovery.store) === null && recovery.store.readAgeMs !== null;
  for (const { site } of recovery.lags ?? [])
    facts[STREAMING_FACT_PREFIX + site] = recovery.standbys.some(
      (each) => each.site === site && each.state === "streaming",
    );
  return facts;
}

export const updateFactAges = (
  previousAges: FactAges,
  facts: Readonly<Record<string, boolean>>,
  nowMs: number,
): FactAges =>
  Object.fromEntries(
    Object.entries(facts).map(([name, value]) => {
      const previous = previousAges[name];
      return [name, previous?.value === value ? previous : { value, sinceMs: nowMs }];
    }),
  );

export const factAgesMs = (ages: FactAges, nowMs: number): Readonly<Record<string, number>> =>
  Object.fromEntries(Object.entries(ages).map(([name, { sinceMs }]) => [name, Math.round(nowMs - sinceMs)]));

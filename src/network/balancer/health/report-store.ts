// Stores the latest health report (row) of each gateway and each probing DNS server, with its arrival time. Memory is
// bounded by the plan.
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import type { ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import { eligibleSites } from "../routing/policy.ts";
import { healthReportMaxAgeMs, type ReceivedHealthReport } from "../routing/region-view.ts";
import { siteVerdicts, reportsByRegion, senderOf } from "./observers.ts";
import { applicableResults, probeSubjects } from "./probe-subject.ts";

export interface HealthReportStore {
  /**
   * Returns false if the sender is not in the plan, or the row is older than the stored one (rows can arrive out of
   * order). Start times are wall-clock times, so a sender with an earlier one is accepted once the stored row is stale.
   */
  put(row: ReachabilityRow, nowMs: number): boolean;
  /** Whether the row only repeats the results in its sender's last report, which is still fresh. */
  isRepeated(row: ReachabilityRow, nowMs: number): boolean;
  /** The reports as they were sent. */
  received(nowMs: number): readonly ReceivedHealthReport[];
  /** The fresh reports, without results about other addresses or another check. */
  fresh(nowMs: number): readonly ReachabilityRow[];
  /** The report that applies to each client region. */
  byRegion(nowMs: number): ReadonlyMap<string, ReceivedHealthReport>;
  /** The observers' joint verdict on each site. Empty if the plan has a workload, or no report is fresh. */
  verdicts(nowMs: number): readonly SiteHealth[];
}

export function newHealthReportStore(plan: RoutingPlan): HealthReportStore {
  const latestBySender = new Map<string, { row: ReachabilityRow; arrivedMs: number }>();
  const isExpected = ({ region, observer }: ReachabilityRow): boolean =>
    observer === undefined
      ? plan.regions.some(({ name }) => name === region)
      : !hasWorkload(plan) && plan.sites.some(({ name }) => name === observer);
  const received = (nowMs: number): ReceivedHealthReport[] =>
    [...latestBySender.values()].map(({ row, arrivedMs }) => ({ row, ageMs: nowMs - arrivedMs }));
  const subjects = probeSubjects(plan);
  const isFresh = ({ ageMs }: ReceivedHealthReport): boolean => ageMs <= healthReportMaxAgeMs(plan);
  /** Stale reports count for nothing, and are kept only for their age. */
  const applicable = (nowMs: number): ReceivedHealthReport[] => {
    const all = received(nowMs);
    const fresh = all.filter(isFresh);
    const rows = applicableResults(
      subjects,
      fresh.map(({ row }) => row),
    );
    return [
      ...rows.flatMap((row, at) => (row.sites.length === 0 ? [] : [{ row, ageMs: fresh[at]?.ageMs ?? 0 }])),
      ...all.filter((report) => !isFresh(report)),
    ];
  };
  const freshRows = (nowMs: number): ReachabilityRow[] =>
    applicable(nowMs).flatMap((report) => (isFresh(report) ? [report.row] : []));
  return {
    put: (row, nowMs) => {
      if (!isExpected(row)) return false;
      const sender = senderOf(row);
      const previous = latestBySender.get(sender);
      if (previous !== undefined) {
        const isOlder =
          row.startedAt === previous.row.startedAt
            ? row.sequence <= previous.row.sequence
            : row.startedAt < previous.row.startedAt &&
              nowMs - previous.arrivedMs <= healthReportMaxAgeMs(plan);
        if (isOlder) return false;
      }
      latestBySender.set(sender, { row, arrivedMs: nowMs });
      return true;
    },
    isRepeated: (row, nowMs) => {
      const previous = latestBySender.get(senderOf(row));
      return (
        previous !== undefined &&
        nowMs - previous.arrivedMs <= healthReportMaxAgeMs(plan) &&
        JSON.stringify(previous.row.sites) === JSON.stringify(row.sites)
      );
    },
    received,
    fresh: freshRows,
    byRegion: (nowMs) => reportsByRegion(plan, applicable(nowMs)),
    verdicts: (nowMs) => {
      if (hasWorkload(plan)) return [];
      const fresh = freshRows(nowMs);
      return fresh.length === 0 ? [] : siteVerdicts(eligibleSites(plan), fresh);
    },
  };
}

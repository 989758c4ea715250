// Aggregates a history into time buckets per region and client profile, for the report's charts. Operations are
// bucketed by *scheduled* time, so that those that could not be sent also appear. Pure, with one pass and bounded
// output.
import type { Operation } from "../../core/history.ts";
import { nearestRank } from "../../checkers/sorted-lists.ts";

export interface TimeSeries {
  readonly region: string;
  readonly profile: string;
  /** One entry per bucket. */
  readonly ok: readonly number[];
  readonly failed: readonly number[];
  /** Latency of successful operations from their scheduled time; null if there were none. */
  readonly p50Ms: readonly (number | null)[];
  readonly p99Ms: readonly (number | null)[];
}

export interface TimeSeriesSet {
  /** The start of the first bucket, on the history's time axis. */
  readonly fromMs: number;
  readonly bucketMs: number;
  readonly buckets: number;
  readonly series: readonly TimeSeries[];
}

export const BUCKETS_MAX = 400;
const BUCKET_STEPS_MS = [100, 200, 250, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000] as const;

export function bucketMsFor(durationMs: number): number {
  return (
    BUCKET_STEPS_MS.find((step) => durationMs / step <= BUCKETS_MAX) ?? Math.ceil(durationMs / BUCKETS_MAX)
  );
}

/** Whether the operation succeeded in time. A response after the deadline counts as a failure. */
function succeededInTime(operation: Operation, deadlineMs: number): boolean {
  const { outcome, completed } = operation;
  if (outcome !== "ok" || completed === undefined) return false;
  return completed - (operation.scheduled ?? operation.invoked) <= deadlineMs * 1e6;
}

function quantile(sorted: readonly number[], q: number): number | null {
  return sorted.length === 0 ? null : Math.round(nearestRank(sorted, q) * 100) / 100;
}

export interface SeriesSpan {
  /** Default: time 0 of the history. */
  readonly fromMs?: number;
  readonly durationMs: number;
  readonly deadlineMs: number;
}

/** Operations without a region, and read-backs, are not drawn. */
export const isCharted = (operation: Operation): operation is Operation & { readonly region: string } =>
  operation.region !== undefined && operation.from === undefined;

/** Collects the series incrementally. */
export function collectSeries({ fromMs = 0, durationMs, deadlineMs }: SeriesSpan): {
  add(operation: Operation): void;
  finish(): TimeSeriesSet;
} {
  const bucketMs = bucketMsFor(durationMs);
  const buckets = Math.max(1, Math.ceil(durationMs / bucketMs));
  const rows = new Map<
    string,
    { region: string; profile: string; failed: number[]; latencies: number[][] }
  >();
  const add = (operation: Operation): void => {
    if (!isCharted(operation)) return;
    const { region, profile = "clients" } = operation;
    const scheduledMs = (operation.scheduled ?? operation.invoked) / 1e6;
    const bucket = Math.floor((scheduledMs - fromMs) / bucketMs);
    if (bucket < 0 || bucket >= buckets) return;
    const key = `${region}\u0000${profile}`;
    let row = rows.get(key);
    if (row === undefined) {
      row = {
        region,
        profile,
        failed: Array.from({ length: buckets }, () => 0),
        latencies: Array.from({ length: buckets }, () => []),
      };
      rows.set(key, row);
    }
    if (succeededInTime(operation, deadlineMs)) {
      row.latencies[bucket]?.push((operation.completed ?? 0) / 1e6 - scheduledMs);
    } else row.failed[bucket] = (row.failed[bucket] ?? 0) + 1;
  };
  const finish = (): TimeSeriesSet => {
    const series = [...rows.values()].map(({ region, profile, failed, latencies }) => {
      for (const bucket of latencies) bucket.sort((a, b) => a - b);
      return {
        region,
        profile,
        failed,
        ok: latencies.map((bucket) => bucket.length),
        p50Ms: latencies.map((bucket) => quantile(bucket, 0.5)),
        p99Ms: latencies.map((bucket) => quantile(bucket, 0.99)),
      };
    });
    series.sort((a, b) => a.region.localeCompare(b.region, "en") || a.profile.localeCompare(b.profile, "en"));
    return { fromMs, bucketMs, buckets, series };
  };
  return { add, finish };
}

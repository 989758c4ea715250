// Computes the effect of a drill on the clients of each region and profile, from columns, so that it scales to millions
// of operations. Recovery time is the worst over all kinds of operation, because a site that serves reads but not
// writes has not recovered. Downtime and outages use all operations together, which gives the best resolution. Pure.
import type { DrillStatus, SchedulingLateness } from "../../../core/results/drill-result.ts";
import type { OperationColumns, OperationGroup } from "../../../checkers/columns/operation-columns.ts";
import { AVAILABILITY_DEFAULTS, worstRecoveryTimeMs } from "../../../checkers/availability/availability.ts";
import {
  findOutages,
  findRecovery,
  type RequestSamples,
} from "../../../checkers/availability/recovery-time.ts";
import { sortByTime } from "../../../checkers/sort-by-time.ts";
import { nearestRank } from "../../../checkers/sorted-lists.ts";

const NS_PER_MS = 1e6;
export const roundedMs = (ns: number): number => Math.round(ns / 1e3) / 1e3;

const WRITES: ReadonlySet<string> = new Set(["append", "write", "add", "transfer"]);

/** Selects client operations. Read-backs have no scheduled time. */
const isClient = ({ region, profile }: OperationGroup) => region !== null && profile !== null;
/** Selects the load generator's operations. A read-back has a replica name or the read-back profile. */
const isLoad = ({ from, profile }: OperationGroup) => from === null && profile !== "read-back";

/** Rows of scheduled operations of these groups, in the order of the history. */
function rowsOf({ group, scheduled }: OperationColumns, wanted: readonly boolean[]): Uint32Array {
  const each = (visit: (row: number) => void) => {
    for (let row = 0; row < group.length; row += 1)
      if (wanted[group[row] as number] === true && !Number.isNaN(scheduled[row])) visit(row);
  };
  let count = 0;
  each(() => {
    count += 1;
  });
  const rows = new Uint32Array(count);
  let next = 0;
  each((row) => {
    rows[next] = row;
    next += 1;
  });
  return rows;
}

const latestOf = ({ scheduled }: OperationColumns, rows: Uint32Array, least: number): number =>
  rows.reduce((latest, row) => Math.max(latest, scheduled[row] as number), least);

interface GroupedSamples extends RequestSamples {
  readonly group: Uint32Array;
  /** The row of each sample in the columns. */
  readonly row: Uint32Array;
}

const NS_WINDOW = AVAILABILITY_DEFAULTS.windowMs * NS_PER_MS;

/** Sorted by time. */
function samplesOf(
  { groups, group, scheduled, completed }: OperationColumns,
  rows: Uint32Array,
  deadlineMs: number,
): GroupedSamples {
  const times = new Float64Array(rows.length);
  for (let index = 0; index < rows.length; index += 1)
    times[index] = scheduled[rows[index] as number] as number;
  const order = sortByTime(times, rows.length);
  const samples = {
    at: new Float64Array(rows.length),
    ok: new Uint8Array(rows.length),
    group: new Uint32Array(rows.length),
    row: new Uint32Array(rows.length),
  };
  for (let index = 0; index < order.length; index += 1) {
    const row = rows[order[index] as number] as number;
    const at = scheduled[row] as number;
    const took = (completed[row] as number) - at;
    const number = group[row] as number;
    samples.at[index] = at;
    samples.ok[index] = Number(
      groups[number]?.outcome === "ok" && took >= 0 && took <= deadlineMs * NS_PER_MS,
    );
    samples.group[index] = number;
    samples.row[index] = row;
  }
  return samples;
}

/** The requests of one region and profile, sorted by scheduled time. The functions take an index into `at`. */
export interface ClientRequests extends RequestSamples {
  readonly region: string;
  readonly profile: string;
  /** The row of each request in the columns. */
  readonly row: Uint32Array;
  readonly isRead: (index: number) => boolean;
  /** A compare-and-set is neither: it may succeed without writing. */
  readonly isWrite: (index: number) => boolean;
  /** When the request succeeded, even if after its deadline, in ns; Infinity if it did not. */
  readonly answeredAt: (index: number) => number;
  /** Latency from the scheduled time, in ns. */
  readonly took: (index: number) => number;
}

/** Sorted by region and profile. */
export function requestsByClient(columns: OperationColumns, deadlineMs: number): ClientRequests[] {
  const { groups, completed } = columns;
  const clients = new Map<string, { region: string; profile: string; own: boolean[] }>();
  for (const [index, group] of groups.entries()) {
    const { region, profile } = group;
    if (region === null || profile === null || !isLoad(group)) continue;
    const name = JSON.stringify([region, profile]);
    const client = clients.get(name) ?? { region, profile, own: [] };
    client.own[index] = true;
    clients.set(name, client);
  }
  return [...clients.values()]
    .map(({ region, profile, own }): ClientRequests => {
      const { at, ok, row, group } = samplesOf(columns, rowsOf(columns, own), deadlineMs);
      const groupAt = (index: number) => groups[group[index] as number] as OperationGroup;
      const answeredAt = (index: number) =>
        groupAt(index).outcome === "ok"
          ? (completed[row[index] as number] as number)
          : Number.POSITIVE_INFINITY;
      return {
        region,
        profile,
        at,
        ok,
        row,
        isRead: (index) => groupAt(index).op === "read",
        isWrite: (index) => WRITES.has(groupAt(index).op),
        answeredAt,
        took: (index) => answeredAt(index) - (at[index] as number),
      };
    })
    .filter(({ at }) => at.length > 0)
    .sort((a, b) => a.region.localeCompare(b.region) || a.profile.localeCompare(b.profile));
}

export interface ClientStream {
  readonly region: string;
  readonly profile: string;
  /** null if the clients did not recover during the run. */
  readonly recoveryTimeMs: number | null;
  /** The outage ended only with the heal: no operation scheduled since the recovery succeeded before the heal. */
  readonly onlyOnceHealed: boolean;
  readonly failedMs: number;
  readonly outages: DrillStatus["outages"];
}

export function clientStreamsOf(
  columns: OperationColumns,
  faultAt: number,
  deadlineMs: number,
  /** null if the fault ended by itself. */
  healAt: number | null,
): ClientStream[] {
  const { groups, group, scheduled, completed } = columns;
  const clients = groups.map(isClient);
  const load = groups.map((each) => isClient(each) && isLoad(each));
  const endAt = latestOf(columns, rowsOf(columns, load), Number.NEGATIVE_INFINITY);
  const lastAt = latestOf(columns, rowsOf(columns, clients), 0);
  const recoveryTimeMs = (samples: RequestSamples): number | null => {
    const at = findRecovery(samples, faultAt, endAt, NS_WINDOW, AVAILABILITY_DEFAULTS.successRatio);
    if (at === null) return null;
    // The load is open loop, so a pause of a whole window in one kind of operation is chance, and no part of the outage.
    const next = samples.at.findIndex((time) => time >= at);
    const followsPause = (samples.at[next] as number) >= at + NS_WINDOW - 1;
    const endedAt = followsPause ? (samples.at[next - 1] ?? faultAt) + 1 : at;
    return (Math.min(at, Math.max(faultAt, endedAt)) - faultAt) / NS_PER_MS;
  };
  /** Whether any request scheduled since `sinceNs` succeeded before the heal. */
  const servedBefore = (rows: Uint32Array, sinceNs: number, beforeNs: number): boolean =>
    rows.some(
      (row) =>
        groups[group[row] as number]?.outcome === "ok" &&
        (scheduled[row] as number) >= sinceNs &&
        (completed[row] as number) < beforeNs,
    );

  const streamOf = (region: string, profile: string): ClientStream | null => {
    const own = groups.map((each) => each.region === region && each.profile === profile);
    const rows = rowsOf(
      columns,
      own.map((is, index) => is && load[index] === true),
    );
    const samples = samplesOf(columns, rows, deadlineMs);
    if (samples.at.length === 0) return null;
    const kinds = new Set(Array.from(new Set(samples.group), (number) => groups[number]?.op));
    const worst = worstRecoveryTimeMs(
      [...kinds].map((op) => {
        const wanted = Uint8Array.from(groups, (each) => Number(each.op === op));
        return { recoveryTimeMs: recoveryTimeMs(samplesOfGroups(samples, wanted)) };
      }),
    );
    const { outages, failedNs } = findOutages(samples, endAt);
    return {
      region,
      profile,
      recoveryTimeMs: worst,
      onlyOnceHealed:
        healAt !== null &&
        worst !== null &&
        worst > 0 &&
        !servedBefore(rowsOf(columns, own), faultAt + worst * NS_PER_MS, healAt),
      failedMs: failedNs / NS_PER_MS,
      outages: outages.map(({ from, to }) => ({
        region,
        profile,
        fromAtMs: roundedMs(from),
        toAtMs: to >= lastAt ? null : roundedMs(to),
      })),
    };
  };
  const names = new Map<string, readonly [string, string]>();
  for (const { region, profile } of groups)
    if (region !== null && profile !== null) names.set(JSON.stringify([region, profile]), [region, profile]);
  return [...names.values()]
    .flatMap(([region, profile]) => streamOf(region, profile) ?? [])
    .sort((a, b) => a.region.localeCompare(b.region) || a.profile.localeCompare(b.profile));
}

interface WorstRecovery {
  readonly ms: number | null;
  readonly at: { readonly region: string; readonly profile: string } | null;
  readonly onlyOnceHealed: boolean;
}

/** Finds the stream that recovered last. A stream that never recovered counts as the last. */
export function worstRecovery(streams: readonly ClientStream[]): WorstRecovery {
  const [first, ...others] = streams;
  if (first === undefined) return { ms: null, at: null, onlyOnceHealed: false };
  const time = ({ recoveryTimeMs }: ClientStream) => recoveryTimeMs ?? Number.POSITIVE_INFINITY;
  const last = others.reduce((worst, stream) => (time(stream) > time(worst) ? stream : worst), first);
  const { region, profile, onlyOnceHealed } = last;
  return { ms: last.recoveryTimeMs, at: { region, profile }, onlyOnceHealed };
}

export function recoveryByRegion(
  streams: readonly ClientStream[],
): DrillStatus["recoveryTimeMs"]["byRegion"] {
  const regions: Record<string, Record<string, number | null>> = {};
  for (const { region, profile, recoveryTimeMs } of streams)
    (regions[region] ??= {})[profile] = recoveryTimeMs;
  return regions;
}

/** Selects the samples of the wanted groups. */
function samplesOfGroups({ at, ok, group }: GroupedSamples, wanted: Uint8Array): RequestSamples {
  const own = { at: new Float64Array(at.length), ok: new Uint8Array(at.length) };
  let count = 0;
  for (let index = 0; index < at.length; index += 1) {
    if (wanted[group[index] as number] === 0) continue;
    own.at[count] = at[index] as number;
    own.ok[count] = ok[index] as number;
    count += 1;
  }
  return { at: own.at.subarray(0, count), ok: own.ok.subarray(0, count) };
}

/** Latency of successful requests before, during and after the fault, from their scheduled time. */
export function latencyAroundFault(
  columns: OperationColumns,
  faultAt: number,
  healAt: number | null,
  deadlineMs: number,
): DrillStatus["latencyMs"] {
  const { groups, scheduled, completed } = columns;
  const succeeded = rowsOf(
    columns,
    groups.map((each) => isClient(each) && each.outcome === "ok"),
  );
  const between = (fromNs: number, toNs: number): DrillStatus["latencyMs"]["before"] => {
    const tookMs = (row: number) => ((completed[row] as number) - (scheduled[row] as number)) / NS_PER_MS;
    const all = new Float64Array(succeeded.length);
    let count = 0;
    for (let index = 0; index < succeeded.length; index += 1) {
      const row = succeeded[index] as number;
      const at = scheduled[row] as number;
      if (at < fromNs || at >= toNs || tookMs(row) > deadlineMs) continue;
      all[count] = tookMs(row);
      count += 1;
    }
    if (count === 0) return null;
    const sorted = all.subarray(0, count).sort();
    return { p50: nearestRank(sorted, 0.5), p99: nearestRank(sorted, 0.99), max: nearestRank(sorted, 1) };
  };
  const heal = healAt ?? Number.POSITIVE_INFINITY;
  return {
    before: between(Number.NEGATIVE_INFINITY, faultAt),
    during: between(faultAt, heal),
    after: between(heal, Number.POSITIVE_INFINITY),
  };
}

/**
 * The load generator's scheduling delay in this span. For a request that was never sent, the delay lasts until it was
 * abandoned.
 */
export function generatorDelay(
  { scheduled, invoked }: OperationColumns,
  fromNs: number,
  toNs: number,
): SchedulingLateness | null {
  const isIn = (at: number) => at >= fromNs && at < toNs;
  const late = new Float64Array(scheduled.reduce((count, at) => (isIn(at) ? count + 1 : count), 0));
  if (late.length === 0) return null;
  let next = 0;
  for (let row = 0; row < scheduled.length; row += 1) {
    const at = scheduled[row] as number;
    if (!isIn(at)) continue;
    late[next] = ((invoked[row] as number) - at) / NS_PER_MS;
    next += 1;
  }
  late.sort();
  const at = (share: number) => Math.max(0, nearestRank(late, share));
  return { p50: at(0.5), p99: at(0.99), p999: at(0.999), max: at(1) };
}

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
import { nearestRank, partitionPoint } from "../../../checkers/sorted-lists.ts";

const NS_PER_MS = 1e6;
export const roundedMs = (ns: number): number => Math.round(ns / 1e3) / 1e3;

const WRITES: ReadonlySet<string> = new Set(["append", "write", "add", "transfer"]);

/** Selects client operations. Read-backs have no scheduled time. */
const isClient = ({ region, profile }: OperationGroup) => region !== null && profile !== null;
/** Selects the load generator's operations. A read-back has a replica name or the read-back profile. */
const isLoad = ({ from, profile }: OperationGroup) => from === null && profile !== "read-back";

/** Rows of scheduled operations of these groups, in the order of the history. */
function rowsOf({ group, scheduled }: OperationColumns, isSelectedGroup: readonly boolean[]): Uint32Array {
  const forEachRow = (visit: (row: number) => void) => {
    for (let row = 0; row < group.length; row += 1)
      if (isSelectedGroup[group[row] as number] === true && !Number.isNaN(scheduled[row])) visit(row);
  };
  let count = 0;
  forEachRow(() => {
    count += 1;
  });
  const rows = new Uint32Array(count);
  let next = 0;
  forEachRow((row) => {
    rows[next] = row;
    next += 1;
  });
  return rows;
}

const latestOf = ({ scheduled }: OperationColumns, rows: Uint32Array, minimumNs: number): number =>
  rows.reduce((latest, row) => Math.max(latest, scheduled[row] as number), minimumNs);

interface GroupedSamples extends RequestSamples {
  readonly group: Uint32Array;
  /** The row of each sample in the columns. */
  readonly historyRow: Uint32Array;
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
    historyRow: new Uint32Array(rows.length),
  };
  for (let index = 0; index < order.length; index += 1) {
    const row = rows[order[index] as number] as number;
    const at = scheduled[row] as number;
    const latencyNs = (completed[row] as number) - at;
    const groupIndex = group[row] as number;
    samples.at[index] = at;
    samples.ok[index] = Number(
      groups[groupIndex]?.outcome === "ok" && latencyNs >= 0 && latencyNs <= deadlineMs * NS_PER_MS,
    );
    samples.group[index] = groupIndex;
    samples.historyRow[index] = row;
  }
  return samples;
}

/** The requests of one region and profile, sorted by scheduled time. The functions take an index into `at`. */
export interface ClientRequests extends RequestSamples {
  readonly region: string;
  readonly profile: string;
  /** The row of each request in the columns. */
  readonly historyRow: Uint32Array;
  readonly isRead: (index: number) => boolean;
  /** A compare-and-set is neither: it may succeed without writing. */
  readonly isWrite: (index: number) => boolean;
  /** When the request succeeded, even if after its deadline, in ns; Infinity if it did not. */
  readonly succeededAtNs: (index: number) => number;
  /** Latency from the scheduled time, in ns. */
  readonly latencyNs: (index: number) => number;
  /** How long after its scheduled time the request was sent or abandoned, in ns. */
  readonly delayNs: (index: number) => number;
}

/** Sorted by region and profile. */
export function requestsByClient(columns: OperationColumns, deadlineMs: number): ClientRequests[] {
  const { groups, invoked, completed } = columns;
  const clients = new Map<string, { region: string; profile: string; isOwnGroup: boolean[] }>();
  for (const [index, group] of groups.entries()) {
    const { region, profile } = group;
    if (region === null || profile === null || !isLoad(group)) continue;
    const name = JSON.stringify([region, profile]);
    const client = clients.get(name) ?? { region, profile, isOwnGroup: [] };
    client.isOwnGroup[index] = true;
    clients.set(name, client);
  }
  return [...clients.values()]
    .map(({ region, profile, isOwnGroup }): ClientRequests => {
      const rows = rowsOf(columns, isOwnGroup);
      const { at, ok, historyRow, group } = samplesOf(columns, rows, deadlineMs);
      const groupAt = (index: number) => groups[group[index] as number] as OperationGroup;
      const succeededAtNs = (index: number) =>
        groupAt(index).outcome === "ok"
          ? (completed[historyRow[index] as number] as number)
          : Number.POSITIVE_INFINITY;
      return {
        region,
        profile,
        at,
        ok,
        historyRow,
        isRead: (index) => groupAt(index).op === "read",
        isWrite: (index) => WRITES.has(groupAt(index).op),
        succeededAtNs,
        latencyNs: (index) => succeededAtNs(index) - (at[index] as number),
        delayNs: (index) => (invoked[historyRow[index] as number] as number) - (at[index] as number),
      };
    })
    .filter(({ at }) => at.length > 0)
    .sort((a, b) => a.region.localeCompare(b.region) || a.profile.localeCompare(b.profile));
}

/** Leaves out the requests that were due before `fromNs`. */
export function requestsSince(client: ClientRequests, fromNs: number): ClientRequests {
  const first = partitionPoint(client.at, (time) => time < fromNs);
  return {
    ...client,
    at: client.at.subarray(first),
    ok: client.ok.subarray(first),
    historyRow: client.historyRow.subarray(first),
    isRead: (index) => client.isRead(first + index),
    isWrite: (index) => client.isWrite(first + index),
    succeededAtNs: (index) => client.succeededAtNs(first + index),
    latencyNs: (index) => client.latencyNs(first + index),
    delayNs: (index) => client.delayNs(first + index),
  };
}

export interface ClientStream {
  readonly region: string;
  readonly profile: string;
  /** null if the clients did not recover during the run. */
  readonly recoveryTimeMs: number | null;
  /** The outage ended only with the heal: no operation scheduled since the recovery succeeded before the heal. */
  readonly onlyOnceHealed: boolean;
  readonly downtimeMs: number;
  readonly outages: DrillStatus["outages"];
}

export function clientStreamsOf(
  columns: OperationColumns,
  faultAtNs: number,
  deadlineMs: number,
  /** null if the fault ended by itself. */
  healAtNs: number | null,
): ClientStream[] {
  const { groups, group, scheduled, completed } = columns;
  const isClientGroup = groups.map(isClient);
  const isLoadGroup = groups.map((each) => isClient(each) && isLoad(each));
  const endAt = latestOf(columns, rowsOf(columns, isLoadGroup), Number.NEGATIVE_INFINITY);
  const lastAt = latestOf(columns, rowsOf(columns, isClientGroup), 0);
  const recoveryTimeMs = (samples: RequestSamples): number | null => {
    const at = findRecovery(samples, faultAtNs, endAt, NS_WINDOW, AVAILABILITY_DEFAULTS.successRatio);
    if (at === null) return null;
    // The load is open loop, so a pause of a whole window in one kind of operation is chance, and no part of the outage.
    const next = samples.at.findIndex((time) => time >= at);
    const followsPause = (samples.at[next] as number) >= at + NS_WINDOW - 1;
    const endedAt = followsPause ? (samples.at[next - 1] ?? faultAtNs) + 1 : at;
    return (Math.min(at, Math.max(faultAtNs, endedAt)) - faultAtNs) / NS_PER_MS;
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
    const isOwnGroup = groups.map((each) => each.region === region && each.profile === profile);
    const rows = rowsOf(
      columns,
      isOwnGroup.map((isOwn, index) => isOwn && isLoadGroup[index] === true),
    );
    const samples = samplesOf(columns, rows, deadlineMs);
    if (samples.at.length === 0) return null;
    const kinds = new Set(Array.from(new Set(samples.group), (groupIndex) => groups[groupIndex]?.op));
    const worstMs = worstRecoveryTimeMs(
      [...kinds].map((op) => {
        const isSelectedGroup = Uint8Array.from(groups, (each) => Number(each.op === op));
        return { recoveryTimeMs: recoveryTimeMs(samplesOfGroups(samples, isSelectedGroup)) };
      }),
    );
    const { outages, failedNs } = findOutages(samples, endAt);
    return {
      region,
      profile,
      recoveryTimeMs: worstMs,
      onlyOnceHealed:
        healAtNs !== null &&
        worstMs !== null &&
        worstMs > 0 &&
        !servedBefore(rowsOf(columns, isOwnGroup), faultAtNs + worstMs * NS_PER_MS, healAtNs),
      downtimeMs: failedNs / NS_PER_MS,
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
  readonly client: { readonly region: string; readonly profile: string } | null;
  readonly onlyOnceHealed: boolean;
}

/** Finds the stream that recovered last. A stream that never recovered counts as the last. */
export function worstRecovery(streams: readonly ClientStream[]): WorstRecovery {
  const [first, ...others] = streams;
  if (first === undefined) return { ms: null, client: null, onlyOnceHealed: false };
  const time = ({ recoveryTimeMs }: ClientStream) => recoveryTimeMs ?? Number.POSITIVE_INFINITY;
  const last = others.reduce((worst, stream) => (time(stream) > time(worst) ? stream : worst), first);
  const { region, profile, onlyOnceHealed } = last;
  return { ms: last.recoveryTimeMs, client: { region, profile }, onlyOnceHealed };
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
function samplesOfGroups({ at, ok, group }: GroupedSamples, isSelectedGroup: Uint8Array): RequestSamples {
  const selected = { at: new Float64Array(at.length), ok: new Uint8Array(at.length) };
  let count = 0;
  for (let index = 0; index < at.length; index += 1) {
    if (isSelectedGroup[group[index] as number] === 0) continue;
    selected.at[count] = at[index] as number;
    selected.ok[count] = ok[index] as number;
    count += 1;
  }
  return { at: selected.at.subarray(0, count), ok: selected.ok.subarray(0, count) };
}

/** Latency of successful requests before, during and after the fault, from their scheduled time. */
export function latencyAroundFault(
  columns: OperationColumns,
  faultAtNs: number,
  healAtNs: number | null,
  deadlineMs: number,
): DrillStatus["latencyMs"] {
  const { groups, scheduled, completed } = columns;
  const succeededRows = rowsOf(
    columns,
    groups.map((each) => isClient(each) && each.outcome === "ok"),
  );
  const latencyBetween = (fromNs: number, toNs: number): DrillStatus["latencyMs"]["before"] => {
    const tookMs = (row: number) => ((completed[row] as number) - (scheduled[row] as number)) / NS_PER_MS;
    const latenciesMs = new Float64Array(succeededRows.length);
    let count = 0;
    for (let index = 0; index < succeededRows.length; index += 1) {
      const row = succeededRows[index] as number;
      const at = scheduled[row] as number;
      if (at < fromNs || at >= toNs || tookMs(row) > deadlineMs) continue;
      latenciesMs[count] = tookMs(row);
      count += 1;
    }
    if (count === 0) return null;
    const sorted = latenciesMs.subarray(0, count).sort();
    return { p50: nearestRank(sorted, 0.5), p99: nearestRank(sorted, 0.99), max: nearestRank(sorted, 1) };
  };
  const healNs = healAtNs ?? Number.POSITIVE_INFINITY;
  return {
    before: latencyBetween(Number.NEGATIVE_INFINITY, faultAtNs),
    during: latencyBetween(faultAtNs, healNs),
    after: latencyBetween(healNs, Number.POSITIVE_INFINITY),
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
  const delaysMs = new Float64Array(scheduled.reduce((count, at) => (isIn(at) ? count + 1 : count), 0));
  if (delaysMs.length === 0) return null;
  let next = 0;
  for (let row = 0; row < scheduled.length; row += 1) {
    const at = scheduled[row] as number;
    if (!isIn(at)) continue;
    delaysMs[next] = ((invoked[row] as number) - at) / NS_PER_MS;
    next += 1;
  }
  delaysMs.sort();
  const percentile = (share: number) => Math.max(0, nearestRank(delaysMs, share));
  return { p50: percentile(0.5), p99: percentile(0.99), p999: percentile(0.999), max: percentile(1) };
}

// Computes what each client type experienced over a whole run: outages, write gaps, brown-outs and errors. Pure.
import { partitionPoint } from "../../../checkers/sorted-lists.ts";
import {
  type ClientImpact,
  type ClientOutage,
  type ErrorGroup,
  type WriteGap,
  type RequestError,
} from "../../../core/results/client-impact.ts";
import type { HistoryMark } from "../../../core/history.ts";
import { median } from "../../evidence/summary.ts";
import type { ErrorColumn } from "../../../checkers/history/columns/read-errors.ts";
import { findBrownouts } from "./brownouts.ts";
import { type ClientRequests, roundedMs } from "./requests.ts";
import { type OutageSpan, outageSpans, RECOVERY_WINDOW_NS } from "./outages.ts";
import { lastRequestNs, unobservedMs } from "./unobserved.ts";
import { longestWaitNs, worstCaseOutageNs } from "./worst-case.ts";

export interface ImpactInput {
  /** The marks as recorded. */
  readonly marks: readonly HistoryMark[];
  /** The fault from which the outage is measured, which may be inferred from the failures. */
  readonly faultAtNs: number | null;
  readonly deadlineMs: number;
  readonly faultLastsUntilHeal: boolean;
  isCounted(client: { readonly region: string; readonly profile: string }): boolean;
}

export interface RunImpact {
  readonly clients: readonly ClientImpact[];
  readonly writeGapMs: WriteGap;
  readonly errors: readonly ErrorGroup[];
  /** For each of `clients` whose location started late or stopped early, the longest outage that this could hide. */
  readonly unobservedMs: ReadonlyMap<ClientImpact, number>;
}

const ENTRIES_MAX = 100;

/** Keeps the longest entries, in time order. */
const keepLongest = <T extends { readonly fromAtMs: number }>(
  all: readonly T[],
  lengthOf: (one: T) => number,
): T[] =>
  all
    .toSorted((a, b) => lengthOf(b) - lengthOf(a))
    .slice(0, ENTRIES_MAX)
    .sort((a, b) => a.fromAtMs - b.fromAtMs);

/** The longest time without an acknowledged write, from the first write to the last request. A late acknowledgement counts. */
function writeGapMs(clients: readonly ClientRequests[]): number | null {
  const times = new Float64Array(clients.reduce((sum, { at }) => sum + at.length, 0));
  let count = 0;
  let previousNs = Number.POSITIVE_INFINITY;
  for (const { at, isWrite, succeededAtNs } of clients)
    for (let index = 0; index < at.length; index += 1) {
      if (!isWrite(index)) continue;
      previousNs = Math.min(previousNs, at[index] as number);
      times[count] = succeededAtNs(index);
      if (Number.isFinite(times[count])) count += 1;
    }
  if (!Number.isFinite(previousNs)) return null;
  let longestNs = 0;
  for (const time of times.subarray(0, count).sort()) {
    longestNs = Math.max(longestNs, time - previousNs);
    previousNs = time;
  }
  return roundedMs(Math.max(longestNs, ...clients.map(({ at }) => (at.at(-1) ?? 0) - previousNs)));
}

/** The earliest time at which a heal can have taken effect. A user may mark it shortly afterwards. */
const healEffectNs = ({ at, name, detail }: HistoryMark): number =>
  name === "told" && detail?.["by"] !== "command" ? at - RECOVERY_WINDOW_NS : at;

/** Whether requests waited for a heal instead of failing: for a whole window, or for most of a shorter fault. */
const waitedForHeal = (requests: ClientRequests, { marks, faultLastsUntilHeal }: ImpactInput): boolean =>
  faultLastsUntilHeal &&
  marks.some((heal) => {
    if (heal.mark !== "heal") return false;
    const fault = marks.findLast(({ mark, at }) => mark === "fault" && at <= heal.at);
    if (fault === undefined) return false;
    const effectNs = healEffectNs(heal);
    const waitedNs = longestWaitNs(requests, (dueNs, endNs) =>
      endNs < effectNs ? 0 : Math.min(endNs, heal.at) - Math.max(dueNs, fault.at),
    );
    return waitedNs > Math.min(RECOVERY_WINDOW_NS, (heal.at - fault.at) / 2);
  });

/** Finds the outages that a fault caused and that ended only when it was healed. */
function endedByHeal(
  { at, succeededAtNs }: ClientRequests,
  spans: readonly OutageSpan[],
  { marks, deadlineMs, faultLastsUntilHeal }: ImpactInput,
): ReadonlySet<OutageSpan> {
  const healedSpans = new Set<OutageSpan>();
  if (!faultLastsUntilHeal) return healedSpans;
  let previousHealNs = Number.NEGATIVE_INFINITY;
  for (const heal of marks.filter(({ mark }) => mark === "heal")) {
    const healAtNs = heal.at;
    const effectAt = healEffectNs(heal);
    const faultAtNs =
      marks.findLast((mark) => mark.mark === "fault" && mark.at <= healAtNs)?.at ?? previousHealNs;
    // Requests in flight may fail because of the heal itself.
    const span = spans.findLast(({ fromNs }) => fromNs <= faultAtNs || fromNs < healAtNs - deadlineMs * 1e6);
    if (span !== undefined && span.hasRecovered && span.toNs > Math.max(faultAtNs, previousHealNs)) {
      let wasServed = false;
      for (
        let index = span.endIndex;
        !wasServed && index < at.length && (at[index] as number) < effectAt;
        index += 1
      )
        wasServed = succeededAtNs(index) < effectAt;
      if (!wasServed) healedSpans.add(span);
    }
    previousHealNs = healAtNs;
  }
  return healedSpans;
}

const BURSTS_MIN = 6;
const BURSTS_MAX = 30;
/** With random failures, a gap of 7 times the median gap occurs less than 1% of the time. */
const MEDIAN_GAP_FACTOR = 7;

/**
 * Whether failures kept recurring, as with one bad connection in a pool, and the last gap is too short to show that
 * they ended.
 */
function mayFailAgain({ at, ok }: ClientRequests, marks: readonly HistoryMark[]): boolean {
  const healAtNs = marks.findLast(({ mark }) => mark === "heal")?.at ?? Number.NEGATIVE_INFINITY;
  const burstEndsNs: number[] = [];
  for (
    let index = at.length - 2;
    index >= 0 && (at[index] as number) > healAtNs && burstEndsNs.length < BURSTS_MAX;
    index -= 1
  )
    if (ok[index] === 0 && ok[index + 1] === 1) burstEndsNs.push(at[index] as number);
  if (burstEndsNs.length < BURSTS_MIN) return false;
  const [last = 0] = burstEndsNs;
  const gapsNs = burstEndsNs.slice(1).map((time, index) => (burstEndsNs[index] ?? 0) - time);
  return (at.at(-1) ?? 0) - last < MEDIAN_GAP_FACTOR * (median(gapsNs) ?? 0);
}

/** Whether these clients stopped well before a heal that others saw, and so missed any outage that it caused. */
function leftBeforeHeal({ at }: ClientRequests, marks: readonly HistoryMark[], runEndNs: number): boolean {
  const lastNs = at.at(-1) ?? 0;
  const nextDueNs = lastNs + (lastNs - (at.at(-2) ?? lastNs));
  return marks.some(
    (each) => each.mark === "heal" && each.at <= runEndNs && each.at > nextDueNs + RECOVERY_WINDOW_NS,
  );
}

/** The longest scheduling delay of the requests that were due in this span. */
function stallMs({ at, delayNs }: ClientRequests, fromNs: number, toNs: number): number {
  let longestNs = 0;
  const firstIndex = partitionPoint(at, (time) => time < fromNs);
  for (let index = firstIndex; index < at.length && (at[index] as number) <= toNs; index += 1)
    longestNs = Math.max(longestNs, delayNs(index));
  return roundedMs(longestNs);
}

export type OutageTime = Pick<ClientOutage, "fromAtMs" | "lengthMs">;

/** The outages of these clients, without the rest of their impact. */
export function outageTimes(clients: readonly ClientRequests[], marks: readonly HistoryMark[]): OutageTime[] {
  const faults = marks.filter(({ mark }) => mark === "fault");
  return clients
    .flatMap((client) => outageSpans(client, faults))
    .map(({ fromNs, toNs }) => ({ fromAtMs: roundedMs(fromNs), lengthMs: roundedMs(toNs - fromNs) }));
}

function impactOn(
  requests: ClientRequests,
  errors: ErrorColumn,
  input: ImpactInput,
  runEndNs: number,
): ClientImpact {
  const { region, profile, at } = requests;
  const faults = input.marks.filter(({ mark }) => mark === "fault");
  const spans = outageSpans(requests, faults);
  const healedSpans = endedByHeal(requests, spans, input);
  const deadlineNs = input.deadlineMs * 1e6;
  const outages = spans.map(
    (span): ClientOutage => ({
      fromAtMs: roundedMs(span.fromNs),
      toAtMs: span.hasRecovered ? roundedMs(span.toNs) : null,
      lengthMs: roundedMs(span.toNs - span.fromNs),
      requests: span.endIndex - span.firstIndex,
      untilHealed: healedSpans.has(span),
      stallMs: stallMs(requests, span.fromNs - deadlineNs, span.toNs + deadlineNs),
      ...failuresBetween(requests, errors, span),
    }),
  );
  const watchedAfterFault = faults.every((fault) => fault.at + RECOVERY_WINDOW_NS <= (at.at(-1) ?? 0) + 1);
  const state =
    spans.at(-1)?.hasRecovered === false
      ? "failing"
      : watchedAfterFault &&
          !leftBeforeHeal(requests, input.marks, runEndNs) &&
          !mayFailAgain(requests, input.marks)
        ? "served"
        : "unknown";
  // An outage that did not end is kept, however short it is.
  const longestOutages = keepLongest(outages, ({ toAtMs, lengthMs }) =>
    toAtMs === null ? Number.MAX_VALUE : lengthMs,
  );
  return {
    region,
    profile,
    counted: input.isCounted({ region, profile }),
    state,
    rtoMs: state === "served" ? Math.max(0, ...longestOutages.map(({ lengthMs }) => lengthMs)) : null,
    writeGapMs: writeGapMs([requests]),
    stallMs: stallMs(requests, (faults[0]?.at ?? 0) - deadlineNs, Number.POSITIVE_INFINITY),
    worstCaseOutageMs: roundedMs(worstCaseOutageNs(requests, spans, faults[0]?.at)),
    ...(waitedForHeal(requests, input) ? { waitedForHeal: true } : {}),
    outageCount: outages.length,
    outages: longestOutages,
    brownouts: keepLongest(
      findBrownouts(requests, spans, faults[0]?.at ?? null),
      (one) => one.toAtMs - one.fromAtMs,
    ),
  };
}

export function runImpact(
  requests: readonly ClientRequests[],
  errors: ErrorColumn,
  input: ImpactInput,
): RunImpact {
  const marks = input.marks.toSorted((a, b) => a.at - b.at);
  const runEndNs = lastRequestNs(requests);
  const clients = requests.map((clientRequests) =>
    impactOn(clientRequests, errors, { ...input, marks }, runEndNs),
  );
  const markedAtNs = marks.find(({ mark }) => mark === "fault")?.at ?? null;
  const absencesMs = unobservedMs(requests, { markedAtNs, inferredAtNs: input.faultAtNs });
  const gaps = clients.flatMap(({ counted, writeGapMs: gap }) => (counted && gap !== null ? [gap] : []));
  return {
    clients,
    writeGapMs: { worst: gaps.length === 0 ? null : Math.max(...gaps), allClients: writeGapMs(requests) },
    errors: errorGroups(requests, errors),
    unobservedMs: new Map(clients.map((client, index) => [client, absencesMs[index] ?? 0])),
  };
}

/** A request that succeeded after its deadline has no error in the history. */
const LATE = { code: "LATE_ANSWER", message: null, messageVaries: false };

const kindOf = ({ kinds }: ErrorColumn, kindIndex: number) => kinds[kindIndex - 1] ?? LATE;

/** How many requests in `first <= index < next` failed, and the most frequent reason. */
function failuresBetween(
  { ok, historyRow }: ClientRequests,
  errors: ErrorColumn,
  { firstIndex, endIndex }: { readonly firstIndex: number; readonly endIndex: number },
): { readonly failedRequests: number; readonly error: RequestError } {
  const counts = new Uint32Array(errors.kinds.length + 1);
  let failedRequests = 0;
  for (let index = firstIndex; index < endIndex; index += 1) {
    if (ok[index] === 1) continue;
    const kindIndex = errors.kind[historyRow[index] as number] as number;
    counts[kindIndex] = (counts[kindIndex] as number) + 1;
    failedRequests += 1;
  }
  const { code, message } = kindOf(errors, counts.indexOf(Math.max(...counts)));
  return { failedRequests, error: { code, message } };
}

/** Sorted by descending frequency. */
function errorGroups(clients: readonly ClientRequests[], errors: ErrorColumn): ErrorGroup[] {
  const groups = new Map<number, { count: number; first: number; last: number; profiles: Set<string> }>();
  for (const { at, ok, historyRow, profile } of clients)
    for (let index = 0; index < at.length; index += 1) {
      if (ok[index] === 1) continue;
      const kindIndex = errors.kind[historyRow[index] as number] as number;
      const time = at[index] as number;
      const group = groups.get(kindIndex) ?? {
        count: 0,
        first: time,
        last: time,
        profiles: new Set<string>(),
      };
      groups.set(kindIndex, group);
      group.count += 1;
      group.first = Math.min(group.first, time);
      group.last = Math.max(group.last, time);
      group.profiles.add(profile);
    }
  return [...groups]
    .map(([kindIndex, { count, first, last, profiles }]) => ({
      ...kindOf(errors, kindIndex),
      count,
      firstAtMs: roundedMs(first),
      lastAtMs: roundedMs(last),
      profiles: [...profiles].sort(),
    }))
    .sort((a, b) => b.count - a.count || a.firstAtMs - b.firstAtMs);
}

// What a watcher knows, and how each probe changes it. It is stored, so that a watcher that was killed still reports its outage. Pure.
//
//   ok ok ✕ ✕ ok ✕ ok ok ok … ──RECOVERED_MS──► read back ──► incident record
//         └─ one outage ─┘
import * as z from "zod";
import { proofRecordSchema } from "../../core/api/proof-record.ts";

export const PROBE_INTERVAL_MS = 1_000;
/** An outage is over once this much time has passed without an error. */
export const RECOVERED_MS = 15_000;
/** Beyond this delay, the watcher itself has stalled. */
const STALL_MS = 1_000;
const ERROR_CODES_MAX = 20;

const outageSchema = z.object({
  /** Wall time, as everywhere here. */
  startMs: z.number(),
  /** The first probe after the last one that failed. Null while probes fail. */
  recoveredMs: z.number().nullable(),
  /** The time that was observed, up to the last probe that failed. */
  observedMs: z.number(),
  /** A gap lies within the outage or borders on it, so its length is unknown. */
  hasGap: z.boolean(),
  /** How many probes failed with each code. It is empty if writes were lost although none failed. */
  errors: z.record(z.string(), z.number()),
  /** `isLowerBound`: the oldest write that the watcher knows is lost, and so may earlier ones be. */
  loss: z
    .object({ writes: z.number(), fromMs: z.number(), toMs: z.number(), isLowerBound: z.boolean() })
    .nullable(),
});
export type Outage = Readonly<z.infer<typeof outageSchema>>;

/** A write's id is its second since 1970. Both ends are included. */
const rangesSchema = z.array(z.tuple([z.number(), z.number()]).readonly()).readonly();
export type Ranges = z.infer<typeof rangesSchema>;

export const watchStateSchema = z.object({
  format: z.literal("outlast-watch=1"),
  /** Begins the name of each of its runs. */
  prefix: z.string(),
  target: z.string(),
  product: z.string(),
  /** Those of the latest start, for `watch clean`. */
  settings: z.object({
    deadlineMs: z.number(),
    objectives: z.object({
      recoveryTimeMs: z.number().nullable(),
      loss: z.object({ unit: z.enum(["ms", "writes"]), most: z.number() }).nullable(),
    }),
  }),
  /** The last one receives the writes. An earlier one waits to be read back and removed. */
  runs: z
    .array(z.object({ name: z.string(), startMs: z.number(), acknowledged: rangesSchema }).readonly())
    .readonly(),
  lastSecond: z.number(),
  /** The start of the last probe that counted. */
  probedMs: z.number().nullable(),
  /** The UTC days that have not been recorded to their end, oldest first. */
  days: z
    .array(
      z
        .object({ fromMs: z.number(), toMs: z.number(), availableMs: z.number(), unavailableMs: z.number() })
        .readonly(),
    )
    .readonly(),
  outage: outageSchema.nullable(),
  /** A gap has ended at this time, and the writes before it have not been read back since. */
  uncheckedGapMs: z.number().nullable(),
  /** The incidents whose records have not been stored yet. */
  incidents: z.array(proofRecordSchema).readonly(),
  /** The latest incidents, for notifications. */
  events: z
    .array(
      z.object({ id: z.string(), at: z.string(), what: z.string(), cost: z.string(), remedy: z.string() }),
    )
    .readonly(),
});
export type WatchState = Readonly<z.infer<typeof watchStateSchema>>;
export type ObservedDay = WatchState["days"][number];

export interface Probe {
  readonly run: string;
  readonly second: number;
  readonly startMs: number;
  /** Null if the write was acknowledged. */
  readonly errorCode: string | null;
}

/** How far the start and the end of an outage can be off together. */
export const resolutionMs = (deadlineMs: number): number =>
  PROBE_INTERVAL_MS + Math.max(PROBE_INTERVAL_MS, deadlineMs);

export function withSecond(ranges: Ranges, second: number): Ranges {
  const last = ranges.at(-1);
  return last?.[1] === second - 1
    ? [...ranges.slice(0, -1), [last[0], second]]
    : [...ranges, [second, second]];
}

export const secondsIn = (ranges: Ranges): number[] =>
  ranges.flatMap(([from, to]) => Array.from({ length: to - from + 1 }, (_, index) => from + index));

const dayOf = (ms: number): number => Math.floor(ms / 86_400_000);

function withObserved(
  days: WatchState["days"],
  { startMs, errorCode }: Probe,
  observedMs: number,
): WatchState["days"] {
  const last = days.at(-1);
  const isSameDay = last !== undefined && dayOf(startMs) === dayOf(last.fromMs);
  const day = isSameDay ? last : { fromMs: startMs, toMs: startMs, availableMs: 0, unavailableMs: 0 };
  const field = errorCode === null ? "availableMs" : "unavailableMs";
  return [
    ...(isSameDay ? days.slice(0, -1) : days),
    { ...day, toMs: Math.max(day.fromMs, startMs), [field]: day[field] + observedMs },
  ];
}

function outageAfter(
  outage: Outage | null,
  { startMs, errorCode }: Probe,
  observedMs: number,
  followsGap: boolean,
): Outage | null {
  if (errorCode === null)
    return outage?.recoveredMs === null
      ? { ...outage, recoveredMs: startMs, hasGap: outage.hasGap || followsGap }
      : outage;
  const { errors = {}, loss = null, hasGap = false } = outage ?? {};
  const code = errorCode in errors || Object.keys(errors).length < ERROR_CODES_MAX ? errorCode : "OTHER";
  const recoveredForMs =
    outage?.recoveredMs == null || followsGap ? 0 : startMs - observedMs - outage.recoveredMs;
  return {
    startMs: outage?.startMs ?? startMs,
    recoveredMs: null,
    observedMs: outage === null ? 0 : outage.observedMs + observedMs + recoveredForMs,
    hasGap: hasGap || followsGap,
    errors: { ...errors, [code]: (errors[code] ?? 0) + 1 },
    loss,
  };
}

/** A probe stands for the time since the one before it, unless that is a gap. */
export function afterProbe(state: WatchState, probe: Probe, deadlineMs: number): WatchState {
  const sinceMs = probe.startMs - (state.probedMs ?? probe.startMs);
  const followsGap =
    sinceMs < 0 || sinceMs > Math.max(PROBE_INTERVAL_MS, deadlineMs) + PROBE_INTERVAL_MS + STALL_MS;
  const observedMs = followsGap ? 0 : sinceMs;
  return {
    ...state,
    runs: state.runs.map((run) =>
      run.name === probe.run && probe.errorCode === null
        ? { ...run, acknowledged: withSecond(run.acknowledged, probe.second) }
        : run,
    ),
    probedMs: probe.startMs,
    days: withObserved(state.days, probe, observedMs),
    outage: outageAfter(state.outage, probe, observedMs, followsGap),
    uncheckedGapMs: followsGap ? probe.startMs : state.uncheckedGapMs,
  };
}

/** `lost` are acknowledged seconds of the run, in order. They are counted once, and belong to the current outage or to one of their own. */
export function afterLoss(
  state: WatchState,
  runName: string,
  lost: readonly number[],
  isLowerBound: boolean,
): WatchState {
  const [first, last] = [lost[0], lost.at(-1)];
  if (first === undefined || last === undefined) return state;
  const [fromMs, toMs, gone] = [first * 1_000, (last + 1) * 1_000, new Set(lost)];
  const outage = state.outage ?? {
    startMs: toMs,
    recoveredMs: toMs,
    observedMs: 0,
    hasGap: true,
    errors: {},
    loss: null,
  };
  const earlier = outage.loss ?? { writes: 0, fromMs, toMs, isLowerBound };
  const loss = {
    writes: earlier.writes + lost.length,
    fromMs: Math.min(earlier.fromMs, fromMs),
    toMs: Math.max(earlier.toMs, toMs),
    isLowerBound: earlier.isLowerBound || isLowerBound,
  };
  const without = (ranges: Ranges) =>
    secondsIn(ranges)
      .filter((second) => !gone.has(second))
      .reduce(withSecond, []);
  const runs = state.runs.map((run) =>
    run.name === runName ? { ...run, acknowledged: without(run.acknowledged) } : run,
  );
  return { ...state, runs, outage: { ...outage, loss } };
}

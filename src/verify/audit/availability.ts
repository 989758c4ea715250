// Sums up what each watcher has observed in a period of whole UTC days. Pure.
import { type ProofRecord, type TestIdentity, testKey } from "../../core/api/proof-record.ts";
import { formatAvailability, formatLongDuration } from "../../core/text/quantities.ts";

export interface WatchedAvailability extends TestIdentity {
  readonly availableMs: number;
  readonly unavailableMs: number;
  /** The rest of the time in which the watch existed. It counts as neither. */
  readonly gapMs: number;
  readonly resolutionMs: number;
  /** The latest ones. */
  readonly objectives: ProofRecord["objectives"];
}

/** `records` are ordered by their start. */
export function watchedAvailability(
  records: readonly ProofRecord[],
  fromMs: number,
  toMs: number,
): WatchedAvailability[] {
  const days = records.filter(({ type, start }) => type === "watch" && Date.parse(start) < toMs);
  return [...Map.groupBy(days, testKey).values()].flatMap((all) => {
    const [first, last] = [all[0], all.at(-1)];
    if (first === undefined || last === undefined) return [];
    const endMs = last.observed?.isLast === true ? Date.parse(last.end ?? last.start) : toMs;
    const existedMs = Math.min(endMs, toMs) - Math.max(fromMs, Date.parse(first.start));
    const observed = all.flatMap((day) => (Date.parse(day.start) >= fromMs ? (day.observed ?? []) : []));
    const sum = (field: "availableMs" | "unavailableMs") =>
      observed.reduce((total, day) => total + day[field], 0);
    const [availableMs, unavailableMs] = [sum("availableMs"), sum("unavailableMs")];
    const { type, scope, objectives } = last;
    const resolutionMs = Math.max(0, ...observed.map((day) => day.resolutionMs));
    const gapMs = Math.max(0, existedMs - availableMs - unavailableMs);
    return existedMs <= 0
      ? []
      : {
          type,
          scope: { name: scope.name, subject: scope.subject },
          availableMs,
          unavailableMs,
          gapMs,
          resolutionMs,
          objectives,
        };
  });
}

export function describeAvailability({ availableMs, unavailableMs, gapMs }: WatchedAvailability): string {
  const observedMs = availableMs + unavailableMs;
  const seen =
    observedMs === 0
      ? "nothing observed"
      : `${formatAvailability(availableMs / observedMs)} of ${formatLongDuration(observedMs)}, with ${formatLongDuration(unavailableMs)} of downtime`;
  return `${seen}; not observed for ${formatLongDuration(gapMs)}`;
}

// Judges the records of watchers: whether each still reports, and what it has seen lately. Pure.
import { describeTest, type ProofRecord, testKey } from "../../core/api/proof-record.ts";
import { failing, type Problem, unverified, warning } from "../../core/problem.ts";

/** A watcher replaces the record of the current day this often. */
export const WATCH_RECORD_INTERVAL_MS = 300_000;
const SILENT_MS = 3 * WATCH_RECORD_INTERVAL_MS;
/** An incident cannot be retested, so it stops being a problem after this long. */
const INCIDENT_MS = 7 * 86_400_000;

type WatchedDay = ProofRecord & { readonly observed: NonNullable<ProofRecord["observed"]> };

/** The latest day of each watcher that has not been removed. `records` are ordered by their start. */
export const activeWatchers = (records: readonly ProofRecord[]): WatchedDay[] =>
  [...new Map(records.map((record) => [testKey(record), record])).values()].filter(
    (record): record is WatchedDay => record.observed?.isLast === false,
  );

const isSilent = ({ start, end }: ProofRecord, nowMs: number): boolean =>
  nowMs - Date.parse(end ?? start) >= SILENT_MS;

export const silentWatchers = (records: readonly ProofRecord[], nowMs: number): WatchedDay[] =>
  activeWatchers(records).filter((day) => isSilent(day, nowMs));

export const outageProblem = (since: string, lastError?: string): Problem =>
  failing(
    "TARGET_UNAVAILABLE",
    `writes have failed since ${since}${lastError === undefined ? "" : `: ${lastError}`}`,
    "check the database, and the network between it and the watcher",
  );

function watcherProblem(day: WatchedDay, nowMs: number): Problem | null {
  const [reason] = day.result.reasons;
  if (isSilent(day, nowMs))
    return unverified(
      "WATCH_SILENT",
      `it has reported nothing since ${day.end ?? day.start}${reason === undefined ? "" : `, when it had the problem ${reason.code}`}`,
      "check its host and its service; if it is no longer wanted, run 'outlast watch clean'",
    );
  return reason === undefined
    ? null
    : unverified(
        "CHECK_FAILED",
        `it cannot do all of its work (${reason.code}): ${reason.message}`,
        "read the watcher's log",
      );
}

function incidentProblem({ objectives, result, start }: ProofRecord, nowMs: number): Problem | null {
  if (nowMs - Date.parse(start) >= INCIDENT_MS) return null;
  const missed = objectives.filter(({ met }) => met === false).map(({ name }) => name);
  const remedy = "find the cause in the database's logs; this warning ends after a week";
  if (missed.length > 0)
    return warning(
      "OBJECTIVE_MISSED",
      `the incident at ${start} missed the objective for the ${missed.join(" and the ")}`,
      remedy,
    );
  return result.lostWrites === null
    ? warning("READ_BACK_INCOMPLETE", `it is unknown how many writes the incident at ${start} lost`, remedy)
    : null;
}

/** `records` are ordered by their start. */
export function watchProblems(records: readonly ProofRecord[], nowMs: number): Problem[] {
  const found = [
    ...activeWatchers(records).flatMap((day) => {
      const { outageSince } = day.observed;
      return [outageSince === null ? null : outageProblem(outageSince), watcherProblem(day, nowMs)].map(
        (problem) => [day, problem] as const,
      );
    }),
    ...records
      .filter(({ type }) => type === "incident")
      .map((incident) => [incident, incidentProblem(incident, nowMs)] as const),
  ].flatMap(([record, problem]) =>
    problem === null
      ? []
      : [[testKey(record) + problem.code, { ...problem, where: describeTest(record) }] as const],
  );
  // Of a watcher's incidents, only the latest with each problem counts.
  return [...new Map(found).values()];
}

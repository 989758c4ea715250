// Keeps a scheduled rehearsal from passing on the same old backup after the backups have stopped.
//
// Without an RPO objective, it passes only if, for every source, age of the data <= longest interval of the schedule + grace period.
import { type Problem, unverified } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";
import { longestIntervalMs } from "../../storage/proof/calendar.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import type { RehearsalResult } from "../rehearsal/result.ts";
import type { RehearsalSpec } from "../rehearsal/spec.ts";

const DUMP_AGE_UNKNOWN = unverified(
  "DATA_AGE_UNKNOWN",
  "the dump may be an old one that was copied again, and a scheduled rehearsal must show that the backups continue",
  "set dump.timeQuery",
);

const staleProblem = (ageMs: number, limitMs: number): Problem =>
  unverified(
    "REHEARSAL_BACKUP_STALE",
    `the newest backup's data is ${formatLongDuration(ageMs)} old, and without an RPO objective this schedule allows ${formatLongDuration(limitMs)}`,
    "check that backups are still being taken; if this age is acceptable, set spec.objectives.rpo",
  );

/** Returns a problem for each source that is stale, or whose age is unknown. Pure. */
export function staleBackupProblems(
  { metadata, status }: RehearsalResult,
  { objectives }: RehearsalSpec,
  subject: ProofSubject | null,
): Problem[] {
  const schedule = subject?.scheduled[0]?.schedule;
  if (schedule === undefined || objectives.rpoMs !== null) return [];
  const startMs = Date.parse(metadata.start);
  const limitMs = longestIntervalMs(schedule.timing, startMs) + schedule.graceMs;
  return status.sources
    .filter(({ isRestored }) => isRestored)
    .flatMap(({ name: location, dataTime }) => {
      if (dataTime === null) return [{ ...DUMP_AGE_UNKNOWN, location }];
      const ageMs = startMs - Date.parse(dataTime);
      return ageMs > limitMs ? [{ ...staleProblem(ageMs, limitMs), location }] : [];
    });
}

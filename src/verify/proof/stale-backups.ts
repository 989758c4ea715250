// Keeps a scheduled rehearsal or drill from passing on the same old backup after the backups have stopped.
//
// Without an RPO objective, it passes only if, for every source, age of the data <= longest interval of the schedule + grace period.
import type { ProofSchedule } from "../../core/api/proof-record.ts";
import { type Problem, unverified } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";
import { longestIntervalMs } from "../../storage/proof/calendar.ts";
import type { SourceResult } from "../rehearsal/result.ts";

const DUMP_AGE_UNKNOWN = unverified(
  "DATA_AGE_UNKNOWN",
  "the dump may be an old one that was copied again, and a scheduled test must show that the backups continue",
  "set dump.timeQuery in the rehearsal file",
);

const staleProblem = (ageMs: number, limitMs: number): Problem =>
  unverified(
    "REHEARSAL_BACKUP_STALE",
    `the newest backup's data is ${formatLongDuration(ageMs)} old, and this scheduled test allows ${formatLongDuration(limitMs)}`,
    "check that backups are still being taken; if this age is acceptable, set spec.objectives.rpo in the rehearsal file",
  );

/** Returns a problem for each source that is stale at `start`, or whose age is unknown. Pure. */
export function staleBackupProblems(
  sources: readonly SourceResult[],
  start: string,
  schedule: ProofSchedule,
  rpoMs: number | null,
): Problem[] {
  const startMs = Date.parse(start);
  const limitMs = rpoMs ?? longestIntervalMs(schedule.timing, startMs) + schedule.graceMs;
  return sources
    .filter(({ isRestored }) => isRestored)
    .flatMap(({ name: location, dataTime }) => {
      if (dataTime === null) return [{ ...DUMP_AGE_UNKNOWN, location }];
      const ageMs = startMs - Date.parse(dataTime);
      return ageMs > limitMs ? [{ ...staleProblem(ageMs, limitMs), location }] : [];
    });
}

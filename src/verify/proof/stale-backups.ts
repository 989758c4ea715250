// Keeps a scheduled rehearsal or drill from passing on the same old backup after the backups have stopped.
//
// Without an RPO objective, it passes only if, for every source, age of the data <= longest interval of the schedule + grace period.
import type { ProofSchedule, ScheduleEntry } from "../../core/api/proof-record.ts";
import { type Problem, unverified } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";
import { longestIntervalMs } from "../../storage/proof/calendar.ts";
import type { SourceResult } from "../rehearsal/result.ts";
import { activeSchedules } from "../../storage/proof/schedules.ts";
import { readProofsOf } from "../../storage/proof/status.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";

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

async function readSchedules(
  subject: ProofSubject | null,
  signal: AbortSignal,
): Promise<readonly ScheduleEntry[]> {
  const reading = await readProofsOf(() => subject, signal);
  // A location that cannot be read is reported when the record is stored.
  return reading === null || "code" in reading ? [] : reading.proofs.schedules;
}

/**
 * The schedules for which a run of this file would count. A copy of the file without its schedule counts for the stored one too.
 * `entries` are the stored ones, if the caller has read them.
 */
export async function schedulesOf(
  subject: ProofSubject | null,
  signal: AbortSignal,
  entries: readonly ScheduleEntry[] | null = null,
): Promise<ProofSchedule[]> {
  const stored = activeSchedules(entries ?? (await readSchedules(subject, signal)));
  return [...(subject?.scheduled ?? []), ...stored].flatMap(({ type, schedule }) =>
    type === subject?.type && schedule !== null ? [schedule] : [],
  );
}

/** Returns a problem for each source that is stale at `start`, or whose age is unknown. Pure. */
export function staleBackupProblems(
  sources: readonly SourceResult[],
  start: string,
  schedules: readonly ProofSchedule[],
  rpoMs: number | null,
): Problem[] {
  const startMs = Date.parse(start);
  if (schedules.length === 0) return [];
  const limitMs =
    rpoMs ??
    Math.min(...schedules.map(({ timing, graceMs }) => longestIntervalMs(timing, startMs) + graceMs));
  return sources
    .filter(({ isRestored }) => isRestored)
    .flatMap(({ name: location, dataTime }) => {
      if (dataTime === null) return [{ ...DUMP_AGE_UNKNOWN, where: location }];
      const ageMs = startMs - Date.parse(dataTime);
      return ageMs > limitMs ? [{ ...staleProblem(ageMs, limitMs), where: location }] : [];
    });
}

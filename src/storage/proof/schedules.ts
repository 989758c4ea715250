// Keeps the schedules in a records location in step with those of a plan or a rehearsal file.
import {
  type RecordsLocation,
  type ScheduleEntry,
  type TestIdentity,
  testKey,
} from "../../core/api/proof-record.ts";
import { API_VERSION } from "../../core/results/drill-result.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { digestOf } from "./encoding.ts";
import { readProofs, writeProof } from "./store.ts";
import type { ScheduledTest } from "./subject.ts";

/** The latest entry of each test, unless its schedule was removed. */
export const activeSchedules = (entries: readonly ScheduleEntry[]): ScheduleEntry[] =>
  [...new Map(entries.map((entry) => [testKey(entry), entry])).values()].filter(
    ({ schedule }) => schedule !== null,
  );

/** An ID that sorts by time, and is the same whoever writes the document. */
export const proofId = (time: string, label: string, identity: unknown): string =>
  `${new Date(time).toISOString().replaceAll(/[-:.]/g, "")}-${label}-${digestOf(identity).slice(-8)}`;

export interface ScheduleUpdate {
  readonly name: string;
  /** Selects the tests that the caller is responsible for. Those of them that are not in `scheduled` are no longer due. */
  readonly owns: (test: TestIdentity) => boolean;
  readonly scheduled: readonly ScheduledTest[];
  /** The absolute path of the file that has the schedule, and whether a timer is being installed for it or it is only being run. */
  readonly source?: { readonly file: string; readonly isInstalling: boolean };
}

/** The entries to add. Pure. */
export function scheduleChanges(
  entries: readonly ScheduleEntry[],
  { owns, scheduled, source }: ScheduleUpdate,
  now: string,
): ScheduleEntry[] {
  const active = activeSchedules(entries).filter(owns);
  const installedFile = active.find((entry) => entry.timerFile !== undefined)?.timerFile;
  const timerFile = source?.isInstalling === true ? source.file : installedFile;
  if (source !== undefined && timerFile !== undefined && timerFile !== source.file) return [];
  const contentOf = (test: ScheduleEntry | ScheduledTest) =>
    canonicalJson([testKey(test), test.schedule, test.configuration]);
  const isStored = (test: ScheduledTest) =>
    active.some((entry) => contentOf(entry) === contentOf(test) && entry.timerFile === timerFile);
  // A host whose clock is behind must still supersede the latest entry.
  const sinceMs = entries.reduce(
    (latest, { since }) => Math.max(latest, Date.parse(since) + 1),
    Date.parse(now),
  );
  const since = new Date(sinceMs).toISOString();
  return [
    ...active
      .filter((entry) => !scheduled.some((test) => testKey(test) === testKey(entry)))
      .map((entry) => ({ ...entry, schedule: null })),
    ...scheduled.filter((test) => !isStored(test)),
  ].map(({ type, scope, schedule, configuration }) => ({
    apiVersion: API_VERSION,
    kind: "ProofSchedule",
    id: proofId(since, "schedule", [type, scope]),
    type,
    scope,
    since,
    schedule,
    configuration,
    ...(timerFile === undefined || schedule === null ? {} : { timerFile }),
  }));
}

/** Returns the entries that it added, and all entries of the name. Throws RECORDS_UNREADABLE or RECORD_NOT_STORED. */
export async function updateSchedules(
  location: RecordsLocation,
  update: ScheduleUpdate,
  now: string,
  signal: AbortSignal,
): Promise<Readonly<Record<"changes" | "entries", readonly ScheduleEntry[]>>> {
  const { schedules } = await readProofs(location, signal, update.name);
  const changes = scheduleChanges(schedules, update, now);
  for (const entry of changes) await writeProof(location, entry, signal);
  return { changes, entries: [...schedules, ...changes] };
}

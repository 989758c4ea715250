// Stores a placeholder when a test starts, which its record replaces. If the run is killed, or the location fails meanwhile, other hosts
// see that a result is missing, and do not rely on the previous pass.
import type { ProofRecord, ScheduleEntry } from "../../core/api/proof-record.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { proofRecord, storeRecords, warnIfNotStored } from "./record.ts";
import type { ProofSubject } from "./subject.ts";

export interface PendingTest {
  /** The stored schedules at the start. Null if they were not read. */
  readonly schedules: readonly ScheduleEntry[] | null;
  /** Stores the records, which are none if the run was no test after all. Throws like `storeRecords`. */
  finish(records: readonly ProofRecord[]): Promise<void>;
}

const NO_RESULT = {
  code: "PROOF_MISSING",
  message: "The test began, but its result was not stored. It may have failed, or may still be running.",
};

/** The test runs even if the placeholder cannot be stored, because its result is still of use on this host, which keeps both. */
export async function beginTest(
  subject: ProofSubject,
  file: string,
  scope: ProofRecord["scope"],
  { clock, progress }: { readonly clock: Pick<Clock, "wall">; readonly progress: (line: string) => void },
): Promise<PendingTest> {
  const { type, configuration } = subject;
  const facts = proofRecord({
    type,
    scope,
    start: clock.wall(),
    end: null,
    versions: { engines: [], configuration },
    result: { outcome: "interrupted", reasons: [NO_RESULT] },
  });
  const placeholder = (state: "pending" | "withdrawn"): ProofRecord => ({
    ...facts,
    id: `${facts.id}-${state}`,
    placeholder: state,
  });
  const pending = placeholder("pending");
  // The schedule is stored now too, in case this first run is killed.
  const schedules =
    (await storeRecords(subject, file, [pending], clock).catch(warnIfNotStored(progress))) ?? null;
  const remaining = schedules === null ? subject : { ...subject, scheduled: [] };
  return {
    schedules,
    async finish(records) {
      // The records are stored in order, so the placeholder counts until all of them are.
      const last = { ...(records.at(-1) ?? placeholder("withdrawn")), replaces: pending.id };
      await storeRecords(remaining, file, [...records.slice(0, -1), last], clock);
    },
  };
}

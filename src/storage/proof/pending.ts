// Stores a placeholder when a test starts, which its record replaces. If the run is killed, or the location fails meanwhile, other hosts
// see that a result is missing, and do not rely on the previous pass.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { proofRecord, STORE_TIMEOUT_MS, storeRecords, warnIfNotStored } from "./record.ts";
import { writeProof } from "./store.ts";
import type { ProofSubject } from "./subject.ts";
import { deliverRecords } from "./unsent.ts";

export interface PendingTest {
  /** Stores the records, which are none if the run was no test after all. Throws like `storeRecords`. */
  finish(records: readonly ProofRecord[]): Promise<void>;
}

const NO_RESULT = {
  code: "PROOF_MISSING",
  message: "The test began, but its result was not stored. It may have failed, or may still be running.",
};

/** The test runs even if the placeholder cannot be stored, because its result is still of use on this host. */
export async function beginTest(
  subject: ProofSubject,
  file: string,
  scope: ProofRecord["scope"],
  { clock, progress }: { readonly clock: Pick<Clock, "wall">; readonly progress: (line: string) => void },
): Promise<PendingTest> {
  const { type, location, configuration } = subject;
  const placeholder: ProofRecord = {
    ...proofRecord({
      type,
      scope,
      start: clock.wall(),
      end: null,
      versions: { engines: [], configuration },
      result: { outcome: "interrupted", reasons: [NO_RESULT] },
    }),
    placeholder: "pending",
  };
  await withTimeout(STORE_TIMEOUT_MS, null, (signal) => writeProof(location, placeholder, signal)).catch(
    warnIfNotStored(progress),
  );
  return {
    finish(records) {
      const last = records.at(-1);
      if (last === undefined)
        return withTimeout(STORE_TIMEOUT_MS, null, (signal) =>
          deliverRecords(subject, [{ ...placeholder, placeholder: "withdrawn" }], signal),
        );
      // The records are stored in order, so the placeholder remains until all of them are.
      return storeRecords(subject, file, [...records.slice(0, -1), { ...last, id: placeholder.id }], clock);
    },
  };
}

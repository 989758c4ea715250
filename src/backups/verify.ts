// Verifies a repository and records damage in it, so that status fails until a complete verification passes. restic deduplicates against
// its index, so a backup taken after a pack file was lost succeeds and may still be unrestorable.
import { OutlastError } from "../domain/outcome.ts";
import { systemClock as clock } from "../runtime/clock.ts";
import { newBackupId } from "./backup-id.ts";
import { coverages } from "./coverage.ts";
import { VERIFY_FAILED } from "./doubts.ts";
import type { Repository } from "./repository.ts";

/** `part`: how much of the data is read, such as "10%". */
export async function verifyAndRecord(
  repository: Repository,
  part: string,
  signal: AbortSignal,
  progress: (line: string) => void,
): Promise<void> {
  try {
    await repository.check(part, signal);
  } catch (cause) {
    if (cause instanceof OutlastError && cause.failure.code === "REPOSITORY_DAMAGED")
      await recordDamage(repository, signal).catch((failure: unknown) => {
        if (!(failure instanceof OutlastError)) throw failure;
        progress(`the damage could not be recorded, so status will not show it: ${failure.failure.what}`);
      });
    throw cause;
  }
  if (part !== "100%") return;
  const records = await repository.records(null, signal);
  const ids = records.filter(({ failed }) => failed === VERIFY_FAILED).map(({ id }) => id);
  if (ids.length > 0) await repository.drop(ids, false, signal);
}

/** Once for each workload, because restic does not say whose data is affected. */
async function recordDamage(repository: Repository, signal: AbortSignal): Promise<void> {
  const records = await repository.records(null, signal);
  for (const own of Map.groupBy(records, ({ workload }) => workload).values()) {
    const [newest] = coverages(own);
    if (newest === undefined || own.some(({ failed }) => failed === VERIFY_FAILED)) continue;
    const at = clock.wall();
    await repository.keepRecord(
      {
        ...newest.backup,
        kind: "proof",
        id: newBackupId(at),
        of: null,
        at,
        since: at,
        failed: VERIFY_FAILED,
      },
      signal,
    );
  }
}

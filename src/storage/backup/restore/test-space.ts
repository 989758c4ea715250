// Refuses a restore test that could fill the disk, which the database often shares.
import { definiteError } from "../../../core/outcome.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";
import type { DiskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { restoreBytes } from "./estimate.ts";

/** A dump is loaded with its indexes, and an incremental backup is combined into a second directory. */
const GROWTH_FACTOR = 2;
const RESERVE_FRACTION = 0.1;
const RESERVE_MAX_BYTES = 10e9;

const gigabytes = (bytes: number): string => `${(bytes / 1e9).toFixed(1)} GB`;

/** Pure. Throws RESTORE_TEST_NO_SPACE (exit 4). */
export function requireRestoreTestSpace(
  choice: RestoreChoice,
  { freeBytes, totalBytes }: Pick<DiskSpace, "freeBytes" | "totalBytes">,
  directory: string,
): void {
  const { engine, on, bytes } = choice.backup;
  const grows = engine === "mariadb" || on != null;
  const testBytes = restoreBytes(choice) + (grows ? (GROWTH_FACTOR - 1) * bytes : 0);
  const reserveBytes = Math.min(RESERVE_FRACTION * totalBytes, RESERVE_MAX_BYTES);
  if (freeBytes >= testBytes + reserveBytes) return;
  throw definiteError(
    "RESTORE_TEST_NO_SPACE",
    4,
    `the restore test was not started: it needs ${gigabytes(testBytes)} and must leave ${gigabytes(reserveBytes)} free, but only ${gigabytes(freeBytes)} is free`,
    directory,
    "free disk space, or put the scheduler's work directory (--work-dir) on another file system",
  );
}

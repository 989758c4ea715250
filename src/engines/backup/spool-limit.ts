// Keeps a spool from filling its file system during a repository outage. The database may share that file system, and
// archiving the spool needs some space too.
import { OutlastError } from "../../core/outcome.ts";
import { diskSpace } from "../../platform/runtime/files/disk-space.ts";

/** Merely changing --work-dir would abandon the spool, which may be the only copy of its commits. */
export const MOVE_WORK_DIRECTORY =
  "stop the scheduler, move the whole directory to a larger file system, and give its new path with --work-dir";

/** Throws BACKUP_SPOOL_FAILED if the spool takes more than `share` of the space that would be free without it. */
export async function requireSpoolSpace(directory: string, spoolBytes: number, share: number): Promise<void> {
  const { freeBytes, totalBytes } = await diskSpace(directory);
  // Some network and FUSE file systems report no size.
  if (totalBytes === 0 || spoolBytes <= share * (spoolBytes + freeBytes)) return;
  throw new OutlastError({
    code: "BACKUP_SPOOL_FAILED",
    definite: true,
    what: `the spool has reached its limit of ${share * 100}% of the available space, with ${Math.round(spoolBytes / 1e6)} MB used and ${Math.round(freeBytes / 1e6)} MB free`,
    where: directory,
    next: `check that the repository accepts writes, or ${MOVE_WORK_DIRECTORY}`,
  });
}

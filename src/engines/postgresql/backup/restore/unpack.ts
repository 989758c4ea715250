// Unpacks one base backup from the repository into a directory.
import type { BackupRecord } from "../../../../core/backup.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { unpackArchive } from "../../../backup/unpack-archive.ts";
import { COMPRESSED_BACKUP_FILE } from "../stored-layout.ts";

/** Backups of earlier releases. */
const PLAIN_FILE = "copy.tar";

/** Extracted files belong to the user that extracts them. TAR_OPTIONS makes GNU tar use large blocks, and other implementations ignore it. */
const EXTRACT = `umask 077 && mkdir -p "$1" && export TAR_OPTIONS="--read-full-records --blocking-factor=512" &&
  exec tar --extract --no-same-owner --directory "$1"`;

export async function unpackBaseBackup(
  record: BackupRecord,
  targetDirectory: string,
  task: Omit<RestoreTask, "queries">,
): Promise<void> {
  const { resumableSteps = UNRECORDED_STEPS } = task;
  const parts = record.parts ?? [record.snapshot];
  const file = record.parts == null ? (record.file ?? PLAIN_FILE) : COMPRESSED_BACKUP_FILE;
  const extract = { argv: ["sh", "-c", EXTRACT, "sh", targetDirectory], name: "tar" };
  for (const [at, snapshot] of parts.entries()) {
    const partLabel = `part ${at + 1} of ${parts.length}`;
    await resumableSteps.once(`${partLabel} of ${record.id}`, async () => {
      if (parts.length > 1) task.progress(`fetching ${partLabel}`);
      await unpackArchive(task, { snapshot, file }, extract);
    });
  }
}

// Unpacks one base backup from the repository into a directory.
import type { BackupRecord } from "../../../../core/backup.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { WIDEN_PIPES } from "../../../../platform/runtime/pipeline/pipe.ts";
import { findExecutable } from "../../../../platform/runtime/process.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { decompressPieces } from "../../../backup/zstd-pieces.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { COMPRESSED_BACKUP_FILE } from "../stored-layout.ts";

/** Backups of earlier releases. */
const PLAIN_FILE = "copy.tar";

/** Extracted files belong to the owner of the target directory, whoever owned them on the source. */
const EXTRACT = `tar --extract --no-same-owner --directory "$1"`;
/** Makes GNU tar use large blocks, which suit the file system. Other tar implementations ignore TAR_OPTIONS. */
const PREPARE = `umask 077 && mkdir -p "$1" && export TAR_OPTIONS="--read-full-records --blocking-factor=512"`;
const UNPACK = `${PREPARE} && exec ${EXTRACT}`;
/** The pipes before and after zstd. Widening them saves a fifth of the time. */
const WIDEN = `perl -e '${WIDEN_PIPES}' 0 1 2>/dev/null`;
/**
 * A shell reports only the last program of a pipeline, so zstd's status is passed separately. tar exits at the end-of-archive marker: cat reads
 * the padding after it, or zstd could die of SIGPIPE. Between two pipes, I/O threads only slow zstd down; before 1.5.3 it lacks that option.
 */
const UNPACK_PACKED = `${PREPARE} &&
  alone=--no-asyncio && { zstd "$alone" --version >/dev/null 2>&1 || alone=--stdout; } &&
  code=$({ { ${WIDEN}; zstd --decompress --stdout --quiet "$alone"; echo $? >&3; } | { ${EXTRACT} && cat >/dev/null; }; } 3>&1) &&
  if [ "$code" != 0 ]; then echo "zstd exited with status $code while decompressing the backup" >&2; exit 1; fi`;

const unpackCommand = (ownerDirectory: string, targetDirectory: string, script: string) => ({
  argv: asUnprivilegedUser(["sh", "-c", script, "sh", targetDirectory], ownerDirectory),
  name: script === UNPACK ? "tar" : "zstd | tar",
});

export async function unpackBaseBackup(
  record: BackupRecord,
  targetDirectory: string,
  task: Omit<RestoreTask, "queries">,
): Promise<void> {
  const { repository, directory: ownerDirectory, signal, progress, resumableSteps = UNRECORDED_STEPS } = task;
  const parts = record.parts ?? [record.snapshot];
  const file = record.parts == null ? (record.file ?? PLAIN_FILE) : COMPRESSED_BACKUP_FILE;
  const isCompressed = file === COMPRESSED_BACKUP_FILE;
  const usesZstdBinary = isCompressed && (await findExecutable("zstd")) !== null; // the zstd binary is three times as fast
  for (const [at, snapshot] of parts.entries()) {
    const partLabel = `part ${at + 1} of ${parts.length}`;
    await resumableSteps.once(`${partLabel} of ${record.id}`, async () => {
      if (parts.length > 1) progress(`fetching ${partLabel}`);
      await repository.stream(
        snapshot,
        `/${file}`,
        unpackCommand(ownerDirectory, targetDirectory, usesZstdBinary ? UNPACK_PACKED : UNPACK),
        isCompressed && !usesZstdBinary
          ? { signal, transform: decompressPieces }
          : { signal, isDirect: true },
      );
    });
  }
}

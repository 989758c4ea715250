// Fetches the WAL that a restore needs and lays it out as one archive directory, which holds only files of the chosen branch.
import { chmod, copyFile, link, open, rename, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord, TimelineHistory } from "../../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../../core/outcome.ts";
import { CONFIG_FILE_MODE } from "../../config/restore-overrides.ts";
import {
  listDirectory,
  makeOwnedDirectory,
  removeTree,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { translateDiskFull } from "../../../backup/full-disk.ts";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { branchAt, labelledHistoryFile, lastTimeline, formatLsn } from "../../../backup/timeline-branch.ts";
import type { RestoreTask, BackupContext } from "../../../backup/contract.ts";
import type { WalFetchRange } from "../../../backup/repository-contract.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";
import { parseSegmentFiles, walSegmentName } from "../wal/segments.ts";
import { unpackSegments } from "../wal/compressed-segments.ts";
import { segmentNameOnBranch, type WalDirectory } from "../wal/records.ts";
import { WAL_BATCH_DIR } from "../stored-layout.ts";

/** Inside the target directory while the restore runs. */
export const RESTORE_WAL_DIR = "outlast-logs";
/** Bytes before the end of a batch that must equal those of the next one. They include the checksum of the last record. */
const COMPARED_BYTES = 64;

export interface FetchedBatch {
  readonly record: BackupRecord;
  readonly directory: string;
}

/** `owner`: a directory of the user who must be able to read the files. */
export async function fetchWalBatch(
  { repository, signal }: Pick<BackupContext, "repository" | "signal">,
  log: BackupRecord,
  range: WalFetchRange,
  targetDirectory: string,
  owner: string,
): Promise<void> {
  const [fetched, segments] = [join(targetDirectory, "fetched"), join(targetDirectory, WAL_BATCH_DIR)];
  await removeTree(targetDirectory);
  for (const directory of [targetDirectory, segments])
    await makeOwnedDirectory(await foreignOwner(owner), directory);
  if (repository.postgresql !== undefined)
    return await repository.postgresql.fetchWal(log, range, segments, signal);
  const fetching = repository
    .restoreDirectory(log.snapshot, fetched, signal, { needsOnlyContents: true })
    .then(() => unpackSegments(join(fetched, WAL_BATCH_DIR), segments, signal));
  await translateDiskFull(owner, fetching).catch((cause: unknown) => {
    if (signal.aborted || cause instanceof OutlastError) throw cause;
    if (cause instanceof Error && "syscall" in cause)
      throw definiteError(
        "DIRECTORY_NOT_WRITABLE",
        3,
        `the fetched WAL cannot be written: ${cause.message}`,
        targetDirectory,
        "check that directory's permissions and its disk, then run the command again",
      );
    throw walMissingError(log.id, `a segment cannot be decompressed (${errorMessage(cause)})`);
  });
  await removeTree(fetched);
}

/** The backup's own WAL comes first, then each batch in replay order. */
export async function fetchRestoreWal(
  task: Omit<RestoreTask, "queries">,
  batchRecords: readonly BackupRecord[],
): Promise<FetchedBatch[]> {
  const { directory: dataDirectory, choice, resumableSteps = UNRECORDED_STEPS } = task;
  const backupWalDirectory = join(dataDirectory, RESTORE_WAL_DIR, "backup");
  // Left in pg_wal, PostgreSQL would fall back on these files, which are not checked or patched there.
  await resumableSteps.once("the WAL of the backup", async () => {
    for (const directory of [join(dataDirectory, RESTORE_WAL_DIR), backupWalDirectory])
      await makeOwnedDirectory(await foreignOwner(dataDirectory), directory);
    for (const { name } of parseSegmentFiles(await listDirectory(join(dataDirectory, "pg_wal"))))
      await rename(join(dataDirectory, "pg_wal", name), join(backupWalDirectory, name));
  });
  const batches: FetchedBatch[] = [{ record: choice.backup, directory: backupWalDirectory }];
  for (const log of batchRecords) {
    const targetDirectory = join(dataDirectory, RESTORE_WAL_DIR, `batch-${encodeURIComponent(log.id)}`);
    const range = { from: choice.backup.from, to: log.to, target: choice };
    const extent = task.repository.postgresql === undefined ? "" : ` up to ${choice.lsn ?? choice.to}`;
    await resumableSteps.once(`the WAL batch ${log.id}${extent}`, () =>
      fetchWalBatch(task, log, range, targetDirectory, dataDirectory),
    );
    batches.push({ record: log, directory: join(targetDirectory, WAL_BATCH_DIR) });
  }
  return batches;
}

/** Reads the size from the header of a segment. Null if the directory has no segment with a header. */
async function segmentBytesIn(directory: string): Promise<number | null> {
  for (const { name } of parseSegmentFiles(await listDirectory(directory))) {
    const bytes = (await bytesAt(join(directory, name), 32, 4)).readUInt32LE();
    if (bytes > 0) return bytes;
  }
  return null;
}

async function bytesAt(file: string, at: number, length: number): Promise<Buffer> {
  await using handle = await open(file, "r");
  return (await handle.read(Buffer.alloc(length), 0, length, at)).buffer;
}

/**
 * Links the batches into one directory. Of two files with one name the later batch's is longer. The batches themselves stay as they
 * arrived, so that an interrupted restore can resume.
 */
export async function joinWalBatches(
  batches: readonly FetchedBatch[],
  branch: TimelineHistory,
  targetDirectory: string,
  owner: string,
): Promise<WalDirectory> {
  const files = new Map<string, string>();
  const timelines = new Set(branch.map(({ timeline }) => timeline));
  let segmentBytes: number | null = null;
  let previous: BackupRecord | null = null;
  for (const { record, directory } of batches) {
    segmentBytes ??= await segmentBytesIn(directory);
    const batchFiles = new Map<string, string>();
    for (const { name, timeline } of parseSegmentFiles(await listDirectory(directory))) {
      const segmentName = name.replace(/\.partial$/, "");
      if (timelines.has(timeline) && (segmentName === name || !batchFiles.has(segmentName)))
        batchFiles.set(segmentName, join(directory, name));
    }
    if (previous !== null && segmentBytes !== null)
      await refuseDivergence(previous, record, files, batchFiles, segmentBytes);
    for (const [name, file] of batchFiles)
      if (
        !file.endsWith(".partial") ||
        (files.get(name) ?? ".partial").endsWith(".partial") ||
        previous?.kind === "whole"
      )
        files.set(name, file);
    previous = record;
  }
  if (segmentBytes === null) throw walMissingError(batches[0]?.record.id ?? "", "it has no WAL segment");
  await removeTree(targetDirectory);
  await makeOwnedDirectory(await foreignOwner(owner), targetDirectory);
  for (const [name, file] of files) await link(file, join(targetDirectory, name));
  return { directory: targetDirectory, branch, segmentBytes };
}

/** PostgreSQL would replay the WAL of another server without noticing, if its records happen to begin at the same LSNs. */
async function refuseDivergence(
  previous: BackupRecord,
  next: BackupRecord,
  previousFiles: ReadonlyMap<string, string>,
  nextFiles: ReadonlyMap<string, string>,
  segmentBytes: number,
): Promise<void> {
  const name = walSegmentName(previous.line, previous.to, segmentBytes);
  const [previousFile, nextFile] = [previousFiles.get(name), nextFiles.get(name)];
  const at = (previous.to % segmentBytes) - COMPARED_BYTES;
  if (previousFile === undefined || nextFile === undefined || at < 0 || next.line !== previous.line) return;
  if ((await bytesAt(previousFile, at, COMPARED_BYTES)).equals(await bytesAt(nextFile, at, COMPARED_BYTES)))
    return;
  throw definiteError(
    "BACKUP_WAL_DIVERGED",
    1,
    `${previous.id} and ${next.id} have different WAL before ${formatLsn(previous.to)}: they come from two servers that diverged`,
    `timeline ${previous.line} of cluster ${previous.cluster}`,
    `restore a point up to ${previous.at}, or start from another base backup with --backup ('outlast backup list')`,
  );
}

/**
 * Shortens the branch to the timeline on which replay ends, at `end`. PostgreSQL names recovery_target_timeline as the parent of its new
 * timeline even if replay stopped before it began (StartupXLOG in xlog.c), and that history would claim WAL which the server never had.
 */
export async function truncateBranchAt(wal: WalDirectory, end: number): Promise<WalDirectory> {
  const shortened = { ...wal, branch: branchAt(wal.branch, end - 1) };
  const [source, file] = [wal, shortened].map((each) =>
    join(wal.directory, segmentNameOnBranch(each, end - 1)),
  );
  if (source === undefined || file === undefined || source === file) return shortened;
  // Only the later timeline's file is certain to reach the fork. Read-ahead must not find that timeline's pages in the copy.
  await rm(file, { force: true });
  await copyFile(source, file);
  await chmod(file, 0o644);
  await truncate(file, ((end - 1) % wal.segmentBytes) + 1);
  await truncate(file, wal.segmentBytes);
  return shortened;
}

/**
 * Writes the history of each timeline of the branch, and a placeholder for every higher number that the cluster has used. PostgreSQL
 * promotes to the first number without a history file, so the restored server does not reuse one.
 */
export async function writeHistoryFiles(
  { directory, branch }: WalDirectory,
  highestTimeline: number,
): Promise<void> {
  for (let length = 2; length <= branch.length; length += 1) {
    const part = branch.slice(0, length);
    await writeFile(
      join(directory, timelineHistoryFile(lastTimeline(part).timeline)),
      labelledHistoryFile(part),
      {
        mode: 0o644,
      },
    );
  }
  for (let timeline = lastTimeline(branch).timeline + 1; timeline <= highestTimeline; timeline += 1)
    await writeFile(join(directory, timelineHistoryFile(timeline)), "", { mode: 0o644 });
}

/** A standby asks its primary for the history of every number between its own timeline and the primary's, and fails on a missing one. */
export async function writeSkippedHistoryFiles(
  dataDirectory: string,
  highestTimeline: number,
): Promise<void> {
  const directory = join(dataDirectory, "pg_wal");
  const present = new Set(await listDirectory(directory));
  for (let timeline = 2; timeline <= highestTimeline; timeline += 1)
    if (!present.has(timelineHistoryFile(timeline)))
      await writeFileAtomic(
        join(directory, timelineHistoryFile(timeline)),
        "# not an ancestor of this server\n",
        CONFIG_FILE_MODE,
      );
}

export const walMissingError = (id: string, reason: string, nearest = "an earlier point"): OutlastError =>
  definiteError(
    "BACKUP_LOG_MISSING",
    1,
    `the WAL of backup ${id} is incomplete: ${reason}`,
    `backup ${id}`,
    `restore ${nearest}, or a later base backup ('outlast backup list'); then run 'outlast backup verify'`,
  );

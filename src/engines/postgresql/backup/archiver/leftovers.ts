// Archives the WAL that an earlier archiver received but did not archive. No server is needed, since this WAL may be
// all that remains of a failed primary.
import { link, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { listDirectory, readText, removeTree, fileSize } from "../../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import { archivedLogEnd } from "../../../backup/coverage.ts";
import { branchFromHistoryFile } from "../../../backup/timeline-branch.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { timestampToMicros } from "../../../backup/timestamp.ts";
import { spoolArchiveOf } from "./batch.ts";
import { branchBatchesOf, branchRecordsOf } from "./choose-branch.ts";
import { readArchivedWalMark } from "./identify-branch.ts";
import { walMarkStart } from "../wal/mark.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";
import { segmentFileLsn, parseSegmentFiles } from "../wal/segments.ts";
import {
  createSpool,
  findSpool,
  receivedRange,
  removeSpool,
  spooledWalMark,
  spoolSegmentFile,
  type WalSpool,
  moveSpool,
} from "./spool.ts";
import type { BackupRecord } from "../../../../core/backup.ts";

const SET_ASIDE = "set-aside-";
const DAMAGED =
  "is damaged, and was archived only up to the damage. It is removed once the server has sent that WAL again; if the server is lost, read it with pg_waldump";
const DIVERGED =
  "does not match the archive, as when a standby follows a server that was rolled back. Read it with pg_waldump if that server is lost; otherwise delete it";

/**
 * A work directory may last have served another database or repository, whose WAL must be neither archived here nor
 * lost. A spool of a cluster without records is therefore set aside for `archiveSetAsideWal`, and so is a damaged or diverged one.
 */
export async function archiveLeftoverWal(task: SpoolTask): Promise<void> {
  for (const spool of [...(await setAsideSpools(task.directory)), await findSpool(task.directory)]) {
    if (spool === null) continue;
    const records = await task.repository.records(task.workload, task.signal);
    const isArchived = hasRecords(spool, records) && (await archiveSpool(task, spool, records)) === null;
    if (!isArchived && spool.spoolDirectory === task.directory)
      await moveSpool(spool, await mkdtemp(join(task.directory, SET_ASIDE)));
  }
  await archiveLegacySpool(task);
}

/** Archives the spools of `cluster`, which the server has identified as its own, and reports the others. Returns whether none remains. */
export async function archiveSetAsideWal(task: SpoolTask, cluster: string | null): Promise<boolean> {
  const warnings: string[] = [];
  const foreignWarning = (directory: string, itsCluster: string) =>
    `warning: ${directory} holds WAL of cluster ${itsCluster}, which has no backups of "${task.workload}" in this repository. The next scheduler for that cluster archives it from this work directory; delete it if the cluster is gone`;
  for (const spool of await setAsideSpools(task.directory)) {
    const records = await task.repository.records(task.workload, task.signal);
    if (spool.cluster !== cluster && !hasRecords(spool, records)) {
      warnings.push(foreignWarning(spool.spoolDirectory, spool.cluster));
      continue;
    }
    const problem = await archiveSpool(task, spool, records);
    if (problem !== null) warnings.push(`warning: ${spool.spoolDirectory} holds WAL that ${problem}`);
  }
  const legacy = legacyPaths(task.directory);
  const legacyCluster = await readText(legacy.clusterFile);
  if (legacyCluster !== null && (await listDirectory(legacy.directory)).length > 0)
    warnings.push(foreignWarning(legacy.directory, legacyCluster));
  for (const warning of warnings) task.progress(warning);
  return warnings.length === 0;
}

const hasRecords = (spool: WalSpool, records: readonly BackupRecord[]): boolean =>
  records.some(({ cluster }) => cluster === spool.cluster);

async function setAsideSpools(workDirectory: string): Promise<WalSpool[]> {
  const names = (await listDirectory(workDirectory)).filter((name) => name.startsWith(SET_ASIDE));
  const spools = await Promise.all(names.map((name) => findSpool(join(workDirectory, name))));
  return spools.filter((spool) => spool !== null).toSorted((a, b) => a.openedUs - b.openedUs);
}

/** Archives as much as is intact. Removes the spool and returns null, or returns why it has WAL that the archive lacks. */
async function archiveSpool(
  task: SpoolTask,
  spool: WalSpool,
  records: readonly BackupRecord[],
): Promise<string | null> {
  const { from, to } = (await receivedRange(spool)) ?? { from: 0, to: 0 };
  const clusterRecords = branchRecordsOf(records, spool.cluster, spool.branch);
  const batches = branchBatchesOf(clusterRecords, spool.branch);
  const isBehindArchive = to > from && Math.max(spool.comparedTo, to) < spool.archivedTo;
  if (isBehindArchive) {
    if (!(await endsInArchive(task, spool, to, batches))) return DIVERGED;
  } else {
    const archivedTo = archivedLogEnd(from, batches);
    // The batches after a gap would make this spool look archived.
    const afterGap = new Set(batches.filter((batch) => batch.from > archivedTo));
    const archive = spoolArchiveOf(
      task,
      spool,
      clusterRecords.filter((record) => !afterGap.has(record)),
    );
    if ((await archive.ship(newBackupId(clock.wall()), null)) === "diverged") return DIVERGED;
    if (Math.max(archive.intactTo(), archivedTo) < to) return DAMAGED;
  }
  await removeSpool(spool.spoolDirectory);
  if (spool.spoolDirectory !== task.directory) await removeTree(spool.spoolDirectory);
  return null;
}

/** The spool of a standby that has not reached the archive's last mark shows its branch only by its own last WAL. */
async function endsInArchive(
  task: SpoolTask,
  spool: WalSpool,
  to: number,
  batches: readonly BackupRecord[],
): Promise<boolean> {
  const range = { from: walMarkStart(spool.branch, to, spool.segmentBytes), to };
  const batch = batches.find((each) => each.from <= range.from && each.to >= to);
  return (
    batch !== undefined &&
    (await readArchivedWalMark(task, batch, range, spool.segmentBytes)) ===
      (await spooledWalMark(spool, range))
  );
}

/** Earlier releases ran pg_receivewal into `log`, and wrote the system identifier to `cluster`. */
const legacyPaths = (workDirectory: string) => ({
  directory: join(workDirectory, "log"),
  clusterFile: join(workDirectory, "cluster"),
});

async function archiveLegacySpool(task: SpoolTask): Promise<void> {
  const { repository, workload, directory: workDirectory, signal } = task;
  const { directory, clusterFile } = legacyPaths(workDirectory);
  const cluster = await readText(clusterFile);
  if (cluster === null) return;
  const record = (await repository.records(workload, signal)).find((each) => each.cluster === cluster);
  if (record === undefined) return; // It is kept, and `archiveSetAsideWal` reports it.
  const byTimeline = Map.groupBy(
    parseSegmentFiles(await listDirectory(directory)),
    ({ timeline }) => timeline,
  );
  for (const [timeline, files] of byTimeline) {
    const history = (await readText(join(directory, timelineHistoryFile(timeline)))) ?? "";
    const branch = branchFromHistoryFile(timeline, history);
    const segmentBytes = await fileSize(join(directory, files[0]?.name ?? ""));
    if (branch?.[0]?.timeline !== 1 || !segmentBytes) continue;
    const { version, admin, at } = record;
    const spool = {
      spoolDirectory: workDirectory,
      cluster,
      version,
      admin: admin ?? "postgres",
      segmentBytes,
      branch,
      openedUs: timestampToMicros(at),
      comparedTo: 0,
      archivedTo: 0,
    };
    await createSpool(spool);
    // A segment that exists twice is complete under the name without `.partial`.
    const starts = Map.groupBy(files, (file) => segmentFileLsn(file, segmentBytes));
    for (const [start, segmentFiles] of starts)
      await link(
        join(directory, segmentFiles.map(({ name }) => name).toSorted()[0] ?? ""),
        spoolSegmentFile(spool, start),
      );
    // pg_receivewal pads its last segment, which cannot be told from damage.
    await archiveSpool(task, spool, await repository.records(workload, signal));
    await removeSpool(workDirectory);
  }
  await removeTree(directory);
  await rm(clusterFile);
}

// Archives the WAL that an earlier archiver received but did not archive. No server is needed, since this WAL may be
// all that remains of a failed primary.
import { link, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { listDirectory, readText, removeTree, fileSize } from "../../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import { archivedLogEnd } from "../../../backup/coverage.ts";
import { branchFromHistoryFile, lastTimeline } from "../../../backup/timeline-branch.ts";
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
const UNCOMPARED =
  "could not be compared with the archive, which lacks that position or cannot be read. Read it with pg_waldump if its server is lost; otherwise delete it";
const UNREADABLE =
  "cannot be archived, because its spool.json is damaged. Read it with pg_waldump if its server is lost; otherwise delete it";

const recordsOf = ({ repository, workload, signal }: SpoolTask) => repository.records(workload, signal);

const setAside = async ({ directory }: SpoolTask): Promise<void> =>
  await moveSpool(directory, await mkdtemp(join(directory, SET_ASIDE)));

/**
 * A work directory may last have served another database or repository, whose WAL must be neither archived here nor
 * lost. A spool of a cluster without records is therefore set aside for `archiveSetAsideWal`, and so is a damaged or diverged one.
 */
export async function archiveLeftoverWal(task: SpoolTask): Promise<void> {
  await retrySetAsideWal(task);
  const spool = await findSpool(task.directory);
  if (spool === "unreadable" || (spool !== null && !(await archiveIfKnown(task, spool))))
    await setAside(task);
  await archiveLegacySpool(task);
}

/** A damaged spool can go once the archive has passed its end, which must be seen before retention drops that batch. */
export async function retrySetAsideWal(task: SpoolTask): Promise<void> {
  for (const { spool } of await setAsideSpools(task.directory))
    if (spool !== "unreadable") await archiveIfKnown(task, spool);
}

async function archiveIfKnown(task: SpoolTask, spool: WalSpool): Promise<boolean> {
  const records = await recordsOf(task);
  return hasRecords(spool, records) && (await archiveSpool(task, spool, records)) === null;
}

/** Archives the spools of `cluster`, which the server has identified as its own, and reports the others. Returns whether none remains. */
export async function archiveSetAsideWal(task: SpoolTask, cluster: string | null): Promise<boolean> {
  const foreign = (itsCluster: string) =>
    `of cluster ${itsCluster}, which has no backups of "${task.workload}" in this repository. The next scheduler for that cluster archives it from this work directory; delete it if the cluster is gone`;
  async function problemOf(spool: WalSpool | "unreadable"): Promise<string | null> {
    if (spool === "unreadable") return `that ${UNREADABLE}`;
    const records = await recordsOf(task);
    if (spool.cluster !== cluster && !hasRecords(spool, records)) return foreign(spool.cluster);
    const problem = await archiveSpool(task, spool, records);
    return problem === null ? null : `that ${problem}`;
  }
  const warnings: string[] = [];
  for (const { directory, spool } of await setAsideSpools(task.directory)) {
    const problem = await problemOf(spool);
    if (problem !== null) warnings.push(`warning: ${directory} holds WAL ${problem}`);
  }
  const legacy = legacyPaths(task.directory);
  const legacyCluster = await readText(legacy.clusterFile);
  if (legacyCluster !== null && (await listDirectory(legacy.directory)).length > 0)
    warnings.push(
      `warning: ${legacy.directory} holds WAL of an earlier release that lacks its timeline history file, or that is ${foreign(legacyCluster)}`,
    );
  for (const warning of warnings) task.progress(warning);
  return warnings.length === 0;
}

const hasRecords = (spool: WalSpool, records: readonly BackupRecord[]): boolean =>
  records.some(({ cluster }) => cluster === spool.cluster);

/** Returns them oldest first. */
async function setAsideSpools(workDirectory: string) {
  const found: { readonly directory: string; readonly spool: WalSpool | "unreadable" }[] = [];
  for (const name of (await listDirectory(workDirectory)).filter((each) => each.startsWith(SET_ASIDE))) {
    const directory = join(workDirectory, name);
    const spool = await findSpool(directory);
    if (spool !== null) found.push({ directory, spool });
  }
  const openedUs = (spool: WalSpool | "unreadable") => (spool === "unreadable" ? 0 : spool.openedUs);
  return found.toSorted((a, b) => openedUs(a.spool) - openedUs(b.spool));
}

/**
 * Archives as much as is intact. Removes the spool and returns null, or returns why it has WAL that the archive lacks. The last
 * `paddedBytes` may be padding.
 */
async function archiveSpool(
  task: SpoolTask,
  spool: WalSpool,
  records: readonly BackupRecord[],
  paddedBytes = 0,
): Promise<string | null> {
  const { from, to } = (await receivedRange(spool)) ?? { from: 0, to: 0 };
  const clusterRecords = branchRecordsOf(records, spool.cluster, spool.branch);
  const batches = branchBatchesOf(clusterRecords, spool.branch);
  const archivedTo = archivedLogEnd(from, batches);
  // The batches after a gap would make this spool look archived.
  const afterGap = new Set(batches.filter((batch) => batch.from > archivedTo));
  // These batches may be of another branch, as may those that a standby had not reached.
  const uncomparedTo = [...afterGap].reduce(
    (end, batch) => (batch.from < to ? Math.max(end, batch.to) : end),
    Math.max(spool.comparedTo, from) < spool.archivedTo ? spool.archivedTo : 0,
  );
  const earlyMismatch =
    from < to ? await compareWithArchive(task, spool, Math.min(to, uncomparedTo), batches) : null;
  if (earlyMismatch !== null) return earlyMismatch;
  const archive = spoolArchiveOf(
    task,
    spool,
    clusterRecords.filter((record) => !afterGap.has(record)),
  );
  const stored = await archive.ship(newBackupId(clock.wall()), null);
  if (stored === "diverged") return DIVERGED;
  if (stored !== null) task.progress(`archived the WAL left in ${task.directory}, up to ${stored.at}`);
  const intactTo = archive.intactTo();
  if (Math.max(intactTo, archivedTo) < to - paddedBytes) return DAMAGED;
  // Another archiver may have continued with a server that was rolled back.
  const mismatch =
    from < intactTo && intactTo < archivedTo
      ? await compareWithArchive(task, spool, intactTo, batches)
      : null;
  if (mismatch !== null) return mismatch;
  await removeSpool(spool.spoolDirectory);
  if (spool.spoolDirectory !== task.directory) await removeTree(spool.spoolDirectory);
  return null;
}

/** Returns null if the spool and the archive have the same WAL before `to`. */
async function compareWithArchive(
  task: SpoolTask,
  spool: WalSpool,
  to: number,
  batches: readonly BackupRecord[],
): Promise<string | null> {
  if (to <= lastTimeline(spool.branch).from) return null;
  const range = { from: walMarkStart(spool.branch, to, spool.segmentBytes), to };
  const batch = batches.find((each) => each.from < to && each.to >= to);
  if (batch === undefined || (await fileSize(spoolSegmentFile(spool, range.from))) === null)
    return UNCOMPARED;
  const archivedMark = await readArchivedWalMark(task, batch, range, spool.segmentBytes);
  if (archivedMark === null) return UNCOMPARED;
  return archivedMark === (await spooledWalMark(spool, range)) ? null : DIVERGED;
}

/** Earlier releases ran pg_receivewal into `log`, and wrote the system identifier to `cluster`. */
const legacyPaths = (workDirectory: string) => ({
  directory: join(workDirectory, "log"),
  clusterFile: join(workDirectory, "cluster"),
});

async function archiveLegacySpool(task: SpoolTask): Promise<void> {
  const { directory: workDirectory } = task;
  const { directory, clusterFile } = legacyPaths(workDirectory);
  const cluster = await readText(clusterFile);
  if (cluster === null) return;
  const record = (await recordsOf(task)).find((each) => each.cluster === cluster);
  if (record === undefined) return; // It is kept, and `archiveSetAsideWal` reports it.
  const byTimeline = Map.groupBy(
    parseSegmentFiles(await listDirectory(directory)),
    ({ timeline }) => timeline,
  );
  let isComplete = true;
  for (const [timeline, files] of byTimeline) {
    const history = (await readText(join(directory, timelineHistoryFile(timeline)))) ?? "";
    const branch = branchFromHistoryFile(timeline, history);
    const segmentBytes = await fileSize(join(directory, files[0]?.name ?? ""));
    if (!segmentBytes) continue;
    if (branch?.[0]?.timeline !== 1) {
      isComplete = false;
      continue;
    }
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
    // pg_receivewal pads its last segment, which cannot be distinguished from damage.
    if ((await archiveSpool(task, spool, await recordsOf(task), segmentBytes)) !== null) await setAside(task);
  }
  if (!isComplete) return;
  await removeTree(directory);
  await rm(clusterFile);
}

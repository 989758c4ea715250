// Archives the spool that a receiver is filling, batch by batch, and keeps its description current.
import { rm } from "node:fs/promises";
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import type { LogArchiverTask } from "../../../backup/contract.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";
import type { MariadbBackupSource } from "../source.ts";
import { readSystemTimeZone } from "../system-time-zone.ts";
import { removeStagedBatch, storeBinlogBatch } from "./batch.ts";
import { watchArchivedColumns } from "../../generated-columns/archive-watch.ts";
import { removeChangedSpools, SERVER_CHANGED } from "./kept-spools.ts";
import type { BinlogObserver } from "./observer.ts";
import { type BinlogOrigin, originStartPosition } from "./origin.ts";
import { trimSpoolToBatch } from "./partial-batch.ts";
import { decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { readServerStartSecond } from "./server-runs.ts";
import {
  type BinlogSpool,
  createSpoolDirectory,
  describeSpool,
  removeSpool,
  removeSpoolDescription,
  spooledFiles,
} from "./spool.ts";
import { hasOtherCopy } from "./spool-copies.ts";
import { isFileSystemFilledBy } from "./spool-watch.ts";

/** Dispose of it after the receiver has exited, and before the source is closed. That throws if a change of the server cannot be recorded. */
export interface ActiveBinlogSpool extends AsyncDisposable {
  readonly directory: string;
  storeBatch(id: string, checkpoint: BinlogCheckpoint): Promise<BackupRecord | "not-contiguous">;
  /** Archives a part of a spool that has reached its limit, and frees its space if the server has the rest. The receiver must have exited. */
  release(id: string): Promise<void>;
}

/** The spool is described before anything is received, because a backlog can fill the file system at once. */
export async function openActiveBinlogSpool(
  task: LogArchiverTask,
  source: MariadbBackupSource,
  origin: BinlogOrigin,
  observer: BinlogObserver,
): Promise<ActiveBinlogSpool> {
  const { repository, workload, directory: workDirectory, signal, progress } = task;
  // The zone changes with a restart of the server, which ends this archiver.
  const systemTimeZone = await readSystemTimeZone(source.query);
  const serverStartSecond = await readServerStartSecond(source.query);
  using opening = new DisposableStack();
  const liveWatch = opening.use(watchArchivedColumns(source, task));
  await liveWatch.refresh();
  const spoolDirectory = await createSpoolDirectory(workDirectory);
  const { cluster } = origin;
  let batchStart = originStartPosition(origin);
  let shippedPosition = batchStart;
  const clockOffsetTo = (serverMs: number) => serverMs - Date.parse(clock.wall());
  let clockOffsetMs = clockOffsetTo(await observer.refresh(batchStart));
  let lastBatch: BackupRecord | null = null;
  let isSpoolRemoved = false;
  let hasServerChanged = false;
  /** A full spool is trimmed once, however often its batch fails. */
  let trimmedEnd: BinlogCheckpoint | null = null;

  async function describe(problem?: string): Promise<BinlogSpool> {
    const spool = {
      directory: spoolDirectory,
      cluster,
      version: source.version,
      mark: source.dataCreatedSecond,
      systemTimeZone,
      serverStartSecond,
      from: batchStart,
      clockOffsetMs,
      observations: [...observer.observations],
      problem,
    };
    await describeSpool(spool);
    return spool;
  }

  async function storeBatch(
    id: string,
    { position, at }: BinlogCheckpoint,
    columnWatch = liveWatch,
  ): Promise<BackupRecord | "not-contiguous"> {
    // Checked after the position is fixed, so that the batch has nothing from after a change.
    hasServerChanged ||= !(await source.isSameServer());
    if (hasServerChanged || position < shippedPosition) return "not-contiguous";
    shippedPosition = position;
    const seenMs = await observer.refresh(batchStart);
    clockOffsetMs = clockOffsetTo(seenMs);
    const since = new Date(seenMs).toISOString();
    const end = { id, to: position, at, since };
    const record = await storeBinlogBatch(task, await describe(), end, {
      source,
      columnWatch,
      previous: lastBatch,
    });
    lastBatch = record;
    // Earlier files are now completely archived. The next batch contains the last file again in full, and supersedes
    // this batch.
    const lastFile = decodeBinlogPosition(position).file;
    for (const { file, path } of await spooledFiles(spoolDirectory)) if (file < lastFile) await rm(path);
    batchStart = encodeBinlogPosition({ file: lastFile, offset: 0 });
    return record;
  }

  /** The next archiver receives again whatever is discarded here. */
  async function discardIfCopied(records: readonly BackupRecord[]): Promise<void> {
    if (!(await hasOtherCopy(spoolDirectory, records, source))) return;
    isSpoolRemoved = true;
    await removeSpool(spoolDirectory);
    await removeStagedBatch(workDirectory);
  }

  async function releaseFullSpool(id: string): Promise<void> {
    if (isSpoolRemoved) return;
    let records: readonly BackupRecord[] = [];
    try {
      records = (await repository.records(workload, signal)).filter((record) => record.cluster === cluster);
      await removeStagedBatch(workDirectory);
      trimmedEnd ??= await trimSpoolToBatch(spoolDirectory, batchStart, records, source);
      // A batch whose upload failed may have reached further.
      shippedPosition = batchStart;
      // This batch may end before the columns were listed.
      using backlogWatch = watchArchivedColumns(source, task);
      if (trimmedEnd !== null) await storeBatch(id, trimmedEnd, backlogWatch);
    } catch (cause) {
      // The spool waits for the repository, unless it may be the cause: restic's cache can be on the same file system.
      if (!signal.aborted && (await isFileSystemFilledBy(spoolDirectory))) await discardIfCopied(records);
      throw cause;
    }
    await discardIfCopied(records);
    // Kept spools may leave too little space for one binlog file, and no base backup is taken before a batch succeeds.
    await removeChangedSpools(task, source, cluster, 0);
  }

  async function close(): Promise<void> {
    liveWatch[Symbol.dispose]();
    if (isSpoolRemoved) return;
    hasServerChanged ||= !(await source.isSameServer().catch((cause: unknown) => {
      if (cause instanceof OutlastError) return true; // The server is gone, which is when the spool matters.
      throw cause;
    }));
    if (hasServerChanged)
      return void (await describe(SERVER_CHANGED).catch(async (cause: unknown) => {
        // This needs no space, and a spool without a description is kept but never archived.
        await removeSpoolDescription(spoolDirectory);
        throw cause;
      }));
    // An error here would hide the one that ended the archiver, and the earlier description is still valid.
    await describe().catch((cause: unknown) =>
      progress(`warning: the commit times of the spooled binlog were not saved: ${String(cause)}`),
    );
  }

  await describe();
  opening.move();
  return { directory: spoolDirectory, storeBatch, release: releaseFullSpool, [Symbol.asyncDispose]: close };
}

// Archives the binlog continuously. mariadb-binlog receives each transaction as it commits, and the files are stored in
// the repository in batches. A named lock on the server ensures that only one archiver is active.
//
//   server ──► FOLDER/received-…/binlog.000012 ──► FOLDER/batch/log/outlast-log.000012 (hard link) ──► repository
import { link, rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import {
  listDirectory,
  makeDirectory,
  removeTree,
  fileSize,
} from "../../../../platform/runtime/files/files.ts";
import { startProcess } from "../../../../platform/runtime/process.ts";
import { newId, newSeed } from "../../../../platform/runtime/random.ts";
import { LOG_STALL_TIMEOUT_MS, logStalledError } from "../../../backup/tool-errors.ts";
import type { LogArchiverTask, LogArchiver } from "../../../backup/contract.ts";
import { takeArchiverLock } from "./archiver-lock.ts";
import { OBSERVATIONS_FILE, type BinlogObserver, startBinlogObserver } from "./observer.ts";
import { originStartPosition, type BinlogOrigin } from "./origin.ts";
import {
  binlogFileName,
  archivedBinlogName,
  BINLOG_BATCH_DIRECTORY,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "./position.ts";
import { binlogCreationSecond } from "./scan.ts";
import { trimSpoolToBatch } from "./partial-batch.ts";
import { requireBinlogSpoolSpace, watchBinlogSpool } from "./spool-watch.ts";
import { openMariadbBackupSource, type MariadbBackupSource } from "../source.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";

const SPOOL_PREFIX = "received-";
const POLL_MS = 20;
const OUTPUT_MAX = 8_192;
/** Errors that mean the server no longer has the next part of the binlog. */
const BINLOG_GAP = /Could not find first log file name|could not find next log|purged|1236/i;

export async function startBinlogArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken"> {
  const { folder } = task;
  await using made = new AsyncDisposableStack();
  const source = made.use(await openMariadbBackupSource(task));
  const { log, lacks, place } = source;
  if (log === null) throw new OutlastError({ ...(lacks ?? NO_LOG), where: place });
  const lock = await takeArchiverLock(source.query);
  if (lock === "taken") return "taken";
  made.use(lock);
  const origin = await source.origin();
  const received = await createSpool(folder);
  const child = made.use(
    await startProcess(
      [
        source.programs["mariadb-binlog"] ?? "mariadb-binlog",
        source.reach,
        "--read-from-remote-server",
        "--raw",
        "--stop-never",
        `--stop-never-slave-server-id=${newSeed() || 1}`, // receivers with the same ID disconnect each other
        `--result-file=${received}/`,
        binlogFileName(log.base, origin.file),
      ],
      { stdio: ["ignore", "ignore", "pipe"] },
    ),
  );
  let said = "";
  child.process.stderr?.on("data", (chunk: Buffer) => {
    said = (said + chunk.toString()).slice(-OUTPUT_MAX);
  });
  let ended = false;
  void child.ended().then(() => {
    ended = true;
  });
  const stop = new AbortController();
  const overflow = new AbortController();
  const watching = watchBinlogSpool(received, stop.signal).catch(async (cause: unknown) => {
    overflow.abort(cause);
    await child.stop();
    if (cause instanceof OutlastError)
      task.progress(
        `warning: ${cause.failure.code} ${cause.failure.what} (${folder}). The server must keep its binlog until archiving resumes`,
      );
  });
  made.defer(async () => {
    stop.abort();
    await watching;
  });
  const observer = made.use(await startBinlogObserver(source, origin.cluster, task));
  const held = made.move();
  return archiverOf(task, {
    source,
    base: log.base,
    origin,
    observer,
    received,
    ended: () => ended,
    said: () => said,
    overflow: overflow.signal,
    held,
  });
}

const NO_LOG = {
  code: "BACKUP_NO_LOG" as const,
  definite: true,
  what: "binary logging is disabled on the server",
  next: "set log_bin in the option file and restart the server",
};

/**
 * Creates a new spool directory, since each file is received from its beginning. If the receiver of a killed archiver
 * is still running, it exits when it starts another file and finds its directory gone.
 */
async function createSpool(folder: string): Promise<string> {
  await makeDirectory(folder, 0o700);
  for (const name of await listDirectory(folder))
    if (name.startsWith(SPOOL_PREFIX)) await removeTree(join(folder, name));
  return await makeDirectory(join(folder, SPOOL_PREFIX + newId().slice(0, 8)), 0o700);
}

interface Receiver {
  readonly source: MariadbBackupSource;
  readonly base: string;
  readonly origin: BinlogOrigin;
  readonly observer: BinlogObserver;
  readonly received: string;
  readonly ended: () => boolean;
  readonly said: () => string;
  /** Aborted with the error if the receiver was stopped because of its spool. */
  readonly overflow: AbortSignal;
  readonly held: AsyncDisposableStack;
}

function archiverOf(
  { repository, workload, folder, signal }: LogArchiverTask,
  receiver: Receiver,
): LogArchiver {
  const { source, base, origin, observer, received, ended, said, overflow, held } = receiver;
  const { cluster } = origin;
  let from = originStartPosition(origin);
  let shipped = from;

  async function storeBatch(id: string, moment: BinlogCheckpoint): Promise<BackupRecord | "broken-off"> {
    // Checked after the position is fixed, so that the batch has nothing from after a change.
    if (moment.position < shipped || !(await source.isSame())) return "broken-off";
    shipped = moment.position;
    const beganMs = clock.nowMs();
    const last = decodeBinlogPosition(moment.position).file;
    const still = join(folder, "batch", BINLOG_BATCH_DIRECTORY);
    const bytes = await stageBatch(received, still, last);
    const seenAt = await observer.save(still, from);
    const { snapshot } = await repository.keepFolder(still, { id }, signal);
    const record: BackupRecord = {
      kind: "log",
      id,
      workload,
      engine: "mariadb",
      version: source.version,
      cluster,
      line: await binlogCreationSecond(join(received, binlogFileName(base, last))),
      from,
      to: moment.position,
      at: moment.at,
      since: seenAt,
      bytes,
      tookMs: Math.round(clock.nowMs() - beganMs),
      name: null,
      admin: null,
      of: null,
      snapshot,
      file: OBSERVATIONS_FILE,
      mark: source.dataCreated,
    };
    await repository.keepRecord(record, signal);
    // Earlier files are now completely archived. The next batch contains the last file again in full, and supersedes
    // this batch.
    for (const name of await listDirectory(received))
      if ((binlogFileNumber(name) ?? last) < last) await rm(join(received, name));
    from = encodeBinlogPosition({ file: last, offset: 0 });
    return record;
  }

  /** The next archiver receives again whatever is not stored here. */
  async function releaseFullSpool(id: string): Promise<void> {
    try {
      const records = (await repository.records(workload, signal)).filter(
        (record) => record.cluster === cluster,
      );
      await removeTree(join(folder, "batch"));
      const end = await trimSpoolToBatch(received, from, records);
      // A batch whose upload failed may have reached further.
      shipped = from;
      if (end !== null) await storeBatch(id, end);
    } finally {
      for (const directory of [received, join(folder, "batch")]) await removeTree(directory);
    }
  }

  return {
    cluster,
    async ship(id) {
      const moment = await waitForReceiver(receiver, signal);
      if (moment !== null) return await storeBatch(id, moment);
      try {
        overflow.throwIfAborted();
        // The receiver may have filled the file system between two polls.
        await requireBinlogSpoolSpace(received);
      } catch (cause) {
        if (!signal.aborted) await releaseFullSpool(id);
        throw cause;
      }
      if (BINLOG_GAP.test(said())) return "broken-off";
      throw receiverError(said(), source.place, ended());
    },
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

/**
 * Hard-links each file up to `last`, so that the batch stays intact while it is read. Returns the total size in bytes.
 */
async function stageBatch(received: string, still: string, last: number): Promise<number> {
  await removeTree(still);
  await makeDirectory(still, 0o700);
  let bytes = 0;
  for (const name of await listDirectory(received)) {
    const file = binlogFileNumber(name);
    if (file === null || file > last) continue;
    await link(join(received, name), join(still, archivedBinlogName(file)));
    bytes += (await fileSize(join(received, name))) ?? 0;
  }
  return bytes;
}

/**
 * Waits until the receiver has written everything up to the source's current position, with no time limit as long as it
 * makes progress. Returns null if the receiver has exited.
 */
async function waitForReceiver(
  { source, base, received, ended }: Receiver,
  signal: AbortSignal,
): Promise<BinlogCheckpoint | null> {
  const moment = await source.now();
  const { file, offset } = decodeBinlogPosition(moment.position);
  let before = "";
  let movedMs = clock.nowMs();
  while (!ended() && !signal.aborted) {
    if (((await fileSize(join(received, binlogFileName(base, file)))) ?? 0) >= offset) return moment;
    const newest = (await listDirectory(received)).sort().at(-1) ?? "";
    const now = `${newest} ${await fileSize(join(received, newest))}`;
    if (now !== before) movedMs = clock.nowMs();
    before = now;
    if (clock.nowMs() - movedMs > LOG_STALL_TIMEOUT_MS) throw logStalledError(source.place);
    await clock.sleep(POLL_MS, signal);
  }
  return null;
}

const receiverError = (words: string, place: string, ended: boolean): OutlastError =>
  new OutlastError({
    code: "BACKUP_LOG_REFUSED",
    definite: false,
    what: ended
      ? `MariaDB stopped sending its binlog: ${words.trim().split("\n").at(-1) || "the connection was closed"}`
      : "binlog streaming has stopped",
    where: place,
    next: "check that the server is running; archiving resumes automatically from its last position",
  });

// Archives the binlog continuously. mariadb-binlog receives each transaction as it commits, and the files are stored in
// the repository in batches. A named lock on the server ensures that only one archiver is active.
//
//   server --mariadb-binlog--> spool.ts --batch.ts--> repository
//
// Received binlog is archived before its spool is replaced, also when the server is gone (leftovers.ts).
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { isDiskError } from "../../../../platform/runtime/files/disk-failure.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { withParentDeathSignal } from "../../../../platform/linux/parent-death-signal.ts";
import { startProcess } from "../../../../platform/runtime/process.ts";
import { newSeed } from "../../../../platform/runtime/random.ts";
import { LOG_STALL_TIMEOUT_MS, logStalledError } from "../../../backup/tool-errors.ts";
import type { LogArchiverTask, LogArchiver, SpoolTask } from "../../../backup/contract.ts";
import { archiveIfUnused, lockWorkDirectory, spoolFailure } from "../../../backup/work-directory.ts";
import { takeArchiverLock } from "./archiver-lock.ts";
import { removeStagedBatch, storeBinlogBatch } from "./batch.ts";
import {
  archiveLeftoverBinlog,
  removeReplacedSpools,
  SERVER_CHANGED,
  warnOfKeptSpools,
} from "./leftovers.ts";
import { type BinlogObserver, startBinlogObserver } from "./observer.ts";
import { originStartPosition, type BinlogOrigin } from "./origin.ts";
import { binlogFileName, decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { trimSpoolToBatch } from "./partial-batch.ts";
import { type BinlogSpool, createSpoolDirectory, describeSpool, removeSpool, spooledFiles } from "./spool.ts";
import { requireBinlogSpoolSpace, watchBinlogSpool } from "./spool-watch.ts";
import { openMariadbBackupSource, type MariadbBackupSource } from "../source.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";

const POLL_MS = 20;
/** How long an archiver that is ending may still query the server. */
const LAST_QUERIES_MS = 3_000;
const OUTPUT_MAX = 8_192;
/** Errors that mean the server no longer has the next part of the binlog. */
const BINLOG_GAP = /Could not find first log file name|could not find next log|purged|1236/i;

export async function startBinlogArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken"> {
  try {
    return await startArchiver(task);
  } catch (cause) {
    throw spoolFailure(cause, task.directory, "binlog");
  }
}

export const archiveBinlogSpool = (task: SpoolTask): Promise<boolean> =>
  archiveIfUnused(task.directory, "binlog", async () => {
    await archiveLeftoverBinlog(task, null);
    return (await warnOfKeptSpools(task, false)) === 0;
  });

async function startArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken"> {
  const { directory: workDirectory } = task;
  await using cleanup = new AsyncDisposableStack();
  if (!(await lockWorkDirectory(workDirectory, cleanup))) return "taken";
  const lastQueries = cleanup.use(graceAfter(task.signal));
  const source = cleanup.use(
    await openMariadbBackupSource({ ...task, signal: lastQueries.signal }).catch(async (cause: unknown) => {
      if (!task.signal.aborted) await archiveLeftoverBinlog(task, null);
      throw cause;
    }),
  );
  let hadDiskError = false;
  await archiveLeftoverBinlog(task, source).catch((cause: unknown) => {
    // A spool that fills its file system cannot be stored. It is replaced below if this server can send it again.
    if (!isDiskError(cause)) throw cause;
    hadDiskError = true;
    task.progress(`warning: an earlier spool in ${workDirectory} was not archived: ${String(cause)}`);
  });
  const { binlog, binlogProblem, displayName } = source;
  if (binlog === null) throw new OutlastError({ ...(binlogProblem ?? NO_LOG), where: displayName });
  const lock = await takeArchiverLock(source.query);
  if (lock === "taken") return "taken";
  cleanup.use(lock);
  const origin = await source.origin();
  await removeReplacedSpools(task, origin);
  await removeStagedBatch(workDirectory);
  await warnOfKeptSpools(task, hadDiskError);
  const spoolDirectory = await createSpoolDirectory(workDirectory);
  let stderr = "";
  const [exit, overflow] = [new AbortController(), new AbortController()];
  const observer = cleanup.use(await startBinlogObserver(source, origin.cluster, task));
  const archiver = await archiverOf(task, cleanup, {
    source,
    binlogBasename: binlog.basename,
    origin,
    observer,
    spoolDirectory,
    exited: exit.signal,
    stderr: () => stderr,
    overflow: overflow.signal,
  });
  // The spool has been described by now, because a backlog can fill the file system at once.
  const child = cleanup.use(
    await startProcess(
      withParentDeathSignal(
        [
          source.programs["mariadb-binlog"] ?? "mariadb-binlog",
          source.defaultsFileOption,
          "--read-from-remote-server",
          "--raw",
          "--stop-never",
          `--stop-never-slave-server-id=${newSeed() || 1}`, // receivers with the same ID disconnect each other
          `--result-file=${spoolDirectory}/`,
          binlogFileName(binlog.basename, origin.file),
        ],
        "KILL",
      ),
      { stdio: ["ignore", "ignore", "pipe"] },
    ),
  );
  child.process.stderr?.on("data", (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(-OUTPUT_MAX);
  });
  void child.ended().then(() => exit.abort());
  const stop = new AbortController();
  const spoolWatch = watchBinlogSpool(spoolDirectory, stop.signal).catch(async (cause: unknown) => {
    overflow.abort(cause);
    await child.stop();
    if (cause instanceof OutlastError)
      task.progress(
        `warning: ${cause.failure.code} ${cause.failure.what} (${workDirectory}). The server must keep its binlog until archiving resumes`,
      );
  });
  cleanup.defer(async () => {
    stop.abort();
    await spoolWatch;
  });
  cleanup.defer(lastQueries.begin);
  const resources = cleanup.move();
  return { ...archiver, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

const NO_LOG = {
  code: "BACKUP_NO_LOG" as const,
  definite: true,
  what: "binary logging is disabled on the server",
  next: "set log_bin in the option file and restart the server",
};

/** Its signal aborts LAST_QUERIES_MS after `stop` does or `begin` is called, and at once when it is disposed of. */
function graceAfter(stop: AbortSignal) {
  const end = new AbortController();
  const begin = () => void clock.sleep(LAST_QUERIES_MS, end.signal).then(() => end.abort());
  if (stop.aborted) end.abort();
  stop.addEventListener("abort", begin, { signal: end.signal });
  return { signal: end.signal, begin, [Symbol.dispose]: () => end.abort() };
}

interface Receiver {
  readonly source: MariadbBackupSource;
  readonly binlogBasename: string;
  readonly origin: BinlogOrigin;
  readonly observer: BinlogObserver;
  readonly spoolDirectory: string;
  readonly exited: AbortSignal;
  readonly stderr: () => string;
  /** Aborted with the error if the receiver was stopped because of its spool. */
  readonly overflow: AbortSignal;
}

async function archiverOf(
  task: LogArchiverTask,
  cleanup: AsyncDisposableStack,
  receiver: Receiver,
): Promise<Omit<LogArchiver, keyof AsyncDisposable>> {
  const { repository, workload, directory: workDirectory, signal, progress } = task;
  const { source, origin, observer, spoolDirectory, exited, stderr, overflow } = receiver;
  const { cluster } = origin;
  let batchStart = originStartPosition(origin);
  let shippedPosition = batchStart;
  const clockOffsetTo = (serverMs: number) => serverMs - Date.parse(clock.wall());
  let clockOffsetMs = clockOffsetTo(await observer.refresh(batchStart));
  let isSpoolRemoved = false;

  async function describe(problem?: string): Promise<BinlogSpool> {
    const spool = {
      directory: spoolDirectory,
      cluster,
      version: source.version,
      mark: source.dataCreatedSecond,
      from: batchStart,
      clockOffsetMs,
      observations: [...observer.observations],
      problem,
    };
    await describeSpool(spool);
    return spool;
  }

  async function discardSpool(): Promise<void> {
    isSpoolRemoved = true;
    await removeSpool(spoolDirectory);
    await removeStagedBatch(workDirectory);
  }

  async function storeBatch(
    id: string,
    { position, at }: BinlogCheckpoint,
  ): Promise<BackupRecord | "not-contiguous"> {
    // Checked after the position is fixed, so that the batch has nothing from after a change.
    if (!(await source.isSameServer())) {
      await discardSpool();
      return "not-contiguous";
    }
    if (position < shippedPosition) return "not-contiguous";
    shippedPosition = position;
    const seenMs = await observer.refresh(batchStart);
    clockOffsetMs = clockOffsetTo(seenMs);
    const since = new Date(seenMs).toISOString();
    const record = await storeBinlogBatch(task, await describe(), { id, to: position, at, since });
    // Earlier files are now completely archived. The next batch contains the last file again in full, and supersedes
    // this batch.
    const lastFile = decodeBinlogPosition(position).file;
    for (const { file, path } of await spooledFiles(spoolDirectory)) if (file < lastFile) await rm(path);
    batchStart = encodeBinlogPosition({ file: lastFile, offset: 0 });
    return record;
  }

  /** The next archiver receives again whatever is not stored here. */
  async function releaseFullSpool(id: string): Promise<void> {
    try {
      const records = (await repository.records(workload, signal)).filter(
        (record) => record.cluster === cluster,
      );
      await removeStagedBatch(workDirectory);
      const end = await trimSpoolToBatch(spoolDirectory, batchStart, records);
      // A batch whose upload failed may have reached further.
      shippedPosition = batchStart;
      if (end !== null) await storeBatch(id, end);
    } finally {
      await discardSpool();
    }
  }

  async function archiveBatch(id: string): Promise<BackupRecord | "not-contiguous"> {
    const checkpoint = await waitForReceiver(receiver, signal);
    if (checkpoint !== null) return await storeBatch(id, checkpoint);
    try {
      overflow.throwIfAborted();
      // The receiver may have filled the file system between two polls.
      await requireBinlogSpoolSpace(spoolDirectory);
    } catch (cause) {
      if (!signal.aborted) await releaseFullSpool(id);
      throw cause;
    }
    if (BINLOG_GAP.test(stderr())) return "not-contiguous";
    throw receiverError(stderr(), source.displayName, exited.aborted);
  }

  await describe();
  cleanup.defer(async () => {
    if (isSpoolRemoved) return;
    const isSameServer = await source.isSameServer().catch((cause: unknown) => {
      if (cause instanceof OutlastError) return null; // The server is gone, which is when the spool matters.
      throw cause;
    });
    if (isSameServer === false) return void (await describe(SERVER_CHANGED));
    // An error here would hide the one that ended the archiver, and the earlier description is still valid.
    await describe().catch((cause: unknown) =>
      progress(`warning: the commit times of the spooled binlog were not saved: ${String(cause)}`),
    );
  });
  return {
    cluster,
    streamEnded: () => exited,
    archiveBatch: (id) =>
      archiveBatch(id).catch((cause: unknown) => {
        throw spoolFailure(cause, workDirectory, "binlog");
      }),
  };
}

/**
 * Waits until the receiver has written everything up to the source's current position, with no time limit as long as it
 * makes progress. Returns null if the receiver has exited.
 */
async function waitForReceiver(
  { source, binlogBasename, spoolDirectory, exited }: Receiver,
  signal: AbortSignal,
): Promise<BinlogCheckpoint | null> {
  const checkpoint = await source.now();
  const { file, offset } = decodeBinlogPosition(checkpoint.position);
  let previousProgress = "";
  let lastProgressMs = clock.nowMs();
  while (!exited.aborted && !signal.aborted) {
    if (((await fileSize(join(spoolDirectory, binlogFileName(binlogBasename, file)))) ?? 0) >= offset)
      return checkpoint;
    const newest = (await spooledFiles(spoolDirectory)).at(-1);
    const currentProgress = newest === undefined ? "" : `${newest.file} ${await fileSize(newest.path)}`;
    if (currentProgress !== previousProgress) lastProgressMs = clock.nowMs();
    previousProgress = currentProgress;
    if (clock.nowMs() - lastProgressMs > LOG_STALL_TIMEOUT_MS) throw logStalledError(source.displayName);
    await clock.sleep(POLL_MS, signal);
  }
  return null;
}

const receiverError = (stderr: string, displayName: string, hasExited: boolean): OutlastError =>
  new OutlastError({
    code: "BACKUP_LOG_REFUSED",
    definite: false,
    what: hasExited
      ? `MariaDB stopped sending its binlog: ${stderr.trim().split("\n").at(-1) || "the connection was closed"}`
      : "binlog streaming has stopped",
    where: displayName,
    next: "check that the server is running; archiving resumes automatically from its last position",
  });

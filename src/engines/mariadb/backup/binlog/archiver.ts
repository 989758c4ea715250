// Archives the binlog continuously. mariadb-binlog receives each transaction as it commits, and the files are stored in
// the repository in batches. A named lock on the server ensures that only one archiver is active.
//
//   server --receiver.ts--> spool.ts --active-spool.ts, batch.ts--> repository
//
// Received binlog is archived before its spool is replaced, also when the server is gone (leftovers.ts).
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { isDiskError } from "../../../../platform/runtime/files/disk-failure.ts";
import type { LogArchiverTask, LogArchiver, SpoolTask } from "../../../backup/contract.ts";
import { archiveIfUnused, lockWorkDirectory, spoolFailure } from "../../../backup/work-directory.ts";
import { openActiveBinlogSpool } from "./active-spool.ts";
import { takeArchiverLock } from "./archiver-lock.ts";
import { removeStagedBatch } from "./batch.ts";
import { removeChangedSpools, removeReplacedSpools, warnOfKeptSpools } from "./kept-spools.ts";
import { archiveLeftoverBinlog } from "./leftovers.ts";
import { startBinlogObserver } from "./observer.ts";
import { startBinlogReceiver } from "./receiver.ts";
import { requireBinlogSpoolSpace } from "./spool-watch.ts";
import { RESPONSE_TIMEOUT_MS } from "../bounded-query.ts";
import { openMariadbBackupSource } from "../source.ts";

/** How long an archiver that is ending may still query the server. */
const LAST_QUERIES_MS = 3_000;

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
    await openMariadbBackupSource({ ...task, signal: lastQueries.signal }, RESPONSE_TIMEOUT_MS).catch(
      async (cause: unknown) => {
        if (!task.signal.aborted) await archiveLeftoverBinlog(task, null);
        throw cause;
      },
    ),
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
  await removeReplacedSpools(task, source, origin);
  await removeChangedSpools(task, source, origin.cluster);
  await removeStagedBatch(workDirectory);
  await warnOfKeptSpools(task, hadDiskError);
  const observer = cleanup.use(await startBinlogObserver(source, origin.cluster, task));
  const spool = cleanup.use(await openActiveBinlogSpool(task, source, origin, observer));
  const receiver = cleanup.use(
    await startBinlogReceiver(task, source, { ...binlog, file: origin.file }, spool.directory),
  );
  cleanup.defer(lastQueries.begin);

  async function archiveBatch(id: string): Promise<BackupRecord | "not-contiguous"> {
    const checkpoint = await source.now();
    if (await receiver.receive(checkpoint.position)) {
      const record = await spool.storeBatch(id, checkpoint);
      // The base backup that a change calls for is taken while this archiver runs.
      if (record !== "not-contiguous") await removeChangedSpools(task, source, origin.cluster);
      return record;
    }
    try {
      receiver.overflow.throwIfAborted();
      // The receiver may have filled the file system between two polls.
      await requireBinlogSpoolSpace(spool.directory);
    } catch (cause) {
      if (!task.signal.aborted) await spool.release(id);
      throw cause;
    }
    const failure = receiver.failure();
    if (failure === "not-contiguous") return failure;
    throw failure;
  }

  const streamEnded = AbortSignal.any([receiver.exited, source.timedOut]);
  const resources = cleanup.move();
  return {
    cluster: origin.cluster,
    streamEnded: () => streamEnded,
    archiveBatch: (id) =>
      archiveBatch(id).catch((cause: unknown) => {
        source.timedOut.throwIfAborted(); // The timeout is the cause of any interrupted tool.
        throw spoolFailure(cause, workDirectory, "binlog");
      }),
    [Symbol.asyncDispose]: () =>
      resources.disposeAsync().catch((cause: unknown) => {
        throw spoolFailure(cause, workDirectory, "binlog");
      }),
  };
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

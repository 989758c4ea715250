// The WAL archiver of one server. It receives one timeline at a time into a local spool and archives the spool in batches:
//
//   server --replication-protocol.ts--> receiver.ts --> spool.ts --batch.ts--> repository
//
// Received WAL is archived before its spool is replaced, also when the server is gone. A lock on the server admits one archiver, and a slot
// retains what is not archived yet (src/engines/postgresql/backup/slots.ts).
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../../platform/runtime/poll.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import { lastTimeline } from "../../../backup/timeline-branch.ts";
import type { LogArchiverTask, LogArchiver, SpoolTask } from "../../../backup/contract.ts";
import { LOG_STALL_TIMEOUT_MS, logStalledError } from "../../../backup/tool-errors.ts";
import { archiveIfUnused, lockWorkDirectory, spoolFailure } from "../../../backup/work-directory.ts";
import type { ConfirmedWal } from "./batch.ts";
import { archiveLeftoverWal, archiveSetAsideWal, retrySetAsideWal } from "./leftovers.ts";
import { type WalClock, walClockOf } from "../source-clock.ts";
import { type WalReceiver, startWalReceiver } from "./receiver.ts";
import { segmentStart } from "../wal/segments.ts";
import { advanceArchiverSlot, ensureArchiverSlot, ARCHIVER_LOCK_WAIT_MS, lockArchiving } from "../slots.ts";
import { openPostgresqlBackupSource, type PostgresqlBackupSource } from "../source.ts";
import { trimSpool } from "./spool.ts";

const POLL_MS = 20;
/** A batch that has everything since the last base backup replaces earlier batches, so archived WAL stays in the spool up to this size. */
const HELD_MAX_BYTES = 4 * 2 ** 30;
/** How long a batch waits for a standby to forward the primary's latest WAL. */
const CATCH_UP_MS = 1_000;
/** The limit on consecutive timeline switches and removed segments within one batch. */
const RESTARTS_MAX = 1_000;

const UNLIMITED_SLOT_WARNING =
  "max_slot_wal_keep_size is unlimited: if the WAL archiver stops, WAL accumulates on the server until its disk is full. Set a limit, such as 20GB";

export async function startWalArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken"> {
  try {
    return await startArchiver(task);
  } catch (cause) {
    throw spoolFailure(cause, task.directory, "WAL");
  }
}

export const archiveWalSpool = (task: SpoolTask): Promise<boolean> =>
  archiveIfUnused(task.directory, "WAL", async () => {
    await archiveLeftoverWal(task);
    return await archiveSetAsideWal(task, null);
  });

async function startArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken"> {
  const { repository, workload, directory, signal, progress } = task;
  await using cleanup = new AsyncDisposableStack();
  if (!(await lockWorkDirectory(directory, cleanup))) return "taken";
  await archiveLeftoverWal(task);
  const source = cleanup.use(await openPostgresqlBackupSource(task));
  if (cleanup.use(await lockArchiving(source)) === null) return "taken";
  await archiveSetAsideWal(task, source.facts.cluster);
  if (source.facts.keepsWithoutEnd) progress(UNLIMITED_SLOT_WARNING);
  const walClock = walClockOf(source, progress);
  const start = async (floor: number) =>
    await startWalReceiver(task, source, await repository.records(workload, signal), floor);
  // The lock is kept alive from here on, because reading the catalogue can take long.
  let received = () => 0;
  const stop = new AbortController();
  const keepAlive = keepSessionAlive(source, () => received(), stop.signal);
  cleanup.defer(async () => {
    stop.abort();
    await keepAlive;
  });
  let receiver = await start(0);
  received = () => receiver.received();
  cleanup.defer(() => receiver[Symbol.asyncDispose]());

  let isFirstBatch = true;

  async function ship(id: string, spoolFromLsn: number): Promise<BackupRecord> {
    for (let restarts = 0; restarts < RESTARTS_MAX; restarts += 1) {
      const confirmed = await confirm(receiver, walClock, source.displayUrl, signal).catch(
        async (cause: unknown) => {
          if (!signal.aborted) await receiver.archive.ship(id, null);
          throw cause;
        },
      );
      if ("next" in confirmed) {
        await receiver.archive.ship(newBackupId(clock.wall()), null);
        receiver = await start(confirmed.next);
        continue;
      }
      const record = await receiver.archive.ship(id, confirmed);
      if (record === null) break;
      if (record === "diverged") {
        await receiver[Symbol.asyncDispose]();
        receiver = await start(0);
        continue;
      }
      const last = Math.min(record.to, confirmed.position) - 1;
      // The segment with the record's mark stays on both sides.
      await trimSpool(receiver.spool, Math.min(Math.max(spoolFromLsn, last - HELD_MAX_BYTES), last));
      await ensureArchiverSlot(source, progress);
      await advanceArchiverSlot(source, last);
      if (isFirstBatch) await retrySetAsideWal(task);
      isFirstBatch = false;
      return record;
    }
    throw logStalledError(source.displayUrl);
  }

  const resources = cleanup.move();
  return {
    cluster: source.facts.cluster,
    streamEnded: () => receiver.endSignal,
    archiveBatch: (id, spoolFromLsn) =>
      ship(id, spoolFromLsn).catch((cause: unknown) => {
        throw spoolFailure(cause, directory, "WAL");
      }),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/**
 * Keeps the lock from expiring. It also advances the slot over the segments that have been in the spool for a while, so that a repository
 * outage does not fill the server's disk.
 */
async function keepSessionAlive(
  source: PostgresqlBackupSource,
  received: () => number,
  signal: AbortSignal,
): Promise<void> {
  const recent = [0, 0, 0];
  try {
    while (true) {
      await clock.sleep(ARCHIVER_LOCK_WAIT_MS / 3, signal);
      if (signal.aborted) return;
      recent.push(Math.max(0, segmentStart(received(), source.facts.segmentBytes) - 1));
      await advanceArchiverSlot(source, recent.shift() ?? 0);
    }
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    source[Symbol.dispose](); // The lock is lost. The next batch reports the closed connection.
  }
}

/** Waits until the spool has every transaction acknowledged so far, or until the receiver has ended. */
async function confirm(
  receiver: WalReceiver,
  walClock: WalClock,
  location: string,
  signal: AbortSignal,
): Promise<ConfirmedWal | { readonly next: number }> {
  const { timeline } = lastTimeline(receiver.spool.branch);
  const isRunning = () => receiver.ended() === null && !signal.aborted;

  /** Waits without a limit as long as WAL keeps arriving. */
  async function receive(position: number): Promise<void> {
    let [lastReceived, lastProgressMs] = [receiver.received(), clock.nowMs()];
    while (isRunning() && receiver.received() < position) {
      if (receiver.received() > lastReceived)
        [lastReceived, lastProgressMs] = [receiver.received(), clock.nowMs()];
      if (clock.nowMs() - lastProgressMs > LOG_STALL_TIMEOUT_MS) throw logStalledError(location);
      await clock.sleep(POLL_MS, signal);
    }
  }

  const { own, upstream, flushed, flushMs } = await walClock.now();
  const hasEnded = receiver.isAncestor || (own.timeline ?? timeline) !== timeline;
  await receive(hasEnded ? Infinity : flushed);
  // Beyond the flush position lie asynchronous commits, which follow soon, and open transactions, which may not follow at all.
  const primary = upstream?.timeline === timeline ? upstream : own;
  await waitUntil(() => !isRunning() || receiver.received() >= primary.position, {
    clock,
    intervalMs: POLL_MS,
    timeoutMs: flushMs + (primary === own ? 0 : CATCH_UP_MS),
    signal,
  });
  if (signal.aborted) throw logStalledError(location);
  const ended = receiver.ended();
  if (ended !== null && "cause" in ended) throw ended.cause;
  if (ended !== null) return ended;
  const complete = receiver.received() >= primary.position ? primary : own;
  return { atUs: complete.atUs, position: flushed, isPrimaryClock: complete.timeline !== null };
}

// The secondary of a synchronous volume. It applies the writes of the newest epoch's primary in order, and acknowledges
// flushes once they are on disk.
import type { Socket } from "node:net";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  type ResyncUndoLog,
  canRollBack,
  removeUndoLog,
  hasUndoLog,
  preserveUndoLog,
  openUndoLog,
} from "./undo-log.ts";
import { differingChunkFlags } from "./digests.ts";
import type { DiskWatchdog } from "./disk-watchdog.ts";
import { flushReporter } from "./flush-counters.ts";
import type { ReplicationFrame } from "./frames.ts";
import {
  type PeerReplicaStatus,
  shareSyncPoint,
  type SyncHello,
  parseSyncHello,
  parseSyncPoint,
  type HandshakeRejection,
  type SyncPoint,
  encodeSyncMessage,
} from "./handshake.ts";
import { type ReplicaConnection, openReplicaConnection } from "./connection.ts";
import type { SyncReplicaFiles } from "./replica-files.ts";
import { extentsOf } from "./write-intent-bitmap.ts";

export interface SyncSecondaryTask {
  readonly files: SyncReplicaFiles;
  /** Serialises the changes of the replica's state, including seals and promotions. */
  readonly serialize: <T>(act: () => Promise<T>) => Promise<T>;
  readonly watchdog: DiskWatchdog;
  /** Called within a turn. Resolves once local writes have stopped, or with the reason for rejecting the primary. */
  readonly checkPrimary: (hello: SyncHello) => Promise<HandshakeRejection | null>;
  /** Returns this replica's status, for status requests. */
  readonly replicaStatus: () => PeerReplicaStatus;
  readonly peerTimeoutMs: number;
  readonly clock: Clock;
  readonly log: (event: string) => void;
}

export interface SyncSecondary {
  /** Handles an incoming connection. */
  accept(socket: Socket): void;
  /** The local time at which the primary's last flush completed here; null if there has been none since startup. */
  flushedAtMs(): number | null;
  isFollowing(): boolean;
  /** The extents received since the previous sync point. The primary may lose its latest writes with their marks. */
  recentExtents(): number[];
  /** Must be called within a turn. Afterwards, the former primary can no longer modify this replica. */
  disconnect(): Promise<void>;
}

export function startSyncSecondary(task: SyncSecondaryTask): SyncSecondary {
  const { files, serialize, watchdog, checkPrimary, replicaStatus, peerTimeoutMs, clock, log } = task;
  const { image } = files;
  /** The primary that is followed. Frames from any other have no effect. */
  let primary: {
    readonly connection: ReplicaConnection;
    readonly epoch: number;
    /** Null for a primary without a flush counter (handshake.ts), which renews no sync point either. */
    readonly reportFlush: (() => void) | null;
  } | null = null;
  /** The extents received since the latest sync point, and in the interval before it. */
  let [received, receivedEarlier] = [new Set<number>(), new Set<number>()];
  const recentExtents = () => [...new Set([...received, ...receivedEarlier])];
  let flushedAtMs: number | null = null;
  /** The undo log, during a resync. */
  let undoLog: ResyncUndoLog | null = null;

  const handleHello = async (connection: ReplicaConnection, number: number, hello: SyncHello) => {
    const rejection = await checkPrimary(hello);
    if (rejection !== null) {
      log(`rejected a primary: ${rejection.what}`);
      return connection.send("refused", number, encodeSyncMessage(rejection));
    }
    primary?.connection.end(new Error("replaced by a newer connection"));
    const reportFlush = hello.counts === undefined ? null : flushReporter(files.counters, connection, clock);
    primary = { connection, epoch: hello.epoch, reportFlush };
    // The connection may have closed while it was waiting for its turn.
    void connection.ended.then((reason) => {
      if (primary?.connection !== connection) return;
      primary = null;
      log(`disconnected from the primary: ${reason.message}`);
    });
    if (hello.epoch > files.metadata().epoch)
      await watchdog.watch(files.updateMetadata({ epoch: hello.epoch }));
    if (hello.counts === undefined) files.counters.recordPeer(0);
    const marks = shareSyncPoint(files.metadata().points, hello.points)
      ? [...new Set([...files.extents.marked(), ...recentExtents()])]
      : null;
    connection.send("welcome", number, encodeSyncMessage({ marks, counts: files.counters.current() }));
  };

  /** A seal or a promotion may have come first, while the change was waiting for its turn. */
  const changeFor = (connection: ReplicaConnection, change: () => Promise<void>) =>
    serialize(async () => {
      if (primary?.connection !== connection)
        throw new Error("the sender is no longer this replica's primary");
      await watchdog.watch(change(), () => disconnectStalled(connection));
    });

  /** Without the connection, the primary can continue in degraded mode. */
  const disconnectStalled = (connection: ReplicaConnection) =>
    connection.end(new Error("this replica's disk does not complete a sync"));

  const flush = async (connection: ReplicaConnection, number: number) => {
    // No client waits for the flush of a resync, which may have to write as much data as the host has memory.
    const isInSync = files.metadata().content === "whole";
    await watchdog.watch(image.sync(), isInSync ? () => disconnectStalled(connection) : undefined);
    if (isInSync) flushedAtMs = clock.nowMs();
    connection.send("flushed", number);
    if (primary?.connection === connection) primary.reportFlush?.();
  };

  const handleFrame = (
    connection: ReplicaConnection,
    { kind, number, content }: ReplicationFrame,
  ): Promise<void> | void => {
    switch (kind) {
      case "between":
        return changeFor(connection, beginResync).then(() => connection.send("isBetween", number));
      case "digests":
        return connection.send(
          "differs",
          number,
          differingChunkFlags(image, content.readUInt32BE(0), content.subarray(4)),
        );
      case "write":
        undoLog?.save(number, content.length);
        if (primary?.reportFlush)
          for (const extent of extentsOf(number, content.length)) received.add(extent);
        return image.write(number, content);
      case "counter":
        return files.counters.recordPeer(number);
      case "flush":
        return flush(connection, number);
      case "whole":
        [received, receivedEarlier] = [new Set(), received];
        return changeFor(connection, async () => {
          await finishResync(parseSyncPoint(content));
          if (files.metadata().isSealed) await disconnect();
          else connection.send("isWhole", number);
        });
      default:
        throw new RangeError(`unexpected "${kind}" message from the primary`);
    }
  };

  const beginResync = async () => {
    if (undoLog === null) {
      // A rollback needs a log that begins at a consistent state, so only an interrupted resync continues an earlier one.
      const { content } = files.metadata();
      const isContinued = content === "between" && (await canRollBack(files.directory));
      if (!isContinued && (await hasUndoLog(files.directory))) await closeUndoLog(await openUndoLog(files));
      if (content === "whole" || isContinued) undoLog = await openUndoLog(files);
      else if (hasOwnWrites()) undoLog = await openUndoLog(files, { allowsRollback: false });
    }
    await files.updateMetadata({ content: "between" });
  };

  /** Whether this replica may have had writes that the primary lacks. */
  const hasOwnWrites = () => files.extents.marked().length > 0 || files.metadata().isPeerReverted;

  const finishResync = async ({ point, life: history }: SyncPoint) => {
    await image.sync();
    // The undo log is about to become the only copy of such writes.
    if (hasOwnWrites()) await undoLog?.sync();
    const [lastPoint] = files.metadata().points;
    const points = lastPoint === undefined ? [point] : [point, lastPoint];
    await files.updateMetadata({
      content: "whole",
      points,
      life: history,
      diskFailure: null,
      revertedEpoch: 0,
      isLossAccepted: false,
    });
    const finishedLog = undoLog;
    undoLog = null;
    if (finishedLog !== null) await closeUndoLog(finishedLog);
    if (files.metadata().isPeerReverted) await files.updateMetadata({ isPeerReverted: false });
    files.extents.clear();
    flushedAtMs = clock.nowMs();
    log("in sync with the primary");
  };

  const closeUndoLog = async (finishedLog: ResyncUndoLog) => {
    await finishedLog[Symbol.asyncDispose]();
    if (hasOwnWrites() && finishedLog.chunkCount > 0)
      log(
        `writes that only this replica had are preserved in ${await preserveUndoLog(files.directory, files.metadata().epoch)}`,
      );
    else await removeUndoLog(files.directory);
  };

  const disconnect = async () => {
    primary?.connection.end(new Error("this replica stopped replicating"));
    primary = null;
    const finishedLog = undoLog;
    undoLog = null;
    await finishedLog?.[Symbol.asyncDispose]();
  };

  return {
    accept(socket) {
      const connection = openReplicaConnection(socket, peerTimeoutMs, clock, (frame) => {
        if (frame.kind === "look")
          return connection.send("glance", frame.number, encodeSyncMessage(replicaStatus()));
        const isFollowed = primary?.connection === connection && primary.epoch >= files.metadata().epoch;
        if (frame.kind !== "hello" && !isFollowed) throw new Error("the sender's epoch has ended");
        const work =
          frame.kind === "hello"
            ? serialize(() => handleHello(connection, frame.number, parseSyncHello(frame.content)))
            : handleFrame(connection, frame);
        work?.catch((cause: Error) => connection.end(cause));
      });
    },
    flushedAtMs: () => flushedAtMs,
    isFollowing: () => primary !== null,
    recentExtents,
    disconnect,
  };
}

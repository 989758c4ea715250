// The primary of a synchronous volume. Like a disk with a write cache, it acknowledges a write at once, after applying
// it locally and forwarding it in the same order. A flush is acknowledged when both sites have all earlier writes on
// disk, so a durable write takes one round trip.
//
//   away ── the peer connects ─► comparing ── the resync finishes ─► whole ── the connection closes ─► away
//
// Unless the link is `whole`, flushes wait, except in degraded mode (`setDegradedPolicy`).
import type { Socket } from "node:net";
import { NbdDiskError, type NbdDisk } from "../../../platform/protocols/nbd/serve.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { parseRejection, encodeSyncMessage, type SyncWelcome, parseSyncWelcome } from "./handshake.ts";
import { openReplicaConnection } from "./connection.ts";
import type { SyncReplicaFiles } from "./replica-files.ts";
import { type PeerRequests, peerRequestsOver } from "./requests.ts";
import { differingChunks, extentDigests } from "./digests.ts";
import type { DiskWatchdog } from "./disk-watchdog.ts";
import { afterFlushes, flushReporter } from "./flush-counters.ts";
import { WARM_EXTENTS } from "./write-intent-bitmap.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";

export interface SyncPrimaryTask {
  readonly files: SyncReplicaFiles;
  readonly epoch: number;
  readonly watchdog: DiskWatchdog;
  /** Opens a connection to the peer. */
  readonly dial: (signal: AbortSignal) => Promise<Socket>;
  readonly peerTimeoutMs: number;
  readonly clock: Clock;
  readonly log: (event: string) => void;
}

export type PeerLinkState = "away" | "comparing" | "whole";

export interface SyncPrimary extends AsyncDisposable {
  readonly disk: NbdDisk;
  link(): PeerLinkState;
  linkError(): string | null;
  /** Whether flushes are acknowledged without the peer (degraded mode). */
  isDegraded(): boolean;
  /**
   * Sets what happens to flushes while the peer is not in sync. With "until-in-sync", they are acknowledged without the
   * peer until it is in sync again. With "always", that also applies to later outages. The position is advanced on
   * disk before the first such acknowledgement.
   */
  setDegradedPolicy(policy: StandalonePolicy): Promise<void>;
  /** Resolves with the reason when a newer epoch has begun, after which this replica must not be written to. */
  readonly deposed: Promise<Error>;
}

export type StandalonePolicy = "never" | "until-in-sync" | "always";

/** The reconnection delay. */
const RECONNECT_MS = 100;
const SYNC_POINT_INTERVAL_MS = 5_000;

export function startSyncPrimary(task: SyncPrimaryTask): SyncPrimary {
  const { files, epoch, watchdog, peerTimeoutMs, clock, log } = task;
  const { image, extents } = files;
  const stop = new AbortController();
  const deposing = Promise.withResolvers<Error>();
  let activePeer: PeerRequests | null = null; // set from the start of the resync on; the peer then receives every write
  let link: PeerLinkState = "away";
  let linkError: string | null = null;
  let degradedPolicy: StandalonePolicy = "never";
  let isDegraded = false;
  const serialize = serialQueue();
  let writeCount = 0;
  /** Both sites have flushed this many writes. */
  let flushedWrites = 0;
  /** Null if the peer keeps no flush counter. */
  let reportFlush: (() => void) | null = null;
  const countDegradedFlush = afterFlushes(files.counters.advanceDegraded, files.fail, clock, stop.signal);
  /** Resolves when the link state or the degraded-mode rule changes. */
  let change = Promise.withResolvers<void>();
  const notifyChange = () => {
    change.resolve();
    change = Promise.withResolvers();
  };

  const write = (offset: number, data: Buffer): Promise<void> | void => {
    if (stop.signal.aborted) throw new NbdDiskError("ESHUTDOWN", "this replica is no longer the primary");
    writeCount += 1;
    extents.recordWrite(offset, data.length, writeCount);
    image.write(offset, data);
    activePeer?.connection.send("write", offset, data);
    return activePeer?.connection.backpressure() ?? undefined;
  };

  /** Returns true once the peer has flushed all writes so far, or false if the local flush must suffice. */
  const peerHasFlushed = async (): Promise<boolean> => {
    for (;;) {
      if (stop.signal.aborted) throw new NbdDiskError("ESHUTDOWN", "this replica is no longer the primary");
      if (link === "whole" && activePeer !== null) {
        if (await activePeer.flushed()) return true;
      } else if (isDegraded) return false;
      else await change.promise;
    }
  };

  const disk: NbdDisk = {
    name: files.metadata().name,
    bytes: image.bytes,
    read(offset, bytes) {
      try {
        return image.read(offset, bytes);
      } catch (cause) {
        // A failover repairs the block from the peer. Without the peer, the rest of the volume is better than none.
        if (link === "whole") files.fail(cause as Error);
        throw cause;
      }
    },
    write(offset, data) {
      const marking = extents.mark(offset, data.length);
      return marking === undefined
        ? write(offset, data)
        : watchdog.watch(marking).then(() => write(offset, data));
    },
    async flush() {
      const lastWrite = writeCount;
      const peerFlush = peerHasFlushed();
      peerFlush.catch(reportedElsewhere); // the error is thrown below, unless the local disk fails first
      await watchdog.watch(image.sync());
      if (!(await peerFlush)) return countDegradedFlush();
      flushedWrites = Math.max(flushedWrites, lastWrite);
      reportFlush?.();
    },
  };

  const enterDegradedMode = () =>
    serialize(async () => {
      if (degradedPolicy === "never" || isDegraded || link === "whole" || stop.signal.aborted) return;
      const { life: history } = files.metadata();
      await files.updateMetadata({ life: { ...history, position: history.position + 1 } });
      isDegraded = true;
      log("continuing in degraded mode, without the peer");
      notifyChange();
    });

  const synchronise = async (requests: PeerRequests) => {
    const { name, bytes, points, life: history, isLossAccepted } = files.metadata();
    const counts = files.counters.current();
    const hello = { name, bytes, epoch, points, volume: history.volume, counts, isLossAccepted };
    const welcome = parseSyncWelcome(await requests.request("hello", "welcome", encodeSyncMessage(hello)));
    if (isLossAccepted) await files.updateMetadata({ isLossAccepted: false });
    reportFlush =
      welcome.counts === undefined ? null : flushReporter(files.counters, requests.connection, clock);
    if (welcome.counts === undefined) files.counters.recordPeer(0);
    await resyncPeer(requests, files, welcome, {
      onStart() {
        activePeer = requests;
        link = "comparing";
        linkError = null;
      },
      send(offset, data) {
        writeCount += 1;
        extents.recordWrite(offset, data.length, writeCount);
        requests.connection.send("write", offset, data);
      },
    });
    // Clients wait during `finishResync`, so the peer's disk first has to store the bulk of the resync.
    await requests.request("flush", "flushed");
    await serialize(() => finishResync(requests));
  };

  const finishResync = async (requests: PeerRequests) => {
    // The peer has received everything that was flushed only locally. One more flush makes that durable, and no
    // client's flush is acknowledged before then.
    isDegraded = false;
    const syncPoint = newId();
    await requests.request(
      "whole",
      "isWhole",
      encodeSyncMessage({ point: syncPoint, life: files.metadata().life }),
    );
    const lastWrite = writeCount;
    const [isFlushed] = await Promise.all([requests.flushed(), image.sync()]);
    if (!isFlushed) throw new Error("the peer disconnected before the resync finished");
    await files.updateMetadata({ points: [syncPoint] });
    if (activePeer !== requests) throw new Error("the peer disconnected just as the resync finished");
    flushedWrites = lastWrite;
    extents.recordSyncPoint(lastWrite);
    link = "whole";
    if (degradedPolicy === "until-in-sync") degradedPolicy = "never";
    log("the peer is in sync");
    notifyChange();
  };

  const recordSyncPoints = (points: string[]) =>
    watchdog.watch(files.updateMetadata({ points })).catch(files.fail);

  /**
   * Lets the bitmap forget old writes. A replica that is reverted to a state without them also has an outdated sync
   * point, and is compared in full.
   */
  const renewSyncPoint = async (requests: PeerRequests) => {
    if (activePeer !== requests || link !== "whole") return;
    const [syncPoint, lastWrite] = [newId(), flushedWrites];
    // Both points are valid until the peer has answered, so that a failover in between needs no full comparison.
    await recordSyncPoints([...files.metadata().points.slice(0, 1), syncPoint]);
    await requests.request(
      "whole",
      "isWhole",
      encodeSyncMessage({ point: syncPoint, life: files.metadata().life }),
    );
    await recordSyncPoints([syncPoint]);
    if (activePeer === requests && !files.hasFailed()) extents.recordSyncPoint(lastWrite);
  };

  const replicate = async (requests: PeerRequests, disconnected: AbortSignal) => {
    let writesAtSyncPoint = writeCount;
    await synchronise(requests);
    while (!disconnected.aborted) {
      await clock.sleep(SYNC_POINT_INTERVAL_MS, disconnected);
      if (writesAtSyncPoint === writeCount && extents.marked().length <= WARM_EXTENTS) continue;
      writesAtSyncPoint = writeCount;
      await serialize(() => renewSyncPoint(requests));
    }
  };

  /** Runs one connection until it closes, and returns the reason. */
  const runConnection = async (socket: Socket): Promise<Error> => {
    const requests = peerRequestsOver(
      (onFrame) =>
        openReplicaConnection(socket, peerTimeoutMs, clock, (frame) =>
          frame.kind === "counter" ? files.counters.recordPeer(frame.number) : onFrame(frame),
        ),
      (content) => rejectionError("the peer", content),
    );
    const { connection } = requests;
    const disconnect = () => connection.end(new Error("this replica is stopping"));
    stop.signal.addEventListener("abort", disconnect, { once: true });
    const disconnected = new AbortController();
    replicate(requests, disconnected.signal).catch((cause: Error) => connection.end(cause));
    const reason = await connection.ended;
    stop.signal.removeEventListener("abort", disconnect);
    activePeer = null;
    link = "away";
    linkError = reason.message;
    disconnected.abort();
    notifyChange();
    if (reason instanceof RevertedError) await files.checkCounter(reason.seenByPeer).catch(files.fail);
    else enterDegradedMode().catch(files.fail);
    return reason;
  };

  const stayConnected = async () => {
    while (!stop.signal.aborted) {
      const socket = await task.dial(stop.signal).catch((cause: Error) => {
        linkError = cause.message;
        return null;
      });
      if (socket !== null) {
        const reason = await runConnection(socket);
        if (reason instanceof DeposedError) {
          log(reason.message);
          stop.abort();
          deposing.resolve(reason);
        } else if (!stop.signal.aborted) log(`lost the connection to the peer: ${reason.message}`);
      }
      await clock.sleep(RECONNECT_MS, stop.signal);
    }
  };
  const reconnectLoop = stayConnected();

  return {
    disk,
    link: () => link,
    linkError: () => linkError,
    isDegraded: () => isDegraded,
    deposed: deposing.promise,
    async setDegradedPolicy(policy) {
      degradedPolicy = policy;
      if (policy === "never") isDegraded = false;
      notifyChange();
      await enterDegradedMode();
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      notifyChange();
      await reconnectLoop;
      await serialize(async () => undefined);
    },
  };
}

/** The peer has a newer epoch. */
export class DeposedError extends Error {}

/** The peer has flushes that this replica has lost, so it must not be resynchronised from this one. */
class RevertedError extends DeposedError {
  readonly seenByPeer: number;
  constructor(message: string, seenByPeer: number) {
    super(message);
    this.seenByPeer = seenByPeer;
  }
}

export function rejectionError(peer: string, content: Buffer): Error {
  const { code, what, counts } = parseRejection(content);
  const message = `${peer} rejected this site as primary: ${what}`;
  if (code === "REVERTED" && counts !== undefined) return new RevertedError(message, counts.peer);
  return code === "OLD_EPOCH" ? new DeposedError(message) : new Error(message);
}

// Resynchronises the peer: extents that either replica has marked are compared, and differing chunks are sent. Clients
// keep writing in the meantime. Their writes use the same connection, so both replicas apply them in the same order.

/** The number of extents compared concurrently, to hide the round-trip time. */
const COMPARE_CONCURRENCY = 8;

/**
 * Resolves when the replicas differ only by writes in transit. `onStart` is called at the point from which every
 * write must also be sent to the peer. Rejects if the connection closes.
 */
async function resyncPeer(
  requests: PeerRequests,
  { image, extents }: SyncReplicaFiles,
  { marks }: SyncWelcome,
  { onStart, send }: { onStart(): void; send(offset: number, data: Buffer): void },
): Promise<void> {
  await extents.markAll(marks ?? Array.from({ length: extents.extentCount }, (_, extent) => extent));
  await requests.request("between", "isBetween");
  const differing = extents.marked().values();
  onStart();
  const compare = async () => {
    for (const extent of differing) {
      const differenceFlags = await requests.request(
        "digests",
        "differs",
        withExtent(extent, extentDigests(image, extent)),
      );
      for (const { offset, data } of differingChunks(image, extent, differenceFlags)) send(offset, data);
      await requests.connection.backpressure();
    }
  };
  await Promise.all(Array.from({ length: COMPARE_CONCURRENCY }, compare));
}

function withExtent(extent: number, digests: Buffer): Buffer {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(extent);
  return Buffer.concat([head, digests]);
}

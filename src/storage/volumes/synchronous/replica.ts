// Runs one site's replica of a synchronous volume. It is a secondary until it is promoted, and serves its disk to
// clients only while it is the primary.
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { serveNbd } from "../../../platform/protocols/nbd/serve.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { startSocketServer } from "../../../platform/protocols/tcp/listen.ts";
import {
  type PskSecret,
  pskClientOptions,
  pskServerOptions,
} from "../../../platform/protocols/tcp/tls-psk.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { diskOutcome } from "../../../platform/runtime/files/disk-failure.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { beginVolumeEpoch } from "./begin-epoch.ts";
import { EXTENT_BYTES } from "./write-intent-bitmap.ts";
import { diskProblemOf, type ReplicaDiskStatus } from "./disk-failure.ts";
import { diskWatchdog } from "./disk-watchdog.ts";
import {
  type FlushCounts,
  type SyncHello,
  type HandshakeRejection,
  rejectionOfPrimary,
} from "./handshake.ts";
import type { ReplicaHistory } from "./metadata.ts";
import { type StandalonePolicy, type PeerLinkState, type SyncPrimary, startSyncPrimary } from "./primary.ts";
import { startSyncSecondary } from "./secondary.ts";
import type { VolumeIdentity } from "../replica-directory.ts";
import { openSyncReplicaFiles } from "./replica-files.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";

export interface ReplicaAddress {
  readonly host: string;
  readonly port: number;
}

export interface SyncReplicaTask extends VolumeIdentity {
  readonly directory: string;
  /** The local replication address. `peer` is the peer's. */
  readonly listen: ReplicaAddress;
  readonly peer: ReplicaAddress;
  /** The shared secret. If null, anyone who can connect to this replica may write to it. */
  readonly secret: PskSecret | null;
  readonly peerTimeoutMs: number;
  readonly clock: Clock;
  readonly log: (event: string) => void;
}

export interface SyncReplicaStatus extends VolumeIdentity {
  readonly role: "leads" | "follows";
  readonly epoch: number;
  readonly content: "empty" | "whole" | "between";
  /** The state of the link to the peer or, on a secondary, to its primary. */
  readonly link: PeerLinkState;
  /** The replica is the primary and acknowledges flushes without its peer. */
  readonly isAlone: boolean;
  /** An upper bound on the data that the peer lacks. */
  readonly markedBytes: number;
  /** On a secondary, the time since it last had every flush; null if it has not since startup. */
  readonly flushedAgoMs: number | null;
  readonly life: ReplicaHistory;
  /** A sealed replica accepts no primary until it is told to follow again. */
  readonly isSealed: boolean;
  /** Absent for an asynchronous replica. */
  readonly disk?: ReplicaDiskStatus;
  /** On a primary, why the last connection to the peer failed or ended; null while the peer is connected. */
  readonly linkError?: string | null;
  /** The number of NBD connections. */
  readonly clients?: number;
  /** Absent for an asynchronous replica. `ownOnDisk` is the last value of `own` that was synced. */
  readonly flushCounters?: FlushCounts & {
    readonly ownOnDisk: number;
    readonly degraded?: number;
    readonly degradedOnDisk?: number;
  };
  /** As in the metadata. */
  readonly revertedEpoch?: number;
}

export interface SyncReplica extends AsyncDisposable {
  /** The NBD socket, which is served while this replica is the primary. */
  readonly socket: string;
  /**
   * Promotes the replica. `isNew` initialises a new volume. If `isLossAccepted`, the replica is known to have lost flushed
   * writes, and its peer must not reject it for that. Idempotent for the same epoch.
   */
  promote(epoch: number, isNew: boolean, isLossAccepted?: boolean): Promise<Outcome>;
  /**
   * Demotes the replica, after which its clients get errors. If `isSealed`, no primary can modify it until it is told to
   * follow again. An inconsistent replica is of no use to a failover, so its seal takes effect when its resync ends.
   */
  demote(isSealed?: boolean): Promise<void>;
  /**
   * Stops flushes from waiting for the peer (primary.ts). The caller must first record this where the next primary will
   * find it.
   */
  setDegradedPolicy(policy?: StandalonePolicy): Promise<Outcome>;
  /** Flushes all writes to the local disk. */
  sync(): Promise<void>;
  status(): SyncReplicaStatus;
}

/** The pause before a failed disk is tried again. */
const RECOVERY_DELAY_MS = 1_000;

export async function serveSyncReplica(task: SyncReplicaTask): Promise<SyncReplica> {
  const { directory, listen, peerTimeoutMs, clock } = task;
  const log = withoutRepeats(task.log);
  const tls = task.secret === null ? null : pskClientOptions(task.secret);
  const stop = new AbortController();
  let recovering = Promise.resolve();
  const files = await openSyncReplicaFiles(directory, task, (cause) => {
    log(`this replica's disk failed: ${cause.message}`);
    recovering = recover();
  });
  const watchdog = diskWatchdog(peerTimeoutMs);
  const serialize = serialQueue();
  let primaryState: {
    readonly primary: SyncPrimary;
    readonly epoch: number;
    readonly nbdServer: AsyncDisposable;
  } | null = null;
  let clientCount = 0;
  const socket = join(directory, "disk.sock");

  const stopPrimary = async () => {
    if (primaryState === null) return;
    const { primary, nbdServer } = primaryState;
    primaryState = null;
    await primary[Symbol.asyncDispose]();
    await nbdServer[Symbol.asyncDispose]();
  };
  const stopReplicating = async () => {
    await stopPrimary();
    await secondary.disconnect();
  };
  const diskStatus = (): ReplicaDiskStatus => ({
    failure: files.metadata().diskFailure,
    state: files.hasFailed() ? "failed" : watchdog.isStalled() ? "stalled" : "working",
  });
  /** Why the disk cannot be used now; null if it can. */
  const diskObstacle = () => (diskStatus().state === "working" ? null : diskProblemOf(diskStatus()));
  const diskRefusal = (): Outcome | null => {
    files.checkImage();
    const obstacle = diskObstacle();
    return obstacle && definiteFailure("DISK_ERROR", obstacle.cause, directory, obstacle.remedy);
  };
  const isClosedToPrimaries = () => files.metadata().isSealed && files.metadata().content === "whole";

  /** Demotes the replica and records the failure. It accepts a primary again once its cache has been discarded. */
  async function recover(): Promise<void> {
    const report = (cause: Error) => log(`this replica's disk cannot be used yet: ${cause.message}`);
    await Promise.all([serialize(stopReplicating), files.updateMetadata({})]).catch(report);
    while (files.hasFailed() && !stop.signal.aborted) {
      await clock.sleep(RECOVERY_DELAY_MS, stop.signal);
      await serialize(async () => {
        if (files.hasFailed() && !stop.signal.aborted) await files.discardCache();
      }).catch(report);
    }
  }

  const secondary = startSyncSecondary({
    files,
    serialize,
    watchdog,
    peerTimeoutMs,
    clock,
    log,
    checkPrimary: (hello) => checkPrimary(hello),
    replicaStatus: () => ({
      leads: primaryState !== null,
      content: files.metadata().content,
      life: files.metadata().life,
    }),
  });
  /** Fails this replica if it was reverted, and returns a rejection if the primary was, unless that loss is accepted. */
  const compareCounters = async (hello: SyncHello): Promise<HandshakeRejection | null> => {
    const primaryCounts = hello.counts;
    if (primaryCounts === undefined) return null;
    await files.checkCounter(primaryCounts.peer);
    const counts = files.counters.current();
    if (primaryCounts.own >= counts.peer) return null;
    await files.updateMetadata({ isPeerReverted: true });
    if (hello.isLossAccepted === true) {
      await files.counters.resetPeer();
      return null;
    }
    const what = "the primary has lost flushed writes that the other replica still has";
    return { code: "REVERTED", what, epoch: files.metadata().epoch, counts };
  };
  const checkPrimary = async (hello: SyncHello): Promise<HandshakeRejection | null> => {
    const { epoch } = hello;
    const rejection = rejectionOfPrimary(files.metadata(), hello);
    if (rejection !== null) return rejection;
    if (epoch === primaryState?.epoch)
      return {
        code: "SAME_EPOCH",
        what: `the replica is itself the primary in epoch ${epoch}`,
        epoch: primaryState.epoch,
      };
    const reversion = await watchdog.watch(compareCounters(hello));
    if (reversion !== null) return reversion;
    if (primaryState !== null) log(`the peer became primary in epoch ${epoch}`);
    await stopPrimary();
    const what = isClosedToPrimaries()
      ? "the replica is sealed and accepts no primary until it is unsealed"
      : diskObstacle()?.cause;
    return what === undefined ? null : { code: "SEALED", what, epoch: files.metadata().epoch };
  };

  const promote = async (epoch: number, isNew: boolean, isLossAccepted: boolean): Promise<Outcome> => {
    if (primaryState?.epoch === epoch) return done(undefined);
    const refusal = diskRefusal();
    if (refusal !== null) return refusal;
    await stopReplicating();
    const begin = async () => {
      const outcome = await beginVolumeEpoch(files, epoch, isNew);
      if (outcome.kind !== "done") return outcome;
      // Without sync points, the replicas are compared in full.
      if (isLossAccepted) await files.updateMetadata({ isLossAccepted, points: [] });
      await files.extents.markAll(secondary.recentExtents());
      return outcome;
    };
    const outcome = await watchdog.watch(begin()).catch(diskOutcome);
    if (outcome.kind !== "done") return outcome;
    const primary = startSyncPrimary({
      files,
      epoch,
      watchdog,
      dial: (signal) => dialSocket(task.peer.host, task.peer.port, tls, null, signal),
      peerTimeoutMs,
      clock,
      log,
    });
    await removeTree(socket); // left by a killed process
    const nbdServer = await startSocketServer({ path: socket }, (client) => {
      clientCount += 1;
      client.once("close", () => {
        clientCount -= 1;
      });
      serveNbd(client, primary.disk, (cause) => log(`NBD client error: ${cause.message}`));
    });
    primaryState = { primary, epoch, nbdServer };
    void primary.deposed.then(() => serialize(stopPrimary));
    log(`promoted to primary in epoch ${epoch}`);
    return outcome;
  };

  await using cleanup = new AsyncDisposableStack();
  cleanup.use(files);
  cleanup.defer(async () => {
    stop.abort();
    await recovering;
    await serialize(stopReplicating);
  });
  // An earlier process may have been unable to record a failure, whose pages would still be in the cache.
  await files.discardCache().catch((cause: unknown) => {
    if (!files.hasFailed()) throw cause;
  });
  cleanup.use(
    await startSocketServer(
      listen,
      secondary.accept,
      task.secret === null ? null : pskServerOptions(task.secret),
    ),
  );
  cleanup.defer(() => serialize(stopReplicating));
  const resources = cleanup.move();
  return {
    socket,
    // The queue may be waiting for a disk that hangs.
    promote: async (epoch, isNew, isLossAccepted = false) =>
      diskRefusal() ?? (await serialize(() => promote(epoch, isNew, isLossAccepted))),
    demote: (isSealed = false) =>
      serialize(async () => {
        // The demotion must not depend on a disk that may be full or hung.
        const metadataWritten = watchdog.watch(files.updateMetadata({ isSealed }));
        await Promise.all([metadataWritten, isClosedToPrimaries() ? stopReplicating() : stopPrimary()]);
      }),
    sync: () => files.image.sync(),
    async setDegradedPolicy(policy = "until-in-sync") {
      if (primaryState === null || (policy === "until-in-sync" && primaryState.primary.link() === "whole"))
        return definiteFailure(
          "VOLUME_NOT_ALONE",
          primaryState === null ? "this replica is not the primary" : "the peer is connected and in sync",
          `volume ${task.name}`,
          "no action is needed",
        );
      await primaryState.primary.setDegradedPolicy(policy);
      return done(undefined);
    },
    status() {
      files.checkImage();
      const { name, bytes, epoch, content, life: history, isSealed, revertedEpoch } = files.metadata();
      const flushedAtMs = secondary.flushedAtMs();
      return {
        name,
        bytes,
        role: primaryState === null ? "follows" : "leads",
        epoch,
        content,
        link:
          primaryState?.primary.link() ??
          (secondary.isFollowing() ? (content === "whole" ? "whole" : "comparing") : "away"),
        isAlone: primaryState?.primary.isDegraded() ?? false,
        markedBytes: Math.min(files.extents.marked().length * EXTENT_BYTES, bytes),
        flushedAgoMs: primaryState !== null || flushedAtMs === null ? null : clock.nowMs() - flushedAtMs,
        life: history,
        isSealed,
        disk: diskStatus(),
        linkError: primaryState?.primary.linkError() ?? null,
        clients: clientCount,
        flushCounters: {
          ...files.counters.current(),
          ownOnDisk: files.counters.ownOnDisk(),
          ...files.counters.degraded(),
        },
        revertedEpoch,
      };
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Suppresses consecutive duplicates, which reconnection attempts would produce. */
function withoutRepeats(log: (event: string) => void): (event: string) => void {
  let last = "";
  return (event) => {
    if (event !== last) log(event);
    last = event;
  };
}

// One site's replica of an asynchronous volume. It is a secondary until it is promoted, and its disk is mounted for the
// engine only while it is the primary.
//
//   secondary ── lead ─► primary                             `live` is cloned from the newest complete snapshot
//   primary ── follow, a newer epoch, restart ─► secondary   `live` becomes a snapshot that only this replica has
//   primary ── handover ─► secondary                         `live` becomes a snapshot that is sent to the other sites
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { startSocketServer } from "../../../platform/protocols/tcp/listen.ts";
import {
  type PskSecret,
  pskClientOptions,
  pskServerOptions,
} from "../../../platform/protocols/tcp/tls-psk.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { withEpoch } from "../synchronous/begin-epoch.ts";
import { diskWatchdog } from "../synchronous/disk-watchdog.ts";
import type { HandshakeRejection } from "../synchronous/handshake.ts";
import type { ReplicaHistory } from "../synchronous/metadata.ts";
import type { VolumeIdentity } from "../replica-directory.ts";
import type { ReplicaAddress, SyncReplicaStatus } from "../synchronous/replica.ts";
import { type BtrfsDiskContext, openBtrfsDisk, unmountBtrfsDisk } from "./disk.ts";
import { isAncestorSnapshot, type VolumeSnapshot, classifySnapshots } from "./ancestry.ts";
import { lockAsyncReplica, type AsyncReplicaMetadata, writeAsyncMetadata } from "./metadata.ts";
import { snapshotsOnDisk } from "./snapshots.ts";
import { startAsyncSecondary } from "./secondary.ts";
import { type SnapshotSender, startSnapshotSender } from "./sender.ts";
import { startAsyncPrimary, type AsyncPrimary } from "./primary.ts";
import type { AsyncHello } from "./messages.ts";

export interface AsyncReplicaTask extends VolumeIdentity, BtrfsDiskContext {
  readonly directory: string;
  /** The mount point of the volume while this replica is the primary. */
  readonly mountPoint: string;
  readonly site: string;
  readonly listen: ReplicaAddress;
  readonly others: readonly (ReplicaAddress & { readonly name: string })[];
  /** The secret that all sites share. */
  readonly secret: PskSecret;
  readonly everyMs: number;
  readonly peerTimeoutMs: number;
}

export interface AsyncReplicaStatus extends SyncReplicaStatus {
  /** On a secondary, the primary's site. */
  readonly source: string | null;
  /** On the primary, the position of each connected site. */
  readonly copies: readonly { readonly site: string; readonly position: number; readonly isWhole: boolean }[];
  /** On the primary, the sites that are not connected. */
  readonly disconnected: readonly string[];
  /** Set if the image file was deleted or truncated while it is mounted. */
  readonly lostImage: string | null;
  /** Why snapshots are not being taken or received; null if replication is healthy. */
  readonly trouble: string | null;
  /** The paths of snapshots that were set aside because their record is unreadable. */
  readonly unreadable: readonly string[];
  /** The paths of preserved snapshots with writes that no other site has. */
  readonly divergent: readonly string[];
}

export interface AsyncReplica extends AsyncDisposable {
  /** Promotes the replica and mounts its newest complete snapshot. Idempotent for the same epoch. */
  promote(epoch: number): Promise<Outcome>;
  /**
   * Demotes the replica. Nothing may be writing to the disk any more. If `shouldSeal`, no primary can modify this replica.
   */
  demote(shouldSeal: boolean): Promise<void>;
  /**
   * Unmounts the disk and sends its final state to the other sites. Nothing may be writing to it any more. Returns the final
   * position once `target` has it or `signal` aborts, or null if this replica is not the primary. Call `demote` next.
   */
  sendFinalSnapshot(target: string, signal: AbortSignal): Promise<number | null>;
  /** Takes a snapshot immediately. Called when clients are admitted. */
  snapshotNow(): void;
  /** Takes snapshots in quick succession, because another site is about to take over. */
  speedUp(): void;
  /** Returns why the final snapshot would be incomplete, or null. */
  handoverObstacle(): Promise<Failure | null>;
  status(): AsyncReplicaStatus;
}

const EMPTY_HISTORY: ReplicaHistory = { volume: "", epochs: [], position: 0 };
const RECEIPT_POLL_MS = 10;
/** How much longer a handover waits for sites other than its target, which may need a full resync without the final snapshot. */
const OTHER_SITES_WAIT_MS = 1_000;

/** Checks whether this replica may be promoted in `epoch`. */
function checkAsyncPromotion(
  { name, epoch: knownEpoch, ledEpoch, current }: AsyncReplicaMetadata,
  epoch: number,
): Outcome {
  const refuse = (code: ErrorCode, what: string, next: string): Outcome => ({
    kind: "failed",
    failure: { code, definite: true, what, where: `volume ${name}`, next },
  });
  if (epoch < knownEpoch || (epoch === knownEpoch && ledEpoch !== epoch))
    return refuse(
      "VOLUME_OLD_EPOCH",
      `this replica is a secondary of the primary in epoch ${knownEpoch}`,
      "leave it as a secondary, or promote it with an epoch higher than any used before",
    );
  if (current === null)
    return refuse(
      "VOLUME_EMPTY",
      "this replica has no complete, readable snapshot",
      "wait until the primary has sent one, or restore a backup",
    );
  return done(undefined);
}

export async function serveAsyncReplica(task: AsyncReplicaTask): Promise<AsyncReplica> {
  const { directory, mountPoint, site, others: peers, secret, peerTimeoutMs, clock, log } = task;
  const { name, bytes } = task;
  await using cleanup = new AsyncDisposableStack();
  const lockedReplica = cleanup.use(await lockAsyncReplica(directory, task));
  await unmountBtrfsDisk(directory, mountPoint);
  const disk = cleanup.use(await openBtrfsDisk(directory, bytes, task));
  const snapshotStore = snapshotsOnDisk(disk);
  const serialize = serialQueue();
  const watchdog = diskWatchdog(peerTimeoutMs);
  let { metadata } = lockedReplica;
  let current: VolumeSnapshot | null = null;
  let receivedAtMs: number | null = null;
  let primaryState: { readonly epoch: number; readonly primary: AsyncPrimary } | null = null;

  let unreadable: readonly string[] = [];
  let divergent: readonly string[] = [];

  const updateMetadata = async (change: Partial<AsyncReplicaMetadata>) => {
    const next = { ...metadata, ...change };
    await writeAsyncMetadata(directory, next);
    metadata = next;
  };

  /** Lists the complete snapshots. If the current one is not among them, the replica cannot be promoted. */
  const listSnapshots = async () => {
    const snapshots = await snapshotStore.list();
    const previouslyUnreadable = unreadable;
    unreadable = await snapshotStore.unreadable();
    divergent = await snapshotStore.divergent();
    for (const path of unreadable.filter((each) => !previouslyUnreadable.includes(each)))
      log(`a snapshot whose record is missing or corrupt is not used, and is preserved in ${path}`);
    current = snapshots.find((each) => each.name === metadata.current) ?? null;
    if (current === null && metadata.current !== null) await updateMetadata({ current: null });
    return snapshots;
  };

  const sealLive = async () => {
    await disk.unmountLive(mountPoint);
    await snapshotStore.sealLive(metadata.ledEpoch, clock.wall(), (closed) =>
      updateMetadata({ current: closed }),
    );
    if ((current?.name ?? null) !== metadata.current) await listSnapshots();
    return current;
  };

  const stopPrimary = async () => {
    const formerState = primaryState;
    primaryState = null;
    await formerState?.primary[Symbol.asyncDispose]();
    await sealLive();
  };

  const promote = async (epoch: number): Promise<Outcome> => {
    if (primaryState?.epoch === epoch) return done(undefined);
    await stopPrimary();
    const snapshots = await listSnapshots();
    const outcome = checkAsyncPromotion(metadata, epoch);
    if (outcome.kind !== "done" || current === null) return outcome;
    await updateMetadata({ epoch, ledEpoch: epoch });
    const base = current;
    const history = withEpoch(base.history, epoch);
    const ancestors = snapshots.filter((each) => isAncestorSnapshot(each, base) && each.name !== base.name);
    const creation = await snapshotStore.createLive(base.name, history);
    await disk.mountLive(mountPoint);
    const hello: AsyncHello = { name, bytes, epoch, site, copies: "moments" };
    const primary = startAsyncPrimary({
      snapshotStore,
      history,
      snapshots: creation === "moved" ? ancestors : [...ancestors, base],
      intervalMs: task.everyMs,
      async onSnapshotTaken() {
        unreadable = await snapshotStore.unreadable(); // the operator may have deleted some
        divergent = await snapshotStore.divergent();
      },
      clock,
      log,
      senderFactories: peers.map(
        (peer) => (senderHooks) =>
          startSnapshotSender({
            ...senderHooks,
            site: peer.name,
            hello,
            disk,
            dial: (signal) => dialSocket(peer.host, peer.port, pskClientOptions(secret), null, signal),
            peerTimeoutMs,
            clock,
            log,
            onDeposed(reason) {
              log(reason.message);
              void serialize(async () => {
                if (primaryState?.epoch === epoch) await depose();
              });
            },
          }),
      ),
    });
    primaryState = { epoch, primary };
    log(`promoted to primary in epoch ${epoch}, from snapshot ${base.name}`);
    return done(undefined);
  };

  /**
   * Stops taking and sending snapshots. The engine can still write to the disk, but those writes are not replicated.
   */
  const depose = async () => {
    const formerState = primaryState;
    primaryState = null;
    await formerState?.primary[Symbol.asyncDispose]();
  };

  /** A replica without a snapshot is of no use to a failover, so its seal takes effect once it has one. */
  const isClosedToPrimaries = () => metadata.isSealed && current !== null;

  const checkPrimary = async (hello: AsyncHello): Promise<HandshakeRejection | null> => {
    const refuse = (code: HandshakeRejection["code"], what: string): HandshakeRejection => ({
      code,
      what,
      epoch: metadata.epoch,
    });
    if (hello.name !== name || hello.bytes !== bytes)
      return refuse(
        "OTHER_VOLUME",
        `the replica holds volume "${name}" of ${bytes} bytes, not "${hello.name}" of ${hello.bytes} bytes`,
      );
    if (hello.epoch < metadata.epoch)
      return refuse(
        "OLD_EPOCH",
        `the replica is in epoch ${metadata.epoch}, so epoch ${hello.epoch} is stale`,
      );
    if (hello.epoch === primaryState?.epoch)
      return refuse("SAME_EPOCH", `the replica is itself the primary in epoch ${hello.epoch}`);
    if (primaryState !== null) {
      log(`${hello.site} became primary in epoch ${hello.epoch}`);
      await depose();
    }
    if (isClosedToPrimaries())
      return refuse("SEALED", "the replica is sealed and accepts no primary until it is unsealed");
    if (hello.epoch > metadata.epoch) await updateMetadata({ epoch: hello.epoch });
    return null;
  };

  const onSnapshotReceived = async (receivedName: string) => {
    const snapshot = await snapshotStore.accept(receivedName);
    const { divergentToPreserve, toDelete } = classifySnapshots(await listSnapshots(), snapshot);
    await updateMetadata({ current: snapshot.name });
    current = snapshot;
    receivedAtMs = clock.nowMs();
    if (divergentToPreserve !== null)
      log(
        `writes that were never replicated from this site are preserved in ${await snapshotStore.preserveDivergent(divergentToPreserve, metadata.epoch)}`,
      );
    divergent = await snapshotStore.divergent();
    await snapshotStore.delete(toDelete);
  };

  /** The current snapshot's ancestor holds deleted files. It is kept otherwise, because it may be the only one that another site has too. */
  const makeRoom = async (base: string | null) => {
    const others = (await listSnapshots()).filter(
      (each) => each.name !== base && each.name !== current?.name,
    );
    const ancestors = others.filter((each) => current !== null && isAncestorSnapshot(each, current));
    await snapshotStore.delete(ancestors.map((each) => each.name));
    await snapshotStore.freeDeleted();
  };

  await stopPrimary(); // clean up after a killed process
  await listSnapshots();

  const secondary = startAsyncSecondary({
    disk,
    listComplete: async () => (await serialize(listSnapshots)).map((each) => each.name),
    makeRoom: (base) => serialize(() => makeRoom(base)),
    checkPrimary: (hello) => serialize(() => checkPrimary(hello)),
    onSnapshotReceived: (arrived) => serialize(() => onSnapshotReceived(arrived)),
    isSealed: isClosedToPrimaries,
    replicaStatus: () => {
      const { role, content, life: history } = status();
      return { leads: role === "leads", content, life: history };
    },
    peerTimeoutMs,
    clock,
    log,
  });
  cleanup.use(await startSocketServer(task.listen, secondary.accept, pskServerOptions(secret)));

  function status(): AsyncReplicaStatus {
    const { epoch, isSealed } = metadata;
    const primary = primaryState?.primary ?? null;
    const secondaries = (primary?.senders ?? [])
      .filter((each) => each.isConnected())
      .map((each) => {
        const lastReceived = each.lastReceived();
        return {
          site: each.site,
          position: lastReceived?.history.position ?? 0,
          isWhole: lastReceived !== null,
        };
      });
    const source = secondary.primarySite();
    const isConnected = primary === null ? source !== null : secondaries.length > 0;
    return {
      name,
      bytes,
      role: primary === null ? "follows" : "leads",
      epoch,
      content: current === null ? "empty" : "whole",
      link: isConnected ? "whole" : "away",
      isAlone: primary !== null,
      markedBytes: 0,
      flushedAgoMs: primary !== null || receivedAtMs === null ? null : clock.nowMs() - receivedAtMs,
      life: primary?.history() ?? current?.history ?? EMPTY_HISTORY,
      isSealed,
      source,
      copies: secondaries,
      disconnected: (primary?.senders ?? []).filter((each) => !each.isConnected()).map(({ site }) => site),
      lostImage: disk.imageLoss()?.message ?? null,
      trouble: primary === null ? secondary.lastError() : primary.lastError(),
      unreadable,
      divergent,
      disk: { failure: null, state: watchdog.isStalled() ? "stalled" : "working" },
    };
  }

  const demote = async (shouldSeal: boolean) => {
    await serialize(async () => {
      await updateMetadata({ isSealed: shouldSeal });
      await stopPrimary();
    });
    if (shouldSeal) await secondary.disconnect();
  };

  const sendFinalSnapshot = async (target: string, signal: AbortSignal): Promise<number | null> => {
    const takeFinal = () => snapshotStore.requireCompleteLive().then(sealLive);
    const sealed = await serialize(async () => (await primaryState?.primary.finish(takeFinal)) ?? null);
    if (sealed === null) return null;
    const senders = primaryState?.primary.senders ?? [];
    const hasReceived = (sender: SnapshotSender) => sender.lastReceived()?.name === sealed.name;
    const targetHasReceived = () => senders.some((each) => each.site === target && hasReceived(each));
    const polling = { clock, intervalMs: RECEIPT_POLL_MS, signal };
    await waitUntil(() => targetHasReceived() || primaryState === null, polling);
    if (targetHasReceived())
      await waitUntil(() => senders.every((each) => hasReceived(each) || !each.isConnected()), {
        ...polling,
        timeoutMs: OTHER_SITES_WAIT_MS,
      });
    else log(`${target} has not received the final snapshot ${sealed.name}, which is kept at this site`);
    return sealed.history.position;
  };

  const resources = cleanup.move();
  return {
    async promote(epoch) {
      await secondary.disconnect();
      return await serialize(() => promote(epoch));
    },
    demote: (shouldSeal) => watchdog.watch(demote(shouldSeal)),
    sendFinalSnapshot,
    snapshotNow: () => primaryState?.primary.snapshotNow(),
    speedUp: () => primaryState?.primary.speedUp(),
    handoverObstacle: async () =>
      primaryState === null ? null : ((await snapshotStore.incompleteLive())?.failure ?? null),
    status,
    async [Symbol.asyncDispose]() {
      // A file system that has become read-only must still be released.
      await using _resources = resources;
      try {
        await serialize(stopPrimary);
      } finally {
        await secondary.disconnect();
      }
    },
  };
}

// One site's replica of an asynchronous volume. It is a secondary until it is promoted, and its disk is mounted for the
// engine only while it is the primary.
//
//   secondary ── lead ─► primary                             `live` is cloned from the newest complete snapshot
//   primary ── follow, a newer epoch, restart ─► secondary   `live` becomes a snapshot that only this replica has
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { startSocketServer } from "../../../platform/protocols/tcp/listen.ts";
import { pskClientOptions, pskServerOptions } from "../../../platform/protocols/tcp/tls-psk.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { newId } from "../../../platform/runtime/random.ts";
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
import { startSnapshotSender } from "./sender.ts";
import { startAsyncPrimary, type AsyncPrimary } from "./primary.ts";
import type { AsyncHello } from "./messages.ts";

export interface AsyncReplicaTask extends VolumeIdentity, BtrfsDiskContext {
  readonly folder: string;
  /** The mount point of the volume while this replica is the primary. */
  readonly at: string;
  readonly site: string;
  readonly listen: ReplicaAddress;
  readonly others: readonly (ReplicaAddress & { readonly name: string })[];
  /** The secret that all sites share. */
  readonly secret: Buffer;
  readonly everyMs: number;
  readonly silenceMs: number;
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
}

export interface AsyncReplica extends AsyncDisposable {
  /** Promotes the replica and mounts its newest complete snapshot. Idempotent for the same epoch. */
  lead(epoch: number): Promise<Outcome>;
  /**
   * Demotes the replica. Nothing may be writing to the disk any more. If `sealed`, no primary can modify this replica.
   */
  follow(sealed: boolean): Promise<void>;
  /** Takes a snapshot immediately. Called when clients are admitted. */
  now(): void;
  /** Takes snapshots in quick succession, because another site is about to take over. */
  hurry(): void;
  standing(): AsyncReplicaStatus;
}

const EMPTY_HISTORY: ReplicaHistory = { volume: "", epochs: [], position: 0 };
/** The number of epochs remembered, which limits how many a replica can have missed. */
const EPOCHS_MAX = 200;

/** Checks whether this replica may be promoted in `epoch`. */
function checkAsyncPromotion(
  { name, epoch: known, ledEpoch, current }: AsyncReplicaMetadata,
  epoch: number,
): Outcome {
  const refuse = (code: ErrorCode, what: string, next: string): Outcome => ({
    kind: "failed",
    failure: { code, definite: true, what, where: `volume ${name}`, next },
  });
  if (epoch < known || (epoch === known && ledEpoch !== epoch))
    return refuse(
      "VOLUME_OLD_EPOCH",
      `this replica is a secondary of the primary in epoch ${known}`,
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
  const { folder, at, site, others, secret, silenceMs, clock, tell } = task;
  const { name, bytes } = task;
  await using undo = new AsyncDisposableStack();
  const held = undo.use(await lockAsyncReplica(folder, task));
  await unmountBtrfsDisk(folder, at);
  const disk = undo.use(await openBtrfsDisk(folder, bytes, task));
  const moments = snapshotsOnDisk(disk);
  const turn = serialQueue();
  const watchdog = diskWatchdog(silenceMs);
  let { memory } = held;
  let current: VolumeSnapshot | null = null;
  let arrivedAtMs: number | null = null;
  let leading: { readonly epoch: number; readonly taking: AsyncPrimary } | null = null;

  let unreadable: readonly string[] = [];

  const remember = async (change: Partial<AsyncReplicaMetadata>) => {
    const next = { ...memory, ...change };
    await writeAsyncMetadata(folder, next);
    memory = next;
  };

  /** Lists the complete snapshots. If the current one is not among them, the replica cannot be promoted. */
  const listSnapshots = async () => {
    const all = await moments.all();
    const known = unreadable;
    unreadable = await moments.unreadable();
    for (const path of unreadable.filter((each) => !known.includes(each)))
      tell(`a snapshot whose record is missing or corrupt is not used, and is preserved in ${path}`);
    current = all.find((each) => each.name === memory.current) ?? null;
    if (current === null && memory.current !== null) await remember({ current: null });
    return all;
  };

  const stopLeading = async () => {
    const ended = leading;
    leading = null;
    await ended?.taking[Symbol.asyncDispose]();
    await disk.hide(at);
    await moments.close(memory.ledEpoch, clock.wall(), (closed) => remember({ current: closed }));
    if ((current?.name ?? null) !== memory.current) await listSnapshots();
  };

  const beginLife = (known: ReplicaHistory, epoch: number): ReplicaHistory => ({
    volume: known.volume || newId(),
    epochs: [...known.epochs, { epoch, begins: known.position }].slice(-EPOCHS_MAX),
    position: known.position,
  });

  const lead = async (epoch: number): Promise<Outcome> => {
    if (leading?.epoch === epoch) return done(undefined);
    await stopLeading();
    const all = await listSnapshots();
    const allowed = checkAsyncPromotion(memory, epoch);
    if (allowed.kind !== "done" || current === null) return allowed;
    await remember({ epoch, ledEpoch: epoch });
    const from = current;
    const life = beginLife(from.life, epoch);
    const before = all.filter((each) => isAncestorSnapshot(each, from) && each.name !== from.name);
    await moments.open(from.name, life);
    await disk.show(at);
    const hello: AsyncHello = { name, bytes, epoch, site, copies: "moments" };
    const taking = startAsyncPrimary({
      moments,
      life,
      all: [...before, from],
      everyMs: task.everyMs,
      async onTaken() {
        unreadable = await moments.unreadable(); // the operator may have deleted some
      },
      clock,
      tell,
      sendTo: others.map(
        (other) => (around) =>
          startSnapshotSender({
            ...around,
            to: other.name,
            hello,
            disk,
            dial: (signal) => dialSocket(other.host, other.port, pskClientOptions(secret), null, signal),
            silenceMs,
            clock,
            tell,
            onDeposed(why) {
              tell(why.message);
              void turn(async () => {
                if (leading?.epoch === epoch) await depose();
              });
            },
          }),
      ),
    });
    leading = { epoch, taking };
    tell(`promoted to primary in epoch ${epoch}, from snapshot ${from.name}`);
    return done(undefined);
  };

  /**
   * Stops taking and sending snapshots. The engine can still write to the disk, but those writes are not replicated.
   */
  const depose = async () => {
    const ended = leading;
    leading = null;
    await ended?.taking[Symbol.asyncDispose]();
  };

  /** A replica without a snapshot is of no use to a failover, so its seal takes effect once it has one. */
  const isClosedToPrimaries = () => memory.isSealed && current !== null;

  const mayFollow = async (hello: AsyncHello): Promise<HandshakeRejection | null> => {
    const refuse = (code: HandshakeRejection["code"], what: string): HandshakeRejection => ({
      code,
      what,
      epoch: memory.epoch,
    });
    if (hello.name !== name || hello.bytes !== bytes)
      return refuse(
        "OTHER_VOLUME",
        `the replica holds volume "${name}" of ${bytes} bytes, not "${hello.name}" of ${hello.bytes} bytes`,
      );
    if (hello.epoch < memory.epoch)
      return refuse("OLD_EPOCH", `the replica is in epoch ${memory.epoch}, so epoch ${hello.epoch} is stale`);
    if (hello.epoch === leading?.epoch)
      return refuse("SAME_EPOCH", `the replica is itself the primary in epoch ${hello.epoch}`);
    if (leading !== null) {
      tell(`${hello.site} became primary in epoch ${hello.epoch}`);
      await depose();
    }
    if (isClosedToPrimaries())
      return refuse("SEALED", "the replica is sealed and accepts no primary until it is unsealed");
    if (hello.epoch > memory.epoch) await remember({ epoch: hello.epoch });
    return null;
  };

  const onWhole = async (arrived: string) => {
    const snapshot = await moments.accept(arrived);
    const { keep, drop } = classifySnapshots(await listSnapshots(), snapshot);
    await remember({ current: snapshot.name });
    current = snapshot;
    arrivedAtMs = clock.nowMs();
    if (keep !== null)
      tell(
        `writes that were never replicated from this site are preserved in ${await moments.keepForPeople(keep, memory.epoch)}`,
      );
    await moments.drop(drop);
  };

  await stopLeading(); // clean up after a killed process
  await listSnapshots();

  const receiving = startAsyncSecondary({
    disk,
    whole: async () => (await turn(listSnapshots)).map((each) => each.name),
    mayFollow: (hello) => turn(() => mayFollow(hello)),
    onWhole: (arrived) => turn(() => onWhole(arrived)),
    isSealed: isClosedToPrimaries,
    glance: () => {
      const { role, content, life } = standing();
      return { leads: role === "leads", content, life };
    },
    silenceMs,
    clock,
    tell,
  });
  undo.use(await startSocketServer(task.listen, receiving.take, pskServerOptions(secret)));

  function standing(): AsyncReplicaStatus {
    const { epoch, isSealed } = memory;
    const taking = leading?.taking ?? null;
    const copies = (taking?.sendings ?? [])
      .filter((each) => each.isLinked())
      .map((each) => {
        const arrived = each.arrived();
        return { site: each.to, position: arrived?.life.position ?? 0, isWhole: arrived !== null };
      });
    const source = receiving.source();
    const isLinked = taking === null ? source !== null : copies.length > 0;
    return {
      name,
      bytes,
      role: taking === null ? "follows" : "leads",
      epoch,
      content: current === null ? "empty" : "whole",
      link: isLinked ? "whole" : "away",
      isAlone: taking !== null,
      markedBytes: 0,
      flushedAgoMs: taking !== null || arrivedAtMs === null ? null : clock.nowMs() - arrivedAtMs,
      life: taking?.life() ?? current?.life ?? EMPTY_HISTORY,
      isSealed,
      source,
      copies,
      disconnected: (taking?.sendings ?? []).filter((each) => !each.isLinked()).map(({ to }) => to),
      lostImage: disk.loss()?.message ?? null,
      trouble: taking === null ? receiving.trouble() : taking.trouble(),
      unreadable,
      disk: { failure: null, state: watchdog.isStalled() ? "stalled" : "working" },
    };
  }

  const follow = async (sealed: boolean) => {
    await turn(async () => {
      await remember({ isSealed: sealed });
      await stopLeading();
    });
    if (sealed) await receiving.leave();
  };

  const open = undo.move();
  return {
    async lead(epoch) {
      await receiving.leave();
      return await turn(() => lead(epoch));
    },
    follow: (sealed) => watchdog.watch(follow(sealed)),
    now: () => leading?.taking.now(),
    hurry: () => leading?.taking.hurry(),
    standing,
    async [Symbol.asyncDispose]() {
      // A file system that has become read-only must still be released.
      await using _open = open;
      try {
        await turn(stopLeading);
      } finally {
        await receiving.leave();
      }
    },
  };
}

// Takes snapshots on the primary at a fixed interval, has them sent to every other site, and deletes those that no site
// needs any more.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { ReplicaHistory } from "../synchronous/metadata.ts";
import { type VolumeSnapshot, unneededSnapshots } from "./ancestry.ts";
import type { VolumeSnapshots } from "./snapshots.ts";
import type { SnapshotSender, SnapshotSenderTask } from "./sender.ts";

export interface AsyncPrimaryTask {
  readonly snapshotStore: VolumeSnapshots;
  /** The history with which `live` was created. */
  readonly history: ReplicaHistory;
  /** The snapshots on disk, newest last. */
  readonly snapshots: readonly VolumeSnapshot[];
  readonly intervalMs: number;
  readonly senderFactories: readonly ((
    task: Pick<SnapshotSenderTask, "snapshots" | "waitForNewer" | "onReceived">,
  ) => SnapshotSender)[];
  /** Called after each snapshot. */
  readonly onSnapshotTaken: () => Promise<void>;
  readonly clock: Clock;
  readonly log: (event: string) => void;
}

export interface AsyncPrimary extends AsyncDisposable {
  /** The returned position is that of the snapshot that will contain all writes so far. */
  history(): ReplicaHistory;
  readonly senders: readonly SnapshotSender[];
  /** Takes a snapshot now and another one soon, whatever the interval. Only then is the potential data loss known. */
  snapshotNow(): void;
  /** Takes snapshots in quick succession for a while, because another site is about to take over. */
  speedUp(): void;
  /** Stops taking snapshots, and has the one that `takeFinal` returns sent as the last. */
  finish(takeFinal: () => Promise<VolumeSnapshot | null>): Promise<VolumeSnapshot | null>;
  /** Why the last snapshot failed; null if it succeeded. */
  lastError(): string | null;
}

const FAST_PERIOD_MS = 6_000;
/** A full disk gets snapshots this often, because the space of deleted files is freed only when the last one is replaced. */
const SPACE_POLL_MS = 5_000;
/** The time within which the agent of a new primary publishes its positions (src/failover/agent/lease/log-publisher.ts). */
const PUBLISHED_WITHIN_MS = 2_000;

export function startAsyncPrimary({
  snapshotStore,
  intervalMs,
  senderFactories,
  onSnapshotTaken,
  clock,
  log,
  ...initial
}: AsyncPrimaryTask): AsyncPrimary {
  const stop = new AbortController();
  let { history, snapshots } = initial;
  let lastError: string | null = null;
  let fastUntilMs = Number.NEGATIVE_INFINITY;
  let nextSnapshotMs = Number.NEGATIVE_INFINITY;
  /** Another snapshot is to follow soon after the next one. */
  let needsFollowUp = false;
  let wakeUp = new AbortController();
  let nextSnapshot = Promise.withResolvers<void>();

  const newest = (): VolumeSnapshot | null => snapshots.at(-1) ?? null;
  const senders = senderFactories.map((startSender) =>
    startSender({
      snapshots: () => snapshots,
      async waitForNewer(previous) {
        while (newest() === null || newest()?.name === previous?.name) await nextSnapshot.promise;
        return newest() as VolumeSnapshot;
      },
      onReceived: (isFirst) => (isFirst ? snapshotNow() : wake()),
    }),
  );
  const wake = () => wakeUp.abort(null);
  const snapshotNow = () => {
    needsFollowUp = true;
    nextSnapshotMs = clock.nowMs();
    wake();
  };

  const allHaveNewest = () => {
    const connected = senders.filter((each) => each.isConnected());
    return connected.length > 0 && connected.every((each) => each.lastReceived()?.name === newest()?.name);
  };

  const deleteUnneeded = async () => {
    const receivers = senders.map((each) => ({
      isConnected: each.isConnected() || each.isRetrying(),
      lastReceived: each.lastReceived()?.name ?? null,
      inTransfer: each.inTransfer(),
    }));
    const namesOf = (list: readonly VolumeSnapshot[]) => list.map(({ name }) => name);
    const { toDelete, forcesFullResync } = unneededSnapshots(
      namesOf(snapshots),
      namesOf(initial.snapshots),
      receivers,
      await snapshotStore.isDiskNearlyFull(),
    );
    if (forcesFullResync)
      log(
        "the disk is nearly full, so old snapshots were deleted: a disconnected site will need a full resync",
      );
    snapshots = snapshots.filter(({ name }) => !toDelete.includes(name));
    await snapshotStore.delete(toDelete);
  };

  const publish = (snapshot: VolumeSnapshot) => {
    snapshots = [...snapshots, snapshot];
    nextSnapshot.resolve();
    nextSnapshot = Promise.withResolvers();
  };

  const takeSnapshot = async () => {
    // Advance the position first, so that writes from now on are attributed to the following snapshot.
    history = { ...history, position: history.position + 1 };
    try {
      publish(await snapshotStore.take(history, clock.wall(), newest()?.name ?? null, stop.signal));
      if (lastError !== null) log("snapshots have resumed");
      lastError = null;
      await deleteUnneeded();
      await onSnapshotTaken();
    } catch (cause) {
      if (stop.signal.aborted) return;
      const message = errorMessage(cause);
      if (lastError !== message) log(`cannot take a snapshot: ${message}`);
      lastError = message;
    }
  };

  /** The last snapshot's base is otherwise kept until the next one has been taken, which a full disk prevents. */
  const hasRoom = async (): Promise<boolean> => {
    try {
      if (await snapshotStore.ensureRoom()) return true;
      await deleteUnneeded();
      await snapshotStore.freeDeleted();
    } catch (cause) {
      lastError ??= errorMessage(cause);
    }
    return false;
  };

  const snapshotLoop = async () => {
    while (!stop.signal.aborted) {
      nextSnapshotMs =
        clock.nowMs() + (needsFollowUp ? Math.min(intervalMs, PUBLISHED_WITHIN_MS) : intervalMs);
      needsFollowUp = false;
      await takeSnapshot();
      // An attempt on a full disk may take longer than the interval.
      if (!stop.signal.aborted && !(await hasRoom()) && lastError !== null)
        nextSnapshotMs = clock.nowMs() + Math.min(intervalMs, SPACE_POLL_MS);
      while (!stop.signal.aborted && clock.nowMs() < nextSnapshotMs) {
        if (clock.nowMs() < fastUntilMs && allHaveNewest()) break;
        wakeUp = new AbortController();
        await clock.sleep(Math.min(nextSnapshotMs - clock.nowMs(), SPACE_POLL_MS), wakeUp.signal);
        if (!wakeUp.signal.aborted && !(await hasRoom())) break;
      }
    }
  };
  const running = snapshotLoop();
  const stopSnapshots = async () => {
    stop.abort();
    wake();
    await running;
  };

  return {
    history: () => ({ ...history, position: history.position + 1 }),
    senders,
    snapshotNow,
    speedUp() {
      fastUntilMs = clock.nowMs() + FAST_PERIOD_MS;
      wake();
    },
    async finish(takeFinal) {
      await stopSnapshots();
      const finalSnapshot = await takeFinal();
      if (finalSnapshot !== null) publish(finalSnapshot);
      return finalSnapshot;
    },
    lastError: () => lastError,
    async [Symbol.asyncDispose]() {
      await stopSnapshots();
      for (const each of senders) await each[Symbol.asyncDispose]();
    },
  };
}

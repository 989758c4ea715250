// Manages the snapshots on a replica's disk, and the writable subvolume `live` on the primary. Each snapshot contains
// its own metadata, so the two are replicated atomically.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import { listDirectory, fileSize } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { FULL_BYTES } from "../full-volume.ts";
import type { ReplicaHistory } from "../synchronous/metadata.ts";
import { type BtrfsDisk, CAPTURE_SUBVOLUME, LIVE_SUBVOLUME } from "./disk.ts";
import { type VolumeSnapshot, nextSnapshotName } from "./ancestry.ts";
import { nestedSubvolumeError, refuseNestedSubvolumes } from "../shipping/nested-data.ts";
import { deleteSnapshots, discardPartialSnapshots, syncSnapshots } from "../shipping/partial-snapshots.ts";
import { freeDeletedSpace, isDiskNearlyFull, isFull, reservedSpaceOn } from "./reserve.ts";
import { spareRecordsOn } from "./spare-records.ts";
import { readSnapshotRecord, writeSnapshotRecord } from "./snapshot-record.ts";

const DIVERGED_PREFIX = "only-here-before-epoch-";
const PRESERVED_MAX = 3;
const UNREADABLE_PREFIX = "unreadable-";

export interface VolumeSnapshots {
  /**
   * Lists the complete snapshots, oldest first. Deletes partially received ones, and sets aside those whose record is
   * unreadable. No snapshot may be arriving.
   */
  list(): Promise<readonly VolumeSnapshot[]>;
  /** Reads a snapshot that has just arrived. If its record is unreadable, deletes it and throws VOLUME_UNREADABLE. */
  accept(name: string): Promise<VolumeSnapshot>;
  /** The paths of the snapshots that were set aside. Only an operator deletes them. */
  unreadable(): Promise<readonly string[]>;
  /** The paths of the snapshots that `preserveDivergent` has kept. */
  divergent(): Promise<readonly string[]>;
  /** Throws NESTED_SUBVOLUME if a snapshot of `live` would be incomplete. */
  requireCompleteLive(): Promise<void>;
  /** Returns what `requireCompleteLive` would throw. */
  incompleteLive(): Promise<OutlastError | null>;
  /** Takes an atomic snapshot of `live`, which will replace the one named `previous`. `signal` only ends the search for space on a full disk. */
  take(
    history: ReplicaHistory,
    wallTime: string,
    previous: string | null,
    signal: AbortSignal,
  ): Promise<VolumeSnapshot>;
  /**
   * Turns the unmounted `live`, if there is one, into a snapshot without using more disk space. `persistName` must persist
   * the snapshot's name. It is called first, so that no crash leaves the latest writes under an unknown name.
   */
  sealLive(ledEpoch: number, wallTime: string, persistName: (name: string) => Promise<void>): Promise<void>;
  /**
   * Creates `live` from the named snapshot, or empty if `name` is null. A sealed `live` can contain subvolumes, which a clone would
   * show as empty directories. Such a snapshot is moved, and so ceases to exist.
   */
  createLive(name: string | null, history: ReplicaHistory): Promise<"cloned" | "moved">;
  delete(names: readonly string[]): Promise<void>;
  /** Wakes the kernel thread that frees the space of deleted snapshots, which otherwise runs every 30 s. */
  freeDeleted(): Promise<void>;
  /** Whether the disk is nearly full. */
  isDiskNearlyFull(): Promise<boolean>;
  /** Creates the spare records that `take` needs on a full disk. Returns false if the disk is full. */
  ensureRoom(): Promise<boolean>;
  /**
   * Renames a divergent snapshot to preserve it for the operator, and returns its path. Only the newest `PRESERVED_MAX` are
   * kept.
   */
  preserveDivergent(name: string, epoch: number): Promise<string>;
}

/** Operations run to completion even if the process is asked to stop. */
const NEVER_ABORTED = new AbortController().signal;

export function snapshotsOnDisk(disk: BtrfsDisk): VolumeSnapshots {
  const { topMount, btrfs } = disk;
  const reserve = reservedSpaceOn(disk);
  const spares = spareRecordsOn(disk);
  const pathOf = (name: string) => join(topMount, name);
  let lastName: string | null = null;
  const subvolume = (...argv: readonly string[]) => runCommandOk([btrfs, "subvolume", ...argv]);
  const location = { host: null, path: topMount };
  const writeLiveRecord = (history: ReplicaHistory) => writeSnapshotRecord(pathOf(LIVE_SUBVOLUME), history);
  const deleteNamed = (names: readonly string[]) => deleteSnapshots(location, btrfs, names, NEVER_ABORTED);
  const requireCompleteLive = () => refuseNestedSubvolumes(pathOf(LIVE_SUBVOLUME), btrfs, NEVER_ABORTED);
  const nextName = (wallTime: string) => {
    lastName = nextSnapshotName(lastName, wallTime);
    return lastName;
  };
  const unusedPath = async (name: string) => {
    let path = pathOf(name);
    for (let next = 2; (await fileSize(path)) !== null; next += 1) path = pathOf(`${name}.${next}`);
    return path;
  };
  const namesWith = async (prefix: string) =>
    (await listDirectory(topMount)).filter((name) => name.startsWith(prefix));

  /** A writable clone has no received UUID, so `btrfs receive` never takes it for the base of a later snapshot. */
  const setAside = async (name: string) => {
    await subvolume("snapshot", pathOf(name), await unusedPath(UNREADABLE_PREFIX + name));
    await deleteNamed([name]);
  };

  const list = async () => {
    const complete = await discardPartialSnapshots(location, btrfs, NEVER_ABORTED);
    lastName = [...complete, lastName ?? ""].toSorted().at(-1) || null;
    const readable: VolumeSnapshot[] = [];
    for (const name of complete) {
      const history = await readSnapshotRecord(pathOf(name));
      if (history === null) await setAside(name);
      else readable.push({ name, history });
    }
    return readable;
  };

  return {
    list,
    async accept(name) {
      const history = await readSnapshotRecord(pathOf(name));
      if (history !== null) return { name, history };
      await deleteNamed([name]);
      throw definiteError(
        "VOLUME_UNREADABLE",
        3,
        `the record of the received snapshot ${name} is missing or corrupt`,
        pathOf(name),
        "no action is needed: the next snapshot replaces it",
      );
    },
    unreadable: async () => (await namesWith(UNREADABLE_PREFIX)).map(pathOf),
    divergent: async () => (await namesWith(DIVERGED_PREFIX)).map(pathOf),
    requireCompleteLive,
    incompleteLive: () => nestedSubvolumeError(pathOf(LIVE_SUBVOLUME), btrfs, NEVER_ABORTED),
    async take(history, wallTime, previous, signal) {
      await requireCompleteLive();
      await writeLiveRecord(history).catch(async (cause: unknown) => {
        if (!isFull(cause) || previous === null || !(await spares.write(history, previous, signal)))
          throw cause;
      });
      const name = nextName(wallTime);
      await subvolume("snapshot", "-r", pathOf(LIVE_SUBVOLUME), pathOf(name));
      return { name, history };
    },
    async sealLive(ledEpoch, wallTime, persistName) {
      const live = pathOf(LIVE_SUBVOLUME);
      if ((await fileSize(live)) === null) return;
      const newest = (await list()).findLast(({ history }) => history.epochs.at(-1)?.epoch === ledEpoch);
      const readOnly = await runCommandOk([btrfs, "property", "get", "-ts", live, "ro"]);
      if (readOnly.stdout.trim() !== "ro=true") {
        // The application can damage this record. The epoch's newest snapshot was taken from `live` and has a copy.
        const history = (await readSnapshotRecord(live)) ?? newest?.history;
        if (history !== undefined)
          await reserve.withFallback(() => writeLiveRecord({ ...history, position: history.position + 1 }));
        await syncSnapshots(location, NEVER_ABORTED);
        await runCommandOk([btrfs, "property", "set", "-ts", live, "ro", "true"]);
      }
      const name = nextName(wallTime);
      await persistName(name);
      await rename(live, pathOf(name));
      await deleteNamed(await namesWith(CAPTURE_SUBVOLUME));
      await syncSnapshots(location, NEVER_ABORTED);
    },
    async createLive(name, history) {
      const live = pathOf(LIVE_SUBVOLUME);
      const isMoved =
        name !== null && (await nestedSubvolumeError(pathOf(name), btrfs, NEVER_ABORTED)) !== null;
      if (isMoved) {
        // In this order, `sealLive` undoes whatever a crash leaves.
        await rename(pathOf(name), live);
        await runCommandOk([btrfs, "property", "set", "-ts", live, "ro", "false"]);
      } else await (name === null ? subvolume("create", live) : subvolume("snapshot", pathOf(name), live));
      await reserve.withFallback(() => writeLiveRecord(history));
      await reserve.create();
      return isMoved ? "moved" : "cloned";
    },
    delete: deleteNamed,
    isDiskNearlyFull: () => isDiskNearlyFull(topMount),
    async ensureRoom() {
      await spares.refill();
      return (await diskSpace(topMount)).freeBytes >= FULL_BYTES;
    },
    freeDeleted: () => freeDeletedSpace(disk),
    async preserveDivergent(name, epoch) {
      const path = await unusedPath(`${DIVERGED_PREFIX}${epoch}`);
      await rename(pathOf(name), path);
      const preserved: { name: string; position: number }[] = [];
      for (const name of await namesWith(DIVERGED_PREFIX)) {
        const history = await readSnapshotRecord(pathOf(name));
        if (history !== null) preserved.push({ name, position: history.position });
      }
      const expired = preserved.toSorted((a, b) => a.position - b.position).slice(0, -PRESERVED_MAX);
      await deleteNamed(expired.map(({ name }) => name));
      return path;
    },
  };
}

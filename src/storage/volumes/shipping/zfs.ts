// Ships a recursive snapshot of a ZFS dataset to another dataset. Each dataset is sent separately and never received
// with force, so no user data is rolled back or destroyed. A snapshot counts only once all datasets have arrived, which
// a property on its top-level snapshot records.
import { createHash } from "node:crypto";
import { join } from "node:path";
import { OutlastError, refusalError } from "../../../core/outcome.ts";
import { isRealRoot } from "../../../platform/linux/real-root.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { stateDirectory } from "../../../platform/runtime/directories.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { type ShippedSnapshot, type SnapshotShipper } from "./contract.ts";
import { listMounts, type MountEntry, refuseMountsBelow } from "./nested-data.ts";
import { type SnapshotLocation, formatSnapshotLocation, commandAtLocation } from "./location.ts";
import { withShippingLock } from "./shipping-lock.ts";
import { transferSnapshot } from "./transfer.ts";

const COMPLETE_PROPERTY = "outlast:whole";
/**
 * Matches Outlast's snapshot names: the time, and a hash of the destination so that shipping to another target leaves
 * them alone.
 */
const SNAPSHOT_NAME = /^outlast-(\d{4}-[\dT:.-]+Z)-([0-9a-f]{8})$/;
/** A pool and a path in it, with the characters that zfs(8) allows except space and colon. */
const DATASET = /^(?:([^\s:/-][^\s:/]*):)?([A-Za-z][\w.-]*(?:\/[\w.-]+)*)$/;

/** Parses "tank/shop" or "root@rome.example.test:tank/shop". Returns null for anything else. */
export function parseZfsDataset(text: string): SnapshotLocation | null {
  const [, host, dataset] = DATASET.exec(text) ?? [];
  return dataset === undefined ? null : { host: host ?? null, path: dataset };
}

interface Snapshot {
  readonly name: string;
  readonly takenAt: string;
  readonly destinationHash: string;
  readonly isComplete: boolean;
}

/**
 * Outlast's snapshots of each dataset, oldest first. Keys are paths relative to the top dataset (""), parents first.
 */
type Tree = ReadonlyMap<string, readonly Snapshot[]>;

/** Pure. */
function treeOf(listing: string, topDataset: string): Tree {
  const tree = new Map<string, Snapshot[]>();
  for (const line of listing.split("\n").filter(Boolean).toSorted()) {
    const [fullName = "", property] = line.split("\t");
    const [relativePath = "", name = ""] = fullName.slice(topDataset.length).split("@");
    const snapshots = tree.get(relativePath) ?? [];
    tree.set(relativePath, snapshots);
    const [, takenAt, destinationHash = ""] = SNAPSHOT_NAME.exec(name) ?? [];
    if (takenAt !== undefined)
      snapshots.push({ name, takenAt, destinationHash, isComplete: property === name });
  }
  return tree;
}

const completeSnapshots = (tree: Tree): readonly Snapshot[] =>
  (tree.get("") ?? []).filter(({ isComplete }) => isComplete);
const OTHER_DESTINATION_ADVICE =
  "nothing was overwritten; ship to a new dataset, and destroy this one when it is no longer needed";

/** Returns the incremental base of each dataset. Pure. */
function basesOf(
  sourceTree: Tree,
  destinationTree: Tree,
  to: SnapshotLocation,
): ReadonlyMap<string, Snapshot> {
  const bases = new Map<string, Snapshot>();
  for (const [relativePath, sourceSnapshots] of sourceTree) {
    if (!destinationTree.has(relativePath)) continue;
    const where = formatSnapshotLocation(to) + relativePath;
    const newest = destinationTree.get(relativePath)?.at(-1);
    if (newest === undefined)
      throw refusalError(
        "NOT_EMPTY",
        "the target dataset already exists and is not a replica of the source",
        where,
        OTHER_DESTINATION_ADVICE,
      );
    if (!sourceSnapshots.some(({ name }) => name === newest.name))
      throw refusalError(
        "NO_COMMON_MOMENT",
        `the target's latest snapshot, ${newest.name}, does not exist on the source`,
        where,
        OTHER_DESTINATION_ADVICE,
      );
    bases.set(relativePath, newest);
  }
  return bases;
}

const local = (dataset: string): SnapshotLocation => ({ host: null, path: dataset });

const destinationHashOf = (from: string, to: SnapshotLocation): string =>
  createHash("sha256")
    .update(`${from} ${formatSnapshotLocation(to)}`)
    .digest("hex")
    .slice(0, 8);

/** A dataset need not be mounted, so its lock is elsewhere. A user with delegated permissions cannot write to /run. */
const lockDirectory = (): string => (isRealRoot() ? "/run/outlast-ship" : join(stateDirectory(), "ship"));

export function zfsShipper(clock: Clock, signal: AbortSignal): SnapshotShipper {
  const argv = (location: SnapshotLocation, ...args: string[]) =>
    commandAtLocation(location, ["env", "LC_ALL=C", "zfs", ...args]);
  const zfs = (location: SnapshotLocation, ...args: string[]) =>
    runCommandOk(argv(location, ...args), { signal });

  /** Returns an empty tree if the dataset does not exist. */
  async function listTree(location: SnapshotLocation): Promise<Tree> {
    const list = [
      "list",
      "-H",
      "-r",
      "-t",
      "filesystem,volume,snapshot",
      "-o",
      `name,${COMPLETE_PROPERTY}`,
      location.path,
    ];
    const { code, stdout, stderr } = await runCommand(argv(location, ...list), { signal });
    if (code === 0 || stderr.includes("dataset does not exist")) return treeOf(stdout, location.path);
    throw new OutlastError({
      code: "COPIES_NOT_REACHED",
      definite: true,
      what: `zfs list failed: ${stderr.trim()}`,
      where: formatSnapshotLocation(location),
      next: "check that ZFS is available on that host, that you are root, and that ssh can log in without a password",
    });
  }

  /** Destruction is deferred (-d), so a snapshot with a clone remains until the clone is destroyed. */
  async function destroySnapshots(
    location: SnapshotLocation,
    tree: Tree,
    shouldDestroy: (snapshot: Snapshot, relativePath: string) => boolean,
  ) {
    for (const [relativePath, snapshots] of tree)
      for (const { name } of snapshots.filter((each) => shouldDestroy(each, relativePath)))
        await zfs(location, "destroy", "-d", `${location.path}${relativePath}@${name}`);
  }

  async function send(
    from: string,
    to: SnapshotLocation,
    name: string,
    base: Snapshot | undefined,
  ): Promise<number> {
    const incrementalArgs = base === undefined ? [] : ["-i", `${from}@${base.name}`];
    const sending = { argv: argv(local(from), "send", ...incrementalArgs, `${from}@${name}`) };
    try {
      const receiving = { argv: argv(to, "receive", "-u", to.path) };
      return await transferSnapshot(sending, receiving, clock, signal);
    } catch (cause) {
      if (!(cause instanceof OutlastError) || !/been modified|most recent snapshot/.test(cause.failure.what))
        throw cause;
      throw refusalError(
        "BOTH_CHANGED",
        "the target dataset was modified after its latest snapshot",
        formatSnapshotLocation(to),
        OTHER_DESTINATION_ADVICE,
      );
    }
  }

  async function shipLocked(from: string, to: SnapshotLocation, keepCount: number): Promise<ShippedSnapshot> {
    const source = local(from);
    if (to.host === null && `${to.path}/`.startsWith(`${from}/`))
      throw refusalError(
        "INTO_ITSELF",
        `the target ${to.path} is inside the source dataset`,
        from,
        "choose a target dataset outside the source",
      );
    const [sourceTree, destinationTree] = [await listTree(source), await listTree(to)];
    if (sourceTree.size === 0)
      throw refusalError(
        "NO_DATASET",
        "the ZFS dataset does not exist",
        from,
        "list the datasets with 'zfs list'",
      );
    const mounts = await listMounts(signal);
    const isShipped = (mount: MountEntry) => `${mount.source?.split("@")[0]}/`.startsWith(`${from}/`);
    const directories = mounts.filter(isShipped).map(({ target }) => target);
    refuseMountsBelow(
      directories,
      mounts.filter((mount) => !isShipped(mount)),
      from,
    );
    const bases = basesOf(sourceTree, destinationTree, to);
    const destinationHash = destinationHashOf(from, to);
    await destroySnapshots(
      source,
      sourceTree,
      (each, relativePath) =>
        each.destinationHash === destinationHash && each.name !== bases.get(relativePath)?.name,
    );
    const startedMs = clock.nowMs();
    const baseTakenAt = bases.get("")?.takenAt ?? null;
    // Names keep their order when a clock is set back.
    const takenAt = new Date(
      Math.max(Date.parse(clock.wall()), baseTakenAt === null ? 0 : Date.parse(baseTakenAt) + 1),
    ).toISOString();
    const name = `outlast-${takenAt}-${destinationHash}`;
    await zfs(source, "snapshot", "-r", `${from}@${name}`);
    let bytes = 0;
    for (const [relativePath, snapshots] of await listTree(source))
      if (snapshots.some((each) => each.name === name))
        bytes += await send(
          from + relativePath,
          { ...to, path: to.path + relativePath },
          name,
          bases.get(relativePath),
        );
    // Otherwise even reading the mounted dataset would modify it.
    if (completeSnapshots(destinationTree).length === 0) await zfs(to, "set", "readonly=on", to.path);
    await zfs(to, "set", `${COMPLETE_PROPERTY}=${name}`, `${to.path}@${name}`);
    const oldestKept =
      [...completeSnapshots(destinationTree).map((each) => each.takenAt), takenAt].slice(-keepCount)[0] ??
      takenAt;
    await destroySnapshots(to, destinationTree, (each) => each.takenAt < oldestKept);
    return { name: takenAt, bytes, durationMs: clock.nowMs() - startedMs, base: baseTakenAt };
  }

  return {
    async ship(from, to, keepCount) {
      // Each run destroys its earlier snapshots that have not arrived, which another run may still be sending.
      const lock = await makeDirectory(join(lockDirectory(), destinationHashOf(from, to)), 0o700);
      return await withShippingLock(lock, from, { signal, report: printProgress }, () =>
        shipLocked(from, to, keepCount),
      );
    },
    listSnapshots: async (location) =>
      completeSnapshots(await listTree(location)).map(({ takenAt }) => takenAt),
    async clone(replicaDataset, takenAt, cloneDataset) {
      if (
        `${cloneDataset}/`.startsWith(`${replicaDataset}/`) ||
        (await listTree(local(cloneDataset))).size > 0
      )
        throw refusalError(
          "NOT_EMPTY",
          `${cloneDataset} already exists, or is inside the replica dataset`,
          replicaDataset,
          "choose a new dataset in the same pool",
        );
      for (const [relativePath, snapshots] of await listTree(local(replicaDataset))) {
        const name = snapshots.find((each) => each.takenAt === takenAt)?.name;
        if (name !== undefined)
          await zfs(
            local(cloneDataset),
            "clone",
            `${replicaDataset}${relativePath}@${name}`,
            cloneDataset + relativePath,
          );
      }
    },
  };
}

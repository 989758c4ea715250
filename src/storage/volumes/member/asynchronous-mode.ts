// The volume kind for asynchronous replication by snapshots (../asynchronous/).
import { rename } from "node:fs/promises";
import { done } from "../../../core/outcome.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { openBtrfsDisk, unmountBtrfsDisk, btrfsDiskObstacle, btrfsTopOf } from "../asynchronous/disk.ts";
import { lockAsyncReplica, readAsyncMetadata, writeAsyncMetadata } from "../asynchronous/metadata.ts";
import { snapshotsOnDisk } from "../asynchronous/snapshots.ts";
import { serveAsyncReplica } from "../asynchronous/replica.ts";
import type { VolumeMode } from "./mode.ts";
import { volumeMemberLayout } from "./layout.ts";
import { EXPECTED_SNAPSHOT_LAG } from "./replication-view.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const PEER_TIMEOUT_MS = 1_500;

export const asynchronousVolumeMode: VolumeMode = {
  hostObstacle: btrfsDiskObstacle,
  tools: ["btrfs", "mkfs.btrfs"],
  healthyLagMax: EXPECTED_SNAPSHOT_LAG,
  hasData: async ({ replicaDirectory }) => (await readAsyncMetadata(replicaDirectory)) !== null,
  detach: ({ replicaDirectory, mountPoint }) => unmountBtrfsDisk(replicaDirectory, mountPoint),
  async configureStopped({ replicaDirectory }, identity, { isSealed, needsResync = false }) {
    await using lockedReplica = await lockAsyncReplica(replicaDirectory, identity);
    await writeAsyncMetadata(replicaDirectory, {
      ...lockedReplica.metadata,
      isSealed,
      ...(needsResync ? { current: null } : {}),
    });
  },
  async bootstrap({ replicaDirectory, bootstrapDirectory, mountPoint }, identity, fill, context) {
    await unmountBtrfsDisk(bootstrapDirectory, mountPoint);
    await removeTree(bootstrapDirectory);
    {
      await using lockedReplica = await lockAsyncReplica(bootstrapDirectory, identity);
      await using disk = await openBtrfsDisk(bootstrapDirectory, identity.bytes, context);
      const snapshotStore = snapshotsOnDisk(disk);
      await snapshotStore.createLive(null, { volume: newId(), epochs: [], position: 0 });
      {
        await disk.mountLive(mountPoint);
        await using mounted = new AsyncDisposableStack();
        mounted.defer(() => disk.unmountLive(mountPoint));
        const filled = await fill();
        if (filled.kind !== "done") return filled;
      }
      await snapshotStore.sealLive(0, context.clock.wall(), (current) =>
        writeAsyncMetadata(bootstrapDirectory, { ...lockedReplica.metadata, current, isSealed: true }),
      );
    }
    await rename(bootstrapDirectory, replicaDirectory);
    return done({ what: "initialised", timeline: 0, position: 0 });
  },
  async serve(
    { folder: directory, name, bytes, listen, copies: snapshotSettings, excessRoundTripMs },
    secret,
    context,
  ) {
    if (snapshotSettings === undefined)
      throw new RangeError("an asynchronous volume needs a snapshot interval");
    const { replicaDirectory, mountPoint } = volumeMemberLayout(directory);
    const replica = await serveAsyncReplica({
      ...context,
      ...snapshotSettings,
      directory: replicaDirectory,
      mountPoint,
      name,
      bytes,
      listen,
      secret,
      peerTimeoutMs: linkTimeoutMs(PEER_TIMEOUT_MS, "request", { excessRoundTripMs }),
    });
    return {
      secondaryMount: btrfsTopOf(replicaDirectory),
      async promote({ epoch }) {
        const promoted = await replica.promote(epoch);
        // The disk is local, so it cannot be lost before the replica is demoted.
        const never = new Promise<void>(() => undefined);
        return promoted.kind === "done"
          ? done({ lost: never, hasAborted: async () => false, [Symbol.asyncDispose]: async () => undefined })
          : promoted;
      },
      async requireAcknowledgement() {
        replica.snapshotNow();
        return done(undefined);
      },
      demote: (sealed) => replica.demote(sealed),
      sendFinalState: (target, signal) => replica.sendFinalSnapshot(target, signal),
      sync: async () => {
        await runCommandOk(["sync", "--file-system", mountPoint]);
      },
      speedUp: () => replica.speedUp(),
      handoverObstacle: replica.handoverObstacle,
      status: () => replica.status(),
      [Symbol.asyncDispose]: () => replica[Symbol.asyncDispose](),
    };
  },
};

// The volume kind for synchronous replication, in which both sites have each flush before it is acknowledged
// (../synchronous/).
import { rename } from "node:fs/promises";
import { done, type Outcome } from "../../../core/outcome.ts";
import { attachVolume, detachVolume, volumeMountObstacle, mountImageFile } from "../mount.ts";
import { readSyncMetadata } from "../synchronous/metadata.ts";
import { openSyncReplicaFiles } from "../synchronous/replica-files.ts";
import { serveSyncReplica } from "../synchronous/replica.ts";
import type { VolumeMode } from "./mode.ts";
import { volumeMemberLayout, type VolumeMemberLayout } from "./layout.ts";
import type { ActionProof } from "../../../engines/contracts/engine.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { EXTENT_BYTES } from "../synchronous/write-intent-bitmap.ts";
import type { VolumeIdentity } from "../replica-directory.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const PEER_TIMEOUT_MS = 1_500;

export const synchronousVolumeMode: VolumeMode = {
  hostObstacle: volumeMountObstacle,
  tools: ["nbdfuse"],
  healthyLagMax: 0, // a replica that lacks any acknowledged flush does not count
  hasData: async ({ replicaDirectory }) => (await readSyncMetadata(replicaDirectory)) !== null,
  detach: ({ replicaDirectory, mountPoint }) => detachVolume(replicaDirectory, mountPoint),
  async configureStopped({ replicaDirectory }, identity, { isSealed }) {
    await using files = await openSyncReplicaFiles(replicaDirectory, identity);
    await files.updateMetadata({ isSealed });
  },
  bootstrap: (layout, identity, fill, { signal }) => bootstrapVolume(layout, identity, fill, signal),
  async serve(
    { folder: directory, name, bytes, listen, other: peer, excessRoundTripMs },
    secret,
    { cacheDirectory, clock, signal, log },
  ) {
    const { replicaDirectory, mountPoint } = volumeMemberLayout(directory);
    const replica = await serveSyncReplica({
      directory: replicaDirectory,
      name,
      bytes,
      listen,
      peer,
      secret,
      peerTimeoutMs: linkTimeoutMs(PEER_TIMEOUT_MS, "request", { excessRoundTripMs }),
      clock,
      log,
    });
    return {
      secondaryMount: null,
      async promote({ epoch, isLossAccepted = false }) {
        const promoted = await replica.promote(epoch, false, isLossAccepted);
        if (promoted.kind !== "done") return promoted;
        const degraded = await replica.setDegradedPolicy("always");
        if (degraded.kind !== "done") return degraded;
        return done(
          await attachVolume({
            socket: replica.socket,
            name,
            directory: replicaDirectory,
            mountPoint,
            isNew: false,
            cacheDirectory,
            clock,
            signal,
            progress: log,
          }),
        );
      },
      requireAcknowledgement: ({ count }) => replica.setDegradedPolicy(count === 0 ? "always" : "never"),
      demote: (sealed) => replica.demote(sealed),
      async sendFinalState() {
        // The last flush has reached a connected peer.
        const { role, link, life: history } = replica.status();
        return role === "leads" && link === "whole" ? history.position : null;
      },
      sync: () => replica.sync(),
      speedUp: () => undefined, // the peer is never behind
      status: () => replica.status(),
      [Symbol.asyncDispose]: () => replica[Symbol.asyncDispose](),
    };
  },
};

// Bootstraps a synchronous volume. The file system and the engine's initial data are written directly to the image,
// since no other site has data yet.

// Prints the file's data ranges as "FROM TO" lines, using lseek(2) with SEEK_DATA and SEEK_HOLE, which Node.js lacks.
const DATA_RANGES_SCRIPT = `open(my $file, "<", $ARGV[0]) or die "open: $!";
for (my $at = 0; defined($at = sysseek($file, $at, 3)); ) { my $end = sysseek($file, $at, 4); print 0 + $at, " $end\\n"; $at = $end }`;

/** Returns the extents that a new, all-zero replica lacks. */
async function extentsWithData(image: string, signal: AbortSignal): Promise<Set<number>> {
  const { stdout } = await runCommandOk(["perl", "-e", DATA_RANGES_SCRIPT, image], { signal });
  const extents = new Set<number>();
  for (const line of stdout.trim().split("\n")) {
    const [from = 0, to = 0] = line.split(" ").map(Number);
    for (let extent = Math.floor(from / EXTENT_BYTES); extent * EXTENT_BYTES < to; extent++)
      extents.add(extent);
  }
  return extents;
}

/** `fill` runs with the disk mounted. The replica appears atomically, once it is complete. */
async function bootstrapVolume(
  { replicaDirectory, bootstrapDirectory, mountPoint }: VolumeMemberLayout,
  identity: VolumeIdentity,
  fill: () => Promise<Outcome<ActionProof>>,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const obstacle = await volumeMountObstacle();
  if (obstacle !== null) return { kind: "failed", failure: obstacle.failure };
  await detachVolume(bootstrapDirectory, mountPoint);
  await removeTree(bootstrapDirectory);
  {
    await using files = await openSyncReplicaFiles(bootstrapDirectory, identity);
    {
      await using _mounted = await mountImageFile(
        `${bootstrapDirectory}/image`,
        mountPoint,
        true,
        [],
        signal,
      );
      const filled = await fill();
      if (filled.kind !== "done") return filled;
    }
    await files.image.sync();
    await files.extents.markAll(await extentsWithData(`${bootstrapDirectory}/image`, signal));
    const history = { volume: newId(), epochs: [], position: 0 };
    await files.updateMetadata({ content: "whole", life: history, isSealed: true });
  }
  await rename(bootstrapDirectory, replicaDirectory);
  return { kind: "done", value: { what: "initialised", timeline: 0, position: 0 } };
}

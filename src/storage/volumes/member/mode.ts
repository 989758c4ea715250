// The interface that separates synchronous from asynchronous volumes. All other code for a member on a volume is
// shared.
import type { Failure, Outcome, OutlastError } from "../../../core/outcome.ts";
import type { SyncStandbyConfig, ActionProof } from "../../../engines/contracts/engine.ts";
import type { SystemToolName } from "../../../platform/provisioning/system-tools.ts";
import type { VolumeIdentity } from "../replica-directory.ts";
import type { VolumePromotion, VolumeReplicaStatus } from "./host-api.ts";
import type { VolumeHostTask } from "./host-task.ts";
import type { VolumeMemberLayout } from "./layout.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";

export interface VolumeMode {
  /** Returns the reason why this host cannot run such a volume; null if no requirement is known to be missing. */
  hostObstacle(): Promise<OutlastError | null>;
  readonly tools: readonly SystemToolName[];
  /** The maximum lag of a healthy replica, in positions. */
  readonly healthyLagMax: number;
  /** This method and the next three are for a stopped member. */
  hasData(layout: VolumeMemberLayout): Promise<boolean>;
  /** Unmounts what a killed process left mounted. */
  detach(layout: VolumeMemberLayout): Promise<void>;
  /**
   * Sets the replica's state for its next start. With `needsResync`, its data does not count until it has been resynchronised.
   */
  configureStopped(
    layout: VolumeMemberLayout,
    identity: VolumeIdentity,
    state: { readonly isSealed: boolean; readonly needsResync?: boolean },
  ): Promise<void>;
  /** Bootstraps the volume. `fill` runs with the disk mounted. The replica appears atomically, once it is complete. */
  bootstrap(
    layout: VolumeMemberLayout,
    identity: VolumeIdentity,
    fill: () => Promise<Outcome<ActionProof>>,
    context: VolumeHostContext,
  ): Promise<Outcome<ActionProof>>;
  serve(task: VolumeHostTask, secret: () => Buffer, context: VolumeHostContext): Promise<HostedReplica>;
}

/** A running replica, inside the volume host process. */
export interface HostedReplica extends AsyncDisposable {
  /** Where the volume's file system is mounted on a secondary; null if it is not. */
  readonly secondaryMount: string | null;
  /** Promotes the replica and mounts its disk. Until `requireAcknowledgement` is called, writes do not wait for another site. */
  promote(promotion: VolumePromotion): Promise<Outcome<MountedVolume>>;
  requireAcknowledgement(acknowledgement: SyncStandbyConfig): Promise<Outcome>;
  /** If `sealed`, no other site can modify this replica. */
  demote(sealed: boolean): Promise<void>;
  /** Call it once the volume is unmounted. Returns the position that the next primary must have, or null if that is unknown. */
  sendFinalState(target: string, signal: AbortSignal): Promise<number | null>;
  /** Flushes all writes to the local disk. */
  sync(): Promise<void>;
  /** Speeds up replication, because another site is about to take over. */
  speedUp(): void;
  /** Returns why the final state would be incomplete, or null. */
  handoverObstacle?(): Promise<Failure | null>;
  status(): VolumeReplicaStatus;
}

export interface MountedVolume extends AsyncDisposable {
  /** Resolves when this host loses the disk. */
  readonly lost: Promise<void>;
  /** The errors that the file system has recorded since its last check. Absent if it does not count them. */
  errorCount?(): Promise<number>;
  /** Throws if a write has failed. Absent if `sendFinalState` flushes. */
  flush?(): Promise<unknown>;
  /** Whether the file system has stopped accepting writes after an error, although it is mounted read-write. */
  hasAborted(): Promise<boolean>;
}

export interface VolumeHostContext {
  readonly cacheDirectory: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly log: (event: string) => void;
}

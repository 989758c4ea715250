// The API through which the agent calls the volume host, the process that serves the site's replica and runs the engine
// on it.
import { join } from "node:path";
import type { Failure, Outcome } from "../../../core/outcome.ts";
import type { SyncStandbyConfig } from "../../../engines/contracts/engine.ts";
import {
  type RpcHandlers,
  serveSocketRpc,
  callSocketRpc,
} from "../../../platform/protocols/rpc/socket-rpc.ts";
import type { DiskState } from "../../../platform/runtime/files/disk-state.ts";
import type { AsyncReplicaStatus } from "../asynchronous/replica.ts";
import type { SyncReplicaStatus } from "../synchronous/replica.ts";
import type { HandoverResult } from "../../../engines/contracts/replication.ts";
import { volumeMemberLayout } from "./layout.ts";
import type { HostedApplication } from "./host-task.ts";
import type { VolumeHostSettings } from "./pending-restart.ts";

/** The optional fields are present only with asynchronous replication. */
export type VolumeReplicaStatus = SyncReplicaStatus &
  Partial<
    Pick<
      AsyncReplicaStatus,
      "source" | "copies" | "disconnected" | "trouble" | "unreadable" | "divergent" | "lostImage"
    >
  >;

/** `host` is present only if an agent manages the replica. */
export type ServedReplicaStatus = VolumeReplicaStatus & {
  readonly host?: Pick<VolumeHostStatus, "space" | "fileSystemErrors">;
};

/** Takes an entry of `copies`, whose field keeps its released name. */
export const hasCompleteSnapshot = (secondary: NonNullable<VolumeReplicaStatus["copies"]>[number]): boolean =>
  secondary.isWhole;

export interface VolumeHostStatus {
  readonly replica: VolumeReplicaStatus;
  /** "starting" means that the engine runs on the primary's disk, but no client is admitted yet. */
  readonly engine: "none" | "starting" | "serves";
  readonly acknowledgement: SyncStandbyConfig;
  /** Present while the volume's file system is mounted at this site. */
  readonly space?: DiskState;
  /** The errors that ext4 has recorded since its last check. Present with `space`. */
  readonly fileSystemErrors?: number;
  /** State of the application that is not on the volume (outside-state.ts). */
  readonly outsideState?: Failure;
  /** Absent only if the volume host is too old, which is reported. */
  readonly settings?: VolumeHostSettings;
  /** Identifies the secret for new connections. Absent in release 0.1.0, which reads it only once. */
  readonly secretDigest?: string;
}

/** The status as a volume host sends it. The agent may be of release 0.1.0, so the released key stays. */
type HostStatusMessage = Omit<VolumeHostStatus, "replica"> & { readonly standing: VolumeReplicaStatus };

export const hostStatusMessage = ({ replica, ...fields }: VolumeHostStatus): HostStatusMessage => ({
  standing: replica,
  ...fields,
});

export interface VolumePromotion {
  readonly epoch: number;
  /** The replica is known to have lost flushed writes, and an operator has accepted that. */
  readonly isLossAccepted?: boolean;
}

/** In a handover, the engine is killed this long after its stop signal. */
export const HANDOVER_STOP_MS = 10_000;
/** The time for unmounting the volume and sending its final state to the target of a handover. */
export const HANDOVER_SEND_MS = 20_000;

export interface VolumeHostMethods {
  /** The same call as for a manually managed volume, used by `outlast volume status`. */
  standing: { input: Record<string, never>; output: ServedReplicaStatus };
  look: { input: Record<string, never>; output: HostStatusMessage };
  /**
   * Promotes the replica and starts the engine. Until `serve`, flushes do not wait for the peer, since no client is
   * admitted. `application` replaces the one with which this process was started, because the plan may have changed since.
   */
  begin: { input: VolumePromotion & { application?: HostedApplication }; output: Outcome };
  serve: { input: { acknowledgement: SyncStandbyConfig }; output: Outcome };
  /** Stops the engine if it is running, and demotes the replica. If `sealed`, the peer cannot modify this replica. */
  follow: { input: { sealed: boolean }; output: null };
  /** Flushes all writes to the local disk. */
  sync: { input: Record<string, never>; output: null };
  /** Speeds up replication, because another site is about to take over. Returns why that site would lack data, or null. */
  hurry: { input: Record<string, never>; output: Failure | null };
  /**
   * Shuts the engine down, sends the volume's final state to the other sites, and demotes the replica.
   * `follow` and `end` cut it short.
   */
  handOver: { input: { target: string }; output: HandoverResult };
  /** Shuts the engine down cleanly, then exits this process. */
  end: { input: Record<string, never>; output: null };
}

const socketPath = (directory: string): string =>
  join(volumeMemberLayout(directory).replicaDirectory, "control.sock");

/** `directory` is the member's directory. */
export const serveVolumeHostApi = (
  directory: string,
  handlers: RpcHandlers<VolumeHostMethods>,
): Promise<AsyncDisposable> => serveSocketRpc<VolumeHostMethods>(socketPath(directory), handlers);

/** Rejects with RpcError if the volume host does not respond. */
export const callVolumeHost = <Name extends keyof VolumeHostMethods>(
  directory: string,
  method: Name,
  input: VolumeHostMethods[Name]["input"],
  signal: AbortSignal,
): Promise<VolumeHostMethods[Name]["output"]> =>
  callSocketRpc<VolumeHostMethods, Name>(socketPath(directory), method, input as never, {
    signal,
    withinMs: null,
  }) as never;

/** Rejects with RpcError if the volume host does not respond. */
export async function queryVolumeHostStatus(
  directory: string,
  signal: AbortSignal,
): Promise<VolumeHostStatus> {
  const { standing: replica, ...fields } = await callVolumeHost(directory, "look", {}, signal);
  return { replica, ...fields };
}

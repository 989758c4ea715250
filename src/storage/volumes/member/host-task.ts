// What a volume host is started with.
import type { LinkDelay } from "../../../core/failover/link-timings.ts";
import type { LaunchSpec } from "../../../engines/contracts/engine.ts";
import type { ReplicaAddress } from "../synchronous/replica.ts";

/** Passed as JSON on the command line. */
export interface VolumeHostTask extends LinkDelay {
  /** The member's directory. */
  readonly folder: string;
  readonly name: string;
  readonly bytes: number;
  readonly listen: ReplicaAddress;
  readonly other: ReplicaAddress;
  /** Present with asynchronous replication, which sends snapshots to each of `others`. */
  readonly copies?: {
    readonly everyMs: number;
    readonly site: string;
    readonly others: readonly (ReplicaAddress & { readonly name: string })[];
  };
  /** The file with the sites' shared secret. The agent writes it as soon as it has the secret. */
  readonly secretFile: string;
  readonly engine: Pick<LaunchSpec, "argv" | "env" | "inheritsEnvironment" | "stopSignal">;
  /** The engine's command takes `--epoch N`. */
  readonly takesEpoch?: true;
  /** Where a user's application listens. A listener there while it is stopped has escaped from its command, as a daemon does. */
  readonly engineAddress?: ReplicaAddress;
}

export type HostedApplication = Pick<VolumeHostTask, "engine" | "engineAddress">;

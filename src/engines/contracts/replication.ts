// Defines how a primary and its standbys are controlled. Only the primary commits, and no member promotes itself. A
// member always starts as a standby, whatever it was before; only `promote` creates a primary.
import type { RestartedPrimaryCheck } from "../../core/failover/epoch-records.ts";
import type { Outcome } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { CheckedMember, EngineChecks } from "./checks.ts";
import type { ObservedMember, SyncStandbyConfig } from "./observation.ts";
import type { EngineInstallation, MemberAddress, MemberSpec } from "./process.ts";

export interface EngineReplication {
  readonly ports: ReplicationPorts;
  /** The port on which sites replicate, if it is not `ports.replication`. */
  readonly replicationPortOverride?: number;
  /** The primary opens connections to its standbys too, not only they to it. */
  readonly primaryConnectsToStandbys?: true;
  /** Formats the contents of a `passwordFile`. */
  readonly formatPasswordFile?: (password: string) => string;
  /** A running member adopts a changed `passwordFile`, so the password can be rotated. */
  readonly rotatesPassword?: true;
  /** Why the running member does not yet use what the site's TLS stage and `passwordFile` call for, or null if it does. */
  readonly securingObstacle?: (member: MemberSpec, signal: AbortSignal) => Promise<string | null>;
  /** Present if the engine can be probed over new connections. */
  readonly checks?: (spec: CheckedMember) => EngineChecks;
  /** The greatest lag, in the engine's log positions, at which a standby counts as keeping up. */
  readonly maxHealthyLag: number;
  /** How long a stopping agent waits for the member, if killing it sooner would leave processes or mounts behind. */
  readonly stopGraceMs?: number;
  /** All sessions see a change of the synchronous standbys at once, without a checkpoint. */
  readonly reloadsAtOnce?: true;
  /** A standby acknowledges commits before it applies them, and a restart discards those that it has not applied. */
  readonly discardsUnappliedLog?: true;
  /** The default is "none". */
  readonly restartedPrimaryCheck?: RestartedPrimaryCheck;
  /** A reseed keeps the old data until the clone is complete, and fails with NO_SPACE_FOR_CLONE if both do not fit. */
  readonly clonesBesideData?: true;
  /**
   * Returns null unless a stopped member may have values that the source lacks, although its log shows no divergence. A reseed moves such data
   * aside by itself, so this is for callers that would remove or move it first. Throws if the source does not answer.
   */
  readonly findUniqueValues?: (
    member: MemberSpec,
    source: MemberAddress,
    signal: AbortSignal,
  ) => Promise<UniqueValues | null>;
  /** The primary can have no standbys, so other sites get the data only from backups. */
  readonly withoutStandbys?: true;
  /**
   * Like `Engine.attach`, but can also act. Both share one set of connections, so that none has to be opened during a
   * failover.
   */
  attach(spec: ReplicatedMemberSpec): ReplicatedMember;
}

export interface UniqueValues {
  /** Completes "the data may have". */
  readonly what: string;
  readonly directory: string;
  /** Makes the member report the values from now on. Call it before the data is moved aside. */
  readonly report: () => Promise<void>;
}

/** The ports of a site whose member is fenced. */
export interface ReplicationPorts {
  /** For clients. The engine also listens on this port at its private address. */
  readonly readWrite: number;
  /** For read-only clients of a standby. */
  readonly readOnly: number;
  /** Between members. */
  readonly replication: number;
}

/** Also describes a stopped member, on whose data the engine's tools then work. */
export interface ReplicatedMemberSpec {
  readonly installed: EngineInstallation;
  readonly member: MemberSpec;
  readonly plan: Plan;
}

export interface HandoverResult {
  /** The position that the next primary must have, or null if that from before the shutdown suffices. */
  readonly position: number | null;
  /** Whether the engine has shut down without an error, and `position` covers all that it wrote. */
  readonly isClean: boolean;
}

export const FAILED_HANDOVER: HandoverResult = { position: null, isClean: false };

export interface ReplicatedMember extends ObservedMember, AsyncDisposable {
  /** Idempotent. If a precondition does not hold, fails definitely instead of waiting. */
  perform(action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>>;
  /**
   * Rewrites Outlast's own files of a stopped member for this site, with no source. A volume needs it, because those of
   * the last primary name that site's paths and certificate.
   */
  readonly prepareStart?: () => Promise<Outcome<unknown>>;
  /** Present if the member changes its TLS settings and its password only on request. */
  readonly securing?: MemberSecuring;
  /** Present if the engine can drain a running primary before a switchover. */
  readonly drain?: EngineDrain;
  /**
   * Present if the next primary needs what this one writes while it shuts down. Shuts the fenced primary down and sends that to
   * `target`, within a bounded time.
   */
  readonly handOver?: (target: string, signal: AbortSignal) => Promise<HandoverResult>;
  /**
   * Present if a standby can have lower limits than its primary. Returns why it needs a restart to raise them, or null.
   */
  readonly limitRestartReason?: (signal: AbortSignal) => Promise<string | null>;
  /**
   * Present together with `limitRestartReason`. Makes the next start use at least these limits, whatever the member's files say.
   * Fails if that would prevent a start. Idempotent.
   */
  readonly raiseLimits?: (minimums: StandbyLimits, signal: AbortSignal) => Promise<Outcome>;
  /**
   * Present if a standby can have leftovers of an earlier role, such as replication slots. Removes them, once another
   * site serves. `servedEpoch` is the last epoch in which this site was promoted. Repeat it until nothing has `changed`.
   */
  readonly removeLeftovers?: (
    servedEpoch: number | null,
    signal: AbortSignal,
  ) => Promise<Outcome<ActionProof>>;
}

export interface MemberSecuring {
  /** Makes the running member accept `password` besides that in its `passwordFile`. Idempotent. */
  acceptPassword(password: string, signal: AbortSignal): Promise<Outcome<unknown>>;
  /** Makes the running member accept only the password in its `passwordFile`. Idempotent. */
  dropOldPassword(signal: AbortSignal): Promise<Outcome<unknown>>;
  /** Returns what the site's TLS stage still calls for, or null if the member is in line with it. Changes nothing. */
  nextStep(signal: AbortSignal): Promise<SecuringStep | null>;
}

export interface SecuringStep {
  readonly obstacle: string;
  /** Absent if only time or an operator can remove the obstacle. */
  readonly perform?: () => Promise<Outcome<unknown>>;
  /** The member must restart after `perform`. */
  readonly needsRestart?: true;
}

/** Limits, such as max_connections, by setting name. */
export type StandbyLimits = Readonly<Record<string, number>>;

/**
 * An "optional" switchover is refused if the target would lack data. A refusal of one that is "unavoidable", because this site is
 * stopping, leads to a failover.
 */
export type SwitchoverUrgency = "optional" | "unavoidable";

/** While a primary is drained, applications' new work fails definitely, and work in progress can finish. */
export interface EngineDrain {
  /** Returns when no application work is left, or after `withinMs`, with a proof that says what remains. Idempotent. */
  begin(withinMs: number, signal: AbortSignal, switchover?: SwitchoverUrgency): Promise<Outcome<ActionProof>>;
  /** Admits applications again. Does nothing if the member is not drained or is not a primary. */
  end(signal: AbortSignal): Promise<Outcome<ActionProof>>;
}

/**
 * Codes of failures that another action can resolve.
 *
 *   TURNED_AWAY      follow: the member has chosen another primary's timeline but has none of its WAL; repeat while it is stopped
 *   HAS_MORE         follow: the member has WAL that the source lacks, or lacks what replication would skip; rewind
 *   HISTORIES_ALIKE  rewind: the two histories cannot be told apart; reseed
 *   WAL_REMOVED      follow, rewind: the source no longer has the WAL that this member needs; fetch it from the archive, or reseed
 */
export type RecoverableReplicationError = "TURNED_AWAY" | "HAS_MORE" | "HISTORIES_ALIKE" | "WAL_REMOVED";

/** Reports the progress of a transfer from the source. `totalBytes` is null if the total is not known yet. */
export type TransferProgress = (bytes: number, totalBytes: number | null) => void;

/**
 * Restores a backup, with its log, into a directory as the engine's own files, and returns which backup it was. As long
 * as the file `progressFile` exists, the next call resumes from what this one left in the directory.
 */
export type RestoreInto = (
  target: { readonly directory: string; readonly progressFile: string },
  signal: AbortSignal,
) => Promise<Outcome<string>>;

/** "Stopped" and "running" give the state that the member must be in. */
export type ReplicationAction =
  /** Stopped, no data: bootstraps a new cluster. */
  | { readonly kind: "found" }
  /** Stopped, no data: restores a backup, whose log the member replays as a standby without a source. */
  | { readonly kind: "restore"; readonly restoreInto: RestoreInto }
  /**
   * Running standby: promotes it. The synchronous standbys are set first, so that no commit is ever unprotected. If
   * `planned`, clients can tolerate one restart of the engine, which lets a primary have lower limits than its
   * predecessor. `epoch` is the new epoch, for a volume that rejects writers of older ones. If `isLossAccepted`, the member
   * has lost flushed writes, and an operator has accepted that.
   */
  | {
      readonly kind: "promote";
      readonly acknowledgement: SyncStandbyConfig;
      readonly planned?: boolean;
      readonly epoch?: number;
      readonly isLossAccepted?: boolean;
    }
  /**
   * Running standby, or stopped: streams from `source`, or with null from none (sealed). `nextSyncStandbys` gives the synchronous
   * standbys that a promotion would most likely use; an engine that sets them now need not set them then. `withoutLogin`
   * is for an adopted standby, which admits the agent only after it has replicated from an adopted primary.
   */
  | {
      readonly kind: "follow";
      readonly source: MemberAddress | null;
      readonly nextSyncStandbys?: SyncStandbyConfig;
      readonly withoutLogin?: true;
    }
  /** Running primary: sets the standbys that commits wait for. */
  | { readonly kind: "acknowledge"; readonly acknowledgement: SyncStandbyConfig }
  /**
   * Running primary: logs that this epoch begins with the current timeline, so that responses carry it. Waits for no
   * standby.
   */
  | { readonly kind: "record-epoch"; readonly epoch: number }
  /**
   * Running primary: marks the position that every standby has, up to which no divergent writes will need to be
   * extracted.
   */
  | { readonly kind: "mark" }
  /**
   * Running primary: recreates dropped objects of Outlast and its ledger, and migrates those that an earlier release
   * kept elsewhere.
   */
  | {
      readonly kind: "keep";
      /** A position that the store shows the primary to have had in this epoch. */
      readonly publishedPosition?: number;
    }
  /** Running primary: makes a small commit as a liveness check. `here` waits for no standby. */
  | { readonly kind: "commit"; readonly acknowledged: "here" | "as configured" }
  /** Running primary: flushes its memory to disk, so that a shutdown is quick. */
  | { readonly kind: "checkpoint"; readonly switchover?: SwitchoverUrgency }
  /** Running: shuts down cleanly, with its log flushed. */
  | { readonly kind: "stop" }
  /** Stopped: replaces its data with a full clone of the source. */
  | {
      readonly kind: "reseed";
      readonly source: MemberAddress;
      readonly onProgress?: TransferProgress;
      /** Fail with NO_SPACE_FOR_CLONE rather than move data away from a location that the user chose. */
      readonly keepsLocations?: true;
    }
  /**
   * Stopped: rewinds to where its history diverged from the source's. Divergent writes are first reported in
   * `divergentFile`, and their log records are saved beside it. If that fails, nothing is discarded.
   */
  | {
      readonly kind: "rewind";
      readonly source: MemberAddress;
      readonly divergentFile: string;
      /**
       * An engine that would reseed the member, or cannot list all divergent writes, instead refuses with HISTORIES_ALIKE, so
       * that its data can be set aside.
       */
      readonly keepsData?: boolean;
      /** Like `keepsData`, but only if the engine cannot list all divergent writes. */
      readonly keepsUnlistedWrites?: boolean;
      /** Receives the number of divergent transactions that were saved, even if the rewind is then refused. */
      readonly onSaved?: (transactionCount: number) => void;
      /** Moves the data aside and says where. An engine that reseeds the member calls it first. */
      readonly setAside?: () => Promise<string>;
      readonly onProgress?: TransferProgress;
    };

/** The result of "keep" if it changed nothing. */
export const NO_OBJECTS_MISSING = "nothing is missing";

/** Evidence that an action has taken effect. */
export interface ActionProof {
  readonly what: string;
  readonly timeline: number;
  readonly position: number;
  /** For keep: something was recreated or migrated. */
  readonly changed?: boolean;
  /** For rewind: the number of divergent transactions saved; null if some may be missing, with the reason in `what`. */
  readonly divergentTransactionCount?: number | null;
  /** For rewind: the number saved, even if some may be missing. */
  readonly divergentTransactionCountMin?: number;
  /** For reseed and rewind: the bytes of data copied, excluding the log; null if the tool did not report them. */
  readonly copiedBytes?: number | null;
}

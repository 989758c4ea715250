// Defines the state, events and actions of an agent's failover state machine. The state need not survive a restart:
// everything durable is in the store, the member's persisted seal or the kernel.
import type {
  EpochRecord,
  LeaseTimings,
  LogHistory,
  LeaseRecord,
  RestartedPrimaryCheck,
} from "../../core/failover/epoch-records.ts";
import type { LeaseHolder, LeaseHolderAction, RenewalResponse } from "./lease-holder.ts";
import type { PromotionLimit } from "./promotable.ts";
import type { EnforcedRegions } from "./regions.ts";
import type { LeaseSighting } from "./safety-rules.ts";
import type { Versioned, FailoverSwap, ClusterView, SwapPurpose } from "./cluster-view.ts";

export interface StateMachineSettings {
  readonly timings: LeaseTimings;
  /** Sites that the plan lets become primary or synchronous standby, in the order in which ties are decided. */
  readonly candidateSites: readonly string[];
  /** The k of "ANY k": synchronous standbys required per commit. */
  readonly acknowledgements: number;
  /**
   * If fewer than k standbys remain after a failover, "block" keeps the fence closed and "continue" serves unprotected.
   */
  readonly whenReplicaLost: "block" | "continue";
  readonly trigger: "automatic" | "human";
  readonly regions?: EnforcedRegions;
  /** If absent, a restarted primary does not even mark its seal (restarted-primary.ts). */
  readonly restartedPrimaryCheck?: RestartedPrimaryCheck;
}

/** The agent's view of its local member. The member's driver persists `sealedEpoch` and the branch. */
export interface MemberReport {
  readonly role: "primary" | "standby" | "down";
  /** The member never again follows a source from an older epoch. */
  readonly sealedEpoch: number;
  /**
   * The epoch of the member's promotion, if it has not restarted since. It stays set while the member is unresponsive.
   */
  readonly promotedEpoch: number | null;
  readonly logHistory: LogHistory;
  /** Unlike the end of `logHistory`, it is never inside a record. Absent if the member has flush counters. */
  readonly replayedPosition?: number;
  /** The last epoch in which the member has attached to a primary, or begun a rewind or clone. Its log may have been cut then. */
  readonly attachedEpoch?: number;
  /** Primary only: the sites that have flushed its end-of-recovery position. */
  readonly standbysPastPromotion: readonly string[];
  /** Primary only: the engine's configured synchronous standbys, or null while they are being changed. */
  readonly synchronousStandbys: readonly string[] | null;
  /** How many of `synchronousStandbys` must acknowledge each commit. */
  readonly requiredAcknowledgements: number;
  /** The branch that the member follows, or null if none. */
  readonly followedEpoch: number | null;
  readonly cloneSource?: string | undefined;
  /** A standby that replays with a delay; `logHistory` includes what it has not replayed yet. */
  readonly isDelayed?: true;
  /**
   * Set for a standby that has not been seen to catch up with a primary since it started. An "incomplete" log may lack commits
   * that it has acknowledged. Only a rollback could have shortened an "unverified" one. own-log-trust.ts adds what the store shows.
   */
  readonly logDoubt?: "incomplete" | "unverified";
  /** A standby with writes of its own, which `logHistory` leaves out. */
  readonly hasDiverged?: true;
  /** It holds rows or files that the primary lacks, which a reseed must preserve. */
  readonly hasOtherRows?: true;
  /** The epoch in which the member's peer found that it had lost flushed writes. */
  readonly revertedEpoch?: number;
  /** Never decreases, unless the member loses flushed writes (reverted.ts). */
  readonly flushCounter?: number;
  /** The same, for the flushes that it acknowledged as a primary without its peer. */
  readonly degradedFlushCounter?: number;
  /** Absent if none of the site's problems restricts a failover. */
  readonly promotionLimit?: PromotionLimit;
  /** With the role "down": the member is running and responded recently, so it is only slow or replaying. */
  readonly isAliveButSlow?: true;
}

export interface FailoverState {
  readonly site: string;
  readonly settings: StateMachineSettings;
  readonly view: ClusterView | null;
  readonly storeReadAtMs: number | null;
  /** The current lease, the start of its silence while the store was readable, and when its holder last said that it serves. */
  readonly leaseSighting:
    | (LeaseSighting & { readonly silentSinceMs: number; readonly servingAtMs?: number })
    | null;
  /** The lease that must expire before the current epoch may open, and when this agent's wait began. */
  readonly expiryWait: { readonly leaseRevision: number; readonly sinceMs: number } | null;
  /** When this agent first saw an impaired site's seal in that epoch. The wait for a better site starts then. */
  readonly impairedSeal?: { readonly epoch: number; readonly seenAtMs: number };
  /** The epoch whose primary was still running at this site when the failover from it began. */
  readonly survivedEpoch?: number;
  /** The step of a failover at which this site waits for another, and until when. */
  readonly failoverWait?: { readonly name: string; readonly untilMs: number } | undefined;
  readonly holder: LeaseHolder;
  /** This site served that epoch until its engine exited, and had no successor to release the lease to. */
  readonly exited?: { readonly epoch: number; readonly isFenceClosed: boolean } | undefined;
  /** The swap in flight. There is at most one, not counting renewals. */
  readonly pendingSwap: {
    readonly nonce: number;
    readonly purpose: SwapPurpose;
    readonly sentAtMs: number;
  } | null;
  /** A late renewal defeated the last failover attempt, so the next needs only a short silence. */
  readonly usesShortSilence: boolean;
  readonly member: MemberReport;
  /**
   * The epoch that this site serves, once the store's voters were seen to cover the engine's set. `startSynchronousSet`
   * preserves that.
   */
  readonly quorumCoveredEpoch: number | null;
  readonly nextNonce: number;
  /** Set permanently if the store was replaced or rolled back. The fence stays closed until an operator intervenes. */
  readonly distrustReason: string | null;
}

export interface GrantRequest {
  readonly storeId: string;
  readonly epoch: number;
  /** The primary's fence is open, so no other epoch serves. */
  readonly isServing: boolean;
}

export type FailoverEvent =
  /** A linearizable read. `minimumRevision` is the highest revision known when the read was sent. */
  | { readonly kind: "store-read"; readonly view: ClusterView; readonly minimumRevision: number }
  /** The previous view with a watch's updates applied. It is consistent but, unlike a read, may be stale. */
  | { readonly kind: "watch-update"; readonly view: ClusterView }
  | { readonly kind: "member"; readonly member: MemberReport }
  /** The engine has committed locally. `syncCommitAgeMs` is the age of its last synchronous commit. */
  | { readonly kind: "committed"; readonly syncCommitAgeMs: number | null }
  | { readonly kind: "renewal"; readonly nonce: number; readonly response: RenewalResponse }
  | {
      readonly kind: "swap";
      readonly nonce: number;
      readonly response:
        | { readonly kind: "swapped" }
        | { readonly kind: "refused"; readonly lease: Versioned<LeaseRecord> | null }
        | { readonly kind: "unknown" };
    }
  /**
   * "close" has completed: the epoch's traffic is blocked and cannot be re-enabled. `finalPosition` is the log position
   * afterwards.
   */
  | { readonly kind: "closed"; readonly epoch: number; readonly finalPosition?: number | null }
  | { readonly kind: "release"; readonly successor: string }
  /** A failover requested by an operator or allowed by the plan, which this site coordinates. */
  | {
      readonly kind: "start-failover";
      readonly acceptedLoss: EpochRecord["acceptedLoss"];
      /**
       * Proceed only if the lease still has this revision, on which the loss estimate was based. Null accepts any
       * revision.
       */
      readonly leaseRevision: number | null;
    }
  /**
   * The holder of this lease is silent, but its agent's port accepts connections, so the agent is stalled and its site
   * is up.
   */
  | { readonly kind: "stalled"; readonly leaseRevision: number }
  /** This site gives the primary a grant. */
  | { readonly kind: "grant"; readonly request: GrantRequest }
  /** Every other data site has given a grant that was requested after this renewal's ticket was created. */
  | { readonly kind: "granted"; readonly nonce: number }
  | { readonly kind: "tick" };

export type FailoverAction =
  | LeaseHolderAction
  | { readonly do: "swap"; readonly swap: FailoverSwap }
  /** Persist the epoch, stop the receiver, then report: in this order (docs/explanation/failover.md). */
  | { readonly do: "seal"; readonly epoch: number }
  | {
      readonly do: "promote";
      readonly epoch: number;
      /** Set before the promotion, so that no write is ever acknowledged by fewer standbys. */
      readonly standbys: readonly string[];
      readonly acknowledgements: number;
    }
  /** Used only before the epoch opens. No write has been acknowledged yet, so the set may change freely. */
  | { readonly do: "set-standbys"; readonly epoch: number; readonly standbys: readonly string[] }
  | {
      readonly do: "follow";
      readonly primary: string;
      readonly epoch: number;
      /** The seals show that this log is a prefix of the primary's, so the primary need not be queried. */
      readonly isPrefixOfPrimary: boolean;
    };

export interface FailoverDecision {
  readonly state: FailoverState;
  readonly actions: readonly FailoverAction[];
}

/** Whether no fence can be open for the current epoch or an earlier one, so that a failover has no lease to wait for. */
export const hasEndedOwnLease = ({ exited, view }: Pick<FailoverState, "exited" | "view">): boolean =>
  exited?.isFenceClosed === true && exited.epoch === view?.epoch?.value.epoch;

/** After a forced recovery, no commit waits for a missing standby until the plan's standbys are back. */
export const whenReplicaLostNow = ({
  settings,
  view,
}: Pick<FailoverState, "settings" | "view">): StateMachineSettings["whenReplicaLost"] =>
  view?.opened?.value.degraded === true ? "continue" : settings.whenReplicaLost;

export function initialFailoverState(
  site: string,
  settings: StateMachineSettings,
  member: MemberReport,
  firstNonce: number,
): FailoverState {
  return {
    site,
    settings,
    view: null,
    storeReadAtMs: null,
    leaseSighting: null,
    expiryWait: null,
    holder: { kind: "none" },
    pendingSwap: null,
    usesShortSilence: false,
    member,
    quorumCoveredEpoch: null,
    nextNonce: firstNonce,
    distrustReason: null,
  };
}

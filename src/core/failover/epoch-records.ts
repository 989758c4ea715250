// Defines the records that determine which site may serve a workload, shared by store, recovery, agent and fences. An
// epoch is the number of a primary term, and increases by one with each failover or switchover. A forced recovery skips
// to a new range (epoch-generations.ts).
import type { LogTrust } from "./log-doubts.ts";

/** The lease's duration and the failure detection timeouts, in ms. docs/explanation/failover.md explains each. */
export interface LeaseTimings {
  /** The lifetime of a ticket (P). A renewal must be confirmed within it. */
  readonly ticketMs: number;
  /** How long the fence stays open after a confirmation (F). */
  readonly fenceMs: number;
  /** The extra wait after ticket + fence, which allows for clock drift and kernel timer granularity. */
  readonly marginMs: number;
  /** The interval from sending a successful renewal to sending the next. */
  readonly renewalMs: number;
  /** If a renewal has no response after this long, it is retried on another store member. */
  readonly retryMs: number;
  /** How long an opened epoch's lease may go unrenewed before another site starts a failover (D). */
  readonly silenceMs: number;
  /** How long a failover's leader may be silent before another site restarts it in the next epoch. */
  readonly stuckMs: number;
  /** The holder renews only if its last local commit is at most this old. */
  readonly proofOfLifeMs: number;
  /** The `LinkDelay` of the longest link (link-timings.ts). */
  readonly excessRoundTripMs?: number | undefined;
}

/** The right to serve or, until the epoch is opened, to lead its failover. The holder renews it. */
export interface LeaseRecord {
  readonly epoch: number;
  readonly holder: string;
  /** Identifies the renewal that wrote this record, so that its author can recognise it. 0 if no renewal wrote it. */
  readonly nonce: number;
  readonly ticketMs: number;
  readonly fenceMs: number;
  readonly marginMs: number;
  /** The age of the holder's last synchronous commit when it sent this renewal. Null if commits are asynchronous. */
  readonly syncAgeMs: number | null;
  /** The holder has verifiably closed its fence and handed the lease over to this site. */
  readonly releasedTo: string | null;
  /** After a handover, a log that reaches this position contains every write acknowledged under this lease. */
  readonly releasedAt?: number | undefined;
}

/**
 * The state of one epoch. In "sealing" it has no primary, in "named" the primary is chosen, and in "opened" its fence
 * may open.
 */
export interface EpochRecord {
  readonly epoch: number;
  readonly phase: "sealing" | "named" | "opened";
  readonly coordinator: string;
  readonly primary: string | null;
  /**
   * The last lease under which a fence may still be open. No fence opens until it has expired. Null if there is none,
   * or if the fence is known to be closed.
   */
  readonly after: { readonly leaseRevision: number; readonly waitMs: number } | null;
  /**
   * The data loss that a named operator accepted or that the plan allows, or null if none is accepted. `upTo` is the
   * log position that the estimate assumed; a shorter log is not promoted. `backupAt` is the site at which a backup
   * from an earlier epoch was restored; that site is promoted unless a sealed log has the recorded branch.
   */
  readonly acceptedLoss: {
    readonly by: string;
    readonly reason: string;
    readonly upTo?: number | undefined;
    readonly backupAt?: string | undefined;
  } | null;
  /** The number of failovers abandoned since a site last served. Absent means 0. */
  readonly givenUp?: number | undefined;
  /** In an opened epoch, the one that was opened before it, if a failover between them was abandoned. */
  readonly fromEpoch?: number | undefined;
  /** The number of consecutive failovers from a primary that was only slow. Absent means 0. */
  readonly falseAlarms?: number | undefined;
  /** After a handover, a log that reaches this position contains every write acknowledged before this epoch. */
  readonly handedOverAt?: number | undefined;
  /**
   * The voters that may have acknowledged writes which a restarted primary had lost, each with that primary's epoch. Every
   * later epoch inherits the entries, so an entry does not mean that its site has yet to rejoin.
   */
  readonly uncheckedVoters?: Readonly<Record<string, number>> | undefined;
  /**
   * This epoch relies on a restarted site whose rollback no other site could show. Only an epoch that restarts the
   * failover inherits it.
   */
  readonly unverifiableRestart?: true | undefined;
  /** With `unverifiableRestart`: the restarted voters on which this epoch relies, whether or not the primary restarted too. */
  readonly restartedVoters?: readonly string[] | undefined;
  /** In an opened epoch: what the previous primary had recorded as `SynchronousSet.unprotected`. */
  readonly unprotected?: readonly string[] | undefined;
}

/**
 * How a restarted primary's log is compared with those of its voters. With "before", a failover waits a while for their
 * logs, and with "afterwards" it does not. In both cases, a voter that it did not compare is checked when it rejoins.
 * With "none", there are no standbys, or the positions are too coarse to show a short rollback.
 */
export type RestartedPrimaryCheck = "before" | "afterwards" | "none";

/**
 * The synchronous set, which governs the next promotion. It is written when an epoch opens, and only quorum changes
 * update it.
 */
export interface SynchronousSet {
  readonly epoch: number;
  readonly primary: string;
  /** The voters. Every acknowledged write is on the primary and on `acknowledgements` of these standbys. */
  readonly standbys: readonly string[];
  readonly acknowledgements: number;
  /** Some commits may have been acknowledged without any voter having them, so only the primary is known to have all. */
  readonly bypassed?: true | undefined;
  /**
   * The roles, databases, subscriptions and tables whose writes replication does not protect, except the expendable ones. Unlike
   * `bypassed`, they delay no failover, and only make its loss unknown. Absent if there are none.
   */
  readonly unprotected?: readonly string[] | undefined;
  /** Set from a forced recovery until the plan's standbys are back. Meanwhile no commit waits for a missing one. */
  readonly degraded?: true | undefined;
}

/**
 * A log's branches, oldest first, each with its end position. A branch is identified by the epoch of its promotion, not
 * by the engine's timeline number, because two promotions from one ancestor can choose the same timeline.
 */
export type LogHistory = readonly { readonly branch: number; readonly upTo: number }[];

/** Proof that a site has stopped replicating from all older epochs, with its final log position. */
export interface SealRecord extends LogTrust {
  readonly site: string;
  readonly epoch: number;
  readonly history: LogHistory;
  /** The highest position of the last branch that the site has replayed in any attempt of this failover. A crash keeps it. */
  readonly replayed?: number | undefined;
  /** The site must not be promoted (src/failover/state-machine/promotable.ts). The site keeps this flag current between failovers too. */
  readonly unpromotable?: true | undefined;
  /** The site could serve only some clients, so it is promoted only as a last resort. Kept current in the same way. */
  readonly impaired?: true | undefined;
}

/** What each site is known to have had on disk. The primary of `epoch` writes it with its renewals. */
export interface FlushCountersRecord {
  readonly epoch: number;
  /** The flush counters of a synchronous volume. */
  readonly counters: Readonly<Record<string, number>>;
  /** The primary's counter of the flushes that it acknowledged without its peer. */
  readonly degradedCounter?: number | undefined;
  /** The log positions, each at the end of a record. */
  readonly positions?: Readonly<Record<string, number>> | undefined;
}

export interface ControlRecord {
  /**
   * Disables new automatic failovers. Renewals continue, and so does a failover in progress until it has been abandoned
   * twice.
   */
  readonly paused: boolean;
  /** The workflow in progress, or null if there is none. */
  readonly workflow: string | null;
}

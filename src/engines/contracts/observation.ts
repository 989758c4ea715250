// Defines what a running member reports about itself.
import type { Problem } from "../../core/problem.ts";
import type { Reading } from "../../core/outcome.ts";
import type { ReplicationBacklog } from "./active-active.ts";

export interface MemberObservation {
  readonly role: "leader" | "follower" | "learner";
  readonly term: number;
  /**
   * The running binary's version, which changes after an upgrade and a restart. Absent if the engine does not report
   * it.
   */
  readonly version?: string;
  /** The applied position: a Raft index, or a log position. */
  readonly position: number;
  /** The leader's member name; null if no leader is known. */
  readonly leader: string | null;
  /**
   * With consensus: a leader is known and the engine reports itself healthy, so a majority is in contact. With
   * replication: a primary has as many synchronous standbys in contact as a commit requires, or a standby is streaming.
   */
  readonly quorum: boolean;
  /**
   * Active alarms, such as NOSPACE. Each means that the member cannot commit, or that commits are less safe than they
   * appear.
   */
  readonly alarms: readonly string[];
  /** On a primary: objects of Outlast or its ledger that have been dropped. The engine itself still commits. */
  readonly missing?: readonly string[];
  /** On a primary: who has opted out of synchronous commit. All other commits wait for another site. */
  readonly unwaiting?: readonly string[];
  /**
   * On a primary: the acknowledged writes that a failover may lose, as the entries that spec.workload.expendable lacks for them. Absent
   * if the engine has not checked.
   */
  readonly unprotected?: readonly string[];
  /** On an asynchronous primary: a commit may be acknowledged before it is flushed, so a crash would leave no trace of it. */
  readonly hasUnflushedCommits?: true;
  /**
   * Databases with a corrupt page on this site's disk, on which queries or backups have failed. Absent if none is
   * known.
   */
  readonly damaged?: readonly string[];
  /** On a primary: what the next primary will lack, for example "logical replication slot audit". */
  readonly leavesBehind?: readonly string[];
  /** On a primary: prepared transactions that await a decision and hold their locks until then. */
  readonly undecided?: readonly PreparedTransaction[];
  /** On a primary whose commits may wait for standbys. */
  readonly cancelledCommits?: CancelledCommits;
  /** On a standby: the error with which replication last failed, if the engine reports it. */
  readonly replicationError?: ReplicationError;
  /** Problems that the engine's driver has diagnosed. Unlike an alarm, a problem does not take a primary out of service. */
  readonly problems?: readonly Problem[];
  /** Which of the member's files could not be updated, and why. */
  readonly unwritten?: string;
  /** Databases whose indexes were built with a different collation version than this site has. */
  readonly textOrder?: readonly CollationMismatch[];
  /** Present if the settings are user-managed and each site has its own. */
  readonly settings?: SiteSettings;
  /** Present if the engine's database has a size quota. */
  readonly database?: DatabaseSize;
  /** Present if one primary replicates its log to standbys. */
  readonly replication?: ReplicationView;
  /** Present if members commit locally and replicate asynchronously. Has one entry for each other site. */
  readonly backlogs?: readonly ReplicationBacklog[];
}

/**
 * Commits that were cancelled while waiting for a standby. They were reported as successful but may exist only here.
 */
export interface CancelledCommits {
  /** The number counted from `since`; null if it is unknown, with the reason in `because`. */
  readonly count: number | null;
  /** RFC 3339. */
  readonly since: string;
  readonly because: string | null;
}

export interface ReplicationError {
  readonly message: string;
  /** The engine does not retry. Otherwise the error concerns the connection, and ends when the source can be reached. */
  readonly isPermanent: boolean;
  /** The standby cannot apply what it has received, so it cannot be promoted. */
  readonly stopsReplay?: true;
  /** What the operator must do after removing the cause. */
  readonly resumeAdvice?: string;
}

/** A prepared transaction that is neither committed nor rolled back. */
export interface PreparedTransaction {
  readonly name: string;
  /** Empty if the transaction belongs to no single database. */
  readonly database: string;
  /** The two statements that can end it. The default is COMMIT PREPARED and ROLLBACK PREPARED. */
  readonly ends?: string;
  /** RFC 3339. */
  readonly since: string;
}

/** A mismatch of collation versions, as the collation provider reports them. */
export interface CollationMismatch {
  readonly database: string;
  /** For example "ICU" or "the C library". */
  readonly provider: string;
  /** The version with which the database's indexes were built. */
  readonly written: string;
  /**
   * This site's version; null if the engine was built without the provider and so rejects connections to the database.
   */
  readonly here: string | null;
}

/** The effective user settings at one site. */
export interface SiteSettings {
  /** Non-default settings in effect, except those that must differ between sites or may hold a secret. */
  readonly set: Readonly<Record<string, string>>;
  /**
   * Limits that must be at least as high on a standby as on its primary. `wants` is the configured value for the next
   * start.
   */
  readonly room: Readonly<Record<string, { readonly has: number; readonly wants: number }>>;
  /** Why the server would not start with its current files, with file and line; null if no problem is known. */
  readonly broken: string | null;
  /** Settings that were changed in the files and need a restart, except those in `room`. */
  readonly pendingRestart?: readonly string[];
}

/** The size of a member's database on disk. */
export interface DatabaseSize {
  /** The size of the file. Compacted space stays in the file and is reused. */
  readonly bytes: number;
  readonly inUseBytes: number;
  /** The file size at which writes are rejected. */
  readonly quotaBytes: number;
}

/**
 * The standbys that a commit waits for: any `count` of `members`. A count of 0 with no members means asynchronous
 * replication.
 */
export interface SyncStandbyConfig {
  readonly count: number;
  readonly members: readonly string[];
}

/**
 * All positions count bytes since the start of the log, or transactions for MariaDB. They are comparable only within a
 * timeline.
 */
export interface ReplicationView {
  /**
   * The system identifier. Members with different ones belong to different clusters. It is a string because it has 64
   * bits.
   */
  readonly system: string;
  readonly timeline: number;
  /** The timeline's ancestors, oldest first. A position on an ancestor is part of this history only up to `until`. */
  readonly ancestors: readonly { readonly timeline: number; readonly until: number }[];
  /**
   * The epochs in this log, oldest first, with where each began and which timeline serves it. `record-epoch` writes
   * them into the log. The newest is the term. A primary whose timeline serves no epoch rejects its clients.
   */
  readonly epochs: readonly {
    readonly epoch: number;
    readonly timeline: number;
    readonly begins: number;
    readonly serves: number;
  }[];
  readonly inRecovery: boolean;
  /** The standby has unreplayed log on disk, so what it reports about its log is incomplete. */
  readonly replaying: boolean;
  /**
   * On a standby that delays replay by `ms`. If `endKnown`, `flushed` includes unreplayed WAL, which a restart forgets.
   */
  readonly delay?: { readonly ms: number; readonly endKnown: boolean };
  /** The standby has writes of its own. Its positions leave them out, and it must be rewound before it follows. */
  readonly diverged?: true;
  /** The epoch in which the member was found to have lost flushed writes, although `flushed` may not show it. */
  readonly revertedEpoch?: number;
  /** A synchronous volume's secondary has not completed a resync since it started. `flushed` does not show that. */
  readonly awaitsResync?: true;
  /**
   * Present if `flushed` does not advance with each write: counters that advance after flushes. `ownOnDisk` is a value of
   * `own` that is on disk, and `peers` has the values that other sites have reported as being on theirs. `degraded` counts
   * the flushes that no other site acknowledged.
   */
  readonly flushCounters?: {
    readonly own: number;
    readonly ownOnDisk: number;
    readonly degraded?: number;
    readonly degradedOnDisk?: number;
    readonly peers: Readonly<Record<string, number>>;
  };
  /**
   * On a primary whose commits can return without any of `standbys` having them: a counter that changes with each such
   * commit, and whether another client is acknowledging commits now. `suspensions` changes whenever waiting for standbys is
   * switched off, also by the agent before the epoch opened.
   */
  readonly bypass?: { readonly count: number; readonly isOngoing: boolean; readonly suspensions?: number };
  /** The position on disk. On a standby, the greater of received and replayed, because a restart forgets the former. */
  readonly flushed: number;
  /**
   * On a primary: a position that its log is certain to reach after a crash, which `flushed` is not. Absent if none is
   * known at present.
   */
  readonly durable?: number;
  /** The position that is visible to readers. */
  readonly replayed: number;
  /** The address that the member streams from; null if it is not streaming. */
  readonly source: string | null;
  /**
   * On a standby: the end of the source's log as last reported, and the age of that report. Absent if the engine lacks
   * it.
   */
  readonly heard?: { readonly position: number; readonly ageMs: number };
  /** As configured for a new connection; null if it was set outside Outlast in a form that Outlast does not use. */
  readonly acknowledgement: SyncStandbyConfig | null;
  /**
   * Present if standbys receive the log in batches. A standby that lags by at most this many positions is keeping up.
   */
  readonly steps?: number;
  /** The standbys that stream from this member. */
  readonly standbys: readonly {
    readonly name: string;
    readonly state: "startup" | "catchup" | "streaming" | "backup" | "stopping";
    /** Whether the standby's acknowledgement counts for a commit. */
    readonly synchronous: boolean;
    readonly flushed: number;
    /** As for the primary. */
    readonly durable?: number;
    readonly replayed: number;
    /**
     * The time from a write here to its flush on the standby, as last measured by the engine; null if there is no
     * measurement.
     */
    readonly lagMs?: number | null;
  }[];
}

/** Whether a primary requires no standby, or has acknowledged commits without one. */
export const mayCommitAlone = ({
  acknowledgement,
  bypass,
}: Pick<ReplicationView, "acknowledgement" | "bypass">): boolean =>
  acknowledgement?.count === 0 || (bypass !== undefined && (bypass.isOngoing || bypass.count > 0));

export interface ObservedMember {
  observe(signal: AbortSignal): Promise<Reading<MemberObservation>>;
}

// A workload's status as `outlast status -o json` prints it (docs/how-to/monitoring.md). Times are ages in ms, because
// they come from several machines. RFC 3339 times are the caller's wall clock minus the age. Null means unknown, which
// never counts as healthy.
import type { FailureDomain } from "../../core/plan/plan.ts";
import type { Problem } from "../../core/problem.ts";

export type Certainty = "yes" | "no" | "unknown";

export type WorkloadPhase =
  /** No site has served yet. */
  | "beginning"
  | "serving"
  | "taking-over"
  /** It is certain that no site can commit. */
  | "stopped"
  | "unknown";

export const CONDITION_TYPES = ["Available", "Protected", "PeerReady"] as const;

export interface StatusCondition {
  readonly type: (typeof CONDITION_TYPES)[number];
  readonly status: "True" | "False" | "Unknown";
  /** A machine-readable word. */
  readonly reason: string;
  readonly message: string;
  /** The time since the last transition. It is a lower bound if an agent has restarted since. */
  readonly ageMs: number | null;
  readonly lastTransitionTime: string | null;
}

export interface FaultTolerance {
  readonly domain: FailureDomain;
  /** The number of failures that the plan's objectives require. */
  readonly promised: number;
  /** The number of failures certainly tolerated, counting each unresponsive site as failed. */
  readonly now: number;
  /** The number tolerated if every unresponsive site is healthy. */
  readonly atMost: number;
  /** The requirement that one more failure would break. */
  readonly limitedBy: "acknowledged writes" | "store majority" | "standbys to commit with" | "majority";
  /** Like `now` and `atMost`, but considering only acknowledged writes, or only the store. */
  readonly data: number;
  readonly dataAtMost: number;
  readonly store: number;
}

/** A volume's position shows whether a replica is behind, but not by how much data. */
export type LagUnit = "transactions" | "volume-positions";

export interface ReplicationLag {
  readonly standby: string;
  /** Null with snapshot replication, which does not count the bytes written since the last snapshot. */
  readonly bytes: number | null;
  readonly ms: number | null;
  readonly lastSyncTime: string | null;
  /**
   * Snapshot replication only. `late` is true if the newest snapshot is older than expected, and null if that is
   * unknown.
   */
  readonly copies?: { readonly everyMs: number; readonly late: boolean | null };
}

export interface CurrentRpo {
  /** An upper bound on the acknowledged writes that the failure of one site would lose now, or null if unknown. */
  readonly ms: number | null;
  /** The plan's strictest RPO objective, or null if it has none. */
  readonly objectiveMs: number | null;
  /** What the figure is derived from, or why it is unknown. */
  readonly basis: string;
}

/** The predicted time without an acknowledged write if the primary's site failed now. */
export interface CurrentRto {
  /** Null if a standby that the failover needs does not respond, or its replay does not advance. */
  readonly ms: number | null;
  /** The part of `ms` that is spent waiting for replay. */
  readonly replayMs: number | null;
  /** The standby whose replay the failover would wait for, or null if there is none. */
  readonly replaySite: string | null;
}

export interface CancelledCommitsStatus {
  /** Null if unknown, in which case `because` gives the reason. */
  readonly count: number | null;
  readonly since: string;
  readonly because: string | null;
}

/** How far the path of clients to the sites that can commit has been checked. The virtual IP is never part of it. */
export interface ClientPathStatus {
  /** "local" if a site's own probe got through, but none from another host: a firewall could then block clients. */
  readonly checked: "outside" | "local" | "none";
  /** The sites and gateways whose probes got through in the last 10 s. */
  readonly reachedFrom: readonly string[];
  /** Those whose probes fail although they should get through. */
  readonly blockedFrom: readonly string[];
  /** The sites that the firewall has never admitted to the client port, which is no problem. */
  readonly notAdmitted: readonly string[];
  /** The standbys that no probe has reached, and the ways to connect that no probe takes, such as "the virtual IP". */
  readonly notChecked: readonly string[];
  readonly message: string;
}

export interface SiteStatus {
  readonly site: string;
  /** Whether the site's agent responds. */
  readonly answers: boolean;
  /** Why the agent does not respond, or why the site can or cannot commit. */
  readonly because: string;
  readonly role:
    | "primary"
    | "standby"
    | "witness"
    | "leader"
    | "follower"
    | "learner"
    /** The site has no data until a backup is restored. */
    | "cold"
    | "down"
    | "unknown";
  readonly ableToCommit: boolean | null;
  /** The epoch known to this site, which may be stale. */
  readonly epoch: number | null;
  /** Whether the site's data counts towards redundancy. */
  readonly data: Certainty;
  /** Whether the site's vote counts, in the store or in the engine's own consensus. */
  readonly vote: Certainty;
  readonly lagBytes: number | null;
  readonly lagMs: number | null;
  /**
   * The agent's current activity or problem, such as a clone, a failed start or a missing object. Null if there is
   * none.
   */
  readonly remark: string | null;
  /** "yes" only for a standby that has recently passed every readiness check. */
  readonly canTakeOver: Certainty;
  readonly problems: readonly Problem[];
  /** The running engine's version, or null if the site has no engine or does not respond. */
  readonly version: string | null;
  /** Null if the site replays WAL without a delay. */
  readonly applyDelayMs: number | null;
  /** Settings that take effect only after a restart. */
  readonly pendingRestart: readonly string[];
}

export interface WorkloadStatus {
  readonly name: string;
  readonly phase: WorkloadPhase;
  readonly primary: string | null;
  readonly epoch: number | null;
  /** Whether the workload is healthy and meets its objectives. Null if unknown. */
  readonly asPromised: boolean | null;
  readonly conditions: readonly StatusCondition[];
  /** Null unless the phase is "serving". */
  readonly clientPath: ClientPathStatus | null;
  readonly survives: readonly FaultTolerance[];
  readonly rpo: CurrentRpo;
  /** Present while a database with standbys is serving and would fail over automatically. */
  readonly rto?: CurrentRto;
  /** The lowest lag of any standby, or null if there is none or it is not reported. */
  readonly lag: ReplicationLag | null;
  /** What `lag.bytes` and each site's `lagBytes` count. Absent if they count bytes. */
  readonly lagUnit?: LagUnit;
  /**
   * Commits cancelled while waiting for a synchronous standby, which a failover may lose. Null if the primary does not
   * report them.
   */
  readonly cancelledCommits: CancelledCommitsStatus | null;
  readonly sites: readonly SiteStatus[];
  readonly disagreements: readonly string[];
  readonly paused: boolean | null;
  readonly running: {
    readonly workflow: string;
    readonly step: string | null;
    /** The site that the step is waiting for, if it concerns one site. */
    readonly site?: string;
    /** The requester, or null if the agent does not report one. */
    readonly by: string | null;
  } | null;
  /** A restart, reload or configuration change that is running, and a switchover that is scheduled. */
  readonly operations: readonly {
    readonly state: "running" | "scheduled";
    readonly summary: string;
    readonly by: string;
  }[];
  /**
   * Describes the data loss of a failover while there is no primary. Null if there is one, or if no estimate is
   * possible.
   */
  readonly failoverLoss: string | null;
  /** The actions that an operator should take now, each with its reason. */
  readonly next: readonly string[];
  /** The latest verification, from a workflow's record or a drill's evidence. */
  readonly lastProof: string | null;
  /** Summarises the latest drill if it was aborted or missed its objectives. */
  readonly failedDrill: string | null;
}

export const certaintyOf = (value: boolean): Certainty => (value ? "yes" : "no");

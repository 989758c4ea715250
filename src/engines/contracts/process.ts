// Defines how Outlast runs an engine: its binaries, a member's location, and a description of its process.
import type { EngineKind, Plan } from "../../core/plan/plan.ts";
import type { LinkDelay } from "../../core/failover/link-timings.ts";
import type { Outcome } from "../../core/outcome.ts";

/** How to reach a member, whoever runs it. The delay is that of the longest link to another member. */
export interface MemberLocation extends LinkDelay {
  /** The site's name. Each site has one member. */
  readonly name: string;
  readonly address: string;
  /** All members, this one included. */
  readonly members: readonly MemberAddress[];
  /** The private address that the member listens on if `address` is fenced. */
  readonly listenAddress?: string;
  /** The port at which members reach each other at `address`, if it differs from the client port. */
  readonly replicationPort?: number;
  /** The databases, roles and settings are user-managed, and there is no ledger. */
  readonly hasUserDatabases?: boolean;
  /** The agent stops commits from waiting if every standby is lost (`whenReplicaLost: continue`). */
  readonly continuesWithoutStandby?: boolean;
  /** The plan lets no commit wait for a standby. */
  readonly isAsynchronous?: boolean;
  /** The plan's spec.workload.expendable. */
  readonly expendable?: readonly string[];
  /** The password with which members and agents log in, if one is required. The file exists before the first login. */
  readonly passwordFile?: string;
  /** Absent if the member's files are not on this machine. */
  readonly memberDirectory?: string;
}

export interface MemberAddress extends LinkDelay {
  readonly name: string;
  readonly address: string;
}

export interface EngineInstallation {
  readonly engine: EngineKind;
  readonly version: string;
  /** Absolute paths of the binaries, by name: { etcd: "/…/etcd" }. */
  readonly programs: Readonly<Record<string, string>>;
  /** Where it came from (cache, path, release, go-module, debian …), with any caveat such as "3.4, pre-vote on". */
  readonly source: string;
}

/** A member that Outlast runs. */
export interface MemberSpec extends MemberLocation {
  readonly memberDirectory: string;
  /** "new" for the first start of the whole cluster; "existing" to join a running one (after membership.replace). */
  readonly clusterState: "new" | "existing";
  /**
   * A file descriptor that holds a lock. Tools that change the data inherit it, so the lock outlives the agent that
   * started them.
   */
  readonly lockFd?: number;
  /** The volume is mounted just before each start, so none of its files has unflushed data in memory. */
  readonly justMounted?: true;
  /** Positive control only: acknowledges writes that are not on disk, so that a power loss must be detected. */
  readonly unsafeNoFsync?: boolean;
  /** Positive control only: skews the member's clock by this much, for last-write-wins conflicts. */
  readonly unsafeClockSkewMs?: number;
  /** Positive control only: stores no hints for unreachable sites. */
  readonly unsafeNoHints?: boolean;
  /** As a standby, the member replays each commit after this delay. */
  readonly applyDelayMs?: number;
}

/** Describes how to start a process. It is plain data, so that tests can compare it and any supervisor can run it. */
export interface LaunchSpec {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The process is a user's own program, so no variable of the agent's environment is withheld from it. */
  readonly inheritsEnvironment?: true;
  readonly stopGraceMs: number;
  /** The signal for a clean shutdown. The default is SIGTERM. */
  readonly stopSignal?: "SIGINT";
}

export interface EngineProcess {
  /** If `version` is null, an engine may choose one that suits the member's data in `memberDirectory`. */
  provision(
    version: string | null,
    signal: AbortSignal,
    memberDirectory?: string,
  ): Promise<Outcome<EngineInstallation>>;
  /** Derives the command line, files and ports from the plan. Pure. */
  launch(installed: EngineInstallation, member: MemberSpec, plan: Plan): LaunchSpec;
  /** Whether a member has ever started from this directory. */
  hasData(memberDirectory: string): Promise<boolean>;
  /**
   * Removes all data, if the engine also stores some in other directories. If absent, the directory is all there is.
   */
  readonly removeData?: (memberDirectory: string) => Promise<void>;
  /** Likewise renames all data, which frees its location. If absent, the directory is renamed. */
  readonly setAside?: (memberDirectory: string, newPath: string) => Promise<void>;
  /**
   * Present if the user keeps settings in the member's directory. `save` saves them next to it, so that the data can be
   * discarded, and `restore` restores only them. Both can be repeated after any interruption.
   */
  readonly siteConfigFiles?: {
    readonly save: (memberDirectory: string) => Promise<void>;
    readonly restore: (memberDirectory: string) => Promise<void>;
  };
  /**
   * Returns the series that wrote the data, such as "15" or "10.11", or null if there is no data. Present if other
   * series cannot use that data.
   */
  readonly dataSeries?: (memberDirectory: string) => Promise<string | null>;
  /** Lists the places outside the member's directory in which the user has put data, such as tablespaces. */
  readonly externalLocations?: (memberDirectory: string) => Promise<readonly string[]>;
  /** Whether the data was found to differ from its primary's in a way that the log does not show. The member may be stopped. */
  readonly hasOtherRows?: (memberDirectory: string) => Promise<boolean>;
}

// How Outlast runs an engine: its programs, a member's place, and the process as data.
import type { EngineKind, Plan } from "../domain/plan.ts";
import type { Outcome } from "../domain/outcome.ts";

/** Where a member is found, whoever runs it. */
export interface MemberPlace {
  /** The site's name: one member a site. */
  readonly name: string;
  readonly address: string;
  /** All members, this one included. */
  readonly members: readonly { readonly name: string; readonly address: string }[];
  /** Where it listens itself when a fence stands at `address`. */
  readonly listenAddress?: string;
  /** At which members reach each other at their `address`, when that is a door of its own. */
  readonly replicationPort?: number;
  /** Its databases, roles and settings are the user's own: there is no ledger. */
  readonly yours?: boolean;
  /** With what members and their agents come in, where a password is asked for. There before the first of them does. */
  readonly passwordFile?: string;
  /** Absent: its files are not on this machine. */
  readonly dataFolder?: string;
}

export interface Installation {
  readonly engine: EngineKind;
  readonly version: string;
  /** Absolute paths of its programs, by name: { etcd: "/…/etcd" }. */
  readonly programs: Readonly<Record<string, string>>;
  /** cache, path, release, go-module, debian … and what a reader must know of it (for example "3.4, pre-vote on"). */
  readonly source: string;
}

/** A member that Outlast runs. */
export interface MemberSpec extends MemberPlace {
  readonly dataFolder: string;
  /** "new": a first start of the whole cluster; "existing": joins one that is running (after membership.replace). */
  readonly cluster: "new" | "existing";
  /** An open file that holds a lock: programs that change the data inherit it, so that it outlives who started them. */
  readonly lock?: number;
  /** Its disk is mounted just before each start, so none of its files waits in memory to be written. */
  readonly justMounted?: true;
  /** Positive control only: acknowledges writes that are not on disk, so that a power loss must be noticed. */
  readonly unsafeNoFsync?: boolean;
  /** Positive control only: its clock is wrong by so much, where the newest of two changes wins. */
  readonly unsafeClockMs?: number;
  /** Positive control only: keeps nothing for a site that it can't tell. */
  readonly unsafeNoHints?: boolean;
  /** As a standby it replays each commit this much later. */
  readonly applyDelayMs?: number;
}

/** How a process is to be started: data, so that it can be compared in tests and run by anyone. */
export interface Launch {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly stopGraceMs: number;
  /** What asks it to end in order; without it SIGTERM. */
  readonly stopSignal?: "SIGINT";
}

export interface EngineProcess {
  provision(version: string | null, signal: AbortSignal): Promise<Outcome<Installation>>;
  /** Pure: command line, files and ports from the plan. */
  launch(installed: Installation, member: MemberSpec, plan: Plan): Launch;
  /** Whether a member has ever started from this folder. */
  hasData(dataFolder: string): Promise<boolean>;
  /** Where data lies in other folders too: removes all of it. Otherwise the folder is all there is. */
  readonly removeData?: (dataFolder: string) => Promise<void>;
  /** The same of data that is kept under another name, so that its place is free; otherwise the folder is renamed. */
  readonly setAside?: (dataFolder: string, aside: string) => Promise<void>;
  /**
   * Present where a person has settings of their own there. `keep`: they are beside it from now on, so that the data can be given up;
   * `putBack`: there again, alone. Both may be asked again after any interruption.
   */
  readonly sitesOwn?: {
    readonly keep: (dataFolder: string) => Promise<void>;
    readonly putBack: (dataFolder: string) => Promise<void>;
  };
  /** The series of the engine whose data lies there: "15", "10.11"; null: none does. Present where another one can't go on with it. */
  readonly writtenBy?: (dataFolder: string) => Promise<string | null>;
}

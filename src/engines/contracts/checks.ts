// Defines how an agent checks that its engine can serve clients, be promoted and rejoin. All checks use new
// connections, as clients and peers do.
import type { StorageDamage } from "../../core/failover/storage-damage.ts";
import type { Problem } from "../../core/problem.ts";
import type { EngineInstallation, MemberSpec } from "./process.ts";

export interface CheckedMember {
  readonly installed: EngineInstallation;
  readonly member: MemberSpec;
}

/** Something that retains WAL on this site's disk. */
export interface WalHolder {
  /** For example "replication slot audit". */
  readonly name: string;
  readonly bytes: number;
  readonly remedy: string;
}

export type SiteCheckResult =
  /** The new connection timed out. */
  | { readonly kind: "silent" }
  /** Nothing is listening, or the server reports that it is starting or stopping. */
  | { readonly kind: "closed"; readonly cause: string }
  /** The server answered, but too slowly for a result. */
  | { readonly kind: "slow" }
  /** The new connection failed, because a file of the server is missing, unreadable or corrupt. */
  | ({ readonly kind: "damaged" } & StorageDamage)
  | {
      readonly kind: "examined";
      readonly problems: readonly Problem[];
      /** Why the test write failed; null if it succeeded or was not attempted. */
      readonly writeError: string | null;
      /** The server's own processes, without client sessions. */
      readonly processes: readonly { readonly pid: number; readonly name: string }[];
      readonly walHolders: readonly WalHolder[];
    };

export type PeerLogin =
  | { readonly kind: "unreachable"; readonly cause: string }
  | { readonly kind: "answered"; readonly problems: readonly Problem[] };

/** Files that only some clients need are missing, unreadable or corrupt. */
export interface DatabaseDamage extends Pick<StorageDamage, "cause"> {
  readonly databases: readonly string[];
  /** The two latest attempts to open one of them have both found damage. */
  readonly isConfirmed: boolean;
  /** Identifies the databases or tables whose files are missing or corrupt. One that is created again has another ID. */
  readonly lostIds: readonly string[];
}

/** Checks that each database can be opened and used with the files, locales and libraries of this site. */
export interface DatabaseChecks {
  /**
   * Opens the databases that are due, which are all of them if `processIdentity`, the engine's identity, has changed. Returns null
   * while some database has no result and none is known to be unusable.
   */
  examine(processIdentity: string, signal: AbortSignal): Promise<readonly Problem[] | null>;
  /** Opens as many as time allows, whether or not they are due, and returns all known problems. */
  examineAll(signal: AbortSignal): Promise<readonly Problem[]>;
  /** Opens these databases now, and returns their problems and any damage. One that could not be checked is a problem too. */
  examineNamed(databases: readonly string[], signal: AbortSignal): Promise<readonly Problem[]>;
  /** From the latest results for that process of the engine; null if they show none. */
  damage(processIdentity: string): DatabaseDamage | null;
  /** All such IDs in the latest list, or null if there has been none. */
  listedIds(): readonly string[] | null;
}

export interface EngineChecks {
  /** Present if a database can fail while the server works. */
  readonly databases?: DatabaseChecks;
  /**
   * Opens a new connection to this site's engine. With `write` it also commits a write that needs disk space. Absent if the engine
   * starts no process for a connection, because a hung server then cannot be told from an overloaded one.
   */
  examine?(write: boolean, signal: AbortSignal): Promise<SiteCheckResult>;
  /** Returns the PID of the process that accepts connections, or null if none is running. */
  listenerPid?(): Promise<number | null>;
  /** Present where standbys run an engine of their own, on their own disks. */
  readonly standbys?: {
    /** Logs in at another site with the credentials that replication and rewinding use. */
    logIn?(
      peer: { readonly name: string; readonly address: string },
      signal: AbortSignal,
    ): Promise<PeerLogin>;
    /** Why the running engine would not start again with its configuration files as they are now. */
    restartProblems?(signal: AbortSignal): Promise<readonly Problem[]>;
    /** The directories that the engine writes to. */
    directories?(): Promise<readonly string[]>;
  };
  /** A command line that starts one of the engine's programs as the engine's user, and exits 0 if it works. */
  testRunCommand?(program: string): readonly string[];
}

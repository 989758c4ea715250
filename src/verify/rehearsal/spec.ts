// A validated rehearsal, with absolute paths and without defaults left to apply.
import type { RepositorySpec, ValidationQuery } from "../../core/backup.ts";
import type { DumpSource } from "../../storage/backup/dumps/contract.ts";

export interface RehearsalSpec {
  readonly name: string;
  readonly sources: readonly SourceSpec[];
  /** Restore all repositories' backups to one point in time, instead of each to its latest. */
  readonly isTogether: boolean;
  /** The paths of this host that the environment may read, besides the system's. */
  readonly paths: readonly string[];
  /** The parts of `paths` that the user can recreate without a backup. */
  readonly replaceablePaths: readonly string[];
  /** Writable, and discarded afterwards. */
  readonly emptyDirectories: readonly string[];
  /** The name of the system user in the environment; null for that of the invoking user. */
  readonly user: string | null;
  /** In dependency order. */
  readonly services: readonly ServiceSpec[];
  readonly checks: readonly CheckSpec[];
  /** With "schema", tables are only listed, and no rows, pages or indexes are read. */
  readonly verify: "full" | "schema";
  readonly objectives: { readonly rtoMs: number | null; readonly rpoMs: number | null };
  /** The run is one of a series that nothing else keeps from passing on an old dump, so even a single dump has an age limit. */
  readonly expectsRecentDumps?: boolean;
  /** A schedule limits the age of the data. */
  readonly isScheduled?: boolean;
}

/** A backup to restore. */
export interface SourceSpec extends DumpSource {
  readonly name: string;
  /** Null if the backup decides. */
  readonly kind: "database" | "directory" | null;
  /** The location may also be a dump, a pattern or a directory of dumps. `passwordFile` is empty if none was given. */
  readonly repository: RepositorySpec;
  /** Null: the repository must have only one. */
  readonly workload: string | null;
  /** Where the application expects a directory, or the file of a SQLite database. */
  readonly path: string | null;
  /** The names and addresses at which the application expects a database. */
  readonly hosts: readonly string[];
  readonly port: number | null;
  /** The age at which the newest dump is stale. If absent, it follows from the RPO objective or from the earlier dumps. */
  readonly maxAgeMs?: number | undefined;
  readonly dump: DumpOptions;
}

export interface DumpOptions {
  readonly version?: string | undefined;
  readonly database?: string | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** Returns the time of the newest write, in seconds since 1970. */
  readonly timeQuery?: ValidationQuery | undefined;
}

export interface CommandSpec {
  readonly argv: readonly string[];
  readonly directory: string;
  readonly env: Readonly<Record<string, string>>;
}

export type Probe =
  /** An empty `query.database` stands for the only database that has tables. */
  | { readonly kind: "sql"; readonly server: string; readonly query: ValidationQuery }
  | {
      readonly kind: "http";
      readonly url: string;
      readonly statusRange: readonly [number, number];
      readonly contains: string | null;
    }
  | { readonly kind: "tcp"; readonly port: number }
  | { readonly kind: "command"; readonly command: CommandSpec }
  /** Counts the files of a restored directory. */
  | { readonly kind: "files"; readonly directory: string };

export interface ServiceSpec {
  readonly name: string;
  readonly command: CommandSpec;
  readonly hosts: readonly string[];
  readonly ready: Probe | { readonly kind: "exit" } | { readonly kind: "running"; readonly ms: number };
  readonly timeoutMs: number;
}

export interface CheckSpec {
  readonly name: string;
  readonly probe: Probe;
  /** The output goes into the report. */
  readonly showsOutput: boolean;
  readonly timeoutMs: number;
}

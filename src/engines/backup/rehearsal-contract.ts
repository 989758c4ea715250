// What a rehearsal needs of a database engine besides a restore: loading a dump, and serving a copy as production would.
import type { ValidationQuery } from "../../core/backup.ts";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import type { Problem } from "../../core/problem.ts";
import type { EngineInstallation } from "../contracts/engine.ts";
import type { ProvisionOptions } from "../shared/provision-binaries.ts";
import type { TemporaryServer } from "../shared/temporary-server.ts";
import type { DumpFile } from "./dump-file.ts";

export interface RehearsalDriver {
  /** 0 for an engine without a server. */
  readonly defaultPort: number;
  /** Takes the start of a decompressed file. Returns null if it is no dump of this engine. Pure. */
  recogniseDump(head: Buffer): DumpHeader | null;
  /** Returns null if the directory is no dump of this engine. Absent if the engine has no such format. */
  recogniseDirectory?(path: string): Promise<DumpHeader | null>;
  /** Provides the series of `version`. With `orLater`, a later series will do. */
  provision(
    wanted: { readonly version: string | null; readonly orLater: boolean } & Pick<
      DumpHeader,
      "clientVersion"
    >,
    signal: AbortSignal,
    options: ProvisionOptions,
  ): Promise<CopyInstallation>;
  /** Creates a stopped data directory. A dump is a script, so this must run in the isolated environment. */
  loadDump(task: DumpLoadTask, signal: AbortSignal): Promise<LoadedDump>;
  /** Chooses who will run the server in an empty directory. Absent if `outlast restore` does not take the engine's dumps. */
  planDelivery?(target: DeliveryLocation, signal: AbortSignal): Promise<DumpDelivery>;
  /** Verifies the checksum of every page of a stopped copy. Absent if the engine has no tool for that. */
  verifyPages?(copy: CopyLocation): Promise<void>;
  /** Starts a server on a restored directory. It is not inert, so this must run in the isolated environment. */
  serve(spec: CopyServerSpec, signal: AbortSignal): Promise<CopyServer>;
  /**
   * Moves a copy that was handed over into a new member's directory, whose agent then bootstraps a cluster on it. The ledger
   * is installed afterwards. If absent, the copy already has the ledger, and `outlast adopt` takes it over.
   */
  seedMember?(dataDirectory: string, memberDirectory: string): Promise<void>;
}

/** The engine need not be one that a plan can name. */
export type CopyInstallation = Omit<EngineInstallation, "engine">;

export interface DumpHeader {
  /** "physical" is a copy of the server's files, such as the output of pg_basebackup. */
  readonly format: "script" | "archive" | "tar" | "physical";
  /** The version of the server that was dumped; null if the dump does not say. */
  readonly version: string | null;
  /** The oldest version of the client programs that can read it, if that can differ from the server's. */
  readonly clientVersion?: string | null | undefined;
  readonly database: string | null;
}

export interface CopyLocation {
  readonly programs: Readonly<Record<string, string>>;
  readonly dataDirectory: string;
  /** The directory for the file `log`, to which a failure's details go. */
  readonly logDirectory: string;
}

export type DeliveryLocation = Omit<CopyLocation, "logDirectory">;

export interface DumpDelivery {
  /** The server's system user. A durable load must run under this name, because it admits its own user as the administrator. */
  readonly user: string;
  /** Gives the loaded files to that user, and returns the command that starts the server. */
  finish(): Promise<string>;
}

export interface DumpPart {
  readonly file: DumpFile;
  readonly header: DumpHeader;
  /** The database to load into, unless the dump creates its own. */
  readonly database: string;
}

export interface DumpLoadTask extends CopyLocation, DumpPart {
  /** The other dumps of the same backup, such as one per database after the globals. They are loaded into the same server, in this order. */
  readonly following?: readonly DumpPart[];
  /** The role with which the application logs in, if the dump does not mention it. */
  readonly user: string | null;
  /** That role's password, for an engine that cannot accept any. */
  readonly password?: string | undefined;
  /** The directory will be used in production, so it must have ordinary settings and authentication. The caller syncs it. */
  readonly isDurable?: boolean;
}

export interface LoadedDump {
  /** Describes each thing that the dump lacked and that had to be added, such as a role. A real recovery needs it too. */
  readonly additions: readonly string[];
  /** Doubts about a dump that did load. */
  readonly problems?: readonly Problem[];
  /** The tables whose rows the dump leaves out, as DATABASE.TABLE. They fail a rehearsal unless the user has exempted them. */
  readonly omittedTables?: readonly string[];
}

export interface TableCount {
  readonly database: string;
  readonly table: string;
  /** The partitioned table to which it belongs, at the top level; null if it is no partition. */
  readonly partitionOf: string | null;
  /** Null if the table was not to be read. */
  readonly rows: number | null;
}

export interface Inventory {
  /** Also those without tables. */
  readonly databases: readonly string[];
  readonly tables: readonly TableCount[];
}

/** The backup may be sound: the cause lies in this host. */
export const hostCannotTestError = (what: string, where: string, next: string): OutlastError =>
  definiteError("HOST_CANNOT_TEST", 3, what, where, next);

export interface CopyServerSpec extends CopyLocation {
  readonly addresses: readonly string[];
  readonly port: number;
  /** A private directory with a short path, for the server's socket and generated files. */
  readonly runtimeDirectory: string;
  /** The server also creates its socket where clients look by default. */
  readonly hasDefaultSocket: boolean;
  readonly tls: { readonly certificateFile: string; readonly keyFile: string };
  /** Where the application expects the file of an engine without a server. */
  readonly path?: string | null;
  /** Most dumps have no accounts. */
  readonly isFromDump: boolean;
}

export interface CopyServer extends Pick<TemporaryServer, "exited"> {
  /** Returns the first value of the first row, as text. Throws QUERY_REFUSED, whose cause is the server's error. */
  query(query: ValidationQuery, signal: AbortSignal): Promise<string | null>;
  /** Lists the user's tables. With `readsRows`, it counts the rows in each table itself, never in an index. Throws if one cannot be read. */
  inventory(scope: { readonly readsRows: boolean }, signal: AbortSignal): Promise<Inventory>;
  /** Finds objects that depend on something that the backup lacks and, with `verifiesIndexes`, corrupt indexes. No problem quotes a row. */
  findDefects(scope: { readonly verifiesIndexes: boolean }, signal: AbortSignal): Promise<readonly Problem[]>;
  /** Prepares the data for a lab's first site, and stops the server. Absent if no lab runs the engine. */
  handOverToLab?(lab: LabPrimarySpec, signal: AbortSignal): Promise<LabPrimary>;
}

export interface LabPrimary extends Pick<CopyServer, "query"> {
  /** Describes each reason why a failover could lose the user's writes, although it loses none of the ledger's. */
  readonly uncountedLosses: readonly string[];
}

export interface LabPrimarySpec {
  /** The CIDR from which the ledger connects. */
  readonly sitesNetwork: string;
  /** That many servers share this machine's memory. */
  readonly siteCount: number;
  /** The application's account, for an engine that cannot accept any password for a dump. */
  readonly dumpLogin: { readonly user: string; readonly password: string } | null;
  /** Where clients find the primary, whichever site that is. */
  readonly address: string;
  readonly port: number;
}

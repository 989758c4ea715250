// The interface of engine-specific backup drivers: base backups, log archiving and restores. See repository-contract.ts for
// storage, and src/storage/backup/catalogue/ for how a backup is chosen.
import type { Problem } from "../../core/problem.ts";
import type { BackupRecord, ValidationQuery } from "../../core/backup.ts";
import type { TargetUrl } from "../connection-string/target-url.ts";
import type { RestoreChoice } from "./restore-choice.ts";
import type { RowCount } from "./count-rows.ts";
import type { BackupCoverage } from "./coverage.ts";
import type { BackupRepository } from "./repository-contract.ts";
import type { RestoreSteps } from "./restore-directory.ts";

interface BaseBackupDriver {
  /** Takes a base backup, stores it and returns its record. */
  takeBackup(task: BaseBackupTask): Promise<BackupRecord>;
  /** Restores a database into its own directory, rolls it forward, starts it once and shuts it down cleanly. */
  restore(task: RestoreTask): Promise<RestoreResult>;
  /**
   * Restores a data directory for a site's engine, which may be left to replay the log. Returns the problems that the site
   * inherits. Absent if Outlast does not run this engine.
   */
  restoreDataDirectory?(task: Omit<RestoreTask, "queries">): Promise<readonly Problem[]>;
}

/** A driver for an engine with a WAL or binlog, which supports point-in-time recovery. */
export interface LogBackupDriver extends BaseBackupDriver {
  /** Streams the log until the result is disposed of. Returns "taken" if another archiver is already streaming it. */
  startArchiver(task: LogArchiverTask): Promise<LogArchiver | "taken">;
  /**
   * Archives what an archiver has left in the directory, without the server. Returns false, after a warning, if a spool has to be
   * kept. Does nothing while an archiver uses the directory.
   */
  archiveSpool(task: SpoolTask): Promise<boolean>;
  /** Finds the last point in time at which the query returned true. Leaves the directory empty. */
  findLastGood(task: LastGoodSearchTask): Promise<LastGoodResult>;
  /**
   * Finds every occurrence of the marker in the archived log. Leaves the directory empty. Absent if the engine has no
   * such targets.
   */
  locateMarker?(task: LocateMarkerTask): Promise<LocatedMarker[]>;
}

/** A driver for an engine without a log that can be archived. Only base backups can be restored. */
export interface SnapshotBackupDriver extends BaseBackupDriver {
  /**
   * Holds the backup scheduler's lock until the result is disposed of. Returns "taken" if another scheduler holds it.
   */
  holdSchedulerLock(task: SchedulerLockTask): Promise<SchedulerLock | "taken">;
}

export type AnyBackupDriver = LogBackupDriver | SnapshotBackupDriver;

export interface BackupContext {
  readonly repository: BackupRepository;
  readonly cacheDirectory: string;
  /** The user's environment, so that passwords and certificates are found where the database's own tools find them. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly home: string;
  readonly signal: AbortSignal;
  /** Reports one line of progress to the user. */
  readonly progress: (line: string) => void;
}

export interface BaseBackupTask extends BackupContext {
  readonly url: TargetUrl;
  readonly workload: string;
  readonly id: string;
  /** The workload's catalogue, if the caller has just read it. */
  readonly records?: readonly BackupRecord[];
  /** An optional name chosen by the user. */
  readonly name: string | null;
  /** The backup is not urgent, so the initial checkpoint may be spread over several minutes. */
  readonly spreadCheckpoint?: boolean;
  /** As in `BackupSpec`. */
  readonly expendable?: readonly string[];
}

export interface SchedulerLockTask extends BackupContext {
  readonly url: TargetUrl;
  readonly workload: string;
}

export interface SchedulerLock extends AsyncDisposable {
  /** The cluster's identity, as stored in records. */
  readonly cluster: string;
  /** Aborted with an OutlastError as soon as another scheduler may have acquired the lock. */
  readonly lockLost: AbortSignal;
}

export interface LogArchiverTask extends SchedulerLockTask {
  /** A private spool directory for log data that has been received but not archived yet. */
  readonly directory: string;
  /** As in `BackupSpec`. */
  readonly expendable?: readonly string[];
}

export type SpoolTask = Pick<
  LogArchiverTask,
  "repository" | "workload" | "directory" | "signal" | "progress" | "expendable"
>;

/** If disposing of it throws, the spool may hold log that cannot be replayed, and must not be passed to `archiveSpool`. */
export interface LogArchiver extends AsyncDisposable {
  /** The cluster's identity, as stored in records. */
  readonly cluster: string;
  /** Aborted once no more log arrives, as when the server has failed. The next batch should then not wait. */
  streamEnded(): AbortSignal;
  /**
   * Archives everything written so far. Log data before position `spoolFromLsn` no longer has to be spooled. Returns
   * "not-contiguous" if the stream is not contiguous with what was received, in which case a new base backup is required.
   */
  archiveBatch(id: string, spoolFromLsn: number): Promise<BackupRecord | "not-contiguous">;
}

export interface RestoreTask extends BackupContext {
  readonly choice: RestoreChoice;
  /** An absolute path, owned by the user that the database will run as. Empty except for what `resumableSteps` has recorded. */
  readonly directory: string;
  /** If absent, the restore cannot be resumed after an interruption. */
  readonly resumableSteps?: RestoreSteps;
  /** Validation queries to run on the restored database, each given as `database: query`. */
  readonly queries: readonly ValidationQuery[];
  /** Marks a restore test, which is not urgent and also counts all rows. */
  readonly isRestoreTest?: true;
  /**
   * An application will run on the copy, so what this host lacks for it is a failure, not a warning. Nobody starts the copy by hand, so
   * advice on that is left out of the progress.
   */
  readonly isRehearsal?: true;
  /** How the restored database will be used. The default is `copy`. */
  readonly delivery?: RestoreDelivery;
}

export interface RestoreDelivery {
  /**
   * `copy` runs beside production and stays inert. `replacement` takes the place of production and gets its original settings. `standby`
   * also gets them, and is not promoted.
   */
  readonly role: "copy" | "replacement" | "standby";
  /** Additional server settings, from `--recovery-option`. */
  readonly settings: Readonly<Record<string, string>>;
  /** This host is a site of the plan, so a copy must leave the database's port alone even if nothing listens on it. */
  readonly isOnSite?: boolean;
}

/** Something that is turned off in a restored copy so that it cannot affect production. */
export interface DisabledFeature {
  readonly what: string;
  /** The statement or edit that turns it on again. */
  readonly enable: string;
}

export interface LastGoodSearchTask extends Omit<RestoreTask, "queries"> {
  readonly query: ValidationQuery;
  /** Check every point at which replay can pause, instead of a sample. */
  readonly isExhaustive?: boolean | undefined;
  /** Receives the reasons why the data on which the query ran may differ from the original. */
  readonly onProblems: (problems: readonly Problem[]) => void;
}

export type RecoveryMarker =
  | { readonly kind: "xid"; readonly xid: number }
  | { readonly kind: "restore-point"; readonly name: string };

export interface LocateMarkerTask extends BackupContext {
  readonly records: readonly BackupRecord[];
  readonly coverages: readonly BackupCoverage[];
  readonly marker: RecoveryMarker;
  readonly directory: string;
}

export interface LocatedMarker {
  readonly coverage: BackupCoverage;
  readonly lsn: number;
  readonly at: string;
}

/** `uncheckedPoints` is the number of restorable points at which the query did not run. */
export type LastGoodResult =
  | {
      readonly outcome: "good-until";
      readonly at: string;
      readonly badAt: string;
      readonly uncheckedPoints: number;
    }
  /** The query may still have been true in an earlier backup. */
  | { readonly outcome: "never-good"; readonly uncheckedPoints: number }
  | { readonly outcome: "good-to-the-end" };

export interface RestoreResult {
  /** The time of the last restored write according to the engine; null if the engine did not report it. */
  readonly lastWriteAt: string | null;
  readonly databases: readonly { readonly name: string; readonly bytes: number }[];
  /** A summary of the contents for the user, such as "1204 keys at revision 5310". */
  readonly holds?: string;
  /** Set by restore tests of engines that have rows or keys. */
  readonly counted?: RowCount;
  /** For each query, in order, the first value of its first row as text. */
  readonly answers: readonly (string | null)[];
  readonly copiedMs: number;
  readonly replayedMs: number;
  /** The shell command that starts the restored server; null if there is nothing to start. */
  readonly start: string | null;
  readonly disabled?: readonly DisabledFeature[];
  /** What keeps the restored server from starting, serving or sorting correctly on this host. */
  readonly problems?: readonly Problem[];
  /** Where replay was verified to have ended, for engines with timelines. */
  readonly recoveredTo?: { readonly timeline: string; readonly lsn: string };
}

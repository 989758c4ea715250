// What each engine does its own way: a whole copy, the log since, and a database made of both. Where copies are kept is repository.ts;
// which one is taken, catalogue.ts.
import type { BackupRecord, Query } from "../domain/backup.ts";
import type { TargetUrl } from "../engines/target-url.ts";
import type { Choice } from "./catalogue.ts";
import type { Counted } from "./count-rows.ts";
import type { Coverage } from "./coverage.ts";
import type { Repository } from "./repository.ts";
import type { Steps } from "./steps.ts";

interface Copies {
  /** One whole copy, kept and recorded. Comes to its record. */
  take(task: TakeTask): Promise<BackupRecord>;
  /** A database in a folder of its own, rolled forward, started once, and stopped in order. */
  restore(task: RestoreTask): Promise<Restored>;
  /** The same as files that a site's engine goes on from; a log may be left for it to replay. Absent: Outlast runs no such engine. */
  layOut?(task: Omit<RestoreTask, "queries">): Promise<void>;
}

/** Of an engine with a log: any moment comes back. */
export interface BackupDriver extends Copies {
  /** Receives the log until it is disposed of. "taken": another runner does. */
  follow(task: FollowTask): Promise<Following | "taken">;
  /** Until when a question was answered well. The folder is empty again afterwards. */
  lastGood(task: SearchTask): Promise<Found>;
  /** Every place in the archived log that has the marker. The folder is empty again afterwards. Absent: the engine has no such targets. */
  locate?(task: LocateTask): Promise<Located[]>;
}

/** Of an engine without a log that can be followed: whole copies are all there is. */
export interface CopyDriver extends Copies {
  /** The turn of the one runner that takes copies, until it is disposed of. "taken": another runner has it. */
  hold(task: HoldTask): Promise<Held | "taken">;
}

export type AnyDriver = BackupDriver | CopyDriver;

export interface Surroundings {
  readonly repository: Repository;
  readonly cacheFolder: string;
  /** Of the person: passwords and certificates are found where a database's own tools find them. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly home: string;
  readonly signal: AbortSignal;
  /** One line of news, for people. */
  readonly progress: (line: string) => void;
}

export interface TakeTask extends Surroundings {
  readonly url: TargetUrl;
  readonly workload: string;
  readonly id: string;
  /** Given by a person. */
  readonly name: string | null;
  /** Nobody waits for it: what the database has to write first may be spread over some minutes. */
  readonly inNoHurry?: boolean;
}

export interface HoldTask extends Surroundings {
  readonly url: TargetUrl;
  readonly workload: string;
}

export interface Held extends AsyncDisposable {
  /** Which database it is, as records have it. */
  readonly cluster: string;
  /** Aborted, with an OutlastError, as soon as another runner may be at work. */
  readonly lost: AbortSignal;
}

export interface FollowTask extends HoldTask {
  /** For what has been received and not kept yet. It is nobody else's. */
  readonly folder: string;
}

export interface Following extends AsyncDisposable {
  /** Which database it is, as records have it. */
  readonly cluster: string;
  /**
   * Everything that was written until now, into the repository. Nothing before `needed` has to be held here any longer. "broken-off": what
   * comes next does not follow what was received; only a new whole copy helps.
   */
  ship(id: string, needed: number): Promise<BackupRecord | "broken-off">;
}

export interface RestoreTask extends Surroundings {
  readonly choice: Choice;
  /** Whole, and of the user that the database will run as. Empty, but for what `steps` knows of. */
  readonly folder: string;
  /** Absent: nobody goes on with this one when it is interrupted. */
  readonly steps?: Steps;
  /** Asked in the restored database, each as `database: query`. */
  readonly queries: readonly Query[];
  /** Nobody waits for this one: all its rows are counted. */
  readonly onTrial?: true;
  /** How the restored database will be used. Absent: as a copy. */
  readonly delivery?: Delivery;
}

export interface Delivery {
  /**
   * `copy` runs beside production and stays inert. `replacement` takes the place of production and gets its original settings. `standby`
   * also gets them, and is not promoted.
   */
  readonly role: "copy" | "replacement" | "standby";
  /** Additional server settings, from `--recovery-option`. */
  readonly settings: Readonly<Record<string, string>>;
}

/** Something that is turned off in a restored copy so that it cannot affect production. */
export interface Disabled {
  readonly what: string;
  /** The statement or edit that turns it on again. */
  readonly enable: string;
}

export interface SearchTask extends Omit<RestoreTask, "queries"> {
  readonly query: Query;
}

export type Marker =
  | { readonly kind: "xid"; readonly xid: number }
  | { readonly kind: "restore-point"; readonly name: string };

export interface LocateTask extends Surroundings {
  readonly records: readonly BackupRecord[];
  readonly coverages: readonly Coverage[];
  readonly marker: Marker;
  readonly folder: string;
}

export interface Located {
  readonly coverage: Coverage;
  readonly lsn: number;
  readonly at: string;
}

export interface WalRange {
  readonly from: number;
  readonly to: number;
  /** Segments that a recovery to this target does not read may be left out. */
  readonly target?: Pick<Choice, "to" | "lsn">;
}

/** How PostgreSQL's files are fetched from a repository that another tool has written. */
export interface PostgresqlFiles {
  /** Leaves a data directory with backup_label, its WAL in pg_wal, and each tablespace as a directory in pg_tblspc. */
  fetchBackup(backup: BackupRecord, directory: string, signal: AbortSignal): Promise<void>;
  /** Fetches the uncompressed segments of the log's timeline that overlap the range. */
  fetchWal(log: BackupRecord, range: WalRange, directory: string, signal: AbortSignal): Promise<void>;
}

export type Found =
  | { readonly found: "good-until"; readonly at: string; readonly badAt: string }
  /** An earlier copy may know better. */
  | { readonly found: "never-good" }
  | { readonly found: "good-to-the-end" };

export interface Restored {
  /** Of the newest write that is in it, by the engine; null: it did not say. */
  readonly lastWriteAt: string | null;
  readonly databases: readonly { readonly name: string; readonly bytes: number }[];
  /** What else was found in it, for people: "1204 keys at revision 5310". */
  readonly holds?: string;
  /** On trial, where there are rows or keys. */
  readonly counted?: Counted;
  /** In the order in which they were asked: the first row's first value, as text. */
  readonly answers: readonly (string | null)[];
  readonly copiedMs: number;
  readonly replayedMs: number;
  /** How it is started by hand, in the words of a shell; null: there is nothing to start. */
  readonly start: string | null;
  readonly disabled?: readonly Disabled[];
  /** Where replay was verified to have ended, for engines with timelines. */
  readonly recoveredTo?: { readonly timeline: string; readonly lsn: string };
}

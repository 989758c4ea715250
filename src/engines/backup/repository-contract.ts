// The interface through which drivers store and read backups. Its implementations are in src/storage/backup/.
import type { BackupRecord } from "../../core/backup.ts";
import type { Failure } from "../../core/outcome.ts";
import type { Problem } from "../../core/problem.ts";
import type { PipelineCommand, PipelineOptions } from "../../platform/runtime/pipeline/pipeline.ts";
import type { PipelineResult, StreamTransform } from "../../platform/runtime/pipeline/data-paths.ts";
import type { RestoreChoice } from "./restore-choice.ts";
import type { ArchiveFormat } from "./compression/split-archive.ts";

export interface BackupRepository {
  /** The location as shown to the user. */
  readonly location: string;
  /** Present if another tool has written the repository. */
  readonly postgresql?: ExternalPostgresqlFiles;
  /** Damage that the last `records()` found and that its records do not show, such as a backup that had to be left out. */
  readonly defects?: () => readonly string[];
  /** What the last `records()` could not establish about the backups that it returned. */
  readonly unknowns?: () => readonly Problem[];
  /** Present if the repository is an S3 bucket. */
  readonly objectLock?: RepositoryObjectLock;
  /** Initialises a new repository. Throws REPOSITORY_EXISTS if there is one already. */
  initialise(signal: AbortSignal): Promise<void>;
  /**
   * The complete catalogue. If part of it cannot be read, throws BACKUP_RECORD_UNREADABLE, or passes that failure to `onUnreadable` and
   * returns the rest. Never decide what to delete from such a partial list.
   */
  records(
    workload: string | null,
    signal: AbortSignal,
    onUnreadable?: (problem: Failure) => void,
  ): Promise<BackupRecord[]>;
  /** Stores a program's output as the file `snapshotFile.file`. The snapshot is created only if the program succeeds. */
  storeStream(
    producer: PipelineCommand,
    snapshotFile: SnapshotFile,
    options: PipelineOptions & { readonly transform?: StreamTransform },
  ): Promise<StoredSnapshot & PipelineResult>;
  /**
   * Compresses and stores a program's output (packing-thread.ts). A large tar is stored in parts, each of which has the same file name
   * and is a tar of its own.
   */
  storeArchive(
    producer: PipelineCommand,
    snapshotFile: SnapshotFile & ArchivePacking,
    options: PipelineOptions,
  ): Promise<
    { readonly partSnapshots: readonly string[] } & Omit<PipelineResult, "stdout"> &
      Pick<ArchivePacking, "member">
  >;
  /** Stores a text as the file `snapshotFile.file`. */
  storeText(
    text: string,
    snapshotFile: Pick<SnapshotFile, "id" | "file">,
    signal: AbortSignal,
  ): Promise<StoredSnapshot>;
  /** Stores a directory in which no file is renamed during the call. */
  storeDirectory(
    directory: string,
    snapshotFile: Pick<SnapshotFile, "id">,
    signal: AbortSignal,
  ): Promise<StoredSnapshot>;
  /**
   * Stores a directory that may change during the call. `unreadableFiles` is restic's output about unreadable files; null if all
   * were read. `excludedEntries` are names directly in the directory, whose path must then have no wildcards.
   */
  storeLiveDirectory(
    directory: string,
    snapshotFile: Pick<SnapshotFile, "id"> & { readonly excludedEntries?: readonly string[] },
    signal: AbortSignal,
  ): Promise<StoredSnapshot & { readonly unreadableFiles: string | null }>;
  /**
   * Restores a stored directory under its own name in `targetDirectory`, which may contain files from an interrupted attempt.
   * With `deletesOthers`, those may be from another snapshot. With `needsOnlyContents`, an owner or attribute that cannot be set is no failure.
   */
  restoreDirectory(
    snapshot: string,
    targetDirectory: string,
    signal: AbortSignal,
    options?: Pick<PipelineOptions, "progress"> & {
      readonly deletesOthers?: boolean;
      readonly needsOnlyContents?: boolean;
    },
  ): Promise<void>;
  /** The total size of the snapshots' files. */
  readonly storedBytes?: (snapshots: readonly string[], signal: AbortSignal) => Promise<number>;
  /** Adds a record to the catalogue. Stored data without a record is not a backup. */
  storeRecord(record: BackupRecord, signal: AbortSignal): Promise<void>;
  /** The records on this host only, for when `storeRecord` fails. `records` lists them too. */
  readonly fallbackRecords?: {
    store(record: BackupRecord): Promise<void>;
    read(): Promise<readonly BackupRecord[]>;
    remove(ids: readonly string[]): Promise<void>;
  };
  /**
   * Streams one file into a program's stdin. With `isDirect`, the program's result is valid only if this call
   * succeeds.
   */
  stream(
    snapshot: string,
    file: string,
    consumer: PipelineCommand,
    options: PipelineOptions & { readonly transform?: StreamTransform; readonly isDirect?: boolean },
  ): Promise<void>;
  /**
   * Deletes these records with their data, and any data that has had no record for a day. With `prune`, or if the index has become
   * fragmented, also prunes unreferenced data, which is slow and locks the repository. Deletes nothing, and throws BACKUP_RECORD_UNREADABLE,
   * unless the whole catalogue was read without a warning.
   */
  drop(ids: readonly string[], prune: boolean, signal: AbortSignal): Promise<void>;
  /**
   * Checks the whole structure and a share of the data, such as "10%" or "100%". Takes no lock, so archiving continues.
   */
  check(dataSubset: string, signal: AbortSignal): Promise<void>;
  /** Looks for missing files without reading data or taking a lock. "unfinished": none was found within `limitMs`. */
  findMissingFiles(limitMs: number, signal: AbortSignal): Promise<Failure | "unfinished" | null>;
  /** Looks for truncated files that a local cache hides from `findMissingFiles`. */
  readonly findTruncatedMetadata?: (signal: AbortSignal) => Promise<Failure | null>;
  /** Makes the index match the files that exist, so that later backups store lost data again instead of referring to it. */
  repairIndex(signal: AbortSignal): Promise<void>;
}

/** Both methods throw BUCKET_REFUSES or S3_CREDENTIALS_MISSING if it is unknown whether the bucket uses Object Lock. */
export interface RepositoryObjectLock {
  /**
   * `protection` describes until when the backups cannot be deleted. With `distrustsCache`, no earlier reading is relied on if the
   * lock could have been shortened since.
   */
  check(
    signal: AbortSignal,
    distrustsCache?: boolean,
  ): Promise<{ readonly problems: readonly Problem[]; readonly protection: string }>;
  /** Extends the locks if they are due. Throws OBJECT_LOCK_ENDING if one could not be extended. */
  renew(signal: AbortSignal): Promise<void>;
}

export interface SnapshotFile {
  /** The ID of the record that will refer to this data. */
  readonly id: string;
  readonly file: string;
}

export interface ArchivePacking {
  /** The default is tar. */
  readonly format?: ArchiveFormat;
  /** The name of a small tar member. In the result, this field has the member's content. */
  readonly member: string | null;
  /** A new part begins after this many bytes. */
  readonly partBytes: number;
}

export interface StoredSnapshot {
  readonly snapshot: string;
}

export interface WalFetchRange {
  readonly from: number;
  readonly to: number;
  /** Segments that a recovery to this target does not read may be left out. */
  readonly target?: Pick<RestoreChoice, "to" | "lsn">;
}

/** How PostgreSQL's files are fetched from a repository that another tool has written. */
export interface ExternalPostgresqlFiles {
  /** Leaves a data directory with backup_label, its WAL in pg_wal, and each tablespace as a directory in pg_tblspc. */
  fetchBackup(backup: BackupRecord, directory: string, signal: AbortSignal): Promise<void>;
  /** Fetches the uncompressed segments of the log's timeline that overlap the range. */
  fetchWal(log: BackupRecord, range: WalFetchRange, directory: string, signal: AbortSignal): Promise<void>;
  /**
   * Present if the tool records no list of a backup's files. A restore must then check that every relation has its files, and calls
   * this if so.
   */
  readonly confirmComplete?: ((backup: BackupRecord, signal: AbortSignal) => Promise<void>) | undefined;
}

/** In a record's `failed`: `backup verify` found damage. It is not the result of a restore test. */
export const VERIFY_FAILED = "VERIFY_FAILED";

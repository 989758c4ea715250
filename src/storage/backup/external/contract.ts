// What Outlast needs of a PostgreSQL repository that another tool has written. Nothing here writes to it.
import type { TimelineHistory } from "../../../core/backup.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";

export interface ArchivedSegment {
  /** PostgreSQL's 24-digit segment name. */
  readonly name: string;
  /** pgBackRest can have several repositories, numbered from 1. */
  readonly repo: number;
  readonly path: string;
  /** Changes with the contents. In pgBackRest, it is the SHA-1 of the uncompressed segment. */
  readonly checksum: string;
  /** Such as `gz`; empty if it is not compressed. */
  readonly compression: string;
  readonly archivedMs: number;
}

/** In the shape of `pgbackrest info`. */
export interface ExternalBackup {
  readonly label: string;
  readonly repo: number;
  /** Page checksum errors were found while the backup was taken. */
  readonly error?: boolean | undefined;
  /** The name of its last segment. Offline backups have neither this nor LSNs. */
  readonly archive: { readonly stop: string | null };
  readonly lsn?: { readonly start: string | null; readonly stop: string | null } | undefined;
  /** Seconds since 1970, rounded down. */
  readonly timestamp: { readonly start: number; readonly stop: number };
  readonly info: { readonly size: number };
}

export interface ExternalCluster<Backup extends ExternalBackup = ExternalBackup> {
  readonly systemId: string;
  readonly version: string;
  readonly backups: Backup[];
  readonly segments: Map<string, ArchivedSegment>;
  /** By timeline, as far as the history files describe them. */
  readonly branches: Map<number, TimelineHistory>;
}

export interface ExternalInventory<Backup extends ExternalBackup = ExternalBackup> {
  readonly repos: readonly number[];
  readonly clusters: readonly ExternalCluster<Backup>[];
  /** One message for each repository that cannot be read. */
  readonly unreadable: readonly string[];
  readonly problems: readonly string[];
  /** Conditions that do not affect what can be restored. */
  readonly warnings?: readonly string[];
  /** The labels of backups that a restore would use, and that may lack files although no problem shows it. */
  readonly unconfirmedBackups?: readonly string[];
}

export interface WalSource {
  /** As the user wrote it. */
  readonly location: string;
  /** For the results of scanning WAL segments. */
  readonly scanCacheDirectory: string;
  /** The code of the tool's failures. */
  readonly errorCode: ErrorCode;
  /** Each file gets its PostgreSQL name only when it is complete. Throws DamagedSegment if the tool can tell. */
  fetchSegments(segments: readonly ArchivedSegment[], directory: string, signal: AbortSignal): Promise<void>;
}

export interface ExternalArchive<Backup extends ExternalBackup>
  extends WalSource,
    Pick<BackupRepository, "findMissingFiles"> {
  /** The stanza or server name, which is the workload's name unless another is asked for. */
  readonly name: string;
  /** For the records of restore tests. */
  readonly testRecordDirectory: string;
  readonly progress: (line: string) => void;
  readInventory(signal: AbortSignal): Promise<ExternalInventory<Backup>>;
  /** Whether the backup contains its own WAL. */
  hasWal(backup: Backup, signal: AbortSignal): Promise<boolean>;
  /** Restores a data directory into `data`, with each tablespace in a subdirectory of `tablespaces`. Both are in `stage`. */
  restore(backup: Backup, paths: StagePaths, signal: AbortSignal): Promise<void>;
  /** Present if the tool records no list of a backup's files. Notes that a restore has found the backup complete. */
  readonly confirmComplete?: (backup: Backup) => Promise<void>;
  /** Reads the data, and throws if it is damaged or `inventory` has a problem. */
  verify(
    inventory: Omit<ExternalInventory, "clusters">,
    dataSubset: string,
    signal: AbortSignal,
  ): Promise<void>;
}

export interface StagePaths {
  readonly stage: string;
  readonly data: string;
  readonly tablespaces: string;
}

export class DamagedSegment extends OutlastError {
  readonly segmentName: string;

  constructor(segmentName: string, failure: OutlastError["failure"]) {
    super(failure, 1);
    this.segmentName = segmentName;
  }
}

export const noLongerThereError = ({ errorCode, location }: WalSource, what: string): OutlastError =>
  definiteError(
    errorCode,
    1,
    `${what} is no longer in the repository`,
    location,
    "run 'outlast backup list' to see what can still be restored",
  );

export const readOnlyRepositoryError = (location: string): OutlastError =>
  definiteError(
    "REPOSITORY_READ_ONLY",
    2,
    "Outlast never writes to a pgBackRest or Barman repository",
    location,
    "take backups with that tool; 'outlast backup run --restore-test-every 1d' tests them",
  );

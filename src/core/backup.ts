// Backup types that are independent of the engine and the repository.

/** The location of a backup repository, which should be outside the sites that it protects. */
export type RepositoryLocation =
  | { readonly kind: "folder"; readonly path: string }
  /** "backup@host:/path". The host is resolved as by ssh(1). */
  | { readonly kind: "sftp"; readonly address: string }
  /** "https://host/bucket/folder". */
  | { readonly kind: "s3"; readonly address: string; readonly credentialsFile: string | null }
  | ExternalLocation;

/** A repository that another tool writes, and Outlast only reads. */
export type ExternalLocation =
  /** A stanza, located through pgBackRest's own configuration. */
  | { readonly kind: "pgbackrest"; readonly address: string }
  /** Barman Cloud on S3: "https://host/bucket/prefix/server". */
  | { readonly kind: "barman"; readonly address: string; readonly credentialsFile: string | null };

export const isExternalLocation = (location: RepositoryLocation): location is ExternalLocation =>
  location.kind === "pgbackrest" || location.kind === "barman";

export interface RepositorySpec {
  readonly storage: RepositoryLocation;
  /** Holds the encryption password, without which no backup can be read. If empty, the password is derived from the join token. */
  readonly passwordFile: string;
  /** The directory of that token. If absent, it is the token that this process has loaded. */
  readonly tokenDirectory?: string;
}

/** Archive batches per RPO interval, which allows for the time that storing a batch takes. */
export const ARCHIVE_BATCHES_PER_RPO = 2;

export type BackupSchedule =
  | { readonly kind: "every"; readonly ms: number }
  /** The pattern uses cron(8) syntax. */
  | { readonly kind: "cron"; readonly pattern: string; readonly timeZone: string };

export interface BackupSpec extends RepositorySpec {
  /** The database's address, without its password. Null for the plan's own server at the primary's site. */
  readonly source: string | null;
  /** The schedule of base backups. */
  readonly schedule: BackupSchedule;
  /** The RPO objective: the maximum age of the newest data in the repository. */
  readonly recoveryPointMs: number;
  readonly keep: RetentionPolicy;
  /** The restore test that the plan schedules. If null, the default applies unless `hasTestsOff`. */
  readonly proof: RestoreTestSpec | null;
  readonly hasTestsOff?: true;
  /** Whether a part of the repository's data is read every day. If absent, the default applies. */
  readonly verifiesData?: boolean;
  /** The "column …" entries of spec.workload.expendable, if any. */
  readonly expendable?: readonly string[];
  /** Related sources that share the repository and are restored to the same point in time, if any. */
  readonly with?: readonly RelatedBackupSource[];
  /** The failure domain that holds the repository: a site of the plan, or any region. Only `outlast check` uses it. */
  readonly location?: { readonly site: string } | { readonly region: string };
  /** The bandwidth between the sites and the repository. Only estimates use it. */
  readonly bandwidthBitsPerSecond?: number;
}

/** A related backup source, identified only by its address. */
export interface RelatedBackupSource extends Pick<BackupSpec, "schedule" | "recoveryPointMs" | "proof"> {
  readonly name: string;
  readonly source: string;
  /** The members that must be restored first. */
  readonly after: readonly string[];
}

export interface BackupGroupMember {
  readonly name: string;
  readonly after: readonly string[];
  readonly backup: BackupSpec;
}

/** `name` is the plan's name, under which the repository stores the plan's own database. */
export function backupGroupOf(name: string, backup: BackupSpec): readonly BackupGroupMember[] {
  const { with: relatedSources = [], ...commonSpec } = backup;
  return [
    { name, after: [], backup },
    ...relatedSources.map(({ name: sourceName, after, ...overrides }) => ({
      name: sourceName,
      after,
      backup: { ...commonSpec, ...overrides },
    })),
  ];
}

/** Sorts the members topologically. Returns null if there is a cycle or a missing dependency. */
export function inDependencyOrder<M extends Pick<BackupGroupMember, "name" | "after">>(
  members: readonly M[],
): readonly M[] | null {
  const remaining = [...members];
  const sorted: M[] = [];
  while (remaining.length > 0) {
    const next = remaining.findIndex(({ after }) =>
      after.every((dependency) => sorted.some(({ name }) => name === dependency)),
    );
    if (next < 0) return null;
    sorted.push(...remaining.splice(next, 1));
  }
  return sorted;
}

export interface RestoreTestSpec {
  readonly everyMs: number;
  /** Validation queries for the restored database. Each must return a result other than false or 0. */
  readonly queries: readonly ValidationQuery[];
}

export interface ValidationQuery {
  readonly database: string;
  readonly text: string;
}

/** The retention policy. A backup is deleted when neither rule retains it. */
export interface RetentionPolicy {
  readonly last: number;
  readonly days: number;
}

/** One timeline in the history of a PostgreSQL cluster. */
export interface WalTimeline {
  readonly timeline: number;
  /** The LSN at which it forked from the timeline before it; 0 for the first. */
  readonly from: number;
  /** Distinguishes timelines with the same number, fork point and ancestors but different WAL. Empty for the first one seen. */
  readonly tag: string;
}

/** A timeline with all its ancestors, oldest first. Together with the system identifier it identifies one WAL stream. */
export type TimelineHistory = readonly WalTimeline[];

/**
 * One entry in a workload's backup catalogue. Positions are the engine's log positions, as increasing numbers. `line`
 * (the timeline) distinguishes data written after a failover from what the failed primary had at the same positions.
 */
export interface BackupRecord {
  /** `whole` is a base backup, `log` is an archive batch, and `proof` is a restore test of the backup `of`. */
  readonly kind: "whole" | "log" | "proof";
  readonly id: string;
  readonly workload: string;
  readonly engine: string;
  readonly version: string;
  /** The database's system identifier. Logs from another cluster never apply. */
  readonly cluster: string;
  readonly line: number;
  readonly from: number;
  readonly to: number;
  /** The record contains everything acknowledged before this time, by the engine's clock. */
  readonly at: string;
  /**
   * Base backup: the earliest recovery target; no commit in the backup is later. Archive batch with a `branch`: the earliest time at which
   * the branch's last timeline is known to have been the primary's.
   */
  readonly since: string;
  /** Uncompressed size. */
  readonly bytes: number;
  readonly tookMs: number;
  /** A label chosen by the user, such as "before-the-migration". */
  readonly name: string | null;
  /** The superuser of the restored database. */
  readonly admin: string | null;
  /** Restore test: the backup that was restored. */
  readonly of: string | null;
  /** Restore test: the number of rows in all tables, or of keys. Null or absent if they were not counted. */
  readonly rows?: number | null;
  /** The repository snapshot that holds the data. */
  readonly snapshot: string;
  /** Base backup: the file name in the snapshot. If null or absent, the engine's original default applies. */
  readonly file?: string | null;
  /** If `file` is "parts": the location of each part, in order. Null or absent for a single-file backup. */
  readonly parts?: readonly string[] | null;
  /** Incremental backup: the full backup that it is based on. Null or absent for a full backup. */
  readonly on?: string | null;
  /** Incremental backup: its own size. `bytes` is the restored size. */
  readonly brought?: number | null;
  /**
   * The location of the file manifest, on which an incremental backup can be based. Null or absent if there is none.
   */
  readonly manifest?: string | null;
  /** Base backup of another tool, which found pages with checksum errors while taking it. Never stored. */
  readonly hasPageErrors?: true;
  /** The branch that `to` lies on. Absent for engines without timelines, and in records that earlier releases wrote. */
  readonly branch?: TimelineHistory | null;
  /** A digest of the WAL just before `to`. It shows whether a server is on this branch or on another with the same history. */
  readonly mark?: string | null;
  /** MariaDB archive batch: the position of its last statement whose replay may give different rows on any host. Absent if it has none. */
  readonly lastStatement?: number;
  /** MariaDB archive batch: the position of its last statement that used the system time zone. Absent if it has none. */
  readonly lastTimeZoneStatement?: number;
  /** MariaDB archive batch: the last position at which a stored generated column that is not expendable may have depended on a setting. Absent if there is none. */
  readonly lastGeneratedWrite?: number;
  /** MariaDB: that column, as DATABASE.TABLE.COLUMN, or such a column in a dump. Release 0.1.0 wrote its table's quoted name. */
  readonly generatedTable?: string;
  /** MariaDB archive batch: whether the source had any stored generated column at its end. Absent in records that earlier releases wrote. */
  readonly storedTables?: string;
  /** MariaDB base backup: the columns that were expendable when it was taken, as in `BackupSpec`. Archive batch: the entries that accepted a column of the source. Absent if there were none. */
  readonly expendable?: readonly string[];
  /** MariaDB archive batch: checksums of the names of the tables whose DDL was judged by their definition after its end. Absent if there are none. */
  readonly examinedTables?: string;
  /** MariaDB: the source's system time zone, as "ABBREVIATION:CHECKSUM". Absent in records that earlier releases wrote. */
  readonly systemTimeZone?: string;
  /** MariaDB archive batch: the Unix time at which the server run of `systemTimeZone` began. Absent if the batch ends in that run. */
  readonly serverStartSecond?: number;
  /** Base backup: the snapshot with the configuration files that were outside the data directory. */
  readonly config?: string | null;
  /** A restore test that failed: its error code. `of` is then null. */
  readonly failed?: string | null;
  /** Base backup: release 0.1.0 never backed up this workload, so restore tests and data reads are on by default. */
  readonly verifiesByDefault?: true;
  /** Base backup of PostgreSQL or MariaDB: the release that took it, unless that was 0.1.0. */
  readonly writtenBy?: string;
  /** Restore: the size of everything that it read, with the log. `bytes` is only the backup's. */
  readonly restoredBytes?: number;
}

/** `BackupRecord.storedTables` if no archiver has been able to list them. */
export const UNLISTED_TABLES = "unlisted";

/** Parses a repository location in restic's notation. Returns null if it is not recognised. */
export function parseRepositoryLocation(
  text: string,
  credentialsFile: string | null,
): RepositoryLocation | null {
  const trimmed = text.trim();
  const stanza = /^pgbackrest:(\w[\w.-]*)$/.exec(trimmed)?.[1];
  if (stanza !== undefined) return { kind: "pgbackrest", address: stanza };
  const server = /^barman:(https?:\/\/[^\s/@]+(?:\/[^\s/?#]+){2,})\/?$/.exec(trimmed)?.[1];
  if (server !== undefined) return { kind: "barman", address: server, credentialsFile };
  if (trimmed.startsWith("sftp:")) {
    const address = trimmed.slice("sftp:".length);
    return /^(?:\/\/)?[^\s:/@]+(?:@[^\s:/@]+)?[:/].+$/.test(address) ? { kind: "sftp", address } : null;
  }
  if (trimmed.startsWith("s3:")) {
    const address = trimmed.slice("s3:".length);
    return /^(?:https?:\/\/)?[^\s/]+\/[^\s]+$/.test(address)
      ? { kind: "s3", address, credentialsFile }
      : null;
  }
  return trimmed === "" || /^[a-z][a-z0-9+]+:/i.test(trimmed) ? null : { kind: "folder", path: trimmed };
}

/** The inverse of `parseRepositoryLocation`. */
export const formatRepositoryLocation = (location: RepositoryLocation): string =>
  location.kind === "folder" ? location.path : `${location.kind}:${location.address}`;

/** Parses "shop: select …". Returns null if the database or the query is missing. */
export function parseValidationQuery(text: string): ValidationQuery | null {
  const colonIndex = text.indexOf(":");
  const query = { database: text.slice(0, colonIndex).trim(), text: text.slice(colonIndex + 1).trim() };
  return colonIndex > 0 && query.database !== "" && query.text !== "" ? query : null;
}

/** The accepted forms of a repository location, for help and error messages. */
export const REPOSITORY_LOCATION_FORMS =
  "/DIRECTORY, sftp:USER@HOST:/DIRECTORY, s3:https://HOST/BUCKET/PREFIX, pgbackrest:STANZA or barman:https://HOST/BUCKET/PREFIX/SERVER";

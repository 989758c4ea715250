// What backups are made of, whatever the engine and wherever they are kept.

/** Where copies are kept: away from the sites that they protect. */
export type RepositoryPlace =
  | { readonly kind: "folder"; readonly path: string }
  /** "backup@host:/path", as ssh(1) knows the host. */
  | { readonly kind: "sftp"; readonly address: string }
  /** "https://host/bucket/folder". */
  | { readonly kind: "s3"; readonly address: string; readonly credentialsFile: string | null }
  /** A stanza of pgBackRest, whose own configuration says where it is. Outlast only reads it. */
  | { readonly kind: "pgbackrest"; readonly address: string };

export interface RepositorySpec {
  readonly place: RepositoryPlace;
  /** Without it nobody reads a backup, whoever has the repository. */
  readonly passwordFile: string;
}

export type Schedule =
  | { readonly kind: "every"; readonly ms: number }
  /** As cron(8) has it. */
  | { readonly kind: "cron"; readonly pattern: string; readonly timeZone: string };

export interface BackupSpec extends RepositorySpec {
  /** The database's address, without its password. */
  readonly source: string;
  /** Of whole copies. */
  readonly schedule: Schedule;
  /** How old what has left the site may be. */
  readonly recoveryPointMs: number;
  readonly keep: BackupsKept;
  /** A restore that is tried; null: none is, by itself. */
  readonly proof: ProofSpec | null;
  /** What belongs to it: kept in the same place, and restored with it to one moment. Absent: nothing does. */
  readonly with?: readonly Companion[];
}

/** Known by its address alone. */
export interface Companion extends Pick<BackupSpec, "source" | "schedule" | "recoveryPointMs" | "proof"> {
  readonly name: string;
  /** Restored only when these are. */
  readonly after: readonly string[];
}

export interface GroupMember {
  readonly name: string;
  readonly after: readonly string[];
  readonly backup: BackupSpec;
}

/** `name`: the plan's, as its own database is called in the repository. */
export function groupOf(name: string, backup: BackupSpec): readonly GroupMember[] {
  const { with: companions = [], ...own } = backup;
  return [
    { name, after: [], backup },
    ...companions.map(({ name: theirs, after, ...changed }) => ({
      name: theirs,
      after,
      backup: { ...own, ...changed },
    })),
  ];
}

/** Each after those that it needs; null: they need each other in a circle, or one needs something that is not there. */
export function inDependencyOrder<M extends Pick<GroupMember, "name" | "after">>(
  members: readonly M[],
): readonly M[] | null {
  const left = [...members];
  const done: M[] = [];
  while (left.length > 0) {
    const next = left.findIndex(({ after }) => after.every((need) => done.some(({ name }) => name === need)));
    if (next < 0) return null;
    done.push(...left.splice(next, 1));
  }
  return done;
}

export interface ProofSpec {
  readonly everyMs: number;
  /** Asked in the restored database; each has to be answered, and not by false or 0. */
  readonly queries: readonly Query[];
}

export interface Query {
  readonly database: string;
  readonly text: string;
}

/** A backup goes when neither rule keeps it. */
export interface BackupsKept {
  readonly last: number;
  readonly days: number;
}

/** One timeline in the history of a PostgreSQL cluster. */
export interface Timeline {
  readonly timeline: number;
  /** The LSN at which it forked from the timeline before it; 0 for the first. */
  readonly from: number;
  /** Distinguishes timelines with the same number, fork point and ancestors but different WAL. Empty for the first one seen. */
  readonly tag: string;
}

/** A timeline with all its ancestors, oldest first. Together with the system identifier it identifies one WAL stream. */
export type Branch = readonly Timeline[];

/**
 * One thing that a repository holds of a workload. Positions are the engine's own (of its log), as numbers that only grow; `line` tells
 * apart what was written after a takeover from what a lost primary had at the same positions.
 */
export interface BackupRecord {
  /** `whole`: a copy that can be restored alone; `log`: what was written since; `proof`: a restore of `of` that was tried. */
  readonly kind: "whole" | "log" | "proof";
  readonly id: string;
  readonly workload: string;
  readonly engine: string;
  readonly version: string;
  /** The database's own identity: logs of another one never fit. */
  readonly cluster: string;
  readonly line: number;
  readonly from: number;
  readonly to: number;
  /** By the engine's clock: whatever was acknowledged before is in it. */
  readonly at: string;
  /**
   * Base backup: the earliest recovery target; no commit in the backup is later. Archive batch with a `branch`: the earliest time at which
   * the branch's last timeline is known to have been the primary's.
   */
  readonly since: string;
  /** Before its compression. */
  readonly bytes: number;
  readonly tookMs: number;
  /** Given by a person: "before-the-migration". */
  readonly name: string | null;
  /** Who may do everything in the database that is restored. */
  readonly admin: string | null;
  /** Of a proof: the backup that was restored. */
  readonly of: string | null;
  /** Of a proof on trial: rows of all its tables, or its keys. null or absent: nobody has counted. */
  readonly rows?: number | null;
  /** Where its bytes are. */
  readonly snapshot: string;
  /** Of a whole copy, its file there; null or absent: the one that its engine had first. */
  readonly file?: string | null;
  /** Of a copy whose `file` is "parts": where each of them is, in their order. null or absent: it is one. */
  readonly parts?: readonly string[] | null;
  /** Of a copy that has only what has changed since another one: that one, which is complete. null or absent: it is complete itself. */
  readonly on?: string | null;
  /** How much it brought itself then; `bytes` is what a restore comes to. */
  readonly brought?: number | null;
  /** Where the list of its files is, by which the next copy can have only what has changed; null or absent: there is none. */
  readonly manifest?: string | null;
  /** The branch that `to` lies on. Absent for engines without timelines, and in records that earlier releases wrote. */
  readonly branch?: Branch | null;
  /** A digest of the WAL just before `to`. It shows whether a server is on this branch or on another with the same history. */
  readonly mark?: string | null;
  /** Base backup: the snapshot with the configuration files that were outside the data directory. */
  readonly config?: string | null;
  /** A restore test that failed: its error code. `of` is then null, so that earlier releases do not count it as a success. */
  readonly failed?: string | null;
}

/** As people write it, in restic's notation; null if it is none of them. */
export function placeFrom(text: string, credentialsFile: string | null): RepositoryPlace | null {
  const given = text.trim();
  const stanza = /^pgbackrest:(\w[\w.-]*)$/.exec(given)?.[1];
  if (stanza !== undefined) return { kind: "pgbackrest", address: stanza };
  if (given.startsWith("sftp:")) {
    const address = given.slice("sftp:".length);
    return /^(?:\/\/)?[^\s:/@]+(?:@[^\s:/@]+)?[:/].+$/.test(address) ? { kind: "sftp", address } : null;
  }
  if (given.startsWith("s3:")) {
    const address = given.slice("s3:".length);
    return /^(?:https?:\/\/)?[^\s/]+\/[^\s]+$/.test(address)
      ? { kind: "s3", address, credentialsFile }
      : null;
  }
  return given === "" || /^[a-z][a-z0-9+]+:/i.test(given) ? null : { kind: "folder", path: given };
}

/** And back. */
export const placeText = (place: RepositoryPlace): string =>
  place.kind === "folder" ? place.path : `${place.kind}:${place.address}`;

/** "shop: select …"; null: it names no database. */
export function queryFrom(text: string): Query | null {
  const at = text.indexOf(":");
  const query = { database: text.slice(0, at).trim(), text: text.slice(at + 1).trim() };
  return at > 0 && query.database !== "" && query.text !== "" ? query : null;
}

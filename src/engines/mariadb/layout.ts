// Defines the layout of a member's directory.
//
//   data/               MariaDB's data directory: data, binlog, relay log, PID and socket file
//   data/outlast.json   the cluster's identity, readable while the server is stopped (data/identity.ts)
//   data/outlast.altered   exists if a replica has used a filter, another source or an unsafe setting (status/replication-overrides.ts)
//   data/outlast.inexact   lists the generated columns that have other values than in the clone's source (data/changed-columns.ts)
//   data/outlast.different   lists the ranges of rows that differ from the primary's (status/recorded-differences.ts)
//   data/outlast.uncompared   lists the generated columns that have been seen and may depend on a setting (generated-columns/seen-columns.ts)
//   data/outlast.examined   how far the site has been searched for further such columns (generated-columns/search-checkpoint.ts)
//   data.seed/          labs only: restored data, on which the cluster is bootstrapped (backup/rehearsal/lab-primary.ts)
//   outlast.cnf         user databases only: includes the user's settings (config/user-config.ts)
//   socket/             certificates and, with user databases, the socket for local administrators
//   follow.sql          sets the source at every start (config/settings.ts); outside data/, so that it is never cloned
//   rewinding           exists during a rewind, and marks the data as invalid if the rewind is interrupted
import { join } from "node:path";

export interface MariadbLayout {
  readonly datadir: string;
  readonly seedDirectory: string;
  readonly identityFile: string;
  readonly alteredMarker: string;
  readonly followScript: string;
  readonly optionFile: string;
  readonly rewindMarker: string;
}

export const mariadbLayout = (memberDirectory: string): MariadbLayout => ({
  datadir: join(memberDirectory, "data"),
  seedDirectory: join(memberDirectory, "data.seed"),
  identityFile: join(memberDirectory, "data", "outlast.json"),
  alteredMarker: join(memberDirectory, "data", "outlast.altered"),
  followScript: join(memberDirectory, "follow.sql"),
  optionFile: join(memberDirectory, "outlast.cnf"),
  rewindMarker: join(memberDirectory, "rewinding"),
});

/** The agent's account. It has all privileges, but only from the members' addresses. */
export const AGENT_ACCOUNT = "outlast";
/** The account and the database of the application. */
export const LEDGER_USER = "ledger";
export const MARIADB_LEDGER_DATABASE = "ledger";
/**
 * Each standby has two accounts, one of which is locked. It acknowledges commits through the first, and only catches up
 * through the second until it becomes synchronous. A standby that is locked out of the first can therefore replicate
 * but not acknowledge.
 */
export const replicaAccount = (name: string): string => `replica-${name}`;
export const catchUpAccount = (name: string): string => `joining-${name}`;
/** Returns null if the account does not belong to a standby. */
export function standbyOfAccount(
  account: string,
): { readonly name: string; readonly counts: boolean } | null {
  const [, kind, name] = /^(replica|joining)-(.+)$/.exec(account) ?? [];
  return kind === undefined || name === undefined ? null : { name, counts: kind === "replica" };
}

/** Fixed base names in the data directory, so that they are the same on every member. */
export const BINLOG_NAME = "binlog";
export const RELAY_LOG_NAME = "relay";

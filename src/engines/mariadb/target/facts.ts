// Identifies a server and whether it accepts writes, using only variables and status values that every account can
// read.
import type { TargetFacts } from "../../contracts/engine.ts";

export type MysqlVariables = ReadonlyMap<string, string>;

/** A product omits the variables that it does not have. */
export const SERVER_VARIABLES_SQL = `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${[
  "version",
  "version_comment",
  "read_only",
  "super_read_only",
  "innodb_read_only",
  "group_replication_group_name",
  "tidb_restricted_read_only",
  "tidb_super_read_only",
  "partial_revokes",
  "wsrep_on",
  "innodb_flush_log_at_trx_commit",
  "log_bin",
  "sync_binlog",
  "rpl_semi_sync_master_enabled",
  "rpl_semi_sync_master_timeout",
  "rpl_semi_sync_source_enabled",
  "rpl_semi_sync_source_timeout",
]
  .map((name) => `'${name}'`)
  .join(", ")})`;

/** Queried only on Galera nodes. */
export const GALERA_STATUS_SQL =
  "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_ready', 'wsrep_cluster_status', 'wsrep_local_state_comment')";

/** These turn OFF when a wait times out, while the variables that enable semi-synchronous replication stay ON. */
const SEMI_SYNC_STATUS = ["Rpl_semi_sync_master_status", "Rpl_semi_sync_source_status"];

export const REPLICATION_STATUS_SQL = `SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_connected', '${SEMI_SYNC_STATUS.join("', '")}')`;

/** Rows of SHOW VARIABLES and SHOW STATUS. */
export const parseVariableRows = (rows: readonly Readonly<Record<string, unknown>>[]): MysqlVariables =>
  new Map(rows.map((row) => Object.values(row).map(String) as [string, string]));

/** Since 12.0, MariaDB has further values besides ON, which also specify what is locked. */
const isOn = (value: string | undefined): boolean => value !== undefined && !/^(?:0|OFF|)$/i.test(value);

/** Returns null if the server accepts writes. */
export function mysqlReadOnlyReason(variables: MysqlVariables, galera: MysqlVariables): string | null {
  const on = (name: string) => isOn(variables.get(name));
  if (on("wsrep_on") && galera.get("wsrep_ready") === "OFF") {
    const state = galera.get("wsrep_local_state_comment") ?? "unknown";
    return galera.get("wsrep_cluster_status") === "Primary"
      ? `the Galera node is not ready (${state})`
      : "the Galera node has no quorum: it is not in the primary component";
  }
  if (on("innodb_read_only"))
    return "the server is a reader instance or is configured read-only (innodb_read_only)";
  const group = variables.get("group_replication_group_name") ?? "";
  if (on("super_read_only") && group !== "")
    return "the server is a Group Replication secondary or has lost contact with its group (super_read_only)";
  const readOnlyVariable = [
    "super_read_only",
    "read_only",
    "tidb_super_read_only",
    "tidb_restricted_read_only",
  ].find(on);
  return readOnlyVariable === undefined
    ? null
    : `the server is a replica or is configured read-only (${readOnlyVariable})`;
}

/** Whether the server is a member of a Galera cluster, but keeps its own writes to itself. */
export const isDetachedGaleraNode = (variables: MysqlVariables, status: MysqlVariables): boolean =>
  variables.get("wsrep_on") === "OFF" && isOn(status.get("wsrep_connected"));

/** Whether a commit currently waits for no other server. `status` is the result of REPLICATION_STATUS_SQL. */
export const mysqlCommitsAlone = (variables: MysqlVariables, status: MysqlVariables): boolean =>
  !/TiDB/i.test(variables.get("version") ?? "") &&
  (variables.get("group_replication_group_name") ?? "") === "" &&
  !["wsrep_connected", ...SEMI_SYNC_STATUS].some((name) => isOn(status.get(name)));

function replicationWait(variables: MysqlVariables): string {
  if (isOn(variables.get("wsrep_on")))
    return "Galera: a commit is replicated to the nodes of the primary component";
  if ((variables.get("group_replication_group_name") ?? "") !== "")
    return "Group Replication: a commit waits for a majority of the group";
  const prefix = ["rpl_semi_sync_source", "rpl_semi_sync_master"].find((name) =>
    isOn(variables.get(`${name}_enabled`)),
  );
  return prefix === undefined
    ? "a commit waits for no replica"
    : `semi-synchronous replication: a commit waits for a replica, and falls back to asynchronous after ${variables.get(`${prefix}_timeout`)} ms`;
}

/** Describes what a commit waits for. */
export function mysqlDurability(variables: MysqlVariables): string {
  if (/TiDB/i.test(variables.get("version") ?? ""))
    return "Raft: a commit waits for a majority of the replicas";
  const flush = variables.get("innodb_flush_log_at_trx_commit");
  if (flush === undefined) return "unknown: the server does not report innodb_flush_log_at_trx_commit";
  // MariaDB's value 3 flushes at both prepare and commit.
  const redo = `the redo log is ${flush === "1" || flush === "3" ? "" : "not "}flushed at commit`;
  const binlog = isOn(variables.get("log_bin")) ? `, sync_binlog=${variables.get("sync_binlog")}` : "";
  return `${replicationWait(variables)}; ${redo} (innodb_flush_log_at_trx_commit=${flush}${binlog})`;
}

/** "10.11.19-MariaDB-0+deb12u1" → "MariaDB 10.11.19" */
export function mysqlProductOf(variables: MysqlVariables): TargetFacts["product"] {
  const version = variables.get("version") ?? "(unknown version)";
  const versionText = `${version} ${variables.get("version_comment") ?? ""}`;
  const versionNumber = /^[\d.]+/.exec(version)?.[0] ?? version;
  const [, name, productVersion] = /(TiDB|Vitess)(?:-v?([\d.]+))?/i.exec(versionText) ?? [];
  if (name !== undefined) return `${name} ${productVersion ?? `(as MySQL ${versionNumber})`}`;
  return `${/MariaDB|Percona/i.exec(versionText)?.[0] ?? "MySQL"} ${versionNumber}`;
}

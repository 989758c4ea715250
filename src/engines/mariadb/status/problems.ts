// Derives the problems that a MariaDB member's status shows, each with its remedy. Pure.
import {
  failing,
  impairmentProblem,
  type Problem,
  unpromotableProblem,
  warning,
} from "../../../core/problem.ts";
import { binlogResetProblem } from "../../shared/binlog-reset.ts";
import { serverIdOf } from "../config/server-id.ts";
import { standbyOfAccount } from "../layout.ts";
import { type Gtid, type GtidTimeline, gtidSequenceOf, gtidText, parseGtids } from "../replication/gtid.ts";
import { type MemberPositions, ownWritesOf, neverAppliedGtidsOf } from "./replica-position.ts";
import type { ReplicationOverrides } from "./replication-overrides.ts";

/** The part of a member's status (member.ts) that shows problems. */
interface ReplicationStatus {
  readonly applied: string;
  readonly semiSync: boolean;
  readonly status: { readonly Rpl_semi_sync_master_clients: number };
  readonly threads: readonly { readonly account: string; readonly command: string }[] | null;
  readonly slave: {
    readonly Slave_IO_Running: string;
    readonly Slave_SQL_Running: string;
    readonly Gtid_IO_Pos: string;
    readonly Last_SQL_Errno: number;
  } | null;
}

/** Whether the applier of a standby is stopped although it has work, or will get some. */
export const isApplierStopped = ({ slave, applied }: ReplicationStatus): boolean =>
  slave !== null &&
  slave.Slave_SQL_Running !== "Yes" &&
  (slave.Slave_IO_Running === "Yes" || gtidSequenceOf(slave.Gtid_IO_Pos) > gtidSequenceOf(applied));

/** The relay log may have the only copy of acknowledged writes. */
export const applierStartAdvice = ({ slave }: Pick<ReplicationStatus, "slave">): string =>
  slave?.Slave_IO_Running === "No"
    ? "run START SLAVE on this replica, but only while the primary is running, because that discards the relay log (without a primary, repair another replica or restore the primary's site first)"
    : "run START SLAVE SQL_THREAD on this replica, without STOP SLAVE or a restart, which lose the relay log";

/** An applier that has failed is reported as the observation's `replicationError` instead. */
export function applierProblems(status: ReplicationStatus): Problem[] {
  if (!isApplierStopped(status) || status.slave?.Last_SQL_Errno !== 0) return [];
  const remedy = applierStartAdvice(status);
  return [unpromotableProblem("REPLICATION_STOPPED", "the replica's SQL thread is stopped", remedy)];
}

/** Whether both threads were stopped without an error or a backlog, as by STOP SLAVE. Such a standby never counts as settled. */
export const isReplicationSwitchedOff = (status: ReplicationStatus): boolean =>
  status.slave?.Slave_SQL_Running === "No" &&
  status.slave.Last_SQL_Errno === 0 &&
  status.slave.Gtid_IO_Pos !== "" &&
  status.slave.Slave_IO_Running === "No" &&
  !isApplierStopped(status);

export const REPLICATION_SWITCHED_OFF = failing(
  "REPLICATION_STOPPED",
  "both replication threads are stopped, so this replica receives nothing and a failover cannot use it",
  "run START SLAVE on this replica, even if the primary is down",
);

/**
 * MariaDB accepts an acknowledgement from any semi-synchronous binlog client, and reports only their number. Besides a
 * user's own replica, that can be a standby that is still catching up, on which a user has enabled acknowledgements.
 */
export function foreignReplicaProblems(status: ReplicationStatus, sites: readonly string[]): Problem[] {
  const streams = (status.threads ?? []).filter(({ command }) => command === "Binlog Dump");
  const siteOf = (account: string) => sites.find((site) => site === standbyOfAccount(account)?.name);
  const uncounted = streams.filter(
    ({ account }) => siteOf(account) === undefined || standbyOfAccount(account)?.counts !== true,
  );
  if (
    !status.semiSync ||
    uncounted.length === 0 ||
    status.status.Rpl_semi_sync_master_clients <= streams.length - uncounted.length
  )
    return [];
  const suspects = uncounted.map(({ account }) =>
    siteOf(account) === undefined
      ? `a semi-synchronous replica that Outlast does not manage (account ${account})`
      : `the replica ${siteOf(account)}, which is not a synchronous standby,`,
  );
  return [
    failing(
      "ACKNOWLEDGEMENT_FOREIGN",
      `${[...new Set(suspects)].join(" or ")} acknowledges commits, so a failover may lose them and needs --allow-data-loss`,
      "on that replica, set rpl_semi_sync_slave_enabled = OFF, then run STOP SLAVE IO_THREAD and START SLAVE IO_THREAD",
    ),
  ];
}

interface ReplicaStatus extends MemberPositions {
  readonly slave: { readonly Master_Host: string; readonly Last_IO_Error: string } | null;
  readonly overrides?: ReplicationOverrides;
}

/** The primary's reply to a position that is not part of its history. A purged binlog has another message. */
const POSITION_REJECTED = /requested to start from GTID (\d+-\d+-\d+), which is not in the master's binlog/;
const POSITION_SKIPPED = /binlog on the master is missing the GTID/;

/** Reports a replica whose data or position is not a prefix of the primary's. */
export function divergenceProblems(status: ReplicaStatus, site: string): Problem[] {
  const list = (gtids: readonly Gtid[]) => gtids.map(gtidText).join(", ");
  const reinitialise = `run 'outlast reinitialise ${site} --reason TEXT'`;
  const problem = (cause: string, remedy: string) => [unpromotableProblem("REPLICA_DIVERGED", cause, remedy)];
  const alteredBy = status.overrides?.alteredBy ?? null;
  if (alteredBy !== null)
    return problem(
      `${site} has replicated with ${alteredBy}, so its data may differ from the primary's`,
      `${reinitialise}, which also removes that setting`,
    );
  const ownWrites = list(ownWritesOf(status));
  if (ownWrites !== "")
    return problem(
      `${site} is a replica, but has transactions of its own that the primary lacks (up to GTID ${ownWrites})`,
      `${reinitialise}, which sets the old data aside, and write only to the primary`,
    );
  if (POSITION_SKIPPED.test(status.slave?.Last_IO_Error ?? ""))
    return problem(
      `the primary's binlog skips the position of ${site}, as happens after RESET MASTER on the primary`,
      `${reinitialise}; to free disk space, use PURGE BINARY LOGS instead`,
    );
  const rejected = POSITION_REJECTED.exec(status.slave?.Last_IO_Error ?? "")?.[1];
  const isFromSource = (gtid: Gtid) =>
    gtidText(gtid) === rejected && gtid.server === serverIdOf(status.slave?.Master_Host ?? "");
  // The replica's binlog shows that it has applied the transaction, so its position was not set by hand. If the
  // primary's disk was rolled back, the replicas have the only copies of its last commits, so they must stay promotable. After
  // RESET MASTER, the primary's published positions keep them from counting (docs/adr/0067).
  if (parseGtids(status.logged ?? "").some(isFromSource))
    return [
      impairmentProblem(
        "REPLICA_DIVERGED",
        `the primary's binlog has lost GTID ${rejected}, which ${site} received from that server, as happens after RESET MASTER on the primary or a rollback of its disk`,
        `after a rollback, let the failover finish, because ${site} may have the only copy of those commits; otherwise let the agent reseed ${site}, or ${reinitialise}; to free disk space, use PURGE BINARY LOGS instead`,
      ),
    ];
  const unknownGtids = list(neverAppliedGtidsOf(status)) || rejected;
  if (unknownGtids === undefined) return [];
  return problem(
    `the GTID position of ${site} contains ${unknownGtids}, which is not in the primary's history`,
    `${reinitialise}, and do not set gtid_slave_pos`,
  );
}

interface PrimaryPositions {
  readonly written: string;
  readonly timelines: readonly GtidTimeline[];
  readonly earlierPosition?: number;
}

/** Returns the position from which a primary's GTIDs have gone back, for as long as they are below it. */
export function binlogResetFrom({
  written,
  timelines,
  earlierPosition = 0,
}: PrimaryPositions): number | null {
  const highest = Math.max(timelines.at(-1)?.began ?? 0, earlierPosition);
  return gtidSequenceOf(written) < highest ? highest : null;
}

export function binlogResetProblems(positions: PrimaryPositions): Problem[] {
  const resetFrom = binlogResetFrom(positions);
  return resetFrom === null ? [] : [binlogResetProblem(resetFrom)];
}

/** Outlast neither moves a named connection to the next primary nor restarts it. */
export const namedConnectionProblems = ({ overrides }: ReplicaStatus): Problem[] =>
  (overrides?.namedConnections ?? []).map((name) =>
    warning(
      "REPLICATION_SOURCE_FOREIGN",
      `the replication connection '${name}' is not managed by Outlast, and no other site continues it after a failover or switchover`,
      `run STOP SLAVE '${name}' and RESET SLAVE '${name}' ALL, or recreate the connection on each new primary`,
    ),
  );

/** A replica repeats a logged statement, with another result if that is not deterministic. */
export const binlogFormatProblems = ({
  binlogFormat = "ROW",
}: {
  readonly binlogFormat?: string | undefined;
}): Problem[] =>
  binlogFormat === "ROW"
    ? []
    : [
        failing(
          "BINLOG_FORMAT_UNSAFE",
          `binlog_format has been changed to ${binlogFormat}, so the replicas' data may come to differ from this site's`,
          "run SET GLOBAL binlog_format = ROW, and reconnect the sessions that were opened since the change",
        ),
      ];

/** A conversion happens only if a column's definition already differs, so the setting alone does not call for a reseed. */
export const typeConversionProblems = ({
  typeConversions = "",
}: {
  readonly typeConversions?: string | undefined;
}): Problem[] =>
  typeConversions.split(",").includes("ALL_LOSSY")
    ? [
        failing(
          "REPLICATION_SETTING_UNSAFE",
          "slave_type_conversions includes ALL_LOSSY, so this replica truncates values instead of stopping if a column's type differs from the primary's",
          "run SET GLOBAL slave_type_conversions = '' on this replica",
        ),
      ]
    : [];

/** A replica that does not sync its logs acknowledges commits that are not on its disk. */
export const durabilityProblems = ({ durable }: { readonly durable: boolean }): Problem[] =>
  durable
    ? []
    : [
        failing(
          "REPLICATION_SETTING_UNSAFE",
          "sync_relay_log, sync_binlog or innodb_flush_log_at_trx_commit is not 1, so this replica can lose commits that it has acknowledged or applied",
          "run SET GLOBAL sync_relay_log = 1, sync_binlog = 1, innodb_flush_log_at_trx_commit = 1 on this replica",
        ),
      ];

/** The primary only counts its acknowledging replicas, so a standby that has stopped acknowledging would hide one that has begun to. */
export const acknowledgementProblems = ({
  acknowledges,
  slave,
}: {
  readonly acknowledges?: boolean | undefined;
  readonly slave: { readonly Master_User?: string | undefined; readonly Slave_IO_Running: string } | null;
}): Problem[] =>
  acknowledges === false &&
  slave?.Slave_IO_Running === "Yes" &&
  standbyOfAccount(slave.Master_User ?? "")?.counts === true
    ? [
        failing(
          "ACKNOWLEDGEMENT_FOREIGN",
          "this replica is connected as a synchronous standby, but rpl_semi_sync_slave_enabled is OFF, so it acknowledges no commit",
          "on this replica, set rpl_semi_sync_slave_enabled = ON, then run STOP SLAVE IO_THREAD and START SLAVE IO_THREAD",
        ),
      ]
    : [];

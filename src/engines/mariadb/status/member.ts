// Observes a running MariaDB member, whether or not Outlast manages it. The queries are served from memory, so they
// also work on a standby that has lost its source and on a primary whose commits are all waiting.
import * as z from "zod";
import type { Reading } from "../../../core/outcome.ts";
import type { SyncStandbyConfig, MemberSpec, MemberObservation } from "../../contracts/engine.ts";
import type { MariadbPool, MariadbRow } from "../connection/pool.ts";
import { gtidAncestors, gtidSequenceOf } from "../replication/gtid.ts";
import { standbyOfAccount } from "../layout.ts";
import {
  applierProblems,
  applierStartAdvice,
  binlogFormatProblems,
  binlogResetProblems,
  divergenceProblems,
  durabilityProblems,
  foreignReplicaProblems,
  namedConnectionProblems,
  typeConversionProblems,
  acknowledgementProblems,
} from "./problems.ts";
import {
  gtidPositionSchema,
  hasDiverged,
  ownWritesWithForeignIdOf,
  type MemberPositions,
  POSITION_FIELDS_SQL,
  positionsSchema,
  replicatedPositionOf,
  writtenPositionOf,
} from "./replica-position.ts";
import {
  APPLIER_SETTINGS_SQL,
  type ReplicationOverrides,
  replicationOverridesOf,
} from "./replication-overrides.ts";
import type { BinlogStream, StandbyPositions } from "./standby-progress.ts";

/** A shorter semi-synchronous timeout counts as an automatic fallback to asynchronous replication. */
const TIMEOUT_MIN_MS = 365 * 24 * 3_600_000;
/** How the state of a session begins while its commit waits for a standby. */
export const WAITING_FOR_ACK = "Waiting for semi-sync ACK";
const OBSERVE = `SELECT JSON_OBJECT(
  'system', (SELECT \`system\` FROM outlast.cluster),
  'timelines', (SELECT JSON_ARRAYAGG(JSON_OBJECT('timeline', timeline, 'began', began, 'server', server) ORDER BY timeline)
    FROM outlast.timelines),
  'epochs', (SELECT JSON_ARRAYAGG(JSON_OBJECT('epoch', epoch, 'timeline', timeline, 'begins', begins, 'serves', serves) ORDER BY epoch)
    FROM outlast.epochs),
  'readOnly', @@global.read_only = 1,
  'draining', @@global.read_only = 1 AND @@global.rpl_semi_sync_slave_enabled = 0,
  ${POSITION_FIELDS_SQL},
  'semiSync', @@global.rpl_semi_sync_master_enabled = 1,
  'timeoutMs', @@global.rpl_semi_sync_master_timeout,
  'waitPoint', @@global.rpl_semi_sync_master_wait_point,
  'waitNoSlave', @@global.rpl_semi_sync_master_wait_no_slave = 1,
  'durable', @@global.sync_binlog = 1 AND @@global.innodb_flush_log_at_trx_commit = 1 AND @@global.sync_relay_log = 1,
  'logError', COALESCE(@@global.log_error, ''),
  'binlogFormat', @@global.binlog_format,
  'typeConversions', @@global.slave_type_conversions,
  'acknowledges', @@global.rpl_semi_sync_slave_enabled = 1,
  'applierSettings', ${APPLIER_SETTINGS_SQL},
  'statementTimeS', @@global.max_statement_time,
  'accounts', (SELECT JSON_ARRAYAGG(JSON_OBJECT('account', User, 'locked',
      COALESCE(JSON_VALUE(Priv, '$.account_locked'), 0) IN ('1', 'true')) ORDER BY User)
    FROM mysql.global_priv WHERE User LIKE 'replica-%' OR User LIKE 'joining-%'),
  'threads', (SELECT JSON_ARRAYAGG(JSON_OBJECT('id', ID, 'account', USER, 'command', COMMAND, 'state', STATE,
      'isAltering', COMMAND = 'Slave_worker' AND COALESCE(INFO, '') LIKE '%alter%') ORDER BY ID)
    FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Binlog Dump', 'Slave_worker') OR STATE LIKE '${WAITING_FOR_ACK}%')
) AS seen`;
/** A separate query, because it takes five times as long as part of OBSERVE. */
const STATUS = "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_master_%'";
/**
 * Queried last. Otherwise a standby under steady writes would always seem to have received more than it has applied.
 */
const APPLIED =
  "SELECT @@global.gtid_slave_pos AS position, @@global.rpl_semi_sync_slave_enabled AS acknowledges";

const flagSchema = z
  .union([z.boolean(), z.literal(0), z.literal(1)])
  .transform((value) => value === true || value === 1);

const serverRowSchema = positionsSchema.extend({
  system: z.string(),
  timelines: z.array(z.object({ timeline: z.number(), began: z.number(), server: z.number() })).min(1),
  epochs: z
    .array(z.object({ epoch: z.number(), timeline: z.number(), begins: z.number(), serves: z.number() }))
    .nullable(),
  readOnly: flagSchema,
  /** On a member without a source, marks a primary that rejects writes before a switchover (src/engines/mariadb/replication/drain.ts). */
  draining: flagSchema.optional(),
  semiSync: flagSchema,
  timeoutMs: z.number(),
  waitPoint: z.string(),
  waitNoSlave: flagSchema,
  durable: flagSchema,
  statementTimeS: z.number(),
  logError: z.string().optional(),
  binlogFormat: z.string().optional(),
  typeConversions: z.string().optional(),
  acknowledges: flagSchema.optional(),
  applierSettings: z.record(z.string(), z.string()).optional(),
  accounts: z.array(z.object({ account: z.string(), locked: flagSchema })).nullable(),
  threads: z
    .array(
      z.object({
        id: z.number(),
        account: z.string(),
        command: z.string(),
        state: z.string().nullable(),
        isAltering: flagSchema.optional(),
      }),
    )
    .nullable(),
});

const semiSyncCountersSchema = z.object({
  Rpl_semi_sync_master_status: z.string(),
  Rpl_semi_sync_master_clients: z.coerce.number(),
  Rpl_semi_sync_master_no_tx: z.coerce.number(),
  Rpl_semi_sync_master_no_times: z.coerce.number(),
  Rpl_semi_sync_master_yes_tx: z.coerce.number(),
});

/** The status of the default replication connection. It has no row if no source is configured. */
const replicaStatusSchema = z.object({
  Master_Host: z.string(),
  Master_User: z.string().optional(),
  Slave_IO_Running: z.string(),
  Slave_SQL_Running: z.string(),
  /** Empty after a change of source, until the new source has begun to send its binlog. */
  Master_Log_File: z.string(),
  Slave_SQL_Running_State: z.string().nullable(),
  Gtid_IO_Pos: gtidPositionSchema,
  Last_IO_Errno: z.coerce.number(),
  Last_IO_Error: z.string(),
  Last_SQL_Errno: z.coerce.number(),
  Last_SQL_Error: z.string(),
});

export type MariadbStatus = z.infer<typeof serverRowSchema> &
  Pick<MemberPositions, "ownWritesWithForeignId"> & {
    readonly status: z.infer<typeof semiSyncCountersSchema>;
    readonly slave: z.infer<typeof replicaStatusSchema> | null;
    readonly overrides?: ReplicationOverrides;
    /** The highest position that this primary had in its timeline before the status was requested. */
    readonly earlierPosition?: number;
    /** Like `applied`, but read after the received position. */
    readonly appliedSince?: string | undefined;
  };

/** Matches the error numbers for "no such table" and "no such database". */
export const isMissingObjectError = (reason: string): boolean => /\((?:1146|1049)\)$/.test(reason);

/** Returns the member's raw status. */
export async function queryMariadbStatus(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Reading<MariadbStatus>> {
  const status = await queryStatusOnce(connections, signal);
  // A standby that connects between the first two queries is counted but not listed, as if another replica acknowledged.
  const hasUnlistedClient =
    status.kind === "known" &&
    status.value.status.Rpl_semi_sync_master_clients >
      binlogStreamsOf(status.value).filter(({ acknowledges }) => acknowledges).length;
  return hasUnlistedClient ? await queryStatusOnce(connections, signal) : status;
}

async function queryStatusOnce(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Reading<MariadbStatus>> {
  const results: (readonly MariadbRow[])[] = [];
  // Run the queries in sequence, so that a position from a later one is never older than one from an earlier one.
  for (const text of [OBSERVE, STATUS, "SHOW ALL SLAVES STATUS", APPLIED]) {
    const result = await connections.query({ text, readOnly: true }, signal);
    if (result.kind !== "done") return { kind: "unknown", reason: result.failure.what, sinceMs: 0 };
    results.push(result.value);
  }
  const [serverRows = [], counters = [], replicaRows = [], appliedRows = []] = results;
  const parsed = serverRowSchema
    .extend({
      status: semiSyncCountersSchema,
      slave: replicaStatusSchema.nullable(),
      appliedSince: gtidPositionSchema,
    })
    .safeParse({
      ...(JSON.parse(String(serverRows[0]?.["seen"])) as object),
      status: Object.fromEntries(counters.map((row) => [row["Variable_name"], row["Value"]])),
      slave: replicaRows.find((row) => row["Connection_name"] === "") ?? null,
      appliedSince: appliedRows[0]?.["position"],
    });
  if (parsed.success) {
    const written = writtenPositionOf(parsed.data);
    const overrides = replicationOverridesOf(replicaRows, parsed.data.applierSettings);
    // The agent changes this setting together with the account, so it counts as off only if it was before and after that was read.
    const acknowledges = parsed.data.acknowledges !== false || Number(appliedRows[0]?.["acknowledges"]) !== 0;
    const received = `${parsed.data.slave?.Gtid_IO_Pos ?? ""},${parsed.data.appliedSince}`;
    const ownWritesWithForeignId = ownWritesWithForeignIdOf(
      parsed.data,
      received,
      parsed.data.timelines.map(({ server }) => server),
    );
    return {
      kind: "known",
      value: { ...parsed.data, written, acknowledges, ownWritesWithForeignId, overrides },
      atMs: 0,
    };
  }
  const fields = parsed.error.issues.map(({ path }) => path.join(".")).join(", ");
  const reason = `the server reports a status that Outlast cannot interpret (${fields}): check its GTID positions and the database 'outlast', or reinitialise this site`;
  return { kind: "unknown", reason, sinceMs: 0 };
}

/** Lists the standbys that stream from this member. If a standby has several streams, the latest is used. */
export const binlogStreamsOf = (status: Pick<MariadbStatus, "threads">): readonly BinlogStream[] => {
  const streams = new Map<string, BinlogStream>();
  for (const { id, account, command } of status.threads ?? []) {
    const { name, counts: acknowledges } = standbyOfAccount(account) ?? { name: account, counts: false };
    if (command === "Binlog Dump") streams.set(name, { name, id, acknowledges });
  }
  return [...streams.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
};

/** Rpl_semi_sync_master_wait_sessions would not do: if FLUSH GLOBAL STATUS resets it during a wait, it underflows. */
export const hasWaitingCommits = ({ threads }: Pick<MariadbStatus, "threads">): boolean =>
  threads?.some(({ state }) => state?.startsWith(WAITING_FOR_ACK)) === true;

/** Whether `source` has rejected the standby's login with `account`. */
export const isReplicaLoginDenied = (
  { slave }: Pick<MariadbStatus, "slave">,
  account: string,
  source: string,
): boolean =>
  slave !== null &&
  slave.Slave_IO_Running !== "Yes" &&
  ACCESS_DENIED.has(slave.Last_IO_Errno) &&
  slave.Last_IO_Error.includes(`'${account}@${source}:`);
/** Unknown account or wrong password; locked account. */
const ACCESS_DENIED: ReadonlySet<number> = new Set([1045, 4151]);

/**
 * Whether the parallel workers have applied everything that was dispatched to them, given that every received GTID is
 * applied. An ALTER that still runs then is the first phase of binlog_alter_two_phase. It waits without limit for the
 * primary's decision (wait_for_master in sql_table.cc), and STOP SLAVE rolls it back.
 */
const workersIdle = (status: Pick<MariadbStatus, "threads">): boolean =>
  (status.threads ?? []).every(
    ({ command, state, isAltering }) =>
      command !== "Slave_worker" || isAltering === true || state?.startsWith("Waiting for work") === true,
  );

/** Returns the standbys that a commit waits for, or null if the semi-synchronous settings are not Outlast's. */
export function semiSyncStandbysOf(status: MariadbStatus): SyncStandbyConfig | null {
  if (!status.semiSync) return { count: 0, members: [] };
  const isManaged =
    status.waitPoint === "AFTER_SYNC" && status.waitNoSlave && status.timeoutMs >= TIMEOUT_MIN_MS;
  if (!isManaged || status.status.Rpl_semi_sync_master_status !== "ON") return null;
  const members = (status.accounts ?? []).flatMap(({ account, locked }) => {
    const standby = standbyOfAccount(account);
    // Locking an account does not end its stream, which goes on acknowledging.
    const isStreaming =
      status.threads?.some((thread) => thread.account === account && thread.command === "Binlog Dump") ===
      true;
    return standby?.counts === true && (!locked || isStreaming) ? [standby.name] : [];
  });
  return { count: 1, members };
}

/** A member is a standby if it is read-only (unless it is draining) or has a replication source. */
export const isMariadbStandby = (status: MariadbStatus): boolean =>
  (status.readOnly && status.draining !== true) || status.slave !== null;

/** The position that a standby reaches by applying all it has received. A restart discards unapplied events. */
export const receivedPositionOf = (status: MariadbStatus): number =>
  replicatedPositionOf(status, status.slave?.Gtid_IO_Pos ?? "");

/**
 * Whether a standby has applied everything that it received since it started. Events that were unapplied before the
 * start do not count, because they are fetched again.
 */
export function hasAppliedAll(status: MariadbStatus): boolean {
  if (status.slave === null) return true;
  if (status.slave.Slave_SQL_Running !== "Yes") return status.slave.Gtid_IO_Pos === "";
  return (
    gtidSequenceOf(status.slave.Gtid_IO_Pos) <= gtidSequenceOf(status.applied) &&
    status.slave.Slave_SQL_Running_State?.startsWith("Slave has read all relay log") === true &&
    workersIdle(status)
  );
}

/** Converts MariaDB's status to a MemberObservation. Pure. */
export function mariadbObservation(
  status: MariadbStatus,
  member: Pick<
    MemberSpec,
    "name" | "members" | "hasUserDatabases" | "continuesWithoutStandby" | "unsafeNoFsync" | "isAsynchronous"
  >,
  progress: ReadonlyMap<string, StandbyPositions>,
): MemberObservation {
  const inRecovery = isMariadbStandby(status);
  const acknowledgement = semiSyncStandbysOf(status);
  const sourceHost = status.slave?.Slave_IO_Running === "Yes" ? status.slave.Master_Host : null;
  const replayed = replicatedPositionOf(status, status.appliedSince ?? "");
  const streams = binlogStreamsOf(status);
  const areAllSemiSync =
    status.status.Rpl_semi_sync_master_clients >= streams.filter(({ acknowledges }) => acknowledges).length;
  const standbys = streams.map(({ name, acknowledges }) => {
    const positions = progress.get(name);
    return {
      name,
      state: positions?.inContact === false ? ("startup" as const) : ("streaming" as const),
      synchronous: acknowledges && areAllSemiSync && acknowledgement?.members.includes(name) === true,
      flushed: positions?.flushed ?? 0,
      replayed: positions?.replayed ?? 0,
    };
  });
  const synchronousCount = standbys.filter(
    ({ state, synchronous }) => synchronous && state === "streaming",
  ).length;
  /** With either problem, the standbys' positions do not show which commits they have. */
  const primaryProblems = [
    ...foreignReplicaProblems(
      status,
      member.members.map(({ name }) => name),
    ),
    ...binlogResetProblems(status),
  ];
  // Users cancel commits, and going on without a standby releases those that wait.
  const expectsReleasedCommits = member.hasUserDatabases === true || member.continuesWithoutStandby === true;
  const skipsFlushes = member.isAsynchronous === true && member.unsafeNoFsync !== true && !status.durable;
  const leader = inRecovery
    ? sourceHost === null
      ? null
      : (member.members.find(({ address }) => address === sourceHost)?.name ?? sourceHost)
    : member.name;
  return {
    role: inRecovery ? "follower" : "leader",
    term: status.epochs?.at(-1)?.epoch ?? 0,
    position: replayed,
    leader,
    quorum: inRecovery
      ? sourceHost !== null
      : acknowledgement !== null && synchronousCount >= acknowledgement.count,
    alarms: alarmsOf(status, expectsReleasedCommits),
    problems: [
      ...(inRecovery
        ? [
            ...applierProblems(status),
            ...divergenceProblems(status, member.name),
            ...typeConversionProblems(status),
            ...(member.unsafeNoFsync === true ? [] : durabilityProblems(status)),
            ...acknowledgementProblems(status),
          ]
        : primaryProblems),
      ...namedConnectionProblems(status),
      ...binlogFormatProblems(status),
    ],
    ...(!inRecovery && skipsFlushes && { hasUnflushedCommits: true }),
    ...replicationErrorOf(status),
    replication: {
      system: status.system,
      timeline: status.timelines.at(-1)?.timeline ?? 0,
      ancestors: gtidAncestors(status.timelines),
      epochs: status.epochs ?? [],
      inRecovery,
      // A streaming standby always has something to apply, and reports its received position.
      replaying: inRecovery && sourceHost === null && !hasAppliedAll(status),
      flushed: inRecovery ? Math.max(receivedPositionOf(status), replayed) : replayed,
      replayed,
      source: sourceHost,
      acknowledgement,
      standbys,
      ...(inRecovery && hasDiverged(status) ? { diverged: true } : {}),
      ...(inRecovery || !expectsReleasedCommits
        ? {}
        : {
            bypass: {
              count: status.status.Rpl_semi_sync_master_no_tx,
              isOngoing: primaryProblems.length > 0,
              suspensions: status.status.Rpl_semi_sync_master_no_times,
            },
          }),
    },
  };
}

function replicationErrorOf({ slave: replica }: MariadbStatus): Pick<MemberObservation, "replicationError"> {
  if (replica === null) return {};
  if (replica.Last_SQL_Errno !== 0) {
    const message = `error ${replica.Last_SQL_Errno}: ${replica.Last_SQL_Error}`;
    const resumeAdvice = applierStartAdvice({ slave: replica });
    return { replicationError: { message, isPermanent: true, stopsReplay: true, resumeAdvice } };
  }
  if (replica.Last_IO_Errno === 0 || replica.Slave_IO_Running === "Yes") return {};
  const message = `error ${replica.Last_IO_Errno}: ${replica.Last_IO_Error}`;
  return { replicationError: { message, isPermanent: replica.Last_IO_Errno === BINLOG_UNREADABLE } };
}

/** The source cannot send its binlog from the requested position, for example because it has purged it. */
const BINLOG_UNREADABLE = 1236;

/** An alarm takes the site out of service, so released commits are only counted if they are expected. */
function alarmsOf(status: MariadbStatus, expectsReleasedCommits: boolean): readonly string[] {
  const { slave: replica } = status;
  const unacknowledged = status.status.Rpl_semi_sync_master_no_tx;
  return [
    ...(semiSyncStandbysOf(status) === null ? ["ACKNOWLEDGEMENT_FOREIGN semi-synchronous settings"] : []),
    ...(!expectsReleasedCommits && !isMariadbStandby(status) && status.semiSync && unacknowledged > 0
      ? [`COMMITTED_UNACKNOWLEDGED ${unacknowledged}`]
      : []),
    ...(status.durable ? [] : ["NOT_DURABLE sync_binlog, innodb_flush_log_at_trx_commit or sync_relay_log"]),
    ...(status.statementTimeS > 0 ? ["SYNCHRONOUS_WAIT_BOUNDED max_statement_time"] : []),
    ...(!status.readOnly && replica !== null ? ["STANDBY_WRITABLE read_only"] : []),
    ...(replica !== null && replica.Last_SQL_Errno !== 0
      ? [`REPLICATION_STOPPED ${replica.Last_SQL_Errno} ${replica.Last_SQL_Error}`]
      : []),
    ...(replica !== null && replica.Last_IO_Errno === BINLOG_UNREADABLE
      ? [`REPLICATION_STOPPED ${replica.Last_IO_Errno} ${replica.Last_IO_Error}`]
      : []),
  ];
}

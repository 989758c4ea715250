// Observes a running PostgreSQL member, whether or not Outlast manages it. Its one query is served from memory, so it
// also works on a standby that has lost its source and on a primary whose commits are all waiting.
import * as z from "zod";
import { keepsFormerUpstream } from "../adoption/record.ts";
import { done, type Outcome, type Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type {
  ObservedMember,
  MemberSpec,
  MemberObservation,
  CollationMismatch,
} from "../../contracts/engine.ts";
import { type PostgresqlAgentPool, startAgentRolePool } from "../connection/agent-pool.ts";
import { serverErrorOf } from "../connection/errors.ts";
import { isStorageDamage } from "../connection/storage-errors.ts";
import { postgresqlLiteral } from "../literal.ts";
import { WAL_PAGE_BYTES } from "../data/control-data.ts";
import {
  type WalEpochs,
  HAS_EPOCH_TABLE_SQL,
  parseEpochs,
  EPOCH_TABLE_SQL,
  EPOCH_COMMENT_SQL,
} from "../wal/epochs.ts";
import { parseTimelineHistory, PRIMARY_TIMELINE_SQL } from "../wal/timeline-history.ts";
import { ARCHIVER_SLOT } from "../backup/slot-names.ts";
import { DIVERGENCE_SLOT } from "../replication/divergence-slots.ts";
import { AGENT_ROLE, LEDGER_DATABASE, OUTLAST_DATABASE } from "../layout.ts";
import { IS_STANDBY_SLOT_SQL, SYNCS_SLOTS_SQL, slotFlagSql } from "../replication/standby-slots.ts";
import { watchSiteSettings } from "../config/site-settings.ts";
import { parseStandbyNames } from "../config/managed-settings.ts";
import type { PostgresqlPool } from "../connection/pool.ts";
import { startBackgroundQuery } from "./background-query.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const OBSERVE_TIMEOUT_MS = 500;
/** How often to check for overridden settings. Each check makes the server read its settings files. */
const ALTERED_EVERY_MS = 1_000;

/** SQL that converts an LSN to a byte position. */
export const lsnBytesSql = (lsn: string) => `(${lsn} - '0/0'::pg_lsn)::bigint`;

/**
 * On a standby, the timeline being received, or else that of its newest segment. The last checkpoint may be on an older
 * one.
 */
export const TIMELINE_SQL = `CASE WHEN pg_is_in_recovery() THEN coalesce((SELECT received_tli FROM pg_stat_wal_receiver),
  (SELECT max(('x' || substr(name, 1, 8))::bit(32)::bigint) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'))
  ELSE ${PRIMARY_TIMELINE_SQL} END`;

/** Reads the history file. The enclosing query must have a column `timeline`. */
export const TIMELINE_HISTORY_SQL = `CASE WHEN timeline > 1 THEN
    pg_read_file('pg_wal/' || lpad(upper(to_hex(timeline)), 8, '0') || '.history', 0, 1000000, true) END`;

export const FLUSHED_SQL = `CASE WHEN pg_is_in_recovery()
    THEN ${lsnBytesSql("greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())")}
    ELSE ${lsnBytesSql("pg_current_wal_flush_lsn()")} END`;

export const REPLAYED_SQL = `CASE WHEN pg_is_in_recovery() THEN ${lsnBytesSql("pg_last_wal_replay_lsn()")}
    ELSE ${lsnBytesSql("pg_current_wal_flush_lsn()")} END`;

export const SOURCE_HOST_SQL = "(SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming')";

/**
 * The alarm of a standby that receives WAL but applies none, because a user paused replay or its primary has higher
 * limits.
 */
export const REPLAY_PAUSED = "REPLAY_PAUSED";

/** A working transaction manager decides much sooner than this. */
const UNDECIDED_AFTER = "10 seconds";
const UNDECIDED_MAX = 20;

/** SQL that tests a value of synchronous_commit, which the catalogs store as it was typed. */
const isWeakSql = (value: string) => `lower(${value}) NOT IN ('on', 'true', 'yes', '1', 'remote_apply')`;
/** Tests the row `s` of pg_db_role_setting. */
export const WEAKENS_COMMITS_SQL = `EXISTS (SELECT FROM unnest(s.setconfig) AS c WHERE c ~* '^synchronous_commit=' AND ${isWeakSql("split_part(c, '=', 2)")})`;

/** A subscription has its own synchronous_commit, off by default, and its publisher never resends a confirmed change. */
export const WEAK_SUBSCRIPTIONS_SQL = `ARRAY(SELECT subname FROM pg_subscription
  WHERE subenabled AND ${isWeakSql("subsynccommit")} ORDER BY subname)`;

const ALTERED_SQL = `(SELECT coalesce(json_agg(lower(name)), '[]') FROM pg_file_settings
  WHERE sourcefile LIKE '%postgresql.auto.conf' AND lower(name) IN ('primary_conninfo', 'synchronous_standby_names'))`;

const SYSTEM_SQL = "(SELECT system_identifier::text FROM pg_control_system())";

/** It has no parameter, because the server would then plan it again for at least its first five executions in each session. */
const observeSql = (checksOverrides: boolean, systemSql = SYSTEM_SQL): string => `SELECT json_build_object(
  'system', ${systemSql},
  'version', substring(current_setting('server_version') FROM '^[0-9.]+'),
  'inRecovery', pg_is_in_recovery(),
  'timeline', timeline,
  'epoch_record', ${EPOCH_COMMENT_SQL},
  'table', ${HAS_EPOCH_TABLE_SQL},
  'missing', (SELECT coalesce(json_agg(name), '[]') FROM unnest(ARRAY['${LEDGER_DATABASE}']) AS name
      WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = name)),
  'slots', (SELECT coalesce(json_agg(json_build_object('name', slot_name, 'type', slot_type) ORDER BY slot_name), '[]')
      FROM pg_replication_slots AS slot WHERE NOT temporary AND slot_name NOT LIKE '${DIVERGENCE_SLOT}%'
      AND slot_name <> '${ARCHIVER_SLOT}' AND NOT ${IS_STANDBY_SLOT_SQL}
      AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE pid = active_pid AND usename = '${AGENT_ROLE}')
      AND NOT (${SYNCS_SLOTS_SQL} AND ${slotFlagSql("failover")})),
  'damaged', (SELECT json_agg(coalesce(datname, 'all databases') ORDER BY datname) FROM pg_stat_database
      WHERE checksum_failures > 0),
  'undecided', (SELECT json_agg(json_build_object('name', gid, 'database', database,
      'since', to_char(prepared AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')) ORDER BY prepared)
      FROM (SELECT * FROM pg_prepared_xacts WHERE prepared < now() - interval '${UNDECIDED_AFTER}'
        ORDER BY prepared LIMIT ${UNDECIDED_MAX}) AS old),
  'history', ${TIMELINE_HISTORY_SQL},
  'replaying', pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
      AND wait_event IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval')),
  'paused', CASE WHEN pg_is_in_recovery() THEN pg_get_wal_replay_pause_state() = 'paused' ELSE false END,
  'delay', CASE WHEN pg_is_in_recovery() AND current_setting('recovery_min_apply_delay') <> '0' THEN json_build_object(
      'ms', extract(epoch FROM current_setting('recovery_min_apply_delay')::interval) * 1000,
      'endKnown', pg_last_wal_receive_lsn() IS NOT NULL) END,
  'flushed', ${FLUSHED_SQL},
  'replayed', ${REPLAYED_SQL},
  'source', ${SOURCE_HOST_SQL},
  'heard', (SELECT json_build_object('position', ${lsnBytesSql("latest_end_lsn")},
      'ageMs', greatest(0, extract(epoch FROM clock_timestamp() - last_msg_receipt_time) * 1000))
      FROM pg_stat_wal_receiver WHERE status = 'streaming' AND latest_end_lsn IS NOT NULL),
  'names', current_setting('synchronous_standby_names'),
  'standbys', (SELECT coalesce(json_agg(json_build_object(
      'name', application_name, 'state', state, 'synchronous', sync_state IN ('sync', 'quorum'),
      'flushed', ${lsnBytesSql("coalesce(flush_lsn, '0/0')")}, 'replayed', ${lsnBytesSql("coalesce(replay_lsn, '0/0')")},
      'lagMs', extract(epoch FROM flush_lag) * 1000)
      ORDER BY application_name), '[]') FROM pg_stat_replication WHERE usename = '${AGENT_ROLE}'),
  'subscriptions', ${WEAK_SUBSCRIPTIONS_SQL},
  'weakened', (SELECT coalesce(json_agg(coalesce(r.rolname, d.datname, 'all')), '[]')
    FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase
    WHERE ${WEAKENS_COMMITS_SQL}),
  'altered', ${checksOverrides ? ALTERED_SQL : "NULL"}
)::text AS seen FROM (SELECT ${TIMELINE_SQL} AS timeline) AS own`;

const OBSERVE = { name: "observe", text: observeSql(false), readOnly: true };
const OBSERVE_WITH_OVERRIDES = { name: "observe-overrides", text: observeSql(true), readOnly: true };
/** A primary that cannot read pg_control must still report its position and standbys, or it could not hand over. */
const observeWithoutControlFile = (system: string) => ({
  text: observeSql(false, `${postgresqlLiteral(system)}::text`),
  readOnly: true,
});

/** An adopted standby needs its own primary_conninfo until the primary has been adopted. */
async function unexpectedOverrides(names: string[], memberDirectory: string | undefined): Promise<string[]> {
  const others = names.filter((name) => name !== "primary_conninfo");
  if (others.length === names.length || memberDirectory === undefined) return names;
  return (await keepsFormerUpstream(memberDirectory)) ? others : names;
}

const statusRow = z.object({
  system: z.string(),
  version: z.string().optional(),
  inRecovery: z.boolean(),
  timeline: z.number(),
  /** The comment that records the epochs (src/engines/postgresql/wal/epochs.ts); null if there is none. */
  epoch_record: z.string().nullable(),
  table: z.boolean(),
  /** Databases that Outlast's application needs and that do not exist. */
  missing: z.array(z.string()),
  /** Users' slots that are not synchronised to standbys. A site's own slot is created again on the next primary. */
  slots: z.array(z.object({ name: z.string(), type: z.enum(["logical", "physical"]) })),
  /** Databases with checksum failures, counted since the last clone or crash. */
  damaged: z.array(z.string()).nullish(),
  undecided: z.array(z.object({ name: z.string(), database: z.string(), since: z.string() })).nullish(),
  history: z.string().nullable(),
  flushed: z.number().nullable(),
  replayed: z.number().nullable(),
  source: z.string().nullable(),
  heard: z.object({ position: z.number(), ageMs: z.number() }).nullish(),
  replaying: z.boolean(),
  paused: z.boolean(),
  delay: z.object({ ms: z.number(), endKnown: z.boolean() }).nullish(),
  names: z.string(),
  standbys: z.array(
    z.object({
      name: z.string(),
      state: z.enum(["startup", "catchup", "streaming", "backup", "stopping"]),
      synchronous: z.boolean(),
      flushed: z.number(),
      replayed: z.number(),
      lagMs: z.number().nullable(),
    }),
  ),
  weakened: z.array(z.string()),
  /** Enabled subscriptions whose commits wait for no standby. */
  subscriptions: z.array(z.string()),
  /** Null if this query did not check. */
  altered: z.array(z.string()).nullable(),
});
export type PostgresqlStatus = z.infer<typeof statusRow>;

/** Returns the epochs from the database comment or, failing that, from the first release's table. */
export async function readRecordedEpochs(
  { epoch_record: epochComment, table, system }: Pick<PostgresqlStatus, "epoch_record" | "table" | "system">,
  connections: PostgresqlAgentPool,
  signal: AbortSignal,
): Promise<Outcome<WalEpochs>> {
  if (epochComment !== null) connections.useOwnDatabase();
  if (epochComment !== null || !table) return done(parseEpochs(epochComment, system));
  const reply = await connections.query(
    { name: "epoch-table", text: EPOCH_TABLE_SQL, values: [], readOnly: true },
    signal,
  );
  if (reply.kind !== "done") return reply;
  return done(parseEpochs((reply.value[0]?.["epoch_record"] ?? null) as string | null, system));
}

/** Runs a status query that returns its result as JSON in the column `seen`. */
export async function queryStatus<T>(
  connections: Pick<PostgresqlPool, "query">,
  query: Parameters<PostgresqlPool["query"]>[0],
  schema: z.ZodType<T>,
  signal: AbortSignal,
  timeoutMs = OBSERVE_TIMEOUT_MS,
): Promise<{ readonly data: T } | { readonly reason: string; readonly isDamaged?: boolean }> {
  const rows = await withTimeout(timeoutMs, signal, (timeoutSignal) =>
    connections.query(query, timeoutSignal),
  );
  if (rows.kind !== "done")
    return { reason: rows.failure.what, isDamaged: isStorageDamage(serverErrorOf(rows)) };
  const parsed = schema.safeParse(JSON.parse(String(rows.value[0]?.["seen"])));
  return parsed.success
    ? parsed
    : { reason: `unexpected result from the status query: ${parsed.error.message}` };
}

export function attachPostgresql(
  member: Pick<
    MemberSpec,
    | "name"
    | "address"
    | "listenAddress"
    | "replicationPort"
    | "members"
    | "hasUserDatabases"
    | "excessRoundTripMs"
  > &
    Partial<Pick<MemberSpec, "memberDirectory">>,
  clock: Clock,
  connections: PostgresqlAgentPool = startAgentRolePool(member),
): ObservedMember & AsyncDisposable {
  let overrides: { readonly settings: readonly string[]; readonly atMs: number } | null = null;
  const timeoutMs = linkTimeoutMs(
    OBSERVE_TIMEOUT_MS,
    "session",
    member.listenAddress === undefined ? member : {},
  );
  /** The system identifier, if the member was a primary when it last answered. */
  let primarySystem: string | null = null;
  const collationMismatches = watchCollations(connections, clock);
  const settingsOf = member.hasUserDatabases === true ? watchSiteSettings(connections, clock) : () => null;
  return {
    async observe(signal): Promise<Reading<MemberObservation>> {
      const sinceMs = clock.nowMs();
      const checksOverrides = overrides === null || sinceMs - overrides.atMs >= ALTERED_EVERY_MS;
      const query = checksOverrides ? OBSERVE_WITH_OVERRIDES : OBSERVE;
      let seen = await queryStatus(connections, query, statusRow, signal, timeoutMs);
      if ("reason" in seen && seen.isDamaged === true && primarySystem !== null)
        seen = await queryStatus(
          connections,
          observeWithoutControlFile(primarySystem),
          statusRow,
          signal,
          timeoutMs,
        );
      if ("reason" in seen) return { kind: "unknown", reason: seen.reason, sinceMs };
      primarySystem = seen.data.inRecovery ? null : seen.data.system;
      if (seen.data.altered !== null)
        overrides = {
          settings: await unexpectedOverrides(seen.data.altered, member.memberDirectory),
          atMs: sinceMs,
        };
      const epochs = await withTimeout(timeoutMs, signal, (timeoutSignal) =>
        readRecordedEpochs(seen.data, connections, timeoutSignal),
      );
      if (epochs.kind !== "done") return { kind: "unknown", reason: epochs.failure.what, sinceMs };
      const value = postgresqlObservation(seen.data, epochs.value, overrides?.settings ?? [], member);
      const settings = settingsOf();
      const extraFields = { textOrder: collationMismatches(), ...(settings === null ? {} : { settings }) };
      return { kind: "known", value: { ...value, ...extraFields }, atMs: clock.nowMs() };
    },
    [Symbol.asyncDispose]: () => connections[Symbol.asyncDispose](),
  };
}

/**
 * Crash recovery discards an incomplete record. WAL is flushed and sent up to the end of either a page or a record
 * (XLogFlush, XLogBackgroundFlush and XLogSendPhysical), so a flush position inside a page is the end of a record.
 */
const durableField = (flushed: number): { durable?: number } =>
  flushed % WAL_PAGE_BYTES === 0 ? {} : { durable: flushed };

/** Converts PostgreSQL's status to a MemberObservation. Pure. */
export function postgresqlObservation(
  status: PostgresqlStatus,
  epochs: WalEpochs,
  overrides: readonly string[],
  member: Pick<MemberSpec, "name" | "members" | "hasUserDatabases">,
): MemberObservation {
  const { system, inRecovery, timeline, source } = status;
  // Base backups and replicas that are not members do not count as standbys.
  const standbys = status.standbys
    .filter(({ name }) => member.members.some((each) => each.name === name))
    .map((standby) => ({ ...standby, ...durableField(standby.flushed) }));
  const acknowledgement = parseStandbyNames(status.names);
  const flushed = status.flushed ?? 0;
  const replayed = status.replayed ?? 0;
  const syncStandbyCount = standbys.filter(
    ({ state, synchronous }) => synchronous && state === "streaming",
  ).length;
  const asyncCommitters = [
    ...(member.hasUserDatabases === true ? status.weakened : []),
    ...status.subscriptions.map((name) => `subscription ${name}`),
  ];
  const leader = inRecovery
    ? source === null
      ? null
      : (member.members.find(({ address }) => address === source)?.name ?? source)
    : member.name;
  return {
    role: inRecovery ? "follower" : "leader",
    term: epochs.at(-1)?.epoch ?? 0,
    ...(status.version === undefined ? {} : { version: status.version }),
    position: replayed,
    leader,
    quorum: inRecovery
      ? source !== null
      : acknowledgement !== null && syncStandbyCount >= acknowledgement.count,
    alarms: [
      ...(member.hasUserDatabases === true ? [] : status.weakened).map(
        (where) => `SYNCHRONOUS_COMMIT_WEAKENED ${where}`,
      ),
      ...overrides.map((setting) => `SETTING_OVERRIDDEN ${setting}`),
      ...(acknowledgement === null ? [`SYNCHRONOUS_NAMES_FOREIGN ${status.names}`] : []),
      ...(status.paused ? [REPLAY_PAUSED] : []),
    ],
    missing: inRecovery
      ? []
      : [
          ...(status.epoch_record === null && !status.table
            ? [`database ${OUTLAST_DATABASE}, which will be recreated`]
            : []),
          ...(member.hasUserDatabases === true ? [] : status.missing.map((name) => `database ${name}`)),
        ],
    ...(status.damaged == null ? {} : { damaged: status.damaged }),
    ...(inRecovery || status.undecided == null ? {} : { undecided: status.undecided }),
    ...(!inRecovery && asyncCommitters.length > 0 ? { unwaiting: asyncCommitters } : {}),
    leavesBehind: inRecovery ? [] : status.slots.map(({ name, type }) => `${type} replication slot ${name}`),
    replication: {
      system,
      epochs,
      timeline,
      ancestors: parseTimelineHistory(status.history ?? ""),
      inRecovery,
      replaying: status.replaying,
      ...(status.delay == null ? {} : { delay: status.delay }),
      flushed,
      ...(inRecovery ? {} : durableField(flushed)),
      replayed,
      source,
      ...(status.heard == null ? {} : { heard: status.heard }),
      acknowledgement,
      standbys,
    },
  };
}

// Detects databases whose collation version differs from this site's. Text indexes are ordered by the C library or ICU
// of the machine that wrote them, and a standby receives them byte for byte. If its own library sorts differently, then
// from the moment of a failover, searches miss existing rows and unique indexes admit duplicates. Each site can check
// this alone, because the data records the collation version.

/** The collation version changes only when packages are updated. */
const POLL_MS = 10_000;

/** A database without a collation version, such as one with the C locale, cannot be affected. */
const COLLATIONS_SQL = `SELECT datname AS database, datcollversion AS written, pg_database_collation_actual_version(oid) AS here,
  CASE datlocprovider WHEN 'i' THEN 'ICU' WHEN 'c' THEN 'the C library' ELSE 'PostgreSQL' END AS provider
FROM pg_database WHERE datallowconn AND datcollversion IS DISTINCT FROM pg_database_collation_actual_version(oid)
  AND datcollversion IS NOT NULL ORDER BY datname`;

const rows = z.array(
  z.object({ database: z.string(), written: z.string(), here: z.string().nullable(), provider: z.string() }),
);

/** Returns the last successful result, because a library may fail to report the version of a locale. */
function watchCollations(connections: PostgresqlPool, clock: Clock): () => readonly CollationMismatch[] {
  const lastMismatches = startBackgroundQuery(connections, clock, POLL_MS, COLLATIONS_SQL, rows);
  return () => lastMismatches() ?? [];
}

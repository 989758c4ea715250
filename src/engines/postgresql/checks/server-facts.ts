// Defines one query about a server's ability to serve and to be promoted, and derives problems from its result. Pure.
import * as z from "zod";
import { formatMegabytes } from "../../../core/text/units.ts";
import { failing, impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import type { WalHolder } from "../../contracts/engine.ts";
import { ARCHIVER_SLOT_RELEASED, IS_ARCHIVER_SLOT_RELEASED_SQL } from "../backup/slot-limit.ts";
import { ARCHIVER_SLOT } from "../backup/slot-names.ts";
import { AGENT_ROLE, OUTLAST_DATABASE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import { CATCH_UP_SLOT } from "../replication/catch-up-slot.ts";
import { DIVERGENCE_SLOT } from "../replication/divergence-slots.ts";
import { DRAINING_SETTING } from "../schema.ts";
import { slotFlagSql } from "../replication/standby-slots.ts";
import { ACCESS_RULES_SQL, accessRules } from "./access-rules.ts";
import { SLOT_COPIES_SQL, slotCopies } from "./failover-slots.ts";

const SEGMENT_BYTES = "(SELECT setting::bigint FROM pg_settings WHERE name = 'wal_segment_size')";
const WAL_END =
  "CASE WHEN pg_is_in_recovery() THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) ELSE pg_current_wal_lsn() END";

/** In transactions. A consumer that merely reconnects stays below this. */
const SLOT_AGE_MAX = 10_000;

/** pg_file_settings has the value that the server will use after a promotion; a standby's own session is read-only anyway. */
export const SERVER_FACTS_SQL = `WITH written AS MATERIALIZED (SELECT * FROM pg_file_settings) SELECT json_build_object(
  'inRecovery', pg_is_in_recovery(),
  -- Fails if pg_control cannot be read. The server would crash at its next checkpoint.
  'controlVersion', (SELECT pg_control_version FROM pg_control_system()),
  'inOwnDatabase', current_database() = '${OUTLAST_DATABASE}',
  'readOnly', coalesce((SELECT setting ~* '^(on|t|y|1)' FROM written
    WHERE name = 'default_transaction_read_only' ORDER BY seqno DESC LIMIT 1), false),
  'readOnlyDatabases', (SELECT coalesce(json_agg(datname ORDER BY datname), '[]') FROM pg_db_role_setting
    JOIN pg_database ON oid = setdatabase WHERE setrole = 0 AND NOT pg_is_in_recovery()
    AND EXISTS (SELECT FROM unnest(setconfig) AS line WHERE line ~* '^default_transaction_read_only=(on|t|y|1)')),
  'freeConnections', current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
    - coalesce(current_setting('reserved_connections', true)::int, 0)
    - (SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()),
  'walSendersMax', current_setting('max_wal_senders')::int,
  'walSenders', (SELECT coalesce(json_agg(application_name), '[]') FROM pg_stat_replication),
  'processes', (SELECT coalesce(json_agg(json_build_object('pid', pid, 'name', backend_type)), '[]') FROM pg_stat_activity
    WHERE backend_type IN ('checkpointer', 'background writer', 'walwriter', 'startup', 'walreceiver', 'walsender', 'archiver', 'io worker')),
  'accessError', (SELECT concat('line ', line_number, ': ', error) FROM pg_hba_file_rules WHERE error IS NOT NULL AND type IS NULL LIMIT 1),
  'accessRules', ${ACCESS_RULES_SQL},
  'isDraining', coalesce(current_setting('${DRAINING_SETTING}', true) = 'on', false),
  'slots', (SELECT coalesce(json_agg(json_build_object('name', slot_name, 'active', active,
      'bytes', (${WAL_END} - restart_lsn)::bigint)), '[]') FROM pg_replication_slots WHERE restart_lsn IS NOT NULL),
  'isArchiverSlotReleased', ${IS_ARCHIVER_SLOT_RELEASED_SQL},
  'foreignStandbys', ARRAY(SELECT DISTINCT application_name || ' (role ' || coalesce(usename, 'dropped') || ')' FROM pg_stat_replication
    WHERE NOT pg_is_in_recovery() AND sync_state <> 'async' AND usename IS DISTINCT FROM '${AGENT_ROLE}'),
  'slotCopies', ${SLOT_COPIES_SQL},
  'slotsBlockingVacuum', ARRAY(SELECT slot_name FROM pg_replication_slots AS slot
    WHERE pg_is_in_recovery() AND current_setting('hot_standby_feedback')::bool AND NOT active AND NOT ${slotFlagSql("synced")}
    AND wal_status <> 'lost' AND greatest(age(xmin), age(catalog_xmin)) > ${SLOT_AGE_MAX} ORDER BY slot_name),
  'unarchivedBytes', CASE WHEN (SELECT last_failed_time > coalesce(last_archived_time, '-infinity') FROM pg_stat_archiver)
    OR (NOT pg_is_in_recovery() AND current_setting('archive_mode') <> 'off' AND EXISTS (SELECT FROM pg_ls_archive_statusdir()
      WHERE name LIKE '%.ready' AND modification < now() - interval '1 minute'))
    THEN (SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready') * ${SEGMENT_BYTES} END,
  'walKeepBytes', pg_size_bytes(current_setting('wal_keep_size')),
  'walMaxBytes', pg_size_bytes(current_setting('max_wal_size')),
  'hasMd5Passwords', EXISTS (SELECT FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%'),
  'isWriteProbeWaiting', EXISTS (SELECT FROM pg_stat_activity WHERE usename = current_user AND pid <> pg_backend_pid()
    AND state = 'active' AND query LIKE 'SET LOCAL %write_probe%'),
  'usesTls', current_setting('ssl')::bool,
  'startup', json_build_object('memoryMb', pg_size_bytes(current_setting('shared_memory_size')) / 1048576,
    'hugePages', current_setting('huge_pages'),
    'settings', concat(current_setting('shared_preload_libraries'),
      (SELECT string_agg(concat(name, '=', setting), ' ' ORDER BY seqno) FROM written WHERE error IS NOT NULL)))
)::text AS facts`;

export const serverFacts = z.object({
  inRecovery: z.boolean(),
  inOwnDatabase: z.boolean(),
  readOnly: z.boolean(),
  readOnlyDatabases: z.array(z.string()),
  freeConnections: z.number(),
  walSendersMax: z.number(),
  walSenders: z.array(z.string()),
  processes: z.array(z.object({ pid: z.number(), name: z.string() })),
  accessError: z.string().nullable(),
  accessRules,
  isDraining: z.boolean(),
  slots: z.array(z.object({ name: z.string(), active: z.boolean(), bytes: z.number().nullable() })),
  isArchiverSlotReleased: z.boolean(),
  /** Other replication clients whose application_name is that of a synchronous standby. */
  foreignStandbys: z.array(z.string()),
  slotCopies,
  /** On a standby: inactive slots whose old xmin reaches the primary through hot_standby_feedback. */
  slotsBlockingVacuum: z.array(z.string()),
  /** Null if archiving keeps up. */
  unarchivedBytes: z.number().nullable(),
  walKeepBytes: z.number(),
  walMaxBytes: z.number(),
  hasMd5Passwords: z.boolean(),
  /** An earlier test write is still waiting for the disk. */
  isWriteProbeWaiting: z.boolean(),
  usesTls: z.boolean(),
  /** `settings` lists what only a start would test. It is empty if the next start will be like the last one. */
  startup: z.object({ memoryMb: z.number(), hugePages: z.string(), settings: z.string() }),
});
export type ServerFacts = z.infer<typeof serverFacts>;

function slotRemedy(name: string): string {
  if (name === ARCHIVER_SLOT)
    return "start the backup scheduler or read its log (Outlast releases this slot if it retains more than the disk has free)";
  if (name.startsWith(DIVERGENCE_SLOT))
    return "bring the missing standby back (Outlast drops this slot by itself at 1 GB)";
  if (name.startsWith(CATCH_UP_SLOT))
    return "wait for the standby to catch up (Outlast drops this slot by itself if it retains more than the disk has free)";
  return `start the slot's consumer, or run SELECT pg_drop_replication_slot(${postgresqlLiteral(name)})`;
}

/** Lists what retains WAL, largest first. */
export function walHoldersOf({ slots, unarchivedBytes, walKeepBytes }: ServerFacts): WalHolder[] {
  const holders = slots.map(({ name, active, bytes }) => ({
    name: `${active ? "" : "inactive "}replication slot ${name}`,
    bytes: bytes ?? 0,
    remedy: slotRemedy(name),
  }));
  if (unarchivedBytes !== null)
    holders.push({
      name: "an archive_command that fails or hangs",
      bytes: unarchivedBytes,
      remedy: "repair archive_command (the server log has its error)",
    });
  holders.push({ name: "wal_keep_size", bytes: walKeepBytes, remedy: "lower wal_keep_size" });
  return holders.filter(({ bytes }) => bytes > 0).toSorted((a, b) => b.bytes - a.bytes);
}

/** Reports unbounded WAL retention: a slot that holds more than max_wal_size, or a failing archiver. */
function walProblems(facts: ServerFacts): Problem[] {
  const growing = walHoldersOf({
    ...facts,
    slots: facts.slots.filter(({ bytes }) => (bytes ?? 0) > facts.walMaxBytes),
    walKeepBytes: 0,
  });
  return growing.map(({ name, bytes, remedy }) =>
    warning("WAL_RETAINED", `${name} retains ${formatMegabytes(bytes)} of WAL`, remedy),
  );
}

export interface ServerEnvironment {
  /** The other sites with data: each needs a WAL sender when this site is the primary. */
  readonly peers: readonly string[];
  /** The pg_hba.conf that the administrator edits. */
  readonly accessFile: string;
}

export function serverProblems(facts: ServerFacts, environment: ServerEnvironment): Problem[] {
  const { peers, accessFile } = environment;
  const problems: Problem[] = [];
  if (facts.readOnly)
    problems.push(
      failing(
        "READ_ONLY_BY_SETTING",
        "default_transaction_read_only is on, so clients cannot write to this site as a primary",
        "remove the setting (ALTER SYSTEM RESET default_transaction_read_only), then run 'outlast reload'",
      ),
    );
  if (facts.readOnlyDatabases.length > 0)
    problems.push(
      warning(
        "READ_ONLY_BY_SETTING",
        `default_transaction_read_only is on for the database ${facts.readOnlyDatabases.join(", ")}`,
        "unless that is intended, run ALTER DATABASE … RESET default_transaction_read_only",
      ),
    );
  if (facts.accessError !== null)
    problems.push(
      failing(
        "ACCESS_RULES_INVALID",
        `PostgreSQL rejects pg_hba.conf and would not start again (${facts.accessError})`,
        `correct ${accessFile}`,
      ),
    );
  const otherSenderCount = facts.walSenders.filter((name) => !peers.includes(name)).length;
  if (facts.walSendersMax - otherSenderCount < peers.length)
    problems.push(
      failing(
        "WAL_SENDERS_EXHAUSTED",
        `max_wal_senders is ${facts.walSendersMax} and other consumers use ${otherSenderCount}, but the other sites need ${peers.length}`,
        "stop a consumer (see pg_stat_replication), or raise max_wal_senders",
      ),
    );
  if (facts.freeConnections <= 0) problems.push(connectionsExhausted(!facts.inRecovery));
  if (facts.foreignStandbys.length > 0)
    problems.push(
      failing(
        "ACKNOWLEDGEMENT_FOREIGN",
        `the replication client ${facts.foreignStandbys.join(", ")} has the name of a site and acknowledges commits in its place, so a failover may lose them`,
        "give that client another application_name in its connection string (a subscription uses its own name by default)",
      ),
    );
  for (const name of facts.slotsBlockingVacuum)
    problems.push(
      warning(
        "SLOT_BLOCKS_VACUUM",
        `inactive replication slot ${name} on this standby keeps vacuum on the primary from removing dead rows`,
        `start the slot's consumer, or run SELECT pg_drop_replication_slot(${postgresqlLiteral(name)}) on this standby`,
      ),
    );
  if (facts.isArchiverSlotReleased) problems.push(ARCHIVER_SLOT_RELEASED);
  return [...problems, ...walProblems(facts)];
}

/** A primary keeps serving its existing sessions, but a standby would admit none of the clients after a promotion. */
export const connectionsExhausted = (isPrimary: boolean): Problem =>
  (isPrimary ? warning : impairmentProblem)(
    "CONNECTIONS_EXHAUSTED",
    "all connections are in use, and PostgreSQL refuses new clients",
    "end idle sessions (see pg_stat_activity), or raise max_connections",
  );

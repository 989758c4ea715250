// Measures one server of a user-managed active/active PostgreSQL database. It runs no DDL and changes no publication or
// subscription: logical replication does not replicate DDL, and stops at a change to a table that the subscriber lacks.
//
//   schema outlast_measure, created by the user: journal (id), registers (key, value), and any columns with defaults
import { withOwnConnection } from "../../shared/own-connection.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { invalidOption } from "../../connection-string/option-values.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type { OpenSiteTarget, SiteConnection } from "../../contracts/site-target.ts";
import type { TargetFacts } from "../../contracts/target.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { resolveLibpqConfig } from "./connection-config.ts";
import { DURABILITY_SETTINGS_SQL, postgresqlDurability } from "./durability.ts";
import { openPostgresqlTarget, type PostgresqlConnection, productName, quoted } from "./target.ts";

const SCHEMA = "outlast_measure";
const [JOURNAL, REGISTERS] = [`${SCHEMA}.journal`, `${SCHEMA}.registers`];
const PAGE_ROWS = 10_000;

/** The start time has microseconds, and every role may read it. The system identifier would not do: clones share it. */
const SERVER_ID = "extract(epoch FROM pg_postmaster_start_time())::text";

/** If the run has no registers, there is one row without a key. */
interface SnapshotRow {
  readonly server: string;
  readonly key: string | null;
  readonly value: string;
}

const SNAPSHOT_SQL = `SELECT ${SERVER_ID} AS server, key, value FROM (SELECT) AS one_row LEFT JOIN ${REGISTERS} ON key LIKE $1`;

interface SiteFactsRow {
  readonly version: string;
  readonly role: string;
  readonly database: string;
  readonly isReadOnly: boolean;
  readonly hasTables: boolean;
  /** null if neither table exists. */
  readonly hasPrivileges: boolean | null;
}

const FACTS_SQL = `SELECT version(), current_user AS role, current_database() AS database,
    current_setting('transaction_read_only') = 'on' AS "isReadOnly", count(*) = 2 AS "hasTables",
    bool_and(has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'INSERT')
      AND has_table_privilege(c.oid, 'UPDATE') AND has_table_privilege(c.oid, 'DELETE')) AS "hasPrivileges"
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = '${SCHEMA}' AND c.relname IN ('journal', 'registers')`;

const RUNS_SQL = `SELECT split_part(id, '-', 1) AS run FROM ${JOURNAL} UNION SELECT split_part(key, '-', 1) FROM ${REGISTERS} ORDER BY 1`;

const rowsOfRun = (run: string): string => `${run}-%`;

function firstOf<Row>([row]: readonly Row[]): Row {
  if (row === undefined) throw new RangeError("a query that always returns a row returned none");
  return row;
}

async function inspectServer(
  connection: PostgresqlConnection,
  where: string,
  signal: AbortSignal,
): Promise<Outcome<TargetFacts>> {
  const reply = await connection.rows<SiteFactsRow>(FACTS_SQL, [], signal);
  if (reply.kind !== "done") return reply;
  const { version, role, database, isReadOnly, hasTables, hasPrivileges } = firstOf(reply.value);
  if (!hasTables)
    return definiteFailure(
      "SITE_TABLES_MISSING",
      `database ${database} needs the tables ${JOURNAL} and ${REGISTERS}`,
      where,
      "create them at every site, and replicate them like your own tables (docs/how-to/active-active.md#create-the-tables)",
    );
  const grantee = quoted(role);
  if (hasPrivileges !== true)
    return definiteFailure(
      "TARGET_RIGHT_MISSING",
      `role ${role} may not read and write the tables in schema ${SCHEMA}`,
      where,
      `as their owner, run: GRANT USAGE ON SCHEMA ${SCHEMA} TO ${grantee}; GRANT SELECT, INSERT, UPDATE, DELETE ON ${JOURNAL}, ${REGISTERS} TO ${grantee};`,
    );
  return mapOutcome(
    await connection.rows<{ name: string; setting: string }>(DURABILITY_SETTINGS_SQL, [], signal),
    (settings) => ({
      product: productName(version),
      writesTo: `the tables of schema ${SCHEMA} in database ${database}, as role ${role}`,
      durability: postgresqlDurability(
        version,
        new Map(settings.map(({ name, setting }) => [name, setting])),
      ),
      readOnly: isReadOnly ? "the server is a standby, or default_transaction_read_only is on" : null,
    }),
  );
}

const siteConnection = (connection: PostgresqlConnection, run: string): SiteConnection => ({
  ...connection,
  serverId: async (signal) =>
    mapOutcome(
      await connection.rows<{ server: string }>(`SELECT ${SERVER_ID} AS server`, [], signal),
      (rows) => firstOf(rows).server,
    ),
  snapshot: async (signal) =>
    mapOutcome(await connection.rows<SnapshotRow>(SNAPSHOT_SQL, [rowsOfRun(run)], signal), (rows) => ({
      serverId: firstOf(rows).server,
      values: new Map(rows.flatMap(({ key, value }) => (key === null ? [] : [[key, value]]))),
    })),
});

export const openPostgresqlSiteTarget: OpenSiteTarget = async (options) => {
  // The hosts may also come from a service file or PGHOST.
  const { servers } = await resolveLibpqConfig(options);
  if (servers.length > 1)
    throw invalidOption(
      `a site's URL must name one server, but this one names ${servers.length}`,
      redactedUrl(options.url),
      "give only the site's own server; a client that moves to another site would hide the partition",
    );
  const target = await openPostgresqlTarget(options, SCHEMA);

  const withConnection = withOwnConnection(
    (signal) => target.connect(signal),
    (connection) => connection.end(),
  );
  const rows = <Row extends object>(text: string, values: readonly string[], signal: AbortSignal) =>
    withConnection(signal, (connection) => connection.rows<Row>(text, values, signal));

  return {
    displayUrl: target.displayUrl,
    supportsRegisters: true,
    inspect: (signal) =>
      withConnection(signal, (connection) => inspectServer(connection, target.displayUrl, signal)),
    prepare: () => Promise.resolve(done(undefined)),
    connect: async (signal) =>
      mapOutcome(await target.connect(signal), (connection) => siteConnection(connection, options.run)),
    async list(after, signal) {
      const text = `SELECT id FROM ${JOURNAL} WHERE id LIKE $1 AND id > $2 ORDER BY id LIMIT ${PAGE_ROWS}`;
      return mapOutcome(
        await rows<{ id: string }>(text, [rowsOfRun(options.run), after ?? ""], signal),
        (page) => {
          const ids = page.map(({ id }) => id);
          return { ids, next: ids.length < PAGE_ROWS ? null : (ids.at(-1) ?? null) };
        },
      );
    },
    listRuns: async (signal) =>
      mapOutcome(await rows<{ run: string }>(RUNS_SQL, [], signal), (runs) => runs.map(({ run }) => run)),
    async remove(run, signal) {
      const text = `WITH removed AS (DELETE FROM ${JOURNAL} WHERE id LIKE $1) DELETE FROM ${REGISTERS} WHERE key LIKE $1`;
      return mapOutcome(await rows(text, [rowsOfRun(run)], signal), () => undefined);
    },
    [Symbol.asyncDispose]: () => target[Symbol.asyncDispose](),
  };
};

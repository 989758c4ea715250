// Opens a consistent snapshot of a MariaDB server, together with the schema and the accounts as of that snapshot.
//
// Schema and accounts are not transactional. They are read before and after the snapshot starts, and the attempt is repeated if the two
// differ. No lock is held, so the server's clients never wait.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { OutlastError, orThrow } from "../../../../core/outcome.ts";
import { queryMysql, destroyMysqlConnection, type MysqlConnection } from "../../target/connect.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";
import { type ExactColumn, readExactColumns } from "./exact-columns.ts";
import { binlogFileNumber, encodeBinlogPosition } from "../binlog/position.ts";
import { locatePreparedXa, preparedXaAt, type PreparedXaEvents } from "./prepared-xa.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import type { MariadbBackupSource } from "../source.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";
import { listStoredColumns } from "./stored-columns.ts";
import { checksumComment } from "./column-checksums.ts";
import { type DumpedTable, dumpTableRows, isTableUnchanged, listDumpedTables } from "./table-rows.ts";
import { refuseZoneDependentColumns } from "./unsupported-tables.ts";

/** The server that is dumped, for a backup or a clone. */
export type DumpSource = Pick<
  MariadbBackupSource,
  | "displayName"
  | "temporaryDirectory"
  | "programs"
  | "defaultsFileOption"
  | "binlog"
  | "connect"
  | "query"
  | "sample"
  | "now"
>;

/** A view that the schema file does not contain. */
export interface OmittedView {
  /** DATABASE.VIEW, without quotes. */
  readonly name: string;
  /** Relative to the data directory. */
  readonly file: string;
  /** The file's content, with one byte in each character. */
  readonly definition: string;
}

/** What a clone reproduces by other means, and a backup refuses. */
export interface CloneAllowances {
  readonly aroundStart: AroundSnapshotStart;
  readonly omittedViews: (query: MariadbRowQuery) => Promise<readonly OmittedView[]>;
  /** Runs after a table's rows have been read. `query` reads the same snapshot. */
  readonly afterRows: (table: DumpedTable, query: MariadbRowQuery) => Promise<void>;
}

export interface DumpSnapshot extends Disposable {
  /** `position` is exact, and 0 without a binlog. Everything committed before `at` is in the snapshot. */
  readonly checkpoint: BinlogCheckpoint;
  /** No commit in the snapshot is later. */
  readonly since: string;
  /** The output of mariadb-dump --no-data. */
  readonly schemaFile: string;
  readonly tables: readonly DumpedTable[];
  /** Corrections to the schema file, by `dumpTableKey`. */
  readonly columns: ReadonlyMap<string, readonly ExactColumn[]>;
  /** Both are empty without `CloneAllowances`. */
  readonly omittedViews: readonly OmittedView[];
  readonly preparedXa: readonly PreparedXaEvents[];
  inserts(table: DumpedTable): AsyncIterable<Buffer>;
}

export const DUMP_SESSION = `SET NAMES utf8mb4, SESSION time_zone = '+00:00', sql_mode = '', character_set_results = binary, max_statement_time = 0,
  net_write_timeout = 3600, wait_timeout = 86400, idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0,
  sql_big_selects = 1, sql_quote_show_create = 1, system_versioning_asof = DEFAULT`;
const ACCOUNT_TABLES =
  "global_priv db tables_priv columns_priv procs_priv proxies_priv roles_mapping servers func plugin".split(
    " ",
  );
/** Read at once, while they are known to match the snapshot. */
const READ_FIRST = new Set([...ACCOUNT_TABLES, "proc", "event"]);
/** What changes in a schema dump without any DDL. */
const COUNTERS = / AUTO_INCREMENT=\d+|^(?:DO|SELECT) SETVAL\(.*$/gm;
const SCHEMA_ATTEMPTS = 5;
const SCHEMA_TIMEOUT_MS = 3_600_000;
const XA_WAIT_MS = 10_000;
const XA_RETRY_MS = 50;

/** Wraps each attempt to start the snapshot's transaction. */
export type AroundSnapshotStart = <T>(tables: readonly DumpedTable[], start: () => Promise<T>) => Promise<T>;

export async function openDumpSnapshot(
  source: DumpSource,
  signal: AbortSignal,
  clone?: CloneAllowances,
): Promise<DumpSnapshot> {
  const client = await source.connect();
  const close = () => destroyMysqlConnection(client);
  using cleanup = new DisposableStack();
  signal.addEventListener("abort", close, { once: true });
  cleanup.defer(() => {
    signal.removeEventListener("abort", close);
    close();
  });
  const query: MariadbRowQuery = async (text) =>
    orThrow(await queryMysql(client, { text, beginsTransaction: true }, signal, source.displayName)).rows;
  await query(DUMP_SESSION);
  const schemaFile = join(source.temporaryDirectory, "schema.sql");
  const readSchema = async () => {
    const omittedViews = (await clone?.omittedViews(query)) ?? [];
    return { omittedViews, version: await dumpSchema(source, schemaFile, omittedViews, signal) };
  };
  let schemaBefore = await readSchema();
  for (let attempt = 1; attempt <= SCHEMA_ATTEMPTS; attempt += 1) {
    const start = () => startSnapshotTransaction(source, query, clone !== undefined, signal);
    const { checkpoint, since, preparedXa } = await (clone?.aroundStart(
      await listDumpedTables(source.query),
      start,
    ) ?? start());
    const tables = await listDumpedTables(source.query);
    const columns = await readExactColumns(tables, source.query);
    const checksummed = clone === undefined ? await listStoredColumns(source.query) : [];
    const preloadedRows = new Map<DumpedTable, Buffer[]>();
    for (const table of tables)
      if (table.database === "mysql" && READ_FIRST.has(table.name))
        preloadedRows.set(table, [await buffer(readTable(table, client, query, source))]);
    const schemaAfter = await readSchema();
    if (schemaAfter.version === schemaBefore.version) {
      const resources = cleanup.move();
      async function* checksums(table: DumpedTable): AsyncGenerator<Buffer> {
        for (const stored of checksummed) {
          if (stored.database !== table.database || stored.table !== table.name) continue;
          yield await checksumComment({ ...stored, isVersioned: table.isVersioned }, query);
        }
      }
      return {
        checkpoint,
        since,
        schemaFile,
        tables,
        columns,
        omittedViews: schemaAfter.omittedViews,
        preparedXa,
        async *inserts(table) {
          yield* preloadedRows.get(table) ?? readTable(table, client, query, source, checksums(table), clone);
        },
        [Symbol.dispose]: () => resources.dispose(),
      };
    }
    schemaBefore = schemaAfter;
  }
  throw schemaChangedError(
    `the schema or the accounts changed during each of ${SCHEMA_ATTEMPTS} attempts to read them`,
    source,
  );
}

async function* readTable(
  table: DumpedTable,
  client: MysqlConnection,
  query: MariadbRowQuery,
  source: DumpSource,
  checksums: AsyncIterable<Buffer> | Iterable<Buffer> = [],
  clone?: CloneAllowances,
): AsyncGenerator<Buffer> {
  await refuseZoneDependentColumns(table, query, source.displayName);
  yield* dumpTableRows(table, client);
  yield* checksums;
  await clone?.afterRows(table, query);
  // The metadata lock is still held. A table that was renamed into this one's place would have given its own rows.
  if (!(await isTableUnchanged(table, source.query)))
    throw schemaChangedError(
      `${table.database}.${table.name} was altered or replaced during the backup`,
      source,
    );
  await query("ROLLBACK TO SAVEPOINT unlocked");
}

/**
 * Starts the transaction at a binlog position where no XA transaction is prepared. If there is none for a while, a clone
 * settles for one at which it can find their events in the binlog.
 */
async function startSnapshotTransaction(
  source: DumpSource,
  query: MariadbRowQuery,
  isClone: boolean,
  signal: AbortSignal,
) {
  const deadlineMs = clock.nowMs() + XA_WAIT_MS;
  while (true) {
    const { at } = await source.now();
    // An implicit commit of an earlier attempt would write its savepoint to the binlog, and wait for a standby.
    await query("ROLLBACK");
    await query("START TRANSACTION WITH CONSISTENT SNAPSHOT");
    await query("SAVEPOINT unlocked");
    const since = new Date((await source.sample()).seenMs).toISOString();
    if (source.binlog === null) return { checkpoint: { at, position: 0 }, since, preparedXa: [] };
    const status = await query("SHOW SESSION STATUS LIKE 'Binlog_snapshot_%'");
    const value = (name: string) =>
      String(status.find((row) => String(row["Variable_name"]) === name)?.["Value"]);
    const file = binlogFileNumber(value("Binlog_snapshot_file"));
    if (file === null) throw new RangeError("the snapshot has no binlog position");
    const position = encodeBinlogPosition({ file, offset: Number(value("Binlog_snapshot_position")) });
    const prepared = await preparedXaAt(source, source.binlog.basename, position);
    if (prepared.length === 0) return { checkpoint: { at, position }, since, preparedXa: [] };
    if (clock.nowMs() > deadlineMs) {
      const preparedXa = isClone ? await locatePreparedXa(source, source.binlog.basename, position) : null;
      if (preparedXa !== null) return { checkpoint: { at, position }, since, preparedXa };
      throw new OutlastError({
        code: "BACKUP_XA_PREPARED",
        definite: true,
        what: `a dump cannot contain prepared XA transactions${isClone ? " that are not in the binlog" : ""}, and some were prepared throughout ${XA_WAIT_MS / 1_000} s: ${prepared.slice(0, 3).join("; ")}`,
        where: source.displayName,
        next: `finish them with XA COMMIT or XA ROLLBACK (XA RECOVER lists them), then ${isClone ? "try" : "take the backup"} again`,
      });
    }
    await clock.sleep(XA_RETRY_MS, signal);
  }
}

/** Writes `file`, and returns a text that changes whenever the schema or an account does. */
async function dumpSchema(
  source: DumpSource,
  file: string,
  omittedViews: readonly OmittedView[],
  signal: AbortSignal,
): Promise<string> {
  const argv = [
    source.programs["mariadb-dump"] ?? "mariadb-dump",
    source.defaultsFileOption,
    "--all-databases",
    "--no-data",
    "--single-transaction",
    "--routines",
    "--triggers",
    "--events",
    "--flush-privileges",
    "--skip-dump-date",
    "--default-character-set=utf8mb4",
    ...omittedViews.map(({ name }) => `--ignore-table=${name}`),
    `--result-file=${file}`,
  ];
  await runCommandOk(argv, { signal, timeoutMs: SCHEMA_TIMEOUT_MS });
  const accounts = await source.query(
    `CHECKSUM TABLE ${ACCOUNT_TABLES.map((name) => `mysql.${name}`).join(", ")}`,
  );
  return JSON.stringify([accounts, omittedViews]) + (await readFile(file, "latin1")).replaceAll(COUNTERS, "");
}

const schemaChangedError = (what: string, { displayName }: DumpSource): OutlastError =>
  new OutlastError({
    code: "BACKUP_TABLES_CHANGED",
    definite: true,
    what,
    where: displayName,
    next: "take the backup again when the schema change has finished",
  });

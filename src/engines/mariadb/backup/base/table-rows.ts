// Lists the tables of a dump and writes their rows as INSERT statements.
import type { MysqlConnection } from "../../target/connect.ts";
import {
  type DumpedColumn,
  quoteMariadbIdentifier,
  literalWriter,
  selectExpression,
} from "./column-values.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";

export interface DumpedTable {
  readonly database: string;
  readonly name: string;
  readonly engine: string;
  readonly isTransactional: boolean;
  readonly isVersioned: boolean;
  /** Changes when the table is altered, renamed or replaced. */
  readonly created: string;
  /** Without generated columns. */
  readonly columns: readonly DumpedColumn[];
  /** Stored generated columns whose value may depend on the session's time zone. */
  readonly zoneDependentColumns: readonly GeneratedColumn[];
}

export interface GeneratedColumn extends Pick<DumpedColumn, "name" | "type"> {
  readonly expression: string;
}

const DUMPED = "TABLE_SCHEMA NOT IN ('sys', 'information_schema', 'performance_schema')";
const CREATED = "IFNULL(UNIX_TIMESTAMP(CREATE_TIME), '') AS created";
const TABLES = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, TABLE_TYPE AS type, ${CREATED}, ENGINE AS engine,
  ENGINE IN (SELECT ENGINE FROM information_schema.ENGINES WHERE TRANSACTIONS = 'YES') AS transactional FROM information_schema.TABLES
  WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND ${DUMPED}`;
const COLUMNS = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, CHARACTER_SET_NAME AS charset,
  IFNULL(GENERATION_EXPRESSION, '') IN ('ROW START', 'ROW END') AS period FROM information_schema.COLUMNS
  WHERE ${DUMPED} AND (IS_GENERATED = 'NEVER' OR GENERATION_EXPRESSION IN ('ROW START', 'ROW END')) ORDER BY ORDINAL_POSITION`;
const STORED = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, GENERATION_EXPRESSION AS expression
  FROM information_schema.COLUMNS WHERE ${DUMPED} AND EXTRA LIKE 'STORED GENERATED%' AND GENERATION_EXPRESSION NOT IN ('ROW START', 'ROW END')`;
/** Logs and state that a restored server builds for itself. */
const SERVER_STATE =
  /^(?:general_log|slow_log|innodb_(?:index|table)_stats|transaction_registry|gtid_slave_pos.*)$/;
const IMPLICIT_PERIOD = ["row_start", "row_end"].map((name) => ({ name, type: "timestamp", charset: null }));
const STATEMENT_BYTES = 2 ** 20;

/** `timestamps` are the names of the table's TIMESTAMP columns. */
export const mayDependOnZone = (
  { type, expression }: GeneratedColumn,
  timestamps: readonly string[],
): boolean =>
  type === "timestamp" ||
  [...timestamps.map(quoteMariadbIdentifier), "unix_timestamp(", "from_unixtime("].some((fragment) =>
    expression.includes(fragment),
  );

export async function listDumpedTables(query: MariadbRowQuery): Promise<readonly DumpedTable[]> {
  const key = (database: unknown, name: unknown) => JSON.stringify([database, name]);
  const columns = Map.groupBy(await query(COLUMNS), ({ db, owner }) => key(db, owner));
  const storedColumns = Map.groupBy(await query(STORED), ({ db, owner }) => key(db, owner));
  return (await query(TABLES))
    .filter(({ db, name }) => db !== "mysql" || !SERVER_STATE.test(String(name)))
    .map(({ db, name, type, created, engine, transactional }) => {
      const tableColumns = columns.get(key(db, name)) ?? [];
      const isVersioned = type === "SYSTEM VERSIONED";
      const implicitPeriodColumns =
        isVersioned && !tableColumns.some(({ period }) => Number(period) === 1) ? IMPLICIT_PERIOD : [];
      const timestamps = tableColumns
        .filter((column) => column["type"] === "timestamp")
        .map((column) => String(column["name"]));
      const zoneDependentColumns = (
        (storedColumns.get(key(db, name)) ?? []) as unknown as GeneratedColumn[]
      ).filter((column) => mayDependOnZone(column, timestamps));
      return {
        zoneDependentColumns,
        database: String(db),
        name: String(name),
        engine: String(engine),
        isTransactional: Number(transactional) === 1,
        isVersioned,
        created: String(created),
        columns: [...(tableColumns as unknown as DumpedColumn[]), ...implicitPeriodColumns],
      };
    });
}

export const textLiteral = (value: string): string => `_utf8mb4 x'${Buffer.from(value).toString("hex")}'`;

export async function isTableUnchanged(
  { database, name, created }: DumpedTable,
  query: MariadbRowQuery,
): Promise<boolean> {
  const rows = await query(
    `SELECT ${CREATED} FROM information_schema.TABLES WHERE TABLE_SCHEMA = ${textLiteral(database)} AND TABLE_NAME = ${textLiteral(name)}`,
  );
  return rows.some((row) => String(row["created"]) === created);
}

/** The session of `wire` must have character_set_results = binary and time_zone = '+00:00'. Throws the driver's errors. */
export async function* dumpTableRows(
  table: DumpedTable,
  { connection, socket }: MysqlConnection,
): AsyncGenerator<Buffer> {
  const { database, name, columns, isVersioned } = table;
  const from = `${quoteMariadbIdentifier(database)}.${quoteMariadbIdentifier(name)}${isVersioned ? " FOR SYSTEM_TIME ALL" : ""}`;
  const sql = `SELECT SQL_NO_CACHE ${columns.map(selectExpression).join(", ") || "1"} FROM ${from}`;
  const insertPrefix = `INSERT INTO ${quoteMariadbIdentifier(name)} (${columns.map((column) => quoteMariadbIdentifier(column.name)).join(",")}) VALUES\n`;
  const writers = columns.map(literalWriter);
  const rows = connection.query({ sql, rowsAsArray: true, typeCast: false }).stream({ highWaterMark: 16 });
  // The driver does not end the stream when the connection is lost.
  const onConnectionLost = () => rows.destroy(new Error("Lost connection to the server"));
  socket.once("close", onConnectionLost);
  if (socket.destroyed) onConnectionLost();
  let tuples: string[] = [];
  let bytes = 0;
  const statement = () => Buffer.from(`${insertPrefix}${tuples.join(",\n")};\n`);
  try {
    for await (const row of rows as AsyncIterable<readonly (Buffer | null)[]>) {
      const values = writers.map((write, index) => {
        const value = row[index];
        return value == null ? "NULL" : write(value);
      });
      const tuple = `(${values.join(",")})`;
      tuples.push(tuple);
      bytes += tuple.length;
      if (bytes < STATEMENT_BYTES) continue;
      yield statement();
      [tuples, bytes] = [[], 0];
    }
  } finally {
    socket.off("close", onConnectionLost);
  }
  if (tuples.length > 0) yield statement();
}

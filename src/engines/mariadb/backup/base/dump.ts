// A logical base backup: the schema from mariadb-dump, with the rows of one snapshot inserted after each CREATE TABLE. mariadb-dump does not
// write the rows because it rounds FLOAT values to six digits. Only a client connection is needed.
import { readFile } from "node:fs/promises";
import { OutlastError } from "../../../../core/outcome.ts";
import type { BaseBackupTask } from "../../../backup/contract.ts";
import { explainToolError, type KnownToolError } from "../../../backup/tool-errors.ts";
import { transferProgressReporter } from "../../../backup/transfer-progress.ts";
import { withExactColumn } from "./exact-columns.ts";
import { binlogFileName, decodeBinlogPosition } from "../binlog/position.ts";
import { dumpTableKey } from "../restore/resume-dump.ts";
import { openDumpSnapshot, type DumpSnapshot } from "./consistent-snapshot.ts";
import type { MariadbBackupSource } from "../source.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";
import { refuseUndumpableTables } from "./unsupported-tables.ts";

export const DUMP_FILE = "copy.sql";

export interface StoredMariadbBackup extends BinlogCheckpoint {
  readonly since: string;
  readonly bytes: number;
  readonly snapshot: string;
}

const DATABASE = /^-- Current Database: `(.*)`\n$/;
const TABLE = /^-- Table structure for table `(.*)`\n$/;
const TABLE_END = "/*!40101 SET character_set_client = @saved_cs_client */;\n";
/** The maximum number of lines between a section's comment and its statements. */
const SECTION_LINES = 8;
/** Rows are loaded as they were stored, even if today's rules would reject them. */
const BEFORE_ROWS = `SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', check_constraint_checks = 0, system_versioning_insert_history = 1;\n`;

export async function storeDump(
  source: MariadbBackupSource,
  task: BaseBackupTask,
): Promise<StoredMariadbBackup> {
  const { repository, id, signal, progress } = task;
  try {
    await refuseUndumpableTables(source);
    using snapshot = await openDumpSnapshot(source, signal);
    const header = await dumpHeader(source, snapshot.checkpoint.position);
    let failure: unknown = null;
    let bytes = 0;
    const reportProgress = transferProgressReporter(progress);
    async function* transform(start: AsyncIterable<Buffer>) {
      yield* start;
      try {
        for await (const chunk of dumpStatements(snapshot)) {
          bytes += chunk.length;
          reportProgress(bytes);
          yield chunk;
        }
      } catch (cause) {
        failure = cause;
        throw cause;
      }
    }
    const stored = await repository
      .storeStream({ argv: ["printf", "%s", header] }, { id, file: DUMP_FILE }, { signal, transform })
      .catch((cause: unknown) => {
        throw signal.aborted ? cause : (failure ?? cause);
      });
    return {
      ...snapshot.checkpoint,
      since: snapshot.since,
      bytes,
      snapshot: stored.snapshot,
    };
  } catch (cause) {
    throw signal.aborted ? cause : explainError(cause, source.displayName);
  }
}

/** The binlog and GTID positions, as mariadb-dump --master-data=2 writes them. */
async function dumpHeader(source: MariadbBackupSource, position: number): Promise<string> {
  if (source.binlog === null) return "";
  const { file, offset } = decodeBinlogPosition(position);
  const name = binlogFileName(source.binlog.basename, file);
  const gtid = await gtidPositionAt(source, source.binlog.basename, position);
  return `-- CHANGE MASTER TO MASTER_LOG_FILE='${name}', MASTER_LOG_POS=${offset};\n-- SET GLOBAL gtid_slave_pos='${gtid}';\n`;
}

export async function gtidPositionAt(
  { query }: Pick<MariadbBackupSource, "query">,
  base: string,
  position: number,
): Promise<string> {
  const { file, offset } = decodeBinlogPosition(position);
  const name = binlogFileName(base, file);
  const [row] = await query(`SELECT BINLOG_GTID_POS('${name}', ${offset}) AS gtid`);
  const gtid = row?.["gtid"];
  if (typeof gtid !== "string") throw new RangeError(`${name} has no GTID position at ${offset}`);
  return gtid;
}

/** Yields the dump, without its position. */
export async function* dumpStatements(snapshot: DumpSnapshot): AsyncGenerator<Buffer> {
  const remainingTables = new Map(
    snapshot.tables.map((table) => [dumpTableKey(table.database, table.name), table]),
  );
  // Routines are in the character set of the session that created them, so the bytes must not be decoded.
  const lines = (await readFile(snapshot.schemaFile, "latin1")).split(/(?<=\n)/);
  const nameIn = (pattern: RegExp, line: string) => {
    const name = pattern.exec(line)?.[1];
    return name === undefined ? null : Buffer.from(name, "latin1").toString().replaceAll("``", "`");
  };
  const firstDatabase = lines.findIndex((line) => DATABASE.test(line));
  lines.splice(firstDatabase, 0, ...sequencesFirst(lines));
  let [database, currentTable, writtenLines] = ["", "", 0];
  for (const [index, line] of lines.entries()) {
    database = nameIn(DATABASE, line) ?? database;
    const name = nameIn(TABLE, line);
    if (name !== null) currentTable = dumpTableKey(database, name);
    if (remainingTables.has(currentTable))
      lines[index] = withExactColumn(line, snapshot.columns.get(currentTable) ?? []);
    const table = line === TABLE_END ? remainingTables.get(currentTable) : undefined;
    if (table === undefined) continue;
    remainingTables.delete(currentTable);
    yield Buffer.from(lines.slice(writtenLines, index + 1).join("") + BEFORE_ROWS, "latin1");
    writtenLines = index + 1;
    yield* snapshot.inserts(table);
  }
  const [missing] = remainingTables.keys();
  if (missing !== undefined) throw new Error(`mariadb-dump wrote no definition of the table ${missing}`);
  yield Buffer.from(lines.slice(writtenLines).join(""), "latin1");
}

/** A column's default may use a sequence of a database that comes later. The dump replaces each sequence when it gets there. */
function sequencesFirst(lines: readonly string[]): string[] {
  const findLineAfter = (index: number, start: string) =>
    lines.slice(index, index + SECTION_LINES).find((line) => line.startsWith(start)) ?? "";
  let database = "";
  return lines.flatMap((line, index) => {
    if (DATABASE.test(line))
      database = findLineAfter(index, "CREATE DATABASE ") + findLineAfter(index, "USE ");
    if (!line.startsWith("-- Sequence structure for ")) return [];
    return database + findLineAfter(index, "CREATE SEQUENCE ").replace("SEQUENCE", "SEQUENCE IF NOT EXISTS");
  });
}

function explainError(cause: unknown, displayName: string): unknown {
  if (cause instanceof OutlastError)
    return /^(?:BACKUP|REPOSITORY)_/.test(cause.failure.code)
      ? cause
      : explainToolError(cause, displayName, KNOWN_ERRORS);
  if (!(cause instanceof Error)) return cause;
  const next = "check the server's error log, then take the backup again";
  const failure = {
    code: "BACKUP_DUMP_FAILED" as const,
    definite: false,
    what: cause.message,
    where: displayName,
    next,
    cause,
  };
  return explainToolError(new OutlastError(failure), displayName, KNOWN_ERRORS);
}

const KNOWN_ERRORS: readonly KnownToolError[] = [
  {
    pattern: /references invalid table|specified as a definer/,
    code: "BACKUP_VIEW_INVALID",
    next: "a dump cannot contain a view that does not work: repair or drop it, or allow physical backups (docs/how-to/backup.md#mariadb)",
  },
  {
    pattern: /Couldn't read status information/,
    code: "BACKUP_TABLES_CHANGED",
    next: "take the backup again. If the table's name is not ASCII, remove skip-character-set-client-handshake from the server, or allow physical backups",
  },
  {
    pattern: /Table definition has changed|doesn't exist|Unknown column/,
    code: "BACKUP_TABLES_CHANGED",
    next: "take the backup again when the schema change has finished",
  },
  {
    pattern:
      /Lost connection|Connection lost|closed state|ECONN|EPIPE|gone away|Can't connect|shutdown in progress|interrupted|killed/,
    code: "BACKUP_BROKEN_OFF",
    next: "check that the server is running and reachable, then take the backup again",
  },
  {
    pattern: /[Aa]ccess denied|command denied/,
    code: "BACKUP_ROLE",
    next: "grant the privileges listed in docs/how-to/backup.md#mariadb",
  },
];

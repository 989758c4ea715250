// Finds the tables whose stored generated columns were made ordinary ones between two passes of the row comparison, which lists such
// columns only once per pass. A migration may add one, fill it and make it ordinary within seconds, and only the binlog shows that.
//
//   binlog   ──┬─ list ─┬──────── pass ────────┬─ list ─┬──── pass ────
//            before   after                  before   after
//              └───── searched after the second list ───┘
//
// The ranges overlap, so a column that neither list has was both added and changed within one range. A range is read only if the
// server may have run an ALTER TABLE in it.
import { join } from "node:path";
import { fileSize, listDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { type ListedStoredTable, listStoredTables, type StoredTable } from "../backup/base/stored-tables.ts";
import {
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../backup/binlog/position.ts";
import type { NamedTable } from "../backup/binlog/rebuilt-tables.ts";
import { tableKeyOf } from "../backup/findings/watched-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { readDefinitionFiles, tableKeyOfFile } from "../data/table-definitions.ts";
import { BINLOG_NAME, mariadbLayout } from "../layout.ts";
import { appliedStatements, readBinlogEnd } from "./applied-statements.ts";
import { recordOriginalTables } from "./original-tables.ts";
import { keyWithColumns, storedColumnChanges } from "./stored-column-changes.ts";
import { mayDifferOnReplica } from "./uncompared-tables.ts";

const CHECKPOINT_FILE = "outlast.examined";
/** A binlog position, the value of ALTER_COUNT there or "running", and the keys of the tables at risk. */
const CHECKPOINT = /^(\d+) (\S+) (\S*)\n$/;
/** When the server started or its status was flushed, and how many ALTER TABLE statements it has begun since. */
const ALTER_COUNT = `SELECT GROUP_CONCAT(IF(VARIABLE_NAME = 'UPTIME_SINCE_FLUSH_STATUS', UNIX_TIMESTAMP() - VARIABLE_VALUE, VARIABLE_VALUE) ORDER BY VARIABLE_NAME DESC SEPARATOR '/') AS count
FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN ('UPTIME_SINCE_FLUSH_STATUS', 'COM_ALTER_TABLE')`;
const RUNNING_ALTER =
  "SELECT 1 FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND INFO LIKE '%ALTER%' LIMIT 1";

interface BinlogMark {
  readonly position: number;
  readonly alterCount: string;
}

export interface StoredTableList {
  readonly tables: readonly ListedStoredTable[];
  readonly before: BinlogMark;
  readonly after: BinlogMark;
}

export async function readStoredTableList(query: MariadbRowQuery): Promise<StoredTableList> {
  const readAlterCount = async () => String((await query(ALTER_COUNT))[0]?.["count"]);
  const counted = await readAlterCount();
  // A statement is counted when it begins, but logged when it ends.
  const alterCount = (await query(RUNNING_ALTER)).length > 0 ? "running" : counted;
  return {
    before: { alterCount, position: await readBinlogEnd(query) },
    tables: await listStoredTables(query),
    after: { position: await readBinlogEnd(query), alterCount: await readAlterCount() },
  };
}

export interface RedefinitionSearch {
  readonly list: StoredTableList;
  /** All user tables, listed after `list`. */
  readonly tables: readonly NamedTable[];
  readonly query: MariadbRowQuery;
  readonly signal: AbortSignal;
}

export const checkpointFileOf = (memberDirectory: string): string =>
  join(mariadbLayout(memberDirectory).datadir, CHECKPOINT_FILE);

const keysAtRisk = (tables: readonly StoredTable[]): string[] =>
  tables.filter(mayDifferOnReplica).map(tableKeyOf);
const formatCheckpoint = ({ position, alterCount }: BinlogMark, keys: readonly string[]): string =>
  `${position} ${alterCount} ${[...new Set(keys)].join("+")}\n`;

/** A clone may apply an ALTER TABLE before its first list. `clone` reads the server that has loaded the dump and reset its binlog. */
export async function writeFirstCheckpoint(stagingDirectory: string, clone: MariadbRowQuery): Promise<void> {
  const keys = keysAtRisk(await listStoredTables(clone));
  const mark = { position: await readBinlogEnd(clone), alterCount: "running" };
  await writeFileAtomic(join(stagingDirectory, CHECKPOINT_FILE), formatCheckpoint(mark, keys));
}

/** Call it before a member starts to replicate. A former primary has no checkpoint, and may apply an ALTER TABLE before its first list. */
export async function ensureCheckpoint(
  { memberDirectory, hasUserDatabases }: Pick<MemberSpec, "memberDirectory" | "hasUserDatabases">,
  server: "running" | "stopped",
): Promise<void> {
  const checkpointFile = checkpointFileOf(memberDirectory);
  if (hasUserDatabases !== true || ((await fileSize(checkpointFile)) ?? 0) > 0) return;
  const { datadir } = mariadbLayout(memberDirectory);
  const binlogs = (await listDirectory(datadir)).filter((name) => name.startsWith(`${BINLOG_NAME}.`));
  const newest = binlogs.reduce((highest, name) => Math.max(highest, binlogFileNumber(name) ?? 0), 0);
  // Every start opens a new file.
  const position = encodeBinlogPosition({ file: server === "running" ? newest : newest + 1, offset: 0 });
  const definitions = await readDefinitionFiles(datadir);
  await recordOriginalTables(datadir, definitions);
  const keys = definitions.map((file) => keyWithColumns(tableKeyOfFile(file), file.columns));
  await writeFileAtomic(checkpointFile, formatCheckpoint({ position, alterCount: "running" }, keys));
}

/** After DDL has filled a binlog file, MariaDB briefly reports the new file's name with the old file's offset (MYSQL_BIN_LOG::write). */
async function withinFile(memberDirectory: string, position: number): Promise<number> {
  const { file, offset } = decodeBinlogPosition(position);
  const size = await fileSize(
    join(mariadbLayout(memberDirectory).datadir, binlogFileName(BINLOG_NAME, file)),
  );
  return offset > (size ?? offset) ? encodeBinlogPosition({ file, offset: 0 }) : position;
}

/** If this or `record` throws, the next search reads the same statements again. */
export async function findRedefinedTables(
  member: Pick<MemberSpec, "address" | "memberDirectory">,
  { list, tables, query, signal }: RedefinitionSearch,
  record: (tables: readonly NamedTable[]) => Promise<void>,
): Promise<void> {
  const { after } = list;
  const before = { ...list.before, position: await withinFile(member.memberDirectory, list.before.position) };
  const file = checkpointFileOf(member.memberDirectory);
  const text = (await readText(file)) ?? "";
  const [, position, alterCount, keys = ""] = CHECKPOINT.exec(text) ?? [];
  if (alterCount !== after.alterCount) {
    // Without a usable position, the data has just been cloned, the agent upgraded or the binlog reset.
    const fileStart = encodeBinlogPosition({ ...decodeBinlogPosition(before.position), offset: 0 });
    const from = Number(position) <= before.position ? Number(position) : fileStart;
    const changes = storedColumnChanges(keys.split("+"));
    for await (const statement of appliedStatements(member, { from, to: after.position }, query, signal))
      changes.track(statement);
    await record(tables.filter(changes.isChanged));
  }
  // A list lacks a table whose files an ALTER TABLE was exchanging just then.
  const earlierKeys =
    before.alterCount === after.alterCount || keys === "" ? [] : keys.replace(/:[^+]*/g, "").split("+");
  const checkpoint = formatCheckpoint(before, [...keysAtRisk(list.tables), ...earlierKeys]);
  if (checkpoint !== text) await writeFileAtomic(file, checkpoint);
}

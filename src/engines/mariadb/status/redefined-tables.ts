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
import { fileSize, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { listStoredTables, type StoredTable } from "../backup/base/stored-tables.ts";
import { binlogFileName, decodeBinlogPosition, encodeBinlogPosition } from "../backup/binlog/position.ts";
import type { NamedTable } from "../backup/binlog/rebuilt-tables.ts";
import { tableKeyOf } from "../backup/findings/watched-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { BINLOG_NAME, mariadbLayout } from "../layout.ts";
import { appliedStatements, readBinlogEnd } from "./applied-statements.ts";
import { storedColumnChanges } from "./stored-column-changes.ts";
import { mayDifferOnReplica } from "./uncompared-tables.ts";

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
  readonly tables: readonly StoredTable[];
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
  join(mariadbLayout(memberDirectory).datadir, "outlast.examined");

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
  const atRisk = list.tables.filter(mayDifferOnReplica).map(tableKeyOf);
  const checkpoint = `${before.position} ${before.alterCount} ${atRisk.join("+")}\n`;
  if (checkpoint !== text) await writeFileAtomic(file, checkpoint);
}

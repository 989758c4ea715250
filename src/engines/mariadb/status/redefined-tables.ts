// Finds the tables whose stored generated columns were made ordinary ones between two passes of the row comparison, which lists such
// columns only once per pass. A migration may add one, fill it and make it ordinary within seconds, and only the binlog shows that.
//
//   binlog   ──┬─ list ─┬──────── pass ────────┬─ list ─┬──── pass ────
//            before   after                  before   after
//              └─────────── read after the second pass ─┘
//
// The ranges overlap, so a column that neither list has was both added and changed within one range.
import { join } from "node:path";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { listStoredTables, type StoredTable } from "../backup/base/stored-tables.ts";
import type { NamedTable } from "../backup/binlog/rebuilt-tables.ts";
import { watchTables } from "../backup/findings/watched-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { mariadbLayout } from "../layout.ts";
import { appliedStatements, readBinlogEnd } from "./applied-statements.ts";
import { mayDifferOnReplica } from "./uncompared-tables.ts";

/** Has the binlog position before the last examined list, and that list's tables at risk. */
const CHECKPOINT_FILE = "outlast.examined";
const CHECKPOINT = /^(\d+) (\S+)\n$/;

export interface StoredTableList {
  readonly tables: readonly StoredTable[];
  /** The ends of the replica's binlog before and after the list was read. */
  readonly before: number;
  readonly after: number;
}

export async function readStoredTableList(query: MariadbRowQuery): Promise<StoredTableList> {
  const before = await readBinlogEnd(query);
  return { before, tables: await listStoredTables(query), after: await readBinlogEnd(query) };
}

const keysOf = (tables: readonly StoredTable[]): string =>
  watchTables({}, tables.filter(mayDifferOnReplica)).passOn().storedTables ?? "";

export interface RedefinitionSearch {
  readonly list: StoredTableList;
  /** The tables that the pass could not compare. Without any, the binlog is not read. */
  readonly candidates: readonly NamedTable[];
  readonly query: MariadbRowQuery;
  readonly signal: AbortSignal;
}

/** If `record` throws, the next search reads the same statements again. */
export async function findRedefinedTables(
  member: Pick<MemberSpec, "address" | "memberDirectory">,
  { list, candidates, query, signal }: RedefinitionSearch,
  record: (tables: readonly NamedTable[]) => Promise<void>,
): Promise<void> {
  const file = join(mariadbLayout(member.memberDirectory).datadir, CHECKPOINT_FILE);
  const text = (await readText(file)) ?? "";
  const [, position = "0", storedTables = keysOf([])] = CHECKPOINT.exec(text) ?? [];
  const watch = watchTables({ storedTables }, []);
  let hasChangedColumn = false;
  if (candidates.length > 0) {
    const from = Number(position) <= list.before ? Number(position) : 0; // The binlog may have been reset.
    for await (const statement of appliedStatements(member, { from, to: list.after }, query, signal))
      hasChangedColumn = watch.track({ ...statement, position: 0 }) || hasChangedColumn;
  }
  await record(hasChangedColumn ? candidates.filter((each) => watch.redefinitionOf(each) !== undefined) : []);
  const checkpoint = `${list.before} ${keysOf(list.tables)}\n`;
  if (checkpoint !== text) await writeFileAtomic(file, checkpoint);
}

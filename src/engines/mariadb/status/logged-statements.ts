// Reads the statements in a running member's own binlog.
import { basename, join } from "node:path";
import type { MemberSpec } from "../../contracts/engine.ts";
import {
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../backup/binlog/position.ts";
import { type BinlogStatement, readBinlogStatements } from "../backup/binlog/statements.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { mariadbLiteral } from "../config/settings.ts";
import { BINLOG_NAME, mariadbLayout } from "../layout.ts";
import { unquoteToken } from "../sql-tokens.ts";

type LoggedStatement = Pick<BinlogStatement, "database" | "text">;

/** One event can be as large as max_allowed_packet. */
const PAGE_EVENTS = 500;
const FIRST_EVENT_AT = 4;
/** SHOW BINLOG EVENTS prints the session's default database and flags such as foreign_key_checks before the statement. */
const PRINTED_STATEMENT = /^(?:use (`(?:[^`]|``)+`|\S+); )?(?:set [\w@=, ]+; )?(.*)$/s;

/**
 * Returns the end of the server's binlog, encoded as in backup/binlog/position.ts. SHOW MASTER STATUS would block while commits wait for a
 * standby, which may be one that is being cloned.
 */
export async function readBinlogEnd(query: MariadbRowQuery): Promise<number> {
  const rows = await query("SHOW GLOBAL STATUS LIKE 'Binlog_snapshot_%'");
  const value = (name: string) => String(rows.find((row) => row["Variable_name"] === name)?.["Value"]);
  const file = binlogFileNumber(value("Binlog_snapshot_file")) ?? 0;
  return encodeBinlogPosition({ file, offset: Number(value("Binlog_snapshot_position")) });
}

/** This is much slower than reading the file, but only the server can decrypt one. */
async function* statementsFromServer(
  query: MariadbRowQuery,
  name: string,
  start: number,
  end: number,
): AsyncGenerator<LoggedStatement> {
  for (let offset = Math.max(start, FIRST_EVENT_AT); offset < end; ) {
    const events = await query(
      `SHOW BINLOG EVENTS IN ${mariadbLiteral(name)} FROM ${offset} LIMIT ${PAGE_EVENTS + 1}`,
    );
    for (const { Pos, Event_type, Info } of events.slice(0, PAGE_EVENTS)) {
      if (Number(Pos) >= end || !String(Event_type).startsWith("Query")) continue;
      const [, database = "", text = ""] = PRINTED_STATEMENT.exec(String(Info)) ?? [];
      yield { database: unquoteToken(database), text };
    }
    offset = Number(events[PAGE_EVENTS]?.["Pos"] ?? end);
  }
}

async function* statementsOfFile(
  path: string,
  range: { readonly start: number; readonly end: number },
  query: MariadbRowQuery,
  signal: AbortSignal,
): AsyncGenerator<LoggedStatement> {
  try {
    yield* readBinlogStatements(path, { ...range, signal });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    yield* statementsFromServer(query, basename(path), range.start, range.end);
  }
}

/** Both positions lie between transactions. Throws if a file has been purged. */
export async function* loggedStatements(
  member: Pick<MemberSpec, "memberDirectory">,
  range: { readonly from: number; readonly to: number },
  query: MariadbRowQuery,
  signal: AbortSignal,
): AsyncGenerator<LoggedStatement> {
  const [first, last] = [decodeBinlogPosition(range.from), decodeBinlogPosition(range.to)];
  for (let { file } = first; file <= last.file; file += 1) {
    const path = join(mariadbLayout(member.memberDirectory).datadir, binlogFileName(BINLOG_NAME, file));
    const start = file === first.file ? first.offset : 0;
    const end = file === last.file ? last.offset : Number.POSITIVE_INFINITY;
    yield* statementsOfFile(path, { start, end }, query, signal);
  }
}

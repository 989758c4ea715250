// Reports a replay as unverified if the base backup or the replayed DDL has a dependent column (setting-free.ts) that was not accepted
// when that backup was taken. It also replays such columns in the source's time zone, which gives the original values most often.
import { join } from "node:path";
import { type Problem, unverified } from "../../../core/problem.ts";
import type { RestoreTask } from "../../backup/contract.ts";
import { textLiteral } from "../backup/base/table-rows.ts";
import { type BinlogEvent, type BinlogRange, eventsInRange } from "../backup/binlog/events.ts";
import { archivedBinlogName } from "../backup/binlog/position.ts";
import { isTableDdl } from "../backup/binlog/statement-changes.ts";
import { statementsInRange } from "../backup/binlog/statements.ts";
import { GTID_EVENT } from "../backup/binlog/stop-points.ts";
import { type IsolatedMariadb, refusalNumberOf } from "../backup/isolated-server.ts";
import { columnsInStatement, listDependentColumns, noColumnNames } from "./dependent-columns.ts";
import { unacceptedColumns } from "./setting-free.ts";

/** In the body of a GTID event. */
const [GTID_FLAGS_AT, DDL_FLAG] = [12, 0x20];

/** The applier keeps the time zone of a statement until it is restarted, so a step ends after DDL. */
async function* stepsOf(
  events: AsyncIterable<readonly BinlogEvent[]>,
  range: BinlogRange,
): AsyncGenerator<BinlogRange> {
  let [from, followsDdl] = [range.from, false];
  for await (const batch of events)
    for (const { kind, position, body } of batch) {
      if (kind !== GTID_EVENT) continue;
      const isDdl = (body.readUInt8(GTID_FLAGS_AT) & DDL_FLAG) !== 0;
      if (followsDdl && !isDdl) {
        yield { from, to: position };
        from = position;
      }
      followsDdl = isDdl;
    }
  yield { from, to: range.to };
}

/** The applier takes its zone from the global one. A zone that the server does not know leaves it unchanged. */
async function setGlobalTimeZone({ query }: IsolatedMariadb, zone: string): Promise<void> {
  try {
    await query(`SET GLOBAL time_zone = ${textLiteral(zone)}`);
  } catch (cause) {
    if (refusalNumberOf(cause) <= 0) throw cause;
  }
}

export interface GeneratedColumnCheck {
  /** Calls `replayStep` for consecutive parts of the range. */
  replay(range: BinlogRange, replayStep: (step: BinlogRange) => Promise<void>): Promise<void>;
  /** Has each column once. */
  problems(): Problem[];
}

/** `sourceTimeZone` is the source's global time_zone. */
export function generatedColumnCheck(
  server: IsolatedMariadb,
  sourceTimeZone: string,
  { choice, directory, signal }: Pick<RestoreTask, "choice" | "directory" | "signal">,
): GeneratedColumnCheck {
  const names = noColumnNames();
  let seen: string[] | null = null;
  return {
    async replay(range, replayStep) {
      seen ??= [...(await listDependentColumns(server.query, names)).dependent];
      let hasDdl = false;
      for await (const statement of statementsInRange(directory, range, signal)) {
        seen.push(...columnsInStatement(statement, names).dependent);
        hasDdl ||= isTableDdl(statement.text);
      }
      if (seen.length === 0) return await replayStep(range);
      await setGlobalTimeZone(server, sourceTimeZone);
      const events = eventsInRange((file) => join(directory, archivedBinlogName(file)), range, signal);
      for await (const step of stepsOf(events, range)) await replayStep(step);
      await setGlobalTimeZone(server, "SYSTEM"); // Validation queries run as on any other restored server.
      // An accepted column may have got a name that is not accepted.
      if (hasDdl) seen.push(...(await listDependentColumns(server.query, names)).dependent);
    },
    problems: () =>
      unacceptedColumns(seen ?? [], choice.backup.expendable).map((name) =>
        unverified(
          "GENERATED_VALUES_DIFFER",
          `the replay may have given ${name} other values than the original ones: a stored generated column may depend on a session setting, which the binlog lacks`,
          `the values are correct if the source's sessions used its global settings, and this host has its time zone; for later backups, make the column a virtual or an ordinary one, or list "column ${name}" as expendable (docs/reference/engine-limits.md#stored-generated-columns)`,
        ),
      ),
  };
}

// Reports the stored generated columns to which a replay may have given other values than the source did. MariaDB 11.8 computes them again
// when it applies a row event (unpack_row in sql/rpl_record.cc), as does 10.11 for some tables. The event lacks the settings of the session that wrote it.
//
// The replay runs in steps, and no DDL follows a row event within a step. After a step, the server therefore has the table definitions
// of all its rows. The values of each stored column in the archived binlog are then compared with those in the server's own.
//
// MariaDB 11.8 logs the values of an INSERT, but not those of an UPDATE. Such a row is unverified if its column uses a setting, or is computed from an invalid date.
import { join } from "node:path";
import type { OutlastError } from "../../../../core/outcome.ts";
import { type Problem, unverified } from "../../../../core/problem.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { quoteMariadbIdentifier } from "../base/column-values.ts";
import { readSettingDependence } from "../base/stored-columns.ts";
import { textLiteral } from "../base/table-rows.ts";
import { type BinlogEvent, type BinlogRange, eventsInRange } from "../binlog/events.ts";
import {
  archivedBinlogName,
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../binlog/position.ts";
import { type NamedTable, quoteNamedTable } from "../binlog/rebuilt-tables.ts";
import { TABLE_MAP_EVENT } from "../binlog/row-images.ts";
import { compareWrittenValues, readWrittenValues } from "../binlog/written-values.ts";
import { GTID_EVENT } from "../binlog/stop-points.ts";
import { refusalNumberOf } from "../isolated-server.ts";
import { REPLAY_BINLOG_BASENAME, type ReplayServer, removeReplayBinlog } from "./replay-server.ts";

/** In the body of a GTID event. */
const [GTID_FLAGS_AT, DDL_FLAG] = [12, 0x20];
/** Bounds the disk space for the server's own binlog. */
const STEP_BYTES = 64 * 2 ** 20;
/** A table map lacks the size of these values. */
const OLD_FRACTIONAL_TIME = /\([1-6]\).*mariadb-5\.3/;
const CODE = "GENERATED_VALUES_DIFFER";
const REMEDY =
  "if the source's sessions used its system time zone, restore again into an empty directory with TZ set to that zone; otherwise check the column, and restore from a physical base backup that was taken after those writes, or make it an ordinary column on the source";

type Events = AsyncIterable<readonly BinlogEvent[]>;

interface CheckedColumn {
  readonly name: string;
  /** Null for an ordinary column from which a generated one is computed. */
  readonly generated: {
    readonly usesSetting: boolean;
    readonly dateSources: readonly CheckedColumn[];
  } | null;
}

async function* stepsOf(events: Events, range: BinlogRange): AsyncGenerator<BinlogRange> {
  let [from, bytes, hasRows, followsDdl] = [range.from, 0, false, false];
  for await (const batch of events)
    for (const { kind, position, body } of batch) {
      if (kind === GTID_EVENT) {
        const isDdl = (body.readUInt8(GTID_FLAGS_AT) & DDL_FLAG) !== 0;
        // The applier keeps the time zone of a statement until it is restarted.
        if (bytes >= STEP_BYTES || (isDdl ? hasRows : followsDdl)) {
          yield { from, to: position };
          [from, bytes, hasRows] = [position, 0, false];
        }
        followsDdl = isDdl;
      }
      bytes += body.length;
      hasRows ||= kind === TABLE_MAP_EVENT;
    }
  yield { from, to: range.to };
}

const isRefusal = (cause: unknown): cause is OutlastError => refusalNumberOf(cause) > 0;

/** The applier takes its zone from the global one. If the server does not know the zone, the comparison reports the effect. */
async function setGlobalTimeZone({ query }: ReplayServer, zone: string): Promise<void> {
  try {
    await query(`SET GLOBAL time_zone = ${textLiteral(zone)}`);
  } catch (cause) {
    if (!isRefusal(cause)) throw cause;
  }
}

/** Returns the columns by their index in a row event, or the reason why it is unknown. Hidden columns follow those that are shown. */
async function readCheckedColumns(
  { query }: ReplayServer,
  table: NamedTable,
): Promise<ReadonlyMap<number, CheckedColumn> | string> {
  try {
    const rows = await query(`SHOW COLUMNS FROM ${quoteNamedTable(table)}`);
    const columns = new Map<number, CheckedColumn>();
    if (!rows.some(({ Extra }) => String(Extra).includes("STORED GENERATED"))) return columns;
    function add(column: string, generated: CheckedColumn["generated"]): CheckedColumn {
      const index = rows.findIndex(({ Field }) => Field === column);
      const checked = columns.get(index) ?? {
        name: `${quoteNamedTable(table)}.${quoteMariadbIdentifier(column)}`,
        generated,
      };
      columns.set(index, checked);
      return checked;
    }
    for (const [column, { usesSetting, dateSources }] of await readSettingDependence(query, table))
      add(column, { usesSetting, dateSources: dateSources.map((source) => add(source, null)) });
    const isUndecodable = columns.size > 0 && rows.some(({ Type }) => OLD_FRACTIONAL_TIME.test(String(Type)));
    return isUndecodable ? "it has fractional seconds in the format of MariaDB 5.3" : columns;
  } catch (cause) {
    if (isRefusal(cause)) return cause.failure.what;
    throw cause;
  }
}

const unloggedValuesProblem = (name: string): Problem =>
  unverified(
    CODE,
    `the replay computed the stored generated column ${name} again, and the binlog lacks the original values of updated rows`,
    "the values are correct if the updating sessions used the source's global settings and only valid dates, and this host has the source's time zone; to make restores verifiable, make it a virtual or an ordinary column on the source",
  );

async function binlogEnd({ query }: ReplayServer): Promise<number> {
  const [status] = await query("SHOW MASTER STATUS");
  const file = binlogFileNumber(String(status?.["File"]));
  if (file === null) throw new RangeError("the replaying server has no binlog");
  return encodeBinlogPosition({ file, offset: Number(status?.["Position"]) });
}

export interface GeneratedValueCheck {
  /** Calls `replayStep` for consecutive parts of the range. */
  replay(range: BinlogRange, replayStep: (step: BinlogRange) => Promise<void>): Promise<void>;
  /** Has each column once. */
  problems(): Problem[];
}

export function generatedValueCheck(
  server: ReplayServer,
  { directory, signal }: Pick<RestoreTask, "directory" | "signal">,
): GeneratedValueCheck {
  const causes = new Map<string, string>();
  const incomplete = new Set<string>();
  const archived = (range: BinlogRange) =>
    eventsInRange((file) => join(directory, archivedBinlogName(file)), range, signal);
  const replayed = (range: BinlogRange) =>
    eventsInRange((file) => join(directory, binlogFileName(REPLAY_BINLOG_BASENAME, file)), range, signal);
  const onUndecodable = (table: NamedTable, reason: string) =>
    causes.set(
      quoteNamedTable(table),
      `the stored generated columns of ${quoteNamedTable(table)} could not be compared with the binlog: ${reason}`,
    );

  async function compare(step: BinlogRange, written: BinlogRange): Promise<void> {
    const definitions = new Map<string, ReadonlyMap<number, CheckedColumn>>();
    async function columnsOf(table: NamedTable): Promise<ReadonlyMap<number, CheckedColumn>> {
      const key = quoteNamedTable(table);
      const found = definitions.get(key) ?? (await readCheckedColumns(server, table));
      if (typeof found === "string") onUndecodable(table, found);
      const columns = typeof found === "string" ? new Map<number, CheckedColumn>() : found;
      definitions.set(key, columns);
      return columns;
    }
    const original = await readWrittenValues(archived(step), columnsOf, onUndecodable);
    if (original.size === 0) return;
    const computed = await readWrittenValues(replayed(written), columnsOf, onUndecodable);
    for (const [column, values] of original) {
      if (column.generated === null) continue;
      const { usesSetting, dateSources } = column.generated;
      const result = compareWrittenValues(values, computed.get(column));
      const hasInvalidDate = dateSources.some((source) => computed.get(source)?.hasInvalidDate);
      if (result === "incomplete" && (usesSetting || hasInvalidDate)) incomplete.add(column.name);
      if (result === "different")
        causes.set(
          column.name,
          `the stored generated column ${column.name} may have other values than the original ones: the replay computed it again and did not get the values in the binlog, which lacks the session's time zone, div_precision_increment and other settings`,
        );
    }
  }

  return {
    async replay(range, replayStep) {
      if (server.unusedServerId === null) return await replayStep(range);
      // The applier skips an event with its own ID, and does not stop at one. The relay log that setReplayStart opened begins with such
      // an event, and a replay to the end of the archive must stop there, so the ID changes only now.
      await server.query(`SET GLOBAL server_id = ${server.unusedServerId}`);
      await setGlobalTimeZone(server, server.sourceTimeZone ?? "SYSTEM");
      for await (const step of stepsOf(archived(range), range)) {
        const from = await binlogEnd(server);
        await replayStep(step);
        const to = await binlogEnd(server);
        await compare(step, { from, to });
        const { file } = decodeBinlogPosition(to);
        await removeReplayBinlog(directory, (name) => (binlogFileNumber(name) ?? file) < file);
      }
      await setGlobalTimeZone(server, "SYSTEM"); // Validation queries run as on a server without the check.
    },
    problems() {
      const unlogged = [...incomplete].filter((name) => !causes.has(name));
      return [
        ...[...causes.values()].map((cause) => unverified(CODE, cause, REMEDY)),
        ...unlogged.map(unloggedValuesProblem),
      ];
    },
  };
}

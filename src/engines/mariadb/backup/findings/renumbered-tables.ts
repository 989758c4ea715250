// Finds the DDL that may hide why AUTO_INCREMENT numbered a table's rows in an undefined order (altered-tables.ts). Pure.
//
// The archiver sees a definition only after the batch has ended, so such DDL is reported itself. It may lie in a later batch, even one
// of another archiver, so each record passes the names on.
import { crc32 } from "node:zlib";
import type { BackupRecord } from "../../../../core/backup.ts";
import {
  type NamedTable,
  rebuiltTables,
  renamedTables,
  tablesAfterKeyword,
} from "../binlog/rebuilt-tables.ts";
import { autoIncrementTarget, isTableDdl, readingsOf } from "../binlog/statement-changes.ts";
import type { BinlogStatement } from "../binlog/statements.ts";

type PassedNames = Pick<BackupRecord, "examinedTables">;

/** A record is a list of labels, so a longer list is stored as "any". */
const NAMES_MAX = 500;
const [ANY, SEPARATOR] = ["any", "+"];

const asciiPart = (name: string): string => name.replace(/\P{ASCII}.*/su, "?").toLowerCase();
/** Records store these keys. Names may share one, which only adds reports. */
const tableKeyOf = ({ database, table }: NamedTable): string =>
  crc32(`${asciiPart(database)}.${asciiPart(table)}`).toString(36);

export interface RenumberedTables {
  /** Call it for each statement in order. Returns whether the statement may hide the definition of a renumbered table. */
  track(statement: Pick<BinlogStatement, "database" | "text">): boolean;
  /** Returns the field for the batch's record. `isBacklog` means that the hiding DDL may lie several batches ahead. */
  passOn(isBacklog: boolean): PassedNames;
}

export function renumberedTables(previous: PassedNames): RenumberedTables {
  const [earlier, renumbered] = [new Set(previous.examinedTables?.split(SEPARATOR)), new Set<string>()];
  const isEarlier = (key: string) => earlier.has(key) || earlier.has(ANY);

  function trackReading(tokens: readonly string[], database: string, isRenumbering: boolean): boolean {
    const rebuilt = rebuiltTables(tokens, database).map(tableKeyOf);
    const named = [...rebuilt, ...tablesAfterKeyword("TABLE", tokens, database).map(tableKeyOf)];
    let hides =
      tokens.some((token) => /^(?:PRIMARY|ENGINE)$/i.test(token)) &&
      named.some((key) => renumbered.has(key) || isEarlier(key));
    if (isRenumbering) for (const key of rebuilt) renumbered.add(key);
    for (const { from, to } of renamedTables(tokens, database)) {
      if (renumbered.has(tableKeyOf(from))) renumbered.add(tableKeyOf(to));
      hides ||= isEarlier(tableKeyOf(from));
    }
    return hides;
  }

  return {
    track: ({ database, text }) =>
      isTableDdl(text) &&
      readingsOf(text)
        .map((tokens) => trackReading(tokens, database, autoIncrementTarget(text) !== null))
        .includes(true),
    passOn(isBacklog) {
      const keys = new Set([...renumbered, ...(isBacklog ? earlier : [])]);
      if (keys.size === 0) return {};
      return {
        examinedTables: keys.has(ANY) || keys.size > NAMES_MAX ? ANY : [...keys].sort().join(SEPARATOR),
      };
    },
  };
}

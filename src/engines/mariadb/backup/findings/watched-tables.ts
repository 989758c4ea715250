// Follows the tables with stored generated columns or a new AUTO_INCREMENT through the DDL of a batch. Pure.
//
// The archiver sees a definition only after the batch has ended, so later DDL can hide why a replay of an earlier event may differ.
// Such DDL is reported itself. It may lie in a later batch, even one of another archiver, so each record passes the names on.
import { crc32 } from "node:zlib";
import type { BackupRecord } from "../../../../core/backup.ts";
import { unquoteToken } from "../../sql-tokens.ts";
import {
  type NamedTable,
  rebuiltTables,
  renamedTables,
  tablesAfterKeyword,
} from "../binlog/rebuilt-tables.ts";
import { autoIncrementTarget, isTableDdl, readingsOf } from "../binlog/statement-changes.ts";
import type { BinlogStatement } from "../binlog/statements.ts";

type PassedNames = Pick<BackupRecord, "storedTables" | "examinedTables">;

/** A record is a list of labels, so a longer list is stored as "any". */
const NAMES_MAX = 200;
const [ANY, NONE, SEPARATOR] = ["any", "none", "+"];

/** Names may share a key, which only adds reports. In a statement that is not UTF-8, only the ASCII characters are known. */
const keyOf = (table: string): string =>
  crc32(table.replace(/\P{ASCII}.*/su, "?").toLowerCase()).toString(36);
const keysOf = (tables: readonly NamedTable[]): string[] => tables.map(({ table }) => keyOf(table));

const parseKeys = (text: string): Set<string> => new Set(text === NONE ? [] : text.split(SEPARATOR));
const formatKeys = (keys: ReadonlySet<string>): string =>
  keys.has(ANY) || keys.size > NAMES_MAX ? ANY : [...keys].sort().join(SEPARATOR) || NONE;
const includes = (keys: ReadonlySet<string>, key: string): boolean => keys.has(key) || keys.has(ANY);

export interface TableWatch {
  /** Call it for each statement in order. Returns whether the statement may hide a definition that an earlier event was applied to. */
  track(statement: Pick<BinlogStatement, "database" | "text">): boolean;
  /** Whether the table may have had a stored generated column at some time in the batch so far. */
  mayBeStored(table: NamedTable): boolean;
  hasStoredTables(): boolean;
  /** Whether DDL in the batch has named the table while it may have had a stored generated column. */
  isRedefined(table: NamedTable): boolean;
  hasRedefinitions(): boolean;
  /** Whether DDL in the batch has spelled out a stored generated column of the table, and not renamed it since. */
  isDefined(table: NamedTable): boolean;
  /** Returns the fields for the batch's record. `listedAfter` is the source's list from after the end of the batch, if there is one. */
  passOn(listedAfter: readonly NamedTable[]): PassedNames;
}

/** `listed` has the source's tables with stored generated columns at a time before the end of the batch, or is null. */
export function watchTables(previous: PassedNames, listed: readonly NamedTable[] | null): TableWatch {
  const inherited = parseKeys(previous.storedTables ?? ANY);
  const examinedEarlier = parseKeys(previous.examinedTables ?? NONE);
  const stored = new Set(keysOf(listed ?? []));
  const [examined, redefined, defined] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const isKnownStored = (key: string) => stored.has(key) || inherited.has(key);
  const mayBeStored = (key: string) => stored.has(key) || includes(inherited, key);

  function trackReading(tokens: readonly string[], database: string, givesAutoIncrement: boolean): boolean {
    const words = new Set(tokens.map((token) => token.toUpperCase()));
    const has = (...wanted: string[]) => wanted.some((word) => words.has(word));
    const rebuilt = keysOf(rebuiltTables(tokens, database));
    const named = [...rebuilt, ...keysOf(tablesAfterKeyword(tokens, database))];
    const renamings = renamedTables(tokens, database).map(({ from, to }) => ({
      from: keyOf(from.table),
      to: keyOf(to.table),
    }));
    const wasExamined = (key: string) => examined.has(key) || includes(examinedEarlier, key);
    const hides =
      (has("MODIFY", "CHANGE") && rebuilt.some(mayBeStored)) ||
      (has("PRIMARY", "ENGINE") && named.some(wasExamined)) ||
      renamings.some(({ from }) => includes(examinedEarlier, from));

    const mentioned = tokens.map((token) => keyOf(unquoteToken(token)));
    const copiesDefinition = has("LIKE", "CONVERT") && mentioned.some(isKnownStored);
    for (const key of rebuilt) if (givesAutoIncrement || isKnownStored(key)) examined.add(key);
    if (has("STORED", "PERSISTENT")) for (const key of named) defined.add(key);
    if (has("STORED", "PERSISTENT") || copiesDefinition) for (const key of named) stored.add(key);
    for (const { from, to } of renamings) {
      if (isKnownStored(from)) stored.add(to);
      if (examined.has(from)) examined.add(to);
      defined.delete(from);
    }
    for (const key of [...named, ...renamings.flatMap(({ from, to }) => [from, to])])
      if (mayBeStored(key)) redefined.add(key);
    return hides;
  }

  return {
    track: ({ database, text }) =>
      isTableDdl(text) &&
      readingsOf(text)
        .map((tokens) => trackReading(tokens, database, autoIncrementTarget(text) !== null))
        .includes(true),
    mayBeStored: ({ table }) => mayBeStored(keyOf(table)),
    hasStoredTables: () => stored.size + inherited.size > 0,
    isRedefined: ({ table }) => redefined.has(keyOf(table)),
    hasRedefinitions: () => redefined.size > 0,
    isDefined: ({ table }) => defined.has(keyOf(table)),
    passOn(listedAfter) {
      // Without a list from before the end of the batch, the hiding DDL may lie several batches ahead.
      const kept = (keys: ReadonlySet<string>) => (listed === null ? keys : []);
      const examinedTables = formatKeys(new Set([...examined, ...kept(examinedEarlier)]));
      return {
        storedTables: formatKeys(new Set([...stored, ...keysOf(listedAfter), ...kept(inherited)])),
        ...(examinedTables === NONE ? {} : { examinedTables }),
      };
    },
  };
}

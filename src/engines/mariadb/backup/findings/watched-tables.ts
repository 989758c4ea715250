// Follows the tables with stored generated columns or a new AUTO_INCREMENT through the DDL of a batch. Pure.
//
// The archiver sees a definition only after the batch has ended, so later DDL can hide why a replay of an earlier event may differ.
// Such DDL is reported itself. It may lie in a later batch, even one of another archiver, so each record passes the names on.
import { crc32 } from "node:zlib";
import { type BackupRecord, UNLISTED_TABLES } from "../../../../core/backup.ts";
import { hasWriteRisk, type StoredTable } from "../base/stored-tables.ts";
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
const NAMES_MAX = 500;
const [ANY, NONE, SEPARATOR] = ["any", "none", "+"];
/** In `examinedTables`, this marks a table that was rebuilt but not renumbered. */
const REBUILT = "r-";
/** A stored generated column without one of these has no division, regular expression, date or time. */
const MAY_USE_SETTING = /^\/$|DATE|TIME|DAY|WEEK|MONTH|YEAR|REGEXP|RLIKE|PASSWORD/;

/** In a statement that is not UTF-8, only the ASCII characters are known. */
const knownPart = (name: string): string => name.replace(/\P{ASCII}.*/su, "?").toLowerCase();
/** Names may share a key, which only adds reports. */
export const tableKeyOf = ({ database, table }: NamedTable): string =>
  crc32(`${knownPart(database)}.${knownPart(table)}`).toString(36);

const parseKeys = (text: string): Set<string> => new Set(text === NONE ? [] : text.split(SEPARATOR));
const formatKeys = (keys: ReadonlySet<string>): string =>
  keys.has(ANY) || keys.size > NAMES_MAX ? ANY : [...keys].sort().join(SEPARATOR) || NONE;
const includes = (keys: ReadonlySet<string>, key: string): boolean => keys.has(key) || keys.has(ANY);

/** What the DDL of a batch has done to a table that has or had a stored generated column. */
export interface Redefinition {
  /** Of the last such statement. */
  readonly position: number;
  /** The table may have taken or left this name. */
  readonly isMoved: boolean;
  /** A statement has spelled out a stored column that may use a setting, and the table has kept its name since. */
  readonly mayUseSetting: boolean;
}

export interface TableWatch {
  /** Call it for each statement in order. Returns whether the statement may hide a definition that an earlier event was applied to. */
  track(statement: Pick<BinlogStatement, "database" | "text"> & { readonly position: number }): boolean;
  /** Whether the table is known to have had a stored generated column at some time in the batch so far. */
  isStored(table: NamedTable): boolean;
  /** Also holds for every table if the previous record does not name its tables. */
  mayBeStored(table: NamedTable): boolean;
  hasStoredTables(): boolean;
  redefinitionOf(table: NamedTable): Redefinition | undefined;
  hasRedefinitions(): boolean;
  /** Whether the list has a table at risk that neither the previous record nor any DDL accounts for. Earlier writes to it were not looked for. */
  hasUnexpectedTable(): boolean;
  /** Returns the fields for the batch's record. */
  passOn(): PassedNames;
}

/** `listed` has the source's tables with stored generated columns at a time before the end of the batch, or is null. */
export function watchTables(previous: PassedNames, listed: readonly StoredTable[] | null): TableWatch {
  const inherited = parseKeys(previous.storedTables ?? UNLISTED_TABLES);
  const isUnknown = inherited.has(UNLISTED_TABLES) || inherited.has(ANY);
  const examinedEarlier = parseKeys(previous.examinedTables ?? NONE);
  const listedKeys = new Set(listed?.map(tableKeyOf));
  const [added, examined] = [new Set<string>(), new Set<string>()];
  const redefinitions = new Map<string, Redefinition>();
  let mayDivide = listed?.some(({ usesSetting }) => usesSetting) ?? true;
  const isStored = (key: string) => listedKeys.has(key) || added.has(key) || inherited.has(key);
  const mayBeStored = (key: string) => isUnknown || isStored(key);

  function redefine(key: string, position: number, change: Partial<Redefinition>): void {
    if (isStored(key))
      redefinitions.set(key, {
        isMoved: false,
        mayUseSetting: false,
        ...redefinitions.get(key),
        ...change,
        position,
      });
  }

  function trackRenaming(from: string, to: string, position: number): boolean {
    if (isStored(from)) added.add(to);
    else if (isUnknown && isStored(to)) added.add(from);
    for (const prefix of ["", REBUILT]) if (examined.has(prefix + from)) examined.add(prefix + to);
    for (const key of [from, to]) redefine(key, position, { isMoved: true, mayUseSetting: false });
    return includes(examinedEarlier, from) || examinedEarlier.has(REBUILT + from);
  }

  function trackReading(
    tokens: readonly string[],
    database: string,
    position: number,
    isRenumbering: boolean,
  ): boolean {
    const words = new Set(tokens.map((token) => token.toUpperCase()));
    const has = (...wanted: string[]) => wanted.some((word) => words.has(word));
    const rebuilt = rebuiltTables(tokens, database).map(tableKeyOf);
    const named = [...rebuilt, ...tablesAfterKeyword("TABLE", tokens, database).map(tableKeyOf)];
    const hides =
      (has("MODIFY", "CHANGE") && rebuilt.some(mayBeStored)) ||
      (has("PRIMARY", "ENGINE") && named.some((key) => examined.has(key) || includes(examinedEarlier, key)));

    if (isRenumbering) for (const key of rebuilt) examined.add(key);
    if (mayDivide) for (const key of rebuilt.filter(isStored)) examined.add(REBUILT + key);
    const isDefinition = has("STORED", "PERSISTENT");
    const isMoved = has("PARTITION") && has("CONVERT", "EXCHANGE") && named.some(isStored);
    const isCopy = tablesAfterKeyword("LIKE", tokens, database).map(tableKeyOf).some(isStored);
    const mayUseSetting = isDefinition && [...words].some((word) => MAY_USE_SETTING.test(word));
    mayDivide ||= mayUseSetting;
    for (const key of named) {
      if (isDefinition || isMoved || isCopy) added.add(key);
      redefine(key, position, { ...(isMoved && { isMoved }), ...(mayUseSetting && { mayUseSetting }) });
    }
    const renamings = renamedTables(tokens, database);
    return (
      renamings
        .map(({ from, to }) => trackRenaming(tableKeyOf(from), tableKeyOf(to), position))
        .includes(true) || hides
    );
  }

  return {
    track: ({ database, text, position }) =>
      isTableDdl(text) &&
      readingsOf(text)
        .map((tokens) => trackReading(tokens, database, position, autoIncrementTarget(text) !== null))
        .includes(true),
    isStored: (table) => isStored(tableKeyOf(table)),
    mayBeStored: (table) => mayBeStored(tableKeyOf(table)),
    hasStoredTables: () => listedKeys.size + added.size + inherited.size > 0,
    redefinitionOf: (table) => redefinitions.get(tableKeyOf(table)),
    hasRedefinitions: () => redefinitions.size > 0,
    hasUnexpectedTable: () =>
      (listed ?? [])
        .filter(hasWriteRisk)
        .map(tableKeyOf)
        .some((key) => !includes(inherited, key) && !added.has(key)),
    passOn() {
      // Without a list from before the end of the batch, the hiding DDL may lie several batches ahead.
      const kept = (keys: ReadonlySet<string>) => (listed === null ? keys : []);
      const examinedTables = formatKeys(new Set([...examined, ...kept(examinedEarlier)]));
      const stored = new Set([...listedKeys, ...added, ...kept(inherited)]);
      return {
        storedTables: listed === null && isUnknown ? UNLISTED_TABLES : formatKeys(stored),
        ...(examinedTables === NONE ? {} : { examinedTables }),
      };
    },
  };
}

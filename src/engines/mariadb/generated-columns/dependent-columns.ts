// Finds the stored generated columns that may depend on a session setting (setting-free.ts), in a server's catalogue and in DDL.
//
// DDL shows the columns that exist only between two listings, but ALTER TABLE does not show the rest of its table. So a statement
// is judged by what its column names have meant in any table so far. That needs no tracking of tables, and errs only towards reporting.
import { tablesAfterKeyword } from "../backup/binlog/rebuilt-tables.ts";
import {
  afterTableName,
  type Clause,
  NOT_A_COLUMN,
  skip,
  splitClauses,
} from "../backup/binlog/repeatable-alter-table.ts";
import { ALTER_TABLE, CREATE_TABLE, readingsOf, statementHead } from "../backup/binlog/statement-changes.ts";
import type { BinlogStatement } from "../backup/binlog/statements.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { sqlTokens, unquoteToken } from "../sql-tokens.ts";
import { type ClassifiedColumns, classifyColumns, type ColumnDefinition } from "./setting-free.ts";

/** Column names in lower case, regardless of their tables. The sets only grow. */
export interface ColumnNames {
  readonly dependent: Set<string>;
  /** The names from which a generated column that is not dependent is computed. */
  readonly inputs: Set<string>;
  /** The dependent stored columns that have been found, as DATABASE.TABLE.COLUMN in their own case. */
  readonly stored: Set<string>;
}

export interface FoundColumns {
  /** The dependent stored columns, as DATABASE.TABLE.COLUMN. */
  readonly dependent: readonly string[];
  /** Whether there is any stored generated column. */
  readonly hasStored: boolean;
}

export const noColumnNames = (): ColumnNames => ({
  dependent: new Set(),
  inputs: new Set(),
  stored: new Set(),
});

function learn(names: ColumnNames, { dependent, inputs }: ClassifiedColumns): void {
  for (const { name } of dependent) names.dependent.add(name.toLowerCase());
  for (const name of inputs) names.inputs.add(name);
}

const COLUMNS = `SELECT TABLE_SCHEMA AS db, CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, EXTRA AS extra,
  IFNULL(GENERATION_EXPRESSION, '') AS expression FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys')
  AND (IS_GENERATED = 'ALWAYS' OR DATA_TYPE LIKE '%date%' OR DATA_TYPE LIKE '%time%')`;
/** Their own tables have no generated columns, and the names of their DATETIME columns must not count against users' tables. */
const SYSTEM_DATABASES = new Set(["mysql", "outlast"]);

function listedDefinition({
  name,
  type,
  extra,
  expression,
}: Readonly<Record<string, unknown>>): ColumnDefinition {
  const isGenerated = !/^(?:ROW START|ROW END|)$/.test(String(expression));
  return {
    name: String(name),
    type: String(type),
    expression: isGenerated ? sqlTokens(String(expression)) : null,
    isStored: isGenerated && String(extra).includes("STORED GENERATED"),
  };
}

/** Opens every table of the server, and adds to `names`. */
export async function listDependentColumns(
  query: MariadbRowQuery,
  names = noColumnNames(),
): Promise<FoundColumns> {
  const dependent: string[] = [];
  let hasStored = false;
  for (const [table, rows] of Map.groupBy(await query(COLUMNS), ({ owner }) => String(owner))) {
    const columns = rows.map(listedDefinition);
    const isSystem = SYSTEM_DATABASES.has(String(rows[0]?.["db"]));
    if (isSystem && columns.every(({ expression }) => expression === null)) continue;
    const classified = classifyColumns(columns);
    learn(names, classified);
    hasStored ||= columns.some(({ isStored }) => isStored);
    for (const { name, isStored } of classified.dependent) if (isStored) dependent.push(`${table}.${name}`);
  }
  for (const column of dependent) names.stored.add(column);
  return { dependent, hasStored };
}

const KEYWORD = /^(?:ADD|MODIFY|CHANGE|RENAME|COLUMN|IF|NOT|EXISTS|AS|STORED|PERSISTENT|LIKE)$/i;

/** Drops the table's name, with which a column's may be qualified. */
const unqualified = (terms: Clause): Clause =>
  terms[0] === "." ? unqualified(terms.slice(1)) : terms[1] === "." ? unqualified(terms.slice(2)) : terms;

function writtenDefinition(terms: Clause): ColumnDefinition[] {
  const [name, ...rest] = unqualified(terms);
  if (typeof name !== "string" || NOT_A_COLUMN.test(name.toUpperCase())) return [];
  const expression = rest.includes("AS") ? rest[rest.indexOf("AS") + 1] : undefined;
  const isGenerated = typeof expression === "object";
  const isStored = isGenerated && (rest.includes("STORED") || rest.includes("PERSISTENT"));
  return [
    {
      name: unquoteToken(name),
      type: rest.slice(0, 3).join(" "),
      expression: isGenerated ? expression : null,
      isStored,
    },
  ];
}

/** Returns the columns that a clause of ALTER TABLE defines. A renamed column passes on what its name has meant. */
function alteredDefinitions([verb, ...rest]: Clause, names: ColumnNames): ColumnDefinition[] {
  const terms = unqualified(skip(rest, "COLUMN", "IF", "NOT", "EXISTS"));
  const [first = ""] = terms;
  if (typeof first !== "string") return verb === "ADD" ? splitClauses(first).flatMap(writtenDefinition) : [];
  if (verb === "ADD" || verb === "MODIFY") return writtenDefinition(terms);
  if (verb !== "CHANGE" && (verb !== "RENAME" || rest[0] !== "COLUMN")) return [];
  const renamed = unqualified(terms.slice(verb === "CHANGE" ? 1 : 2));
  const [from = "", to = ""] = [first, String(renamed[0])].map((name) => unquoteToken(name).toLowerCase());
  for (const set of [names.dependent, names.inputs]) if (set.has(from)) set.add(to);
  return verb === "CHANGE" ? writtenDefinition(renamed) : [];
}

/** `create` is a whole CREATE TABLE. The LIKE may stand in parentheses. */
const copiesDefinition = (create: Clause): boolean =>
  create.includes("LIKE") || create.find((term) => typeof term !== "string")?.[0] === "LIKE";

const DROP_TABLES = /^(?:DROP|CREATE OR REPLACE) (?:TABLES?|DATABASE|SCHEMA)\b/;

/** Whether the statement may remove a table, and with it the definitions of its columns. */
export const dropsTables = (text: string): boolean => DROP_TABLES.test(statementHead(text));

export interface StatementColumns extends FoundColumns {
  /** ALTER TABLE has MODIFY or CHANGE, which can make a generated column an ordinary one that keeps its values. */
  readonly redefines: boolean;
  readonly isAlter: boolean;
}

/** Call it for each statement in order. `names` must have been filled by a listing from before the first. Adds to `names`. Pure otherwise. */
export function columnsInStatement(
  { database, text }: Pick<BinlogStatement, "database" | "text">,
  names: ColumnNames,
): StatementColumns {
  const head = statementHead(text);
  const isAlter = ALTER_TABLE.test(head);
  const dependent: string[] = [];
  let [hasStored, redefines] = [false, false];
  for (const written of isAlter || CREATE_TABLE.test(head) ? readingsOf(text) : []) {
    const [table] = tablesAfterKeyword("TABLE", written, database);
    const tokens = written.map((token) => (KEYWORD.test(token) ? token.toUpperCase() : token));
    const start = isAlter
      ? tokens.length - afterTableName(tokens.map((token) => token.toUpperCase())).length
      : 0;
    const clauses = splitClauses(tokens.slice(start));
    const columns = isAlter
      ? clauses.flatMap((clause) => alteredDefinitions(clause, names))
      : splitClauses(clauses[0]?.find((term) => typeof term !== "string") ?? []).flatMap(writtenDefinition);
    const classified = classifyColumns(columns, (name) => isAlter && names.dependent.has(name));
    // A column that becomes a TIMESTAMP, for example, makes those dependent that are computed from it.
    for (const { name, isStored } of classified.dependent)
      if (isStored || (isAlter && names.inputs.has(name.toLowerCase())))
        dependent.push(`${table?.database}.${table?.table}.${name}`);
    // Renamings are not tracked, so the copied table may have any of the known columns.
    if (!isAlter && copiesDefinition(clauses[0] ?? []))
      for (const name of new Set([...names.stored].map((column) => column.split(".").at(-1))))
        dependent.push(`${table?.database}.${table?.table}.${name}`);
    learn(names, classified);
    hasStored ||= columns.some(({ isStored }) => isStored);
    redefines ||= isAlter && clauses.some(([verb]) => verb === "MODIFY" || verb === "CHANGE");
  }
  for (const column of dependent) names.stored.add(column);
  return { dependent, hasStored, redefines, isAlter };
}

// Builds the queries that divide a table into ranges of its primary key, and that checksum the rows of one range. Pure.
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { mariadbLiteral } from "../config/settings.ts";
import type { MariadbRow } from "../connection/pool.ts";

export interface TableName {
  readonly db: string;
  readonly name: string;
}

export const nameOf = ({ db, name }: TableName): string => `${db}.${name}`;

interface Column {
  /** Quoted. */
  readonly name: string;
  readonly type: string;
  readonly isGenerated: boolean;
}

export interface ComparedTable extends TableName {
  readonly columns: readonly Column[];
  /** The leading columns of the primary key by which the table can be divided. There may be none. */
  readonly key: readonly Column[];
}

/** The rows with after < key <= upTo. A bound has one SQL literal for each key column, or is null if that end is open. */
export interface RowRange {
  readonly table: ComparedTable;
  readonly after: readonly string[] | null;
  readonly upTo: readonly string[] | null;
}

/** Only InnoDB tables are compared, because reading a table of another engine would block its writers. */
export const USER_TABLES_SQL = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'outlast')
  AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND ENGINE = 'InnoDB' ORDER BY 1, 2`;

const NUMBER = /^(?:(?:tiny|small|medium|big)?int|decimal)$/;
const STRING = /^(?:var)?(?:char|binary)$/;
/** These are compared with their text as they are sorted, unlike ENUM or FLOAT. */
const PRINTABLE = /^(?:date|datetime|timestamp|time|uuid|inet[46])$/;

/** Leaves out virtual columns, which store nothing, and the row start and end of system versioning, which may differ by site. */
export function columnsQuery({ db, name }: TableName): string {
  const tableCondition = `TABLE_SCHEMA = ${mariadbLiteral(db)} AND TABLE_NAME = ${mariadbLiteral(name)}`;
  return `SELECT COLUMN_NAME AS name, DATA_TYPE AS type, IS_GENERATED AS isGenerated, (SELECT SEQ_IN_INDEX FROM information_schema.STATISTICS s
  WHERE ${tableCondition} AND INDEX_NAME = 'PRIMARY' AND SUB_PART IS NULL AND s.COLUMN_NAME = c.COLUMN_NAME) AS part
FROM information_schema.COLUMNS c WHERE ${tableCondition} AND EXTRA NOT LIKE 'VIRTUAL%'
  AND IFNULL(GENERATION_EXPRESSION, '') NOT IN ('ROW START', 'ROW END') ORDER BY ORDINAL_POSITION`;
}

export const openQuery = ({ db, name }: TableName): string =>
  `SELECT 1 FROM ${quoteMariadbIdentifier(db)}.${quoteMariadbIdentifier(name)} LIMIT 0`;

/** Takes the rows of `columnsQuery`. */
export function comparedTableOf(table: TableName, rows: readonly MariadbRow[]): ComparedTable {
  const columns = rows.map((row) => ({
    name: quoteMariadbIdentifier(String(row["name"])),
    type: String(row["type"]),
    isGenerated: row["isGenerated"] === "ALWAYS",
  }));
  const key: Column[] = [];
  for (;;) {
    const next = columns[rows.findIndex(({ part }) => Number(part) === key.length + 1)];
    if (next === undefined || ![NUMBER, STRING, PRINTABLE].some((kind) => kind.test(next.type)))
      return { ...table, columns, key };
    key.push(next);
  }
}

export const hasGeneratedColumns = ({ columns }: ComparedTable): boolean =>
  columns.some(({ isGenerated }) => isGenerated);

/** The key stays the same, because MariaDB allows no generated column in a primary key. */
export const withoutGeneratedColumns = (table: ComparedTable): ComparedTable => ({
  ...table,
  columns: table.columns.filter(({ isGenerated }) => !isGenerated),
});

/** MariaDB uses no index for (a, b) > (1, 2), so the comparison is spelled out. */
function keyComparison(key: readonly Column[], operator: ">" | "<=", bound: readonly string[]): string {
  const alternatives = key.map(({ name }, index) => {
    const equal = key.slice(0, index).map((each, earlierIndex) => `${each.name} = ${bound[earlierIndex]}`);
    const comparison = index === key.length - 1 ? operator : operator[0];
    return [...equal, `${name} ${comparison} ${bound[index]}`].join(" AND ");
  });
  return `(${alternatives.join(" OR ")})`;
}

function rowsOf({ table: { db, name, key }, after, upTo }: RowRange): string {
  const conditions = [
    ...(after === null ? [] : [keyComparison(key, ">", after)]),
    ...(upTo === null ? [] : [keyComparison(key, "<=", upTo)]),
  ];
  return `FROM ${quoteMariadbIdentifier(db)}.${quoteMariadbIdentifier(name)} WHERE ${conditions.join(" AND ") || "TRUE"}`;
}

function literalExpression({ name, type }: Column): string {
  if (NUMBER.test(type)) return `CAST(${name} AS CHAR)`;
  if (STRING.test(type)) return `CONCAT('_', CHARSET(${name}), ' x''', HEX(${name}), '''')`;
  return `QUOTE(CAST(${name} AS CHAR))`;
}

/** Returns one row if at least `count` rows follow `after`. Its column "bound" is the last one's key, as a JSON array. */
export function boundQuery(
  table: ComparedTable,
  after: RowRange["after"],
  count: number,
  direction: "ASC" | "DESC" = "ASC",
): string {
  const { key } = table;
  const order =
    key.length === 0 ? "" : `ORDER BY ${key.map(({ name }) => `${name} ${direction}`).join(", ")}`;
  return `SELECT SQL_NO_CACHE JSON_ARRAY(${key.map(literalExpression).join(", ")}) AS bound
${rowsOf({ table, after, upTo: null })} ${order} LIMIT 1 OFFSET ${count - 1}`;
}

/**
 * The column "sum" adds a hash of each row, so the difference between two sites' sums stays the same while both apply
 * the same changes to other rows. A FLOAT is widened, because its text has only six digits.
 */
export function checksumQuery(range: RowRange): string {
  const values = range.table.columns.map(
    ({ name, type }) => `IFNULL(CRC32(${name}${/^(?:float|double)$/.test(type) ? " + 0e0" : ""}), '')`,
  );
  const hash = `CAST(CONV(LEFT(MD5(CONCAT_WS(',', '', ${values.join(", ")})), 15), 16, 10) AS UNSIGNED)`;
  return `SELECT SQL_NO_CACHE CAST(IFNULL(SUM(${hash}), 0) AS CHAR) AS sum ${rowsOf(range)}`;
}

/** A bound selects the same rows after a change from INT to BIGINT, for example. */
const keyShapeOf = ({ key }: ComparedTable): string =>
  JSON.stringify(key.map(({ name, type }) => [name, NUMBER.test(type) ? "number" : type]));

/** Returns a range of the table's current definition that has all the rows of `range`. */
export const alteredRange = (range: RowRange, table: ComparedTable): RowRange =>
  keyShapeOf(table) === keyShapeOf(range.table) ? { ...range, table } : { table, after: null, upTo: null };

// Lists what a generated column may consist of to have the same value under every session setting (docs/adr/0068). Pure.
//
// MariaDB computes stored generated columns again when it loads a dump, rebuilds a table and, depending on the version, applies a
// row event. The binlog lacks the writer's settings, so anything that is not listed here is "dependent". That includes divisions
// (div_precision_increment), regular expressions (default_regex_flags), and all dates and times (time_zone and sql_mode).
import { isExpendable } from "../../../core/plan/expendable.ts";
import { unquoteToken } from "../sql-tokens.ts";

/** Also has the keywords and types that may precede a parenthesis. */
const FUNCTIONS = new Set(
  `AND OR XOR NOT IN LIKE BETWEEN CASE WHEN THEN ELSE FROM FOR ESCAPE DIV MOD CAST CONVERT CHAR VARCHAR BINARY DECIMAL DOUBLE
  IF IFNULL NULLIF COALESCE NVL NVL2 ISNULL GREATEST LEAST
  ABS SIGN ROUND TRUNCATE FLOOR CEIL CEILING POW POWER SQRT EXP LN LOG LOG2 LOG10 PI SIN COS TAN COT ASIN ACOS ATAN ATAN2 DEGREES RADIANS
  CONV BIN OCT BIT_COUNT CONCAT CONCAT_WS LOWER UPPER LCASE UCASE TRIM LTRIM RTRIM LEFT RIGHT MID SUBSTR SUBSTRING SUBSTRING_INDEX REPLACE
  REVERSE INSERT LPAD RPAD QUOTE OCTET_LENGTH LENGTH CHAR_LENGTH CHARACTER_LENGTH BIT_LENGTH LOCATE INSTR POSITION STRCMP
  ASCII ORD CHR ELT FIELD FIND_IN_SET MAKE_SET EXPORT_SET SOUNDEX NATURAL_SORT_KEY HEX UNHEX TO_BASE64 FROM_BASE64 MD5 SHA SHA1 SHA2
  CRC32 CRC32C INET_ATON INET_NTOA INET6_ATON INET6_NTOA IS_IPV4 IS_IPV6 IS_IPV4_MAPPED IS_IPV4_COMPAT
  POINT LINESTRING POLYGON MULTIPOINT SRID COLUMN_GET COLUMN_JSON EXTRACTVALUE UPDATEXML COMPRESS UNCOMPRESS UNCOMPRESSED_LENGTH`.split(
    /\s+/,
  ),
);
/** JSON_SCHEMA_VALID matches regular expressions. */
const FUNCTION_FAMILY = /^(?:JSON_(?!SCHEMA)|ST_|MBR)/;
const SYMBOL_OR_STRING = /^(?:[-+*%=<>!&|^~(),.]$|')/;
const WORD = /^[`"\w$\u0080-\uffff]/;
/** Every other word without a parenthesis is a column, a number or a listed operator. */
const DEPENDENT_WORD =
  /^(?:REGEXP|RLIKE|INTERVAL|DATE|TIME|DATETIME|TIMESTAMP|CURRENT_(?:DATE|TIME|TIMESTAMP|USER|ROLE))$/;
const TEMPORAL_TYPE = /^(?:\w+_schema ?\. ?)?(?:date|time)/i;

export interface ColumnDefinition {
  readonly name: string;
  /** Only its beginning matters. */
  readonly type: string;
  /** The tokens of a generated column's expression. Null for an ordinary column. */
  readonly expression: readonly string[] | null;
  readonly isStored: boolean;
}

/** Returns the lower-case names whose values the expression uses, or null if it has something that is not listed. */
function inputsOf(expression: readonly string[]): string[] | null {
  const tokens = expression.map((token) => token.toUpperCase());
  const inputs: string[] = [];
  for (const [index, token] of tokens.entries()) {
    if (SYMBOL_OR_STRING.test(token)) continue;
    if (!WORD.test(token) || DEPENDENT_WORD.test(token)) return null;
    const following = tokens.slice(index + 1, index + 4).join(" ");
    if (following.startsWith("(")) {
      if (!FUNCTIONS.has(token) && !FUNCTION_FAMILY.test(token)) return null;
      // No setting decides whether a value is NULL, as in the usual unique key for soft deletion.
    } else if (!/^IS (?:NOT )?NULL/.test(following))
      inputs.push(unquoteToken(expression[index]).toLowerCase());
  }
  return inputs;
}

export interface ClassifiedColumns {
  /** These include the ordinary and virtual columns that would make a stored one dependent. */
  readonly dependent: readonly ColumnDefinition[];
  /** The lower-case names from which the other generated columns are computed. */
  readonly inputs: readonly string[];
}

/** `columns` belong to one table. `isDependent` judges the lower-case names that they use but do not define. */
export function classifyColumns(
  columns: readonly ColumnDefinition[],
  isDependent: (name: string) => boolean = () => false,
): ClassifiedColumns {
  const byName = new Map(columns.map((column) => [column.name.toLowerCase(), column]));
  const inputs = new Map(columns.map((column) => [column, inputsOf(column.expression ?? [])]));
  const dependent = new Set(
    columns.filter((column) => TEMPORAL_TYPE.test(column.type) || inputs.get(column) === null),
  );
  const isDependentInput = (name: string) => {
    const column = byName.get(name);
    return column === undefined ? isDependent(name) : dependent.has(column);
  };
  for (let count = -1; count < dependent.size; ) {
    count = dependent.size;
    for (const [column, names] of inputs) if (names?.some(isDependentInput)) dependent.add(column);
  }
  return {
    dependent: [...dependent],
    inputs: [...inputs].flatMap(([column, names]) => (dependent.has(column) ? [] : (names ?? []))),
  };
}

/** Takes DATABASE.TABLE.COLUMN names, and returns those that spec.workload.expendable does not list, once each. */
export const unacceptedColumns = (names: Iterable<string>, expendable: readonly string[] = []): string[] =>
  [...new Set(names)].filter((name) => !isExpendable(expendable, `column ${name}`)).toSorted();

/** Returns the entries of spec.workload.expendable that accept any of the DATABASE.TABLE.COLUMN names. */
export const entriesInUse = (names: ReadonlySet<string>, expendable: readonly string[] = []): string[] =>
  expendable.filter((entry) => unacceptedColumns(names, [entry]).length < names.size);

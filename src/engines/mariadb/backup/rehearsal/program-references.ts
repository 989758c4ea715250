// Finds the tables and procedures that a trigger, routine or event names. The server resolves them only when the statement runs.
// In doubt, a name is left out. Pure.
import { scanSqlTokens, unquoteToken } from "../../sql-tokens.ts";

export interface ProgramReference {
  readonly kind: "table" | "procedure";
  /** Null for the program's own database. */
  readonly database: string | null;
  readonly name: string;
}

const NAME = /^(?:`|[A-Za-z_$\u0080-\uffff])/;
const NOT_TABLES = new Set(["DUAL", "LATERAL"]);
/** After these words, a name may be a temporary table, a common table expression or an alias. */
const DECLARES_NAME = new Set(["TABLE", "VIEW", "EXISTS", "WITH", "RECURSIVE", "AS", "TO"]);
const INSERT_WORDS = new Set(["INSERT", "REPLACE", "IGNORE"]);

/** `definitions` are CREATE statements. One program may create a table for another, so they are examined together. */
export function programReferences(definitions: readonly string[]): ProgramReference[][] {
  const declared = new Set<string>();
  const references = definitions.map((definition) => {
    const tokens = [...scanSqlTokens(definition, `'"`)];
    const word = (index: number) => tokens[index]?.toUpperCase() ?? "";
    const found: ProgramReference[] = [];
    /** For each open parenthesis, whether a FROM would introduce tables, unlike that of EXTRACT or FETCH. */
    const isQuery = [false];
    for (const [index, token] of tokens.entries()) {
      const [previous, current] = [word(index - 1), word(index)];
      if (current === "(") isQuery.push(false);
      else if (current === ")") isQuery.pop();
      else if ([";", "SELECT", "DELETE", "ROW"].includes(current))
        isQuery[isQuery.length - 1] = current === "SELECT" || current === "DELETE";
      if (!NAME.test(token) || NOT_TABLES.has(current)) continue;
      const isQualified = word(index + 1) === ".";
      const name = unquoteToken(tokens[isQualified ? index + 2 : index]);
      const next = word(index + (isQualified ? 3 : 1));
      const followsList = previous === "," && (next === "(" || (next === "AS" && word(index + 2) === "("));
      if (DECLARES_NAME.has(previous) || followsList) declared.add(name.toLowerCase());
      const isRead =
        next !== "(" &&
        (previous === "JOIN" || (previous === "FROM" && isQuery.at(-1) && word(index - 2) !== "SYSTEM_TIME"));
      const isWritten =
        (previous === "INTO" && INSERT_WORDS.has(word(index - 2))) ||
        (previous === "UPDATE" && next === "SET");
      const database = isQualified ? unquoteToken(token) : null;
      if (previous === "CALL") found.push({ kind: "procedure", database, name });
      else if (isRead || isWritten) found.push({ kind: "table", database, name });
    }
    return found;
  });
  return references.map((found) => found.filter(({ name }) => !declared.has(name.toLowerCase())));
}

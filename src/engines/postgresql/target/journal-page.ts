// Builds the query that reads one page of the journal without scanning the whole table.

const PAGE_ROWS = 10_000;
/** yb_hash_code() returns 0 <= code < HASH_CODES. */
const HASH_CODES = 65_536;
const HASH_CODES_PER_PAGE = 1_024;

export interface JournalPage {
  readonly text: string;
  readonly values: readonly string[];
  /** The cursor of the following page, or null after the last one. */
  readonly next: (ids: readonly string[]) => string | null;
}

/** `version` is the result of version(); `after` is the previous page's cursor. */
export function journalPage(table: string, version: string, after: string | null): JournalPage {
  if (/-YB-/i.test(version)) {
    // YugabyteDB stores rows in the order of the primary key's hash. A range of ids needs a full scan; a range of hash codes does not.
    const from = Number(after ?? 0);
    const to = from + HASH_CODES_PER_PAGE;
    return {
      text: `SELECT id FROM ${table} WHERE yb_hash_code(id) >= ${from} AND yb_hash_code(id) <= ${to - 1}`,
      values: [],
      next: () => (to < HASH_CODES ? String(to) : null),
    };
  }
  return {
    text: `SELECT id FROM ${table} ${after === null ? "" : "WHERE id > $1 "}ORDER BY id LIMIT ${PAGE_ROWS}`,
    values: after === null ? [] : [after],
    next: (ids) => (ids.length < PAGE_ROWS ? null : (ids.at(-1) ?? null)),
  };
}

// Checks the stored generated columns (stored-columns.ts) after a dump is loaded. The load computes them again, and nothing
// tells under which settings a row was written. So a dump has their checksums, in comments.
import * as z from "zod";
import { failing, type Problem } from "../../../../core/problem.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { losslessExpression, quoteMariadbIdentifier } from "./column-values.ts";

const COMMENT = "-- Outlast column checksum: ";
const COMMENTS = new RegExp(`\n${COMMENT}(.*)(?=\n)`, "g");

const checksumSchema = z.object({
  database: z.string(),
  table: z.string(),
  column: z.string(),
  type: z.string(),
  isVersioned: z.boolean(),
  checksum: z.string(),
});
export type ColumnChecksum = Readonly<z.infer<typeof checksumSchema>>;

/** Dumps store the result, so its definition must not change. */
export async function readColumnChecksum(
  { database, table, column, type, isVersioned }: Omit<ColumnChecksum, "checksum">,
  query: MariadbRowQuery,
): Promise<string> {
  const value = losslessExpression(quoteMariadbIdentifier(column), type);
  const [row] = await query(`SET STATEMENT time_zone = '+00:00', sql_mode = '' FOR
    SELECT SQL_NO_CACHE CONCAT(COUNT(${value}), ':', IFNULL(SUM(CRC32(${value})), 0)) AS checksum
    FROM ${quoteMariadbIdentifier(database)}.${quoteMariadbIdentifier(table)}${isVersioned ? " FOR SYSTEM_TIME ALL" : ""}`);
  return String(row?.["checksum"]);
}

/** `query` must read the snapshot from which the rows are dumped. */
export async function checksumComment(
  column: Omit<ColumnChecksum, "checksum">,
  query: MariadbRowQuery,
): Promise<Buffer> {
  return Buffer.from(
    `${COMMENT}${JSON.stringify({ ...column, checksum: await readColumnChecksum(column, query) })}\n`,
  );
}

/** Returns the JSON of each complete comment. `text` is a part of a dump, with one character for each byte. Pure. */
export const checksumCommentsIn = (text: string): string[] =>
  Array.from(text.matchAll(COMMENTS), ([, json = ""]) => Buffer.from(json, "latin1").toString());

/** `query` reads the server that has loaded the dump and replayed nothing yet. */
export async function changedChecksumProblems(
  comments: Iterable<string>,
  query: MariadbRowQuery,
): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const json of comments) {
    const dumped = checksumSchema.parse(JSON.parse(json));
    if ((await readColumnChecksum(dumped, query)) === dumped.checksum) continue;
    const name = [dumped.database, dumped.table, dumped.column].map(quoteMariadbIdentifier).join(".");
    problems.push(
      failing(
        "GENERATED_VALUES_DIFFER",
        `the stored generated column ${name} has other values than the original ones: loading the dump computed it again, in UTC and under the source's global div_precision_increment, default_week_format and lc_time_names`,
        "check whether the application depends on those values; to keep them in later backups, allow physical backups (docs/how-to/backup.md#mariadb) or make it an ordinary column",
      ),
    );
  }
  return problems;
}

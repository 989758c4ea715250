// Translates MariaDB's errors during a row restore into errors with advice.
import type { ErrorCode } from "../../../../core/errors/catalogue.ts";
import { type Failure, OutlastError } from "../../../../core/outcome.ts";
import { classifyMysqlError } from "../../target/errors.ts";

const GRANT_ADVICE =
  "grant the account SELECT, INSERT, UPDATE, DELETE and CREATE TEMPORARY TABLES on the database";

/** The error code and advice for each MariaDB error number. */
const KNOWN_ERRORS: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  1452: [
    "ROWS_NEED_OTHERS",
    "restore the referenced rows too: add their table with --table, or omit --table to compare all tables",
  ],
  1062: ["ROWS_CLASH", "another row now has the same unique value: change that row, or exclude the table"],
  4025: ["ROWS_NOT_TAKEN", "the rows violate a newer constraint: change or drop the constraint first"],
  1364: ["ROWS_NOT_TAKEN", "give the column a default value first: the restored rows have no value for it"],
  1526: ["ROWS_NOT_TAKEN", "the table has no partition for these rows: create one first"],
  1044: ["RIGHT_MISSING", GRANT_ADVICE],
  1142: ["RIGHT_MISSING", GRANT_ADVICE],
  1143: ["RIGHT_MISSING", GRANT_ADVICE],
  1227: [
    "RIGHT_MISSING",
    "grant the privilege in the message: recreating a trigger of another definer needs SET USER",
  ],
  1205: [
    "TABLE_BUSY",
    "another session held a lock for more than 10 s: check SHOW PROCESSLIST, then run the command again",
  ],
  1213: ["TABLE_BUSY", "a deadlock occurred with a session that wrote the same rows: run the command again"],
  1290: ["READ_ONLY", "this server is a read-only replica: connect to the primary"],
  1153: [
    "ROW_TOO_LARGE",
    "SET GLOBAL max_allowed_packet to 1G on the live server, then run the command again",
  ],
};

export function explainMariadbRowFailure(failure: Failure): OutlastError {
  const [code, next] = KNOWN_ERRORS[failure.code.replace("ERROR_", "")] ?? [];
  return new OutlastError(code === undefined || next === undefined ? failure : { ...failure, code, next });
}

export const mariadbRowError = (cause: unknown, where: string): OutlastError =>
  cause instanceof OutlastError ? cause : explainMariadbRowFailure(classifyMysqlError(cause, true, where));

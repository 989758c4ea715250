// Translates PostgreSQL's errors during a row restore into errors with advice.
import type { ErrorCode } from "../../../../core/errors/catalogue.ts";
import { type Failure, OutlastError } from "../../../../core/outcome.ts";
import { classifyPostgresqlTargetError } from "../../target/errors.ts";

/** The error code and advice for each SQLSTATE. */
const KNOWN: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  "23503": [
    "ROWS_NEED_OTHERS",
    "restore the referenced rows too: add their table with --table, or omit --table to compare all tables",
  ],
  "23505": ["ROWS_CLASH", "another row now has the same unique value: change that row, or exclude the table"],
  "23P01": [
    "ROWS_CLASH",
    "another row now violates an exclusion constraint with it: change that row, or exclude the table",
  ],
  "23514": [
    "ROWS_NOT_TAKEN",
    "the rows violate a newer constraint or have no partition: change the constraint or create the partition first",
  ],
  "23502": [
    "ROWS_NOT_TAKEN",
    "give the column a default value first: the restored rows have no value for it",
  ],
  "42501": ["RIGHT_MISSING", "connect as the owner of the tables, or as a superuser"],
  "55P03": [
    "TABLE_BUSY",
    "another session held a lock for more than 10 s: check pg_stat_activity, then run the command again",
  ],
  "40P01": [
    "TABLE_BUSY",
    "a deadlock occurred with a session that wrote the same rows: run the command again",
  ],
  "25006": ["READ_ONLY", "this server is a read-only standby: connect to the primary"],
  "3D000": [
    "NO_SUCH_DATABASE",
    "specify the database that contains the tables; if it was dropped, recreate it from the restored cluster with pg_dump",
  ],
};

export function postgresqlRowError(cause: unknown, wasSent: boolean, where: string): OutlastError {
  if (cause instanceof OutlastError) return cause;
  const failure = classifyPostgresqlTargetError(cause, wasSent, where, "PostgreSQL");
  return new OutlastError(explainPostgresqlRowFailure(failure));
}

export function explainPostgresqlRowFailure(failure: Failure): Failure {
  const [code, next] = KNOWN[failure.code.replace("SQLSTATE_", "")] ?? [];
  const { detail } = (failure.cause ?? {}) as { readonly detail?: string };
  if (code === undefined || next === undefined) return failure;
  return { ...failure, code, next, what: detail === undefined ? failure.what : `${failure.what}: ${detail}` };
}

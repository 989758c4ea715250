// How the result of a validation query is interpreted, and the errors of such queries. Pure.
import type { ValidationQuery } from "../../core/backup.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";

/** Reported before anything is restored. `example` is a valid query, and `resultDescription` describes its result. */
export const invalidQueryError = (
  { database, text }: ValidationQuery,
  example: string,
  resultDescription: string,
): OutlastError =>
  definiteError(
    "QUERY_NOT_UNDERSTOOD",
    2,
    `"${database}: ${text}" is not a valid query for this kind of backup`,
    "validation query",
    `write a query such as '${example}', which returns ${resultDescription}`,
  );

/** The error's cause is the server's error. */
export const queryFailedError = (cause: unknown, { database, text }: ValidationQuery): OutlastError =>
  new OutlastError(
    {
      code: "QUERY_REFUSED",
      definite: true,
      what: `the query "${text}" failed: ${errorMessage(cause)}`,
      where: `restored database ${database}`,
      next: "test the query on the live database first",
      cause,
    },
    1,
  );

/** A query result counts as true unless it is null, empty, false or 0. A numeric zero has as many decimals as its type. */
export const isTruthyAnswer = (result: string | null): boolean =>
  result !== null && !["", "0", "f", "false"].includes(result) && !/^-?0\.0+$/.test(result);

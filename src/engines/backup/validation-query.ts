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

/** Zero or nothing, as a number, an amount, an interval, a bit string, bytes, an array or JSON. MariaDB sends a BIT as raw bytes. */
const ZERO_OR_EMPTY = /^(?:\\x)?[\s\0"0.,:+\-{}[\]\p{Sc}]*(?:0e[+-]?\d+)?$/iu;

/** A query result counts as true unless it is NULL, false, zero or empty, however its type spells that. */
export const isTruthyAnswer = (result: string | null): boolean =>
  result !== null && !/^(?:f|false|null)$/i.test(result.trim()) && !ZERO_OR_EMPTY.test(result);

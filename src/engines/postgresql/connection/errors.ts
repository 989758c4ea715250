// Classifies PostgreSQL's errors by whether the statement certainly had no effect. Each call is one statement, so an
// ERROR rolls all of it back. FATAL and PANIC can end a session that has committed and is only waiting for a standby,
// so their outcome is unknown.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import type { Failure, Outcome } from "../../../core/outcome.ts";
import { DRAINING_SQLSTATE, EPOCH_NOT_RECORDED_SQLSTATE } from "../schema.ts";

/** Maps SQLSTATEs to an error code and a remedy. Other errors are reported as REFUSED with the server's message. */
const KNOWN: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  "25006": ["NOT_PRIMARY", "connect to the primary: this member is a standby"],
  "55000": ["NOT_PRIMARY", "connect to the primary: this member is a standby"],
  "53300": ["TOO_MANY_CONNECTIONS", "close idle connections, raise max_connections, or wait"],
  "53100": ["DISK_FULL", "free space on the member's disk"],
  [EPOCH_NOT_RECORDED_SQLSTATE]: [
    "EPOCH_NOT_RECORDED",
    "try again: a new primary accepts requests once its agent has recorded the epoch",
  ],
  [DRAINING_SQLSTATE]: ["DRAINING", "try again in a second: a switchover is in progress"],
  "57P01": ["SESSION_ENDED", "try again: the member is shutting down, or a switchover is in progress"],
  "57P03": ["MEMBER_NOT_READY", "the server is starting up or shutting down: try again later"],
};

const text = (value: unknown): string => (typeof value === "string" ? value : "");

/** The SQLSTATE of a session that the server terminated in an orderly way. */
const ADMIN_SHUTDOWN = "57P01";

/**
 * `incomplete` is true for a single statement that has received no CommandComplete. If such a session is terminated, it
 * has not committed: the commit follows that message, and a session that is waiting for a standby ends without a
 * further message.
 */
export function classifyPostgresqlError(
  cause: unknown,
  aborted: boolean,
  where: string,
  incomplete = false,
): Failure {
  const { severity, code, message } = cause as { severity?: unknown; code?: unknown; message?: unknown };
  if (text(severity) === "" || aborted)
    return {
      code: aborted ? "DEADLINE" : "CONNECTION_LOST",
      definite: false,
      what: aborted ? "timed out waiting for a response" : text(message) || String(cause),
      where,
      next: "the outcome is unknown and the operation may still take effect: read the value back before you retry",
      cause,
    };
  // ledger.confirm on a standby: XX000, "cannot assign TransactionIds during recovery".
  const state = /during recovery/.test(text(message)) ? "25006" : text(code);
  const [errorCode, next] = KNOWN[state] ?? ["REFUSED", "check the member's log"];
  return {
    code: errorCode,
    definite: severity === "ERROR" || (incomplete && state === ADMIN_SHUTDOWN),
    what: `${text(message)} (${text(code)})`,
    where,
    next,
    cause,
  };
}

/** Returns the warning that a commit's synchronous wait was cancelled although the commit succeeds, or null. */
export const cancelledWaitWarning = (notices: readonly string[]): string | null =>
  notices.find((notice) => /canceling (?:the )?wait for synchronous replication/.test(notice)) ?? null;

export interface PostgresqlServerError {
  /** The SQLSTATE, or the system error code of a failed connection. */
  readonly code?: string;
  /** The PostgreSQL source file that raised the error. */
  readonly file?: string;
  /** The function in that file. */
  readonly routine?: string;
  readonly detail?: string;
}

export const serverErrorOf = (outcome: Outcome<unknown>): PostgresqlServerError =>
  outcome.kind === "done" ? {} : ((outcome.failure.cause ?? {}) as PostgresqlServerError);

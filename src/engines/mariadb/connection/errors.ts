// Classifies MariaDB's errors by whether the statement certainly had no effect. Only errors that are known to occur
// before a commit begins are definite. A killed or timed-out statement may have committed and only been waiting for a
// standby.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import type { Failure } from "../../../core/outcome.ts";
import { EPOCH_NOT_RECORDED_ERRNO } from "../schema.ts";

/**
 * Maps error numbers to an error code and a remedy. These statements rolled back or never began; other outcomes are
 * unknown.
 */
const DEFINITE_ERRORS: Readonly<Record<number, readonly [code: ErrorCode, next: string]>> = {
  1021: ["DISK_FULL", "free space on the member's disk"],
  1040: ["TOO_MANY_CONNECTIONS", "close idle connections, raise max_connections, or wait"],
  1044: ["ACCESS_DENIED", "check the account's privileges (SHOW GRANTS)"],
  1045: ["ACCESS_DENIED", "check the accounts and passwords on this member"],
  1048: ["REFUSED", "check the statement"],
  1054: ["REFUSED", "check the statement"],
  1062: ["REFUSED", "check the statement"],
  1064: ["REFUSED", "check the statement"],
  1114: ["DISK_FULL", "free space on the member's disk"],
  1142: ["ACCESS_DENIED", "check the account's privileges (SHOW GRANTS)"],
  1146: ["REFUSED", "check the statement"],
  1153: ["TOO_LARGE", "send less data per statement, or raise max_allowed_packet"],
  1205: ["LOCK_WAIT_TIMEOUT", "try again"],
  1213: ["DEADLOCK", "try again"],
  1227: ["ACCESS_DENIED", "check the account's privileges (SHOW GRANTS)"],
  1290: ["NOT_PRIMARY", "connect to the primary: this member is a standby"],
  1305: ["REFUSED", "check the statement"],
  1370: ["ACCESS_DENIED", "check the account's privileges (SHOW GRANTS)"],
  1406: ["TOO_LARGE", "use a shorter value"],
  4151: ["ACCESS_DENIED", "unlock the account"],
  [EPOCH_NOT_RECORDED_ERRNO]: [
    "EPOCH_NOT_RECORDED",
    "try again: a new primary accepts requests once its agent has recorded the epoch",
  ],
};

const errnoOf = (cause: unknown): number | null => {
  const { errno, fatal } = cause as { errno?: unknown; fatal?: unknown };
  return typeof errno === "number" && errno >= 1000 && fatal !== true ? errno : null;
};

export function classifyMariadbError(cause: unknown, aborted: boolean, where: string): Failure {
  const { message } = cause as { message?: unknown };
  const text = typeof message === "string" && message !== "" ? message : String(cause);
  const errorNumber = errnoOf(cause);
  if (aborted || errorNumber === null)
    return {
      code: aborted ? "DEADLINE" : "CONNECTION_LOST",
      definite: false,
      what: aborted ? "timed out waiting for a response" : text,
      where,
      next: "the outcome is unknown and the operation may still take effect: read the value back before you retry",
      cause,
    };
  const definiteError = DEFINITE_ERRORS[errorNumber];
  return {
    code: definiteError?.[0] ?? "NOT_KNOWN_TO_BE_REFUSED",
    definite: definiteError !== undefined,
    what: `${text} (${errorNumber})`,
    where,
    next: definiteError?.[1] ?? "the outcome is unknown: read the value back, and check the member's log",
    cause,
  };
}

/** A known error leaves the session unchanged. After any other error, its state is unknown. */
export const leavesConnectionUsable = (cause: unknown): boolean => {
  const number = errnoOf(cause);
  return number !== null && DEFINITE_ERRORS[number] !== undefined;
};

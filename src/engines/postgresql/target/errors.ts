// Classifies errors from PostgreSQL and compatible servers by whether a single-row write certainly had no effect. Only
// the SQLSTATE can make an error definite, because the severity is localised. The outcome of an unlisted error is unknown.
//
// Sources: PostgreSQL's manual, appendix A (error codes); CockroachDB's manual, "Transaction retry error reference" and
// "Common errors" (40003: "result is ambiguous"); YugabyteDB's Jepsen client (yugabyte/jepsen, ysql/client.clj).
import { externalCode, type Failure } from "../../../core/outcome.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { UNTRUSTED_CERTIFICATE } from "../../shared/failures.ts";

/** Classes and codes that reject a statement or roll it back completely. */
const NOT_WRITTEN = [
  "0A", // feature not supported
  "21", // cardinality violation
  "22", // data exception
  "23", // integrity constraint violation
  "25006", // read-only transaction: a standby
  "26", // invalid statement name
  "28", // invalid authorization
  "3D", // no such database
  "3F", // no such schema
  "40001", // serialization failure
  "40002",
  "40P01", // deadlock
  "42", // syntax, access rights, no such table
  "53", // insufficient resources: disk, memory, connections
  "54", // program limit exceeded
  "55", // object not in prerequisite state, lock not available
  "57P03", // cannot connect now
] as const;

/** The statement was cancelled before its commit. With distributed commits, it may have been cancelled during one. */
const CANCELLED = "57014";

/** YugabyteDB reports these as serialization failures, although the transaction may have committed. */
const POSSIBLY_COMMITTED = /expired|unknown transaction/i;

const asString = (value: unknown): string => (typeof value === "string" ? value : "");

function isDefiniteSqlState(sqlState: string, message: string, product: string): boolean {
  if (sqlState === CANCELLED) return !/cockroach|-yb-|spanner/i.test(product);
  if (/-yb-/i.test(product) && POSSIBLY_COMMITTED.test(message)) return false;
  return NOT_WRITTEN.some((known) => sqlState.startsWith(known));
}

interface Notice {
  readonly message?: unknown;
  readonly routine?: unknown;
}

/**
 * Detects that PostgreSQL cancelled a commit's wait for a standby, and still reports success. The routine's name is not
 * localised.
 */
export const isCancelledSyncWait = ({ message, routine }: Notice): boolean =>
  routine === "SyncRepWaitForLSN" ||
  /canceling (?:the )?wait for synchronous replication/.test(asString(message));

/** `wasSent` is true if a statement was sent. Otherwise the failure is always definite. */
export function classifyPostgresqlTargetError(
  cause: unknown,
  wasSent: boolean,
  where: string,
  product: string,
): Failure {
  const { code, message } = cause as { readonly code?: unknown; readonly message?: unknown };
  const state = /^[0-9A-Z]{5}$/.test(asString(code)) ? asString(code) : null;
  return {
    code:
      state === null ? (wasSent ? "CONNECTION_LOST" : "NO_CONNECTION") : externalCode(`SQLSTATE_${state}`),
    definite: !wasSent || (state !== null && isDefiniteSqlState(state, asString(message), product)),
    what: asString(message) || asString(code) || String(cause),
    where,
    next: "check the server log",
    cause,
  };
}

// Explains why a connection to PostgreSQL failed, and what to do about it.

const PASSWORD_HINT = "set the password in PGPASSWORD, or in ~/.pgpass (mode 0600)";

/** Error codes and remedies, by SQLSTATE or system error code. */
const CONNECT_ERRORS: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  "28P01": ["WRONG_PASSWORD", PASSWORD_HINT],
  "28000": ["NOT_LET_IN", "check that the server's pg_hba.conf allows this host, user and database"],
  "3D000": ["NO_SUCH_DATABASE", "specify an existing database in the URL: postgres://HOST/DATABASE"],
  "53300": ["TOO_MANY_CONNECTIONS", "lower --rate, or raise max_connections"],
  "57P03": ["MEMBER_NOT_READY", "wait until the server accepts connections"],
  ENOTFOUND: ["NO_SUCH_HOST", "check that the host name is correct and resolves on this machine"],
  ECONNREFUSED: ["CONNECTION_REFUSED", "check the host and port, and that the server is listening"],
};

export function postgresqlConnectFailure(cause: unknown, where: string): Failure {
  const failure = classifyPostgresqlTargetError(cause, false, where, "");
  const driverCode = (cause as { readonly code?: unknown }).code;
  // The driver's message for a missing password.
  if (/password must be a (?:non-empty )?string/.test(failure.what))
    return {
      ...failure,
      code: "PASSWORD_MISSING",
      what: "the server requires a password, but none was given",
      next: PASSWORD_HINT,
    };
  const [code, next]: readonly [ErrorCode, string] =
    typeof driverCode !== "string"
      ? [failure.code, failure.next]
      : UNTRUSTED_CERTIFICATE.test(driverCode)
        ? [
            "CERTIFICATE_NOT_TRUSTED",
            "specify the CA certificate with ?sslrootcert=FILE (sslmode=verify-full)",
          ]
        : (CONNECT_ERRORS[driverCode] ?? [failure.code, failure.next]);
  return { ...failure, code, next };
}

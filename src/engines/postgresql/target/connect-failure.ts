// Explains why a connection to PostgreSQL failed, and what to do about it.
import type { Failure } from "../../../domain/outcome.ts";
import { failureOf } from "./answers.ts";

const GIVE_PASSWORD = "give it in PGPASSWORD, or in ~/.pgpass (readable by you alone)";

/** By SQLSTATE or the system's own word. */
const CONNECTING: Readonly<Record<string, readonly [code: string, next: string]>> = {
  "28P01": ["WRONG_PASSWORD", GIVE_PASSWORD],
  "28000": ["NOT_LET_IN", "see the server's pg_hba.conf: who may come from here, and how"],
  "3D000": ["NO_SUCH_DATABASE", "name the database behind the host: postgres://HOST/DATABASE"],
  "53300": ["TOO_MANY_CONNECTIONS", "lower --rate, or allow more connections"],
  "57P03": ["STARTS_OR_STOPS", "wait until it serves"],
  ENOTFOUND: ["NO_SUCH_HOST", "see that the host's name is right and resolves here"],
  ECONNREFUSED: ["CONNECTION_REFUSED", "see that host and port are right, and that it listens there"],
};

/** Certificates that are not trusted, by Node's codes. */
const UNTRUSTED = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY|ALTNAME/;

export function connectFailure(cause: unknown, where: string): Failure {
  const failure = failureOf(cause, false, where, "");
  const own = (cause as { readonly code?: unknown }).code;
  // The driver's own words for a password that nobody gave.
  if (/password must be a (?:non-empty )?string/.test(failure.what))
    return {
      ...failure,
      code: "PASSWORD_MISSING",
      what: "the server asks for a password",
      next: GIVE_PASSWORD,
    };
  const [code, next] =
    typeof own !== "string"
      ? [failure.code, failure.next]
      : UNTRUSTED.test(own)
        ? ["CERTIFICATE_NOT_TRUSTED", "name its authority: ?sslrootcert=FILE (sslmode=verify-full)"]
        : (CONNECTING[own] ?? [failure.code, failure.next]);
  return { ...failure, code, next };
}

// Converts the failure of a database client into the commit check's code, cause and remedy. The clients' own remedies
// name the variables and flags of `outlast measure`, which a balancer does not read. Pure.
import type { Failure } from "../../../../core/outcome.ts";
import {
  COMMIT_FAILURES,
  type CommitFailure,
  type CommitFailureCode,
} from "../../../../core/routing/commit-failure.ts";
import type { CommitCheckDriver } from "../../../../engines/contracts/commit-check.ts";
import { UNTRUSTED_CERTIFICATE } from "../../../../engines/shared/failures.ts";

export interface DatabaseFailure extends Pick<CommitFailure, "cause" | "remedy"> {
  readonly code: CommitFailureCode;
}

export interface CheckedDatabase {
  readonly site: string;
  readonly driver: Pick<CommitCheckDriver, "failureCodes" | "setUp">;
  /** Without a password. */
  readonly displayUrl: string;
  readonly user: string | null;
  readonly passwordFile: string | null;
}

/** A health report limits each text, and an error may quote all names of a certificate. */
const TEXT_MAX_CHARACTERS = 600;
const KEY = "spec.balancer.health.commit";

const SHARED_CODES: Readonly<Record<string, CommitFailureCode>> = {
  ...Object.fromEntries(Object.keys(COMMIT_FAILURES).map((code) => [code, code as CommitFailureCode])),
  WRONG_PASSWORD: "COMMIT_CHECK_LOGIN_REFUSED",
  PASSWORD_MISSING: "COMMIT_CHECK_LOGIN_REFUSED",
  NOT_LET_IN: "COMMIT_CHECK_LOGIN_REFUSED",
  AUTHENTICATION_REFUSED: "COMMIT_CHECK_SETTINGS",
  NO_SUCH_DATABASE: "COMMIT_CHECK_SETTINGS",
  TARGET_OPTION: "COMMIT_CHECK_SETTINGS",
  TARGET_FILE: "COMMIT_CHECK_SETTINGS",
  READ_ONLY: "COMMIT_CHECK_READ_ONLY",
  CONNECTION_LOST: "COMMIT_CHECK_UNREACHABLE",
  CONNECTION_REFUSED: "COMMIT_CHECK_UNREACHABLE",
};

/** `wasConnected` decides what an unlisted error means. */
export function explainCommitFailure(
  database: CheckedDatabase,
  failure: Pick<Failure, "code" | "what">,
  wasConnected: boolean,
): DatabaseFailure {
  const code =
    database.driver.failureCodes[failure.code] ??
    SHARED_CODES[failure.code] ??
    (wasConnected
      ? "COMMIT_CHECK_NOT_ACKNOWLEDGED"
      : UNTRUSTED_CERTIFICATE.test(failure.code)
        ? "COMMIT_CHECK_SETTINGS"
        : "COMMIT_CHECK_UNREACHABLE");
  return {
    code,
    cause: `${COMMIT_FAILURES[code].summary}: ${failure.what}`.slice(0, TEXT_MAX_CHARACTERS),
    remedy: remedyFor(code, database).slice(0, TEXT_MAX_CHARACTERS),
  };
}

function remedyFor(code: CommitFailureCode, database: CheckedDatabase): string {
  const { site, driver, displayUrl, user, passwordFile } = database;
  switch (code) {
    case "COMMIT_CHECK_PASSWORD_FILE":
      return `put the password in ${passwordFile} on every DNS server and gateway, readable by the balancer's user`;
    case "COMMIT_CHECK_SETTINGS":
      return `check ${KEY}.urls.${site}, and the CA and key files that it names`;
    case "COMMIT_CHECK_LOGIN_REFUSED":
      return `${passwordFile === null ? `set ${KEY}.passwordFile` : `correct the password in ${passwordFile}`}, or let the user of ${displayUrl} connect from every DNS server and gateway`;
    case "COMMIT_CHECK_WRITE_DENIED":
      return `as an administrator of that database, run: ${driver.setUp(user ?? "USER")}`;
    case "COMMIT_CHECK_TABLE_UNUSABLE":
      return `as an administrator of that database, drop the check's table and run: ${driver.setUp(user ?? "USER")}`;
    case "COMMIT_CHECK_UNREACHABLE":
      return `check that the database runs at ${displayUrl}, that its TLS settings match, and that every DNS server and gateway may connect to it`;
    case "COMMIT_CHECK_READ_ONLY":
      return "if no site has a running primary, promote a standby with the tool that manages the database. Otherwise repair the primary's site, or make the primary writable";
    case "COMMIT_CHECK_NOT_ACKNOWLEDGED":
      return "check the database's quorum and replication, and the network between the sites; if it is only slow, raise spec.balancer.health.timeout";
    default:
      return code satisfies never;
  }
}

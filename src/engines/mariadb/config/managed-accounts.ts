// Changes the credentials of the agent and replication accounts on one server, without writing to the binlog.
import { mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { runStatements } from "../../shared/run-statements.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { AGENT_ACCOUNT, standbyOfAccount } from "../layout.ts";
import { accountName, mariadbLiteral } from "./settings.ts";

export interface StoredAccount {
  readonly user: string;
  readonly host: string;
  readonly requiresCertificate: boolean;
  readonly hasSeveralPasswords: boolean;
}

/**
 * Lists the accounts that have Outlast's names and share a password with the local agent's, also those of sites that have left the plan.
 */
export async function readManagedAccounts(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<readonly StoredAccount[]>> {
  const text = `SELECT account.User AS user, account.Host AS host, JSON_EXISTS(account.Priv, '$.auth_or[1]') AS several,
  COALESCE(JSON_VALUE(account.Priv, '$.ssl_type'), 0) = 2 AS certificate
FROM mysql.global_priv AS account WHERE EXISTS (SELECT 1 FROM mysql.global_priv AS agent WHERE agent.User = '${AGENT_ACCOUNT}'
  AND LOCATE(NULLIF(JSON_VALUE(agent.Priv, '$.authentication_string'), ''), account.Priv) > 0)`;
  return mapOutcome(await connections.query({ text, readOnly: true }, signal), (rows) =>
    rows
      .map((row) => ({
        user: String(row["user"]),
        host: String(row["host"]),
        requiresCertificate: Number(row["certificate"]) === 1,
        hasSeveralPasswords: Number(row["several"]) === 1,
      }))
      .filter(({ user }) => user === AGENT_ACCOUNT || standbyOfAccount(user) !== null),
  );
}

/** Makes the accounts accept exactly these passwords. Their locks and TLS requirements stay as they are. */
export async function setManagedPasswords(
  unloggedConnections: MariadbPool,
  passwords: readonly string[],
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  const accounts = await readManagedAccounts(unloggedConnections, signal);
  if (accounts.kind !== "done") return accounts;
  const methods = passwords.map((each) => `mysql_native_password USING PASSWORD(${mariadbLiteral(each)})`);
  const changes = accounts.value.map((each) => `${accountName(each)} IDENTIFIED VIA ${methods.join(" OR ")}`);
  return await runStatements(unloggedConnections, [`ALTER USER ${changes.join(", ")}`], signal);
}

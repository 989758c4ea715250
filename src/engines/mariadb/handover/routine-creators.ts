// Works out, from their privileges, which accounts can have created a routine. The binlog names only its definer.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { MariadbRow } from "../connection/pool.ts";
import type { ActionContext } from "../replication/action-context.ts";

export interface AccountPrivileges {
  readonly user: string;
  readonly host: string;
  /** May have CREATE ROUTINE on the database. */
  readonly canCreate: boolean;
  /** May have SET USER or SUPER, and so can name another account as the definer. */
  readonly canNameDefiner: boolean;
  /** Certainly has EXECUTE and ALTER ROUTINE on the whole database, and so gets no automatic grant. */
  readonly needsNoGrant: boolean;
}

/** Bits of `access` in mysql.global_priv. */
const [SUPER, EXECUTE, CREATE_ROUTINE, ALTER_ROUTINE, SET_USER] = [15, 18, 23, 24, 30];
const hasBit = (bit: number) => `CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) >> ${bit} & 1`;
const GLOBAL_SQL = `SELECT User AS user, Host AS host, ${hasBit(CREATE_ROUTINE)} AS creates, ${hasBit(EXECUTE)} AS executes,
  ${hasBit(ALTER_ROUTINE)} AS alters, (${hasBit(SUPER)}) | (${hasBit(SET_USER)}) AS namesDefiner FROM mysql.global_priv ORDER BY 1, 2`;
const DATABASE_SQL = `SELECT User AS user, Host AS host, Create_routine_priv = 'Y' AS creates, Execute_priv = 'Y' AS executes,
  Alter_routine_priv = 'Y' AS alters FROM mysql.db WHERE ? LIKE Db`;
const ROLES_SQL = "SELECT User AS user, Host AS host, Role AS role FROM mysql.roles_mapping";

const has = (privilege: string) => (row: MariadbRow) => Number(row[privilege]) === 1;
const belongsTo = (user: string, host: string) => (row: MariadbRow) =>
  String(row["user"]) === user && String(row["host"]) === host;

/** Lists every account, without the roles, which have no host. */
export async function readAccountPrivileges(
  { connections, signal }: ActionContext,
  database: string,
): Promise<Outcome<AccountPrivileges[]>> {
  const globalRows = await connections.query({ text: GLOBAL_SQL, readOnly: true }, signal);
  if (globalRows.kind !== "done") return globalRows;
  const databaseRows = await connections.query(
    { text: DATABASE_SQL, values: [database], readOnly: true },
    signal,
  );
  if (databaseRows.kind !== "done") return databaseRows;
  const mapping = await connections.query({ text: ROLES_SQL, readOnly: true }, signal);
  if (mapping.kind !== "done") return mapping;
  const rolesOf = (user: string, host: string) =>
    mapping.value.filter(belongsTo(user, host)).map((row) => String(row["role"]));
  const allRows = [...globalRows.value, ...databaseRows.value];
  const accounts = globalRows.value.filter((row) => String(row["host"]) !== "");
  return done(
    accounts.map((accountRow) => {
      const [user, host] = [String(accountRow["user"]), String(accountRow["host"])];
      const roles = new Set(["PUBLIC", ...rolesOf(user, host)]);
      for (const role of roles) for (const inherited of rolesOf(role, "")) roles.add(inherited);
      const roleRows = [...roles].flatMap((role) => allRows.filter(belongsTo(role, "")));
      // The server uses one of these rows, depending on the client's address.
      const accountDatabaseRows = databaseRows.value.filter((row) =>
        ["", user].includes(String(row["user"])),
      );
      const isCertain = (privilege: string) =>
        has(privilege)(accountRow) ||
        (accountDatabaseRows.some(belongsTo(user, host)) && accountDatabaseRows.every(has(privilege)));
      return {
        user,
        host,
        canCreate: [accountRow, ...accountDatabaseRows, ...roleRows].some(has("creates")),
        canNameDefiner: [accountRow, ...roleRows].some(has("namesDefiner")),
        needsNoGrant: isCertain("executes") && isCertain("alters"),
      };
    }),
  );
}

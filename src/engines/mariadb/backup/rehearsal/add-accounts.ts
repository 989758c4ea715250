// Creates the accounts that a dump needs and lacks.
import type { DumpLoadTask } from "../../../backup/rehearsal-contract.ts";
import { accountName, mariadbLiteral } from "../../config/settings.ts";
import { quoteMariadbIdentifier } from "../base/column-values.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { describeObjects, displayAccount, listStoredObjects, missingDefiners } from "./definers.ts";
import { listUserDatabases } from "./inventory.ts";
import type { ServerProduct } from "./products.ts";

/** Returns a function that removes the account, or null if none was needed. */
export async function addLoadAccount(
  query: MariadbRowQuery,
  { loadUser }: ServerProduct,
): Promise<(() => Promise<void>) | null> {
  if (loadUser === "root") return null;
  const name = accountName({ user: loadUser, host: "localhost" });
  await query(`CREATE OR REPLACE USER ${name}`);
  await query(`GRANT ALL ON *.* TO ${name} WITH GRANT OPTION`);
  // Dumps of accounts have GRANT PROXY, and this session may not pass that privilege on.
  await query(
    `INSERT INTO mysql.proxies_priv (Host, User, With_grant) VALUES ('localhost', '${loadUser}', 1)`,
  );
  await query("FLUSH PRIVILEGES");
  return async () => {
    await query("FLUSH PRIVILEGES"); // the dump may have replaced the tables that hold the accounts
    await query(`DROP USER IF EXISTS ${name}`);
  };
}

/** Returns `LoadedDump.additions`. Nobody can log in as these accounts, and they have no global privileges. */
export async function addDefiners(
  query: MariadbRowQuery,
  product: ServerProduct,
  hasAccounts: boolean,
): Promise<string[]> {
  // If the dump has accounts, production lacks that definer too, which is a defect.
  const missing = (await missingDefiners(query, await listStoredObjects(query, product))).filter(
    ({ account }) => !hasAccounts || (account.user === product.loadUser && account.user !== "root"),
  );
  const databases = await listUserDatabases(query);
  for (const { account } of missing) {
    const name = displayAccount(account);
    await query(
      account.host === "" ? `CREATE ROLE ${name}` : `CREATE USER IF NOT EXISTS ${name} ACCOUNT LOCK`,
    );
    for (const database of databases)
      await query(
        `GRANT ALL ON ${quoteMariadbIdentifier(database.replaceAll(/[_%\\]/g, "\\$&"))}.* TO ${name}`,
      );
  }
  return missing.map(
    ({ account, objects }) =>
      `the ${account.host === "" ? "role" : "locked account"} ${displayAccount(account)} with all privileges on the restored databases, as the DEFINER of ${describeObjects(objects)}`,
  );
}

/** The user's account for one host, such as a definer, could take the place of that for any host, and so gets the same password. */
export async function addApplicationLogin(
  query: MariadbRowQuery,
  { user, password = "" }: Pick<DumpLoadTask, "user" | "password">,
): Promise<string[]> {
  if (user === null) return [];
  await query(`CREATE USER IF NOT EXISTS ${accountName({ user, host: "%" })}`);
  for (const { host } of await query(
    `SELECT Host AS host FROM mysql.user WHERE User = ${mariadbLiteral(user)}`,
  )) {
    const name = accountName({ user, host: String(host) });
    await query(`ALTER USER ${name} IDENTIFIED BY ${mariadbLiteral(password)} ACCOUNT UNLOCK`);
    await query(`GRANT ALL ON *.* TO ${name}`);
  }
  return [`the account ${accountName({ user, host: "%" })} with all privileges, for the application`];
}

// Turns a running copy into the seed of a lab's cluster. MariaDB cannot be adopted, so the first site's agent bootstraps the
// cluster on this data instead of on an empty directory, and the other sites clone it.
import { cp, rename } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Connection, RowDataPacket } from "mysql2/promise";
import { makeDirectory, readText, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import type { CopyServerSpec, LabPrimarySpec } from "../../../backup/rehearsal-contract.ts";
import { accountName, mariadbLiteral } from "../../config/settings.ts";
import { userOptionFile } from "../../config/user-config.ts";
import { AGENT_ACCOUNT, LEDGER_USER, mariadbLayout, standbyOfAccount } from "../../layout.ts";
import {
  formatOptionFile,
  parseRestoredOptionFile,
  RESTORED_OPTION_FILE,
  restoredCopySettings,
} from "../server-settings.ts";
import { ledgerNameTakenError } from "../../../backup/ledger-name-taken.ts";
import { NON_TRANSACTIONAL_TABLES } from "../../status/non-transactional-tables.ts";
import { currentPreparedXa } from "../base/prepared-xa.ts";
import { WITHOUT_RISKY_PLUGINS } from "../isolated-server.ts";
import type { Account } from "./definers.ts";

/** The user's SQL checks log in as this account. */
export const CHECK_ACCOUNT = "outlast_checks";
const PRIVILEGE_TABLES = ["global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "roles_mapping"];
const SYSTEM_ACCOUNTS = ["", "root", "mysql", "mariadb.sys", "outlast_restore"];
/**
 * Remote hosts come first, because the application is remote in the lab. The restored view may have another collation than
 * the connection.
 */
const ACCOUNTS = `SELECT User AS user, Host AS host FROM mysql.user WHERE BINARY is_role = 'N'
  ORDER BY Host <> '%', Host = 'localhost', Host`;
const LEDGER_NAME_TAKEN = `SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = '${LEDGER_USER}'
  UNION ALL SELECT 1 FROM mysql.user WHERE User = '${LEDGER_USER}'`;

const administrator = (account: string, options = ""): string[] => [
  `CREATE OR REPLACE USER ${account} ${options}`,
  `GRANT ALL PRIVILEGES ON *.* TO ${account} WITH GRANT OPTION`,
];

/** It has every privilege, except that it cannot write on a replica. */
const applicationAccount = (account: string, options = ""): string[] => [
  ...administrator(account, options),
  `REVOKE READ_ONLY ADMIN ON *.* FROM ${account}`,
];

/** Gives the account a twin for any host. It cannot be renamed, because it may be the definer of a view. Pure. */
const twinStatements = ({ user, host }: Account): string[] =>
  PRIVILEGE_TABLES.flatMap((table) => [
    `CREATE OR REPLACE TEMPORARY TABLE mysql.twin AS SELECT * FROM mysql.${table} WHERE User = ${mariadbLiteral(user)} AND Host = ${mariadbLiteral(host)}`,
    "UPDATE mysql.twin SET Host = '%'",
    `INSERT IGNORE INTO mysql.${table} SELECT * FROM mysql.twin`,
  ]);

/** Pure. The lab's addresses are not production's, and a backup of a cluster has the accounts of that cluster's agents. */
function accountStatements(accounts: readonly Account[]): string[] {
  const isOutlasts = ({ user }: Account) => user === AGENT_ACCOUNT || standbyOfAccount(user) !== null;
  const own = accounts.filter((each) => !isOutlasts(each) && !SYSTEM_ACCOUNTS.includes(each.user));
  const firstOfEachUser = [...Map.groupBy(own, ({ user }) => user).values()].flatMap((all) =>
    all.slice(0, 1),
  );
  return [
    ...accounts.filter(isOutlasts).map(({ user, host }) => `DROP USER ${accountName({ user, host })}`),
    ...firstOfEachUser.filter(({ host }) => host !== "%").flatMap(twinStatements),
    "FLUSH PRIVILEGES",
  ];
}

/** The application needs a login. Its account for one host, such as a definer, could take its place, and so gets the same password. Pure. */
function dumpLoginStatements(accounts: readonly Account[], login: LabPrimarySpec["dumpLogin"]): string[] {
  if (login === null) return [];
  const hosts = new Set([...accounts.filter(({ user }) => user === login.user).map(({ host }) => host), "%"]);
  return [...hosts].flatMap((host) =>
    applicationAccount(
      accountName({ user: login.user, host }),
      `IDENTIFIED BY ${mariadbLiteral(login.password)}`,
    ),
  );
}

/** Every site reads the certificate from beside the data directory. */
async function writeLabOptions({ dataDirectory, tls, isFromDump }: CopyServerSpec): Promise<void> {
  const tlsDirectory = await makeDirectory(`${dataDirectory}.tls`, 0o700);
  const copyOf = (file: string) => join(tlsDirectory, basename(file));
  for (const file of [tls.certificateFile, tls.keyFile]) await cp(file, copyOf(file));
  const file = join(dataDirectory, RESTORED_OPTION_FILE);
  const restored = isFromDump
    ? {}
    : restoredCopySettings(parseRestoredOptionFile((await readText(file)) ?? ""));
  const lab = {
    ...WITHOUT_RISKY_PLUGINS,
    skip_name_resolve: "ON",
    ssl_cert: copyOf(tls.certificateFile),
    ssl_key: copyOf(tls.keyFile),
  };
  await writeFileAtomic(file, formatOptionFile({ ...restored, ...lab }));
}

/** Returns `LabPrimary.uncountedLosses`. The caller then stops the server. */
export async function prepareLabSeed(
  connection: Connection,
  spec: CopyServerSpec,
  { dumpLogin }: LabPrimarySpec,
): Promise<string[]> {
  const rowsOf = async (text: string) => (await connection.query<RowDataPacket[]>(text))[0];
  if ((await rowsOf(LEDGER_NAME_TAKEN)).length > 0) throw ledgerNameTakenError("an account", LEDGER_USER);
  const accounts = (await rowsOf(ACCOUNTS)).map(({ user, host }) => ({
    user: String(user),
    host: String(host),
  }));
  const statements = [
    "SET SESSION sql_mode = '', autocommit = 1",
    "FLUSH PRIVILEGES", // a dump's server has not read its accounts yet
    // The lab's binlog would lack a prepared transaction, so no site could clone the copy.
    ...(await currentPreparedXa({ query: rowsOf })).map((xid) => `XA ROLLBACK ${xid}`),
    "DROP DATABASE IF EXISTS outlast",
    "SET GLOBAL gtid_slave_pos = ''",
    ...accountStatements(accounts),
    ...(spec.isFromDump ? dumpLoginStatements(accounts, dumpLogin) : []),
    ...administrator(accountName({ user: "root", host: "localhost" })),
    ...applicationAccount(accountName({ user: CHECK_ACCOUNT, host: "%" })),
  ];
  for (const statement of statements) await connection.query(statement);
  await writeLabOptions(spec);
  const [table, ...others] = (await rowsOf(NON_TRANSACTIONAL_TABLES)).map(
    ({ name, engine }) => `${name} (${engine})`,
  );
  if (table === undefined) return [];
  return [
    `the table ${table} is not transactional${others.length === 0 ? "" : `, like ${others.length} more`}`,
  ];
}

export async function seedMariadbMember(dataDirectory: string, memberDirectory: string): Promise<void> {
  const optionFile = userOptionFile(memberDirectory);
  await makeDirectory(dirname(optionFile));
  await rename(join(dataDirectory, RESTORED_OPTION_FILE), optionFile);
  await rename(dataDirectory, mariadbLayout(memberDirectory).seedDirectory);
}

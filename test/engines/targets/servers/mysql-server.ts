// Starts a typical user-managed MariaDB: passwords, a least-privilege user, and a database with one table.
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createConnection, type RowDataPacket } from "mysql2/promise";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow, done as succeeded } from "../../../../src/core/outcome.ts";
import type { EngineInstallation } from "../../../../src/engines/contracts/engine.ts";
import { mariadbBinary } from "../../../../src/engines/mariadb/launch.ts";
import { provisionMariadb } from "../../../../src/engines/mariadb/provision.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { openProcessLog, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { installAtomically, INSTALL_STAMP } from "../../../../src/platform/provisioning/atomic-install.ts";
import { runCommandOk, startProcess } from "../../../../src/platform/runtime/process.ts";
import type { TargetServer } from "../suite.ts";

export type MysqlRows = readonly Readonly<Record<string, unknown>>[];

export interface MysqlServer extends TargetServer {
  readonly socketFile: string;
  /** Runs SQL as root over the Unix socket. */
  sql(...texts: string[]): Promise<MysqlRows>;
  stop(): Promise<void>;
  /** Stops the server if it runs, and starts it on the same data with the present environment. */
  restart(): Promise<void>;
}

export const MYSQL_PASSWORD = "correct horse@battery/staple'\\";
/** The grant that `look` recommends to a user who lacks it. */
export const MYSQL_GRANTS = "CREATE, DROP, SELECT, INSERT, UPDATE ON `outlast\\_measure\\_%`.*";

export const provisionTestMariadb = async (): Promise<EngineInstallation> =>
  orThrow(
    await provisionMariadb(null, AbortSignal.timeout(180_000), {
      cacheDirectory: defaultCacheDirectory(),
      progress: (line) => void process.stderr.write(`${line}\n`),
    }),
  );

/** Settings for a small, fast server. Commits survive a server crash, but not a host crash. */
export const SMALL_SERVER_OPTIONS = [
  "innodb-flush-log-at-trx-commit=2",
  "innodb-flush-method=nosync",
  "innodb-log-file-size=8M",
  "innodb-buffer-pool-size=32M",
  "skip-name-resolve",
] as const;

export const installData = (installed: EngineInstallation, data: string) =>
  runCommandOk(
    asUnprivilegedUser([
      mariadbBinary(installed, "mariadb-install-db"),
      "--no-defaults",
      `--datadir=${data}`,
      "--auth-root-authentication-method=normal",
      "--skip-test-db",
      "--innodb-log-file-size=8M",
    ]),
  );

/** Copies a data directory that is initialised once per machine, because initialising takes longer than most tests. */
async function freshData(installed: EngineInstallation, to: string): Promise<void> {
  const directory = join(defaultCacheDirectory(), "engines", `mariadb-data-${installed.version}`);
  orThrow(
    await installAtomically({
      directory,
      signal: AbortSignal.timeout(120_000),
      progress: (line) => void process.stderr.write(`${line}\n`),
      build: async (work) => {
        await installData(installed, join(work, "data"));
        await writeFile(join(work, INSTALL_STAMP), "{}\n");
        return succeeded(undefined);
      },
    }),
  );
  await runCommandOk(["cp", "-a", join(directory, "data"), to]);
}

/** Runs the statements in sequence as root, and returns the rows of the last one. */
export async function queryAsRoot(socketPath: string, texts: readonly string[]): Promise<MysqlRows> {
  const connection = await createConnection({ socketPath, user: "root", connectTimeout: 5_000 });
  try {
    let rows: MysqlRows = [];
    for (const text of texts) {
      const [got] = await connection.query<RowDataPacket[]>(text);
      rows = Array.isArray(got) ? got : [];
    }
    return rows;
  } finally {
    connection.destroy();
  }
}

/** Polls the query until the last column of its first row has the expected value. */
export async function waitForRow(
  socketFile: string,
  text: string,
  wanted: string,
  triesMax = 600,
): Promise<void> {
  for (let tried = 0; ; tried += 1) {
    const rows = await queryAsRoot(socketFile, [text]).catch((cause: unknown) =>
      tried < triesMax ? [] : Promise.reject(cause as Error),
    );
    const value = Object.values(rows[0] ?? {}).at(-1);
    if (String(value) === wanted) return;
    if (tried === triesMax) throw new Error(`${socketFile}: ${text} says ${String(value)}, not ${wanted}`);
    await systemClock.sleep(50);
  }
}

export const waitForMysql = (socketFile: string): Promise<void> => waitForRow(socketFile, "SELECT 1", "1");

const literal = (text: string) => `'${text.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;

/** Creates the shop database and its application account. */
export const SHOP_STATEMENTS = [
  `CREATE USER app@'%' IDENTIFIED BY ${literal(MYSQL_PASSWORD)}`,
  `GRANT ${MYSQL_GRANTS} TO app@'%'`,
  "CREATE DATABASE shop",
  "GRANT SELECT ON shop.* TO app@'%'",
  "CREATE TABLE shop.orders (id int PRIMARY KEY)",
  "INSERT INTO shop.orders VALUES (1)",
] as const;

export async function startMysqlServer(
  host: string,
  settings: readonly string[] = [],
  port = 3306,
): Promise<MysqlServer> {
  const installed = await provisionTestMariadb();
  const root = await mkdtemp(join(tmpdir(), "outlast-target-"));
  const data = join(root, "data");
  await freshData(installed, data);
  const socketFile = join(root, "s");
  const log = await openProcessLog(join(root, "log"), 1e7);
  const options = [
    `datadir=${data}`,
    `bind-address=${host}`,
    `port=${port}`,
    `socket=${socketFile}`,
    `tmpdir=${root}`,
    // From 11.4, a server without a certificate generates one.
    ...(settings.some((setting) => setting.startsWith("ssl-cert=")) ? [] : ["skip-ssl"]),
  ];
  const start = () =>
    startProcess(
      asUnprivilegedUser([
        mariadbBinary(installed, "mariadbd"),
        "--no-defaults",
        ...[...options, ...SMALL_SERVER_OPTIONS, ...settings].map((one) => `--${one}`),
      ]),
      { stdio: ["ignore", log.fd, log.fd] },
    );
  let server = await start();
  await waitForMysql(socketFile);
  const sql: MysqlServer["sql"] = (...texts) => queryAsRoot(socketFile, texts);
  await sql("SET SESSION sql_mode='', autocommit=1, sql_log_bin=0", ...SHOP_STATEMENTS);
  const stop = () => server.stop(10_000);
  return {
    host,
    port,
    socketFile,
    sql,
    stop,
    async restart() {
      await stop();
      server = await start();
      await waitForMysql(socketFile);
    },
    url: (toHost, toPort) =>
      `mysql://app:${encodeURIComponent(MYSQL_PASSWORD)}@${toHost}:${toPort}/shop?ssl-mode=DISABLED`,
    contents: async () =>
      (
        await sql(
          "SELECT CONCAT(s.schema_name, '.', COALESCE(t.table_name, '')) AS name FROM information_schema.schemata s LEFT JOIN information_schema.tables t ON t.table_schema = s.schema_name WHERE s.schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') ORDER BY 1",
        )
      ).map(({ name }) => name as string),
    [Symbol.asyncDispose]: async () => {
      await stop();
      await log.close();
      await removeTree(root);
    },
  };
}

export async function writeOptionFile(home: string, text: string, mode = 0o600): Promise<void> {
  await mkdir(home, { recursive: true });
  await writeFile(join(home, ".my.cnf"), text, { mode });
}

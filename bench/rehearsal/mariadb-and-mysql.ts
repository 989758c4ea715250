// The dumps of MariaDB and MySQL that bench/rehearsal.ts measures.
import { dirname, join } from "node:path";
import {
  mariadbRehearsalDriver,
  mysqlRehearsalDriver,
} from "../../src/engines/mariadb/backup/rehearsal/driver.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommandOk, startProcess } from "../../src/platform/runtime/process.ts";
import { queryAsRoot, waitForMysql } from "../../test/engines/targets/servers/mysql-server.ts";
import { printProgress } from "../../src/platform/runtime/print.ts";
import { COMMAND_WITHIN_MS, type DefaultServer, type Subject } from "./subjects.ts";

/** Of a row, with its entry in the secondary index. */
const ROW_BYTES = 130;
const TABLE_SHARES = [0.4, 0.3, 0.2, 0.1];
const PRODUCTS = {
  MariaDB: {
    driver: mariadbRehearsalDriver,
    series: "10.11",
    server: "mariadbd",
    initialise: ["mariadb-install-db", "--auth-root-authentication-method=normal"],
    client: "mariadb",
    dump: "mariadb-dump",
    numbers: (rows: number) => `SELECT seq AS n FROM seq_1_to_${rows}`,
  },
  MySQL: {
    driver: mysqlRehearsalDriver,
    series: "8.4",
    server: "mysqld",
    initialise: ["mysqld", "--initialize-insecure"],
    client: "mysql",
    dump: "mysqldump",
    numbers: (rows: number) =>
      `WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${rows}) SELECT n FROM s`,
  },
} as const;

async function startServer(
  title: keyof typeof PRODUCTS,
  directory: string,
  signal: AbortSignal,
): Promise<DefaultServer> {
  const { driver, series, server, initialise, client, numbers } = PRODUCTS[title];
  const provisioning = { cacheDirectory: defaultCacheDirectory(), progress: printProgress };
  const { programs, version } = await driver.provision(
    { version: series, orLater: false },
    signal,
    provisioning,
  );
  const command = (name: string) => [
    programs[name] ?? join(dirname(programs[client] ?? ""), name),
    "--no-defaults",
  ];
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => removeTree(directory));
  const [data, socket] = [`--datadir=${await makeDirectory(directory)}`, join(directory, "socket")];
  const options = { signal, timeoutMs: COMMAND_WITHIN_MS };
  await runCommandOk(asUnprivilegedUser([...command(initialise[0]), initialise[1], data]), options);
  const argv = [...command(server), data, `--socket=${socket}`, "--skip-networking", "--loose-mysqlx=OFF"];
  const child = await startProcess(asUnprivilegedUser(argv), { stdio: "ignore" });
  cleanup.defer(() => child.stop(600_000));
  await waitForMysql(socket);
  await queryAsRoot(socket, ["CREATE DATABASE shop"]);
  const run: DefaultServer["run"] = ([name = "", ...args]) =>
    runCommandOk([...command(name), "-S", socket, "-uroot", ...args], options);
  const fill: DefaultServer["fill"] = (sizeMB) =>
    queryAsRoot(socket, [
      "USE shop",
      "/*!80000 SET cte_max_recursion_depth = 4294967295 */",
      ...TABLE_SHARES.flatMap((share, index) => [
        `CREATE TABLE orders_${index} (id bigint PRIMARY KEY, customer bigint, created datetime, amount decimal(10, 2), note text, KEY (customer, created))`,
        `INSERT INTO orders_${index} SELECT n, n * 7919 % 100003, FROM_UNIXTIME(1600000000 + n), n % 9973 / 100,
          CONCAT(HEX(RANDOM_BYTES(16)), ' and the words of an ordinary note') FROM (${numbers(Math.round((share * sizeMB * 1e6) / ROW_BYTES))}) numbers`,
      ]),
    ]);
  return Object.assign(cleanup.move(), { version: `${title} ${version}`, run, fill });
}

export const MARIADB_AND_MYSQL_SUBJECTS: readonly Subject[] = (["MariaDB", "MySQL"] as const).map(
  (title) => ({
    name: `${title.toLowerCase()}-script`,
    startServer: (directory, signal) => startServer(title, directory, signal),
    dump: (file) => [PRODUCTS[title].dump, `--result-file=${file}`, "shop"],
    peer: (file) => [PRODUCTS[title].client, "shop", "-e", `source ${file}`],
    ...(title === "MySQL" ? { isRehearsalOnly: true as const } : {}),
    restoreMax: null,
    rehearsalMax: null,
  }),
);

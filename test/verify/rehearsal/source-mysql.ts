// Starts a MySQL server with GTIDs, of which a test takes dumps. It listens only on a socket.
import { dirname, join } from "node:path";
import { mysqlRehearsalDriver } from "../../../src/engines/mariadb/backup/rehearsal/driver.ts";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { waitForMysql } from "../../engines/targets/servers/mysql-server.ts";
import { progress } from "../../support/provisioning.ts";

const GTID_OPTIONS = ["--server-id=1", "--log-bin=binlog", "--gtid-mode=ON", "--enforce-gtid-consistency=ON"];

export async function startSourceMysql(series: string, directory: string) {
  const { programs } = await mysqlRehearsalDriver.provision(
    { version: series, orLater: false },
    AbortSignal.timeout(900_000),
    { cacheDirectory: defaultCacheDirectory(), progress },
  );
  const { mysqld = "", mysql: client = "" } = programs;
  const socketFile = join(directory, "socket");
  const command = (...options: string[]) =>
    asUnprivilegedUser([
      mysqld,
      "--no-defaults",
      `--datadir=${directory}`,
      "--innodb-flush-method=nosync",
      ...options,
    ]);
  await runCommandOk(command("--initialize-insecure"), { timeoutMs: 180_000 });
  const server = await startProcess(
    command("--skip-networking", "--loose-mysqlx=OFF", `--socket=${socketFile}`, ...GTID_OPTIONS),
    { stdio: "ignore" },
  );
  await waitForMysql(socketFile);
  const mysqldump = [join(dirname(client), "mysqldump"), "--no-defaults", "-S", socketFile, "-uroot"];
  return {
    socketFile,
    client,
    dump: async (...options: string[]) =>
      (await runCommandOk([...mysqldump, ...options], { outputMaxBytes: 2 ** 26 })).stdout,
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

// Tests the commit check on MySQL 8.4 with Group Replication, in a group of which a majority is both members. A member
// must listen on an interface's own address, so the test has its own network namespace.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  condaForgeProblem,
  installCondaPackages,
} from "../../../../../src/platform/provisioning/conda-forge.ts";
import { requireFromSources, type SoftwareSource } from "../../../../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../../../../src/platform/runtime/directories.ts";
import { removeTree } from "../../../../../src/platform/runtime/files/files.ts";
import { runCommandOk, signalProcess, startProcess } from "../../../../../src/platform/runtime/process.ts";
import {
  MYSQL_PASSWORD,
  queryAsRoot,
  SHOP_STATEMENTS,
  waitForMysql,
} from "../../../../engines/targets/servers/mysql-server.ts";
import { progress } from "../../../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../../../support/rerun-in-namespaces.ts";
import { until } from "../../../../support/until.ts";
import { IMPATIENT, startProbe, statementsOf, WRONG_PASSWORD } from "../probe-rig.ts";

const SERIES = "8.4";

async function provideMysqld(): Promise<string> {
  const source: SoftwareSource = {
    name: CONDA_FORGE,
    directory: join(defaultCacheDirectory(), "engines", `mysql-${SERIES}`),
    skipReason: condaForgeProblem,
    install: (staging) =>
      installCondaPackages({ specs: [`mysql-server=${SERIES}`], withDependencies: true }, staging).then(
        () => SERIES,
      ),
  };
  const context = { signal: AbortSignal.timeout(900_000), progress };
  await requireFromSources(`MySQL ${SERIES}`, [source], context, "install micromamba");
  return join(source.directory, CONDA_PREFIX, "bin", "mysqld");
}

async function startMember(number: 1 | 2) {
  const stack = new AsyncDisposableStack();
  const root = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-mysql-")), removeTree);
  const socketFile = join(root, "s");
  const mysqld = [await provideMysqld(), "--no-defaults", "--user=root", `--datadir=${join(root, "data")}`];
  await runCommandOk([...mysqld, "--initialize-insecure"], { timeoutMs: 180_000 });
  const settings = [
    `socket=${socketFile}`,
    `port=330${number}`,
    `server-id=${number}`,
    "mysqlx=off",
    "report-host=127.0.0.1",
    "gtid-mode=on",
    "enforce-gtid-consistency=on",
    "plugin-load-add=group_replication.so",
    "group-replication-start-on-boot=off",
    "group-replication-group-name=aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa",
    `group-replication-local-address=127.0.0.1:3306${number}`,
    "group-replication-group-seeds=127.0.0.1:33061",
    `group-replication-bootstrap-group=${number === 1 ? "on" : "off"}`,
    "group-replication-recovery-get-public-key=on",
  ];
  const server = await startProcess([...mysqld, ...settings.map((one) => `--${one}`)], { stdio: "ignore" });
  stack.defer(() => server.stop(0));
  await waitForMysql(socketFile);
  const sql = (...texts: string[]) => queryAsRoot(socketFile, texts);
  await sql("START GROUP_REPLICATION USER = 'root'");
  const url = `mysql://app@127.0.0.1:330${number}/shop`;
  return { url, sql, pid: server.pid, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

if (await rerunInPrivateNamespaces(import.meta.url, provideMysqld))
  test("a secondary is read-only, and a primary without a majority fails with one waiting thread", async () => {
    await runCommandOk(["ip", "link", "set", "lo", "up"]);
    await using primary = await startMember(1);
    await using secondary = await startMember(2);
    const ONLINE = "SELECT 1 FROM performance_schema.replication_group_members WHERE member_state = 'ONLINE'";
    await until("both members are online", 120_000, async () => (await primary.sql(ONLINE)).length === 2);
    await primary.sql(...SHOP_STATEMENTS);
    await using probe = await startProbe(primary.url, MYSQL_PASSWORD);
    await primary.sql("USE shop", ...statementsOf(await probe.failsWith("COMMIT_CHECK_WRITE_DENIED")));
    await probe.passes(20);
    await probe.acknowledges({ isLocalOnly: false });
    assert.equal((await primary.sql("SELECT name FROM shop.outlast_health")).length, 1);
    await probe.setPassword(WRONG_PASSWORD);
    await probe.failsWith("COMMIT_CHECK_LOGIN_REFUSED");
    {
      await using atSecondary = await startProbe(secondary.url, MYSQL_PASSWORD);
      await atSecondary.eventuallyFailsWith("COMMIT_CHECK_READ_ONLY");
    }

    await using impatient = await startProbe(primary.url, MYSQL_PASSWORD, IMPATIENT);
    signalProcess(secondary.pid, "SIGSTOP");
    try {
      for (let count = 0; count < 4; count += 1)
        await impatient.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /still waiting/);
      const threads = () => primary.sql("SELECT id FROM information_schema.processlist WHERE user = 'app'");
      await until("one thread", 30_000, async () => (await threads()).length === 1);
    } finally {
      signalProcess(secondary.pid, "SIGCONT");
    }
    await impatient.eventuallyPasses();
  });

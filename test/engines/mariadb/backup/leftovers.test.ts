// Tests that binlog which has reached the spool of a real MariaDB's archiver survives the server.
import assert from "node:assert/strict";
import { open, readFile, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { test } from "node:test";
import { holdsSpool } from "../../../../src/engines/backup/work-directory.ts";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { findCompleteTransactions } from "../../../../src/engines/mariadb/backup/binlog/complete-transactions.ts";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, startProcess } from "../../../../src/platform/runtime/process.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { until } from "../../../support/until.ts";
import { providePlugins } from "./model/plugins.ts";
import {
  BINLOG_VARIANTS,
  leaveSpool,
  order,
  restoredOrders,
  rig,
  signal,
  spoolsIn,
  startServer,
} from "./spool-rig.ts";

test("binlog that was received after the last batch is archived although the server is gone", async () => {
  await using server = await startServer();
  let between = "";
  const { task } = await leaveSpool(server, "gone", async () => {
    await server.sql(order(2), "FLUSH BINARY LOGS", order(3));
    between = clock.wall();
    await clock.sleep(1_100); // Binlog timestamps have a resolution of one second.
    await server.sql(order(4));
  });
  await server.stop();
  await assert.rejects(driver.startArchiver(task));
  assert.deepEqual(await restoredOrders("gone"), [1, 2, 3, 4]);
  assert.deepEqual(await restoredOrders("gone", { kind: "moment", at: between }), [1, 2, 3]);
  assert.deepEqual(await spoolsIn(task.directory), []);
});

test("a leftover spool is logged if a batch was stored from it, and only then", async () => {
  await using server = await startServer();
  const linesAfter = async (workload: string, statement: string) => {
    const { task } = await leaveSpool(server, workload, () => server.sql(statement));
    const lines: string[] = [];
    assert.equal(await driver.archiveSpool({ ...task, progress: (line) => void lines.push(line) }), true);
    await server.sql("DO GET_LOCK('outlast_backup', 10)"); // waits for the archiver's session to end
    return lines.length;
  };
  assert.deepEqual([await linesAfter("logged", order(2)), await linesAfter("silent", "DO 0")], [1, 0]);
});

test("the next archiver continues the same cluster after a leftover batch", async () => {
  await using server = await startServer();
  const { task } = await leaveSpool(server, "continued", () => server.sql(order(2)));
  assert.equal(await driver.archiveSpool(task), true);
  assert.equal(holdsSpool(task.directory), false);
  await server.sql(order(3));
  await using archiver = await rig.follow(server, "continued");
  await archiver.archiveBatch();
  assert.deepEqual(await restoredOrders("continued"), [1, 2, 3]);
});

test("a damaged spool is archived up to the damage, and kept with a warning", async () => {
  await using server = await startServer();
  const { task, path } = await leaveSpool(server, "damaged", () => server.sql(order(2), order(3), order(4)));
  const bytes = await readFile(path);
  await writeFile(path, bytes.fill(0, bytes.indexOf(order(3)), bytes.indexOf(order(3)) + 8));
  assert.equal(await driver.archiveSpool(task), false);
  assert.ok(holdsSpool(task.directory));
  assert.deepEqual(await restoredOrders("damaged"), [1, 2]);
  assert.equal((await spoolsIn(task.directory)).length, 1);
  assert.ok(rig.messages.some((line) => line.includes(`${path} is damaged`)));
});

test("files after one that lost its end are not archived", async () => {
  await using server = await startServer();
  let [first, cut] = ["", 0];
  const { task, path } = await leaveSpool(server, "cut", async () => {
    const [status] = await server.sql(order(2), "SHOW MASTER STATUS");
    [first, cut] = [String(status?.["File"]), Number(status?.["Position"])];
    await server.sql(order(3), "FLUSH BINARY LOGS", order(4));
  });
  const earlier = path.replace(basename(path), first);
  await writeFile(earlier, (await readFile(earlier)).subarray(0, cut));
  await driver.archiveSpool(task);
  assert.deepEqual(await restoredOrders("cut"), [1, 2]);
  assert.equal((await spoolsIn(task.directory)).length, 1);
});

test("a file that a crash left unclosed is archived with the next one", async () => {
  await using server = await startServer();
  let [first, cut] = ["", 0];
  const { task, path } = await leaveSpool(server, "crashed", async () => {
    await server.sql("FLUSH BINARY LOGS", "SET gtid_domain_id = 3, server_id = 9", order(2));
    const [status] = await server.sql(order(3), "SHOW MASTER STATUS");
    [first, cut] = [String(status?.["File"]), Number(status?.["Position"])];
    await server.sql("FLUSH BINARY LOGS", order(4));
  });
  const earlier = path.replace(basename(path), first);
  await writeFile(earlier, (await readFile(earlier)).subarray(0, cut));
  await driver.archiveSpool(task);
  assert.deepEqual(await restoredOrders("crashed"), [1, 2, 3, 4]);
});

test("a late spool fills a gap that another archiver has left, and is dated by its last commit", async () => {
  await using server = await startServer();
  let [between, idle] = ["", ""];
  const { task } = await leaveSpool(server, "late", async () => {
    await server.sql(order(2));
    between = clock.wall();
    await clock.sleep(1_100); // Binlog timestamps have a resolution of one second.
    await server.sql(order(3));
    await clock.sleep(1_100);
    idle = clock.wall();
    await clock.sleep(500);
  });
  await server.sql("FLUSH BINARY LOGS", order(4));
  await rig.take(server, "late");
  await using other = await rig.follow(server, "late");
  await other.archiveBatch();
  const earlier = new Set((await rig.records("late")).map(({ id }) => id));
  await driver.archiveSpool(task);
  assert.deepEqual(await restoredOrders("late", { kind: "moment", at: between }), [1, 2]);
  const added = (await rig.records("late")).filter(({ id }) => !earlier.has(id));
  assert.deepEqual(
    added.map(({ at }) => at < idle),
    [true],
  );
});

test("a spool that fills a gap survives a disk error, and is archived later", async () => {
  await using server = await startServer();
  let between = "";
  const { task } = await leaveSpool(server, "full", async () => {
    await server.sql(order(2));
    between = clock.wall();
    await clock.sleep(1_100); // Binlog timestamps have a resolution of one second.
    await server.sql(order(3));
  });
  await server.sql("FLUSH BINARY LOGS", order(4));
  await rig.take(server, "full");
  const [spool] = await spoolsIn(task.directory);
  const diskFull = Object.assign(new Error("ENOSPC"), { code: "ENOSPC", syscall: "write" });
  const repository = { ...task.repository, storeDirectory: () => Promise.reject(diskFull) };
  await server.sql("DO GET_LOCK('outlast_backup', 10)", "DO RELEASE_LOCK('outlast_backup')");
  const next = await driver.startArchiver({ ...task, repository });
  assert.ok(next !== "taken");
  await next[Symbol.asyncDispose]();
  const messages = rig.messages.filter((line) => line.includes(`${spool} `));
  assert.match(messages.join("\n"), /^warning: \S+ may hold the only copy[^\n]*$/);
  await driver.archiveSpool(task);
  assert.deepEqual(await restoredOrders("full", { kind: "moment", at: between }), [1, 2]);
});

test("a spool with nothing left to archive is removed although its server has changed", async () => {
  await using server = await startServer();
  const { task } = await leaveSpool(server, "changed", () => server.sql("SET GLOBAL binlog_format = MIXED"));
  assert.equal(await driver.archiveSpool(task), true);
});

for (const end of ["stop", "crash"])
  test(`after a ${end}, a spool whose server became unrestorable is kept with a warning, and not archived`, async () => {
    await using server = await startServer([`plugin-dir=${await providePlugins(signal)}`]);
    const { task, path } = await leaveSpool(server, end, () =>
      server.sql("INSTALL SONAME 'ha_archive'", "CREATE TABLE shop.old (id int) ENGINE=ARCHIVE", order(2)),
    );
    if (end === "crash") {
      // A killed archiver has not noticed the change.
      const file = join(path, "../spool.json");
      await writeFile(
        file,
        JSON.stringify({ ...JSON.parse(await readFile(file, "utf8")), problem: undefined }),
      );
      const next = await driver.startArchiver(task);
      if (next !== "taken") await next[Symbol.asyncDispose]();
    }
    await driver.archiveSpool(task);
    assert.deepEqual(await restoredOrders(end), [1]);
    assert.ok((await readFile(path)).includes(order(2)));
    assert.ok(rig.messages.some((line) => line.startsWith(`warning: ${join(path, "..")} `)));
  });

test("a spool with a damaged description is kept, and the archiver runs until its server fails", async () => {
  await using server = await startServer();
  const { task, path } = await leaveSpool(server, "undescribed", () => server.sql(order(2)));
  await writeFile(join(path, "../spool.json"), "");
  await server.sql("DO GET_LOCK('outlast_backup', 10)", "DO RELEASE_LOCK('outlast_backup')");
  const archiver = await driver.startArchiver(task);
  assert.ok(archiver !== "taken");
  await using _disposed = archiver;
  await archiver.archiveBatch(newBackupId(clock.wall()), 0);
  assert.ok(rig.messages.some((line) => line.startsWith(`warning: ${join(path, "..")} `)));
  assert.deepEqual([(await spoolsIn(task.directory)).length, archiver.streamEnded().aborted], [2, false]);
  await server.stop();
  await until("the stream has ended", 60_000, () => archiver.streamEnded().aborted);
});

test("the spool of another workload's server is neither archived nor removed", async () => {
  await using theirs = await startServer();
  const { task, path } = await leaveSpool(theirs, "theirs", () => theirs.sql(order(2)));
  await theirs.stop();
  await using ours = await startServer(["server-id=8"]);
  {
    const archiver = await driver.startArchiver({ ...rig.task(ours, "ours"), directory: task.directory });
    assert.ok(archiver !== "taken");
    await using _stopped = archiver;
    assert.deepEqual(await rig.records("ours"), []);
    assert.ok(rig.messages.some((line) => line.includes(join(path, ".."))));
  }
  await driver.archiveSpool(task);
  assert.deepEqual(await restoredOrders("theirs"), [1, 2]);
});

const TRANSACTIONS = [
  ["CREATE TABLE shop.notes (text text) ENGINE=MyISAM"],
  ["INSERT INTO shop.notes VALUES ('COMMIT')"],
  ["BEGIN", order(2), "SAVEPOINT a", order(3), "COMMIT"],
  ["CREATE TABLE shop.copy SELECT * FROM shop.orders"],
  [`ALTER TABLE shop.copy COMMENT '${"compressed ".repeat(9)}'`],
  ["XA START 'x'", order(4), "XA END 'x'", "XA PREPARE 'x'"],
  ["XA COMMIT 'x'"],
  ["SET binlog_format = STATEMENT, @id = 5", "BEGIN", "INSERT INTO shop.orders VALUES (@id)", "COMMIT"],
  ["SET binlog_format = STATEMENT", "BEGIN", order(6), "INSERT INTO shop.notes VALUES ('')", "ROLLBACK"],
];

for (const [name, settingsWith] of Object.entries(BINLOG_VARIANTS))
  test(`a binlog with ${name} that is cut at any byte ends where the server says a transaction does`, async () => {
    const directory = await rig.newDirectory();
    await using server = await startServer(await settingsWith());
    const ends: number[] = [];
    const states: unknown[] = [];
    const { path } = await leaveSpool(server, name.replaceAll(" ", "-"), async () => {
      for (const statements of [[order(100)], ...TRANSACTIONS]) {
        ends.push(Number((await server.sql(...statements, "SHOW MASTER STATUS"))[0]?.["Position"]));
        states.push((await server.sql("SELECT @@gtid_binlog_state AS state"))[0]?.["state"]);
      }
    });
    assert.equal(new Set(ends).size, TRANSACTIONS.length + 1);
    const bytes = await readFile(path);
    // The file is overwritten in place, because ext4 flushes a file that is truncated and written again.
    await using cut = await open(join(directory, "cut"), "wx");
    for (let length = ends[0] ?? 0; length <= bytes.length; length += 1) {
      await cut.write(bytes, 0, length, 0);
      const { end, state, gtids } = await findCompleteTransactions(join(directory, "cut"), signal);
      const last = ends.findLastIndex((each) => each <= length);
      assert.deepEqual([end, gtids.after], [ends[last], states[last]], `${length}`);
      if (ends.includes(length)) assert.equal(state, "open");
      if (ends.includes(length + 1)) assert.equal(state, "damaged");
    }
  });

test("a batch whose binlog ends before its recorded position fails the restore", async () => {
  await using server = await startServer();
  const { task } = await leaveSpool(server, "short", () => server.sql(order(2)));
  await driver.archiveSpool(task);
  const choice = chooseBackup(await rig.records("short"), { kind: "latest" });
  assert.ok("backup" in choice);
  const logs = choice.logs.map((batch) => ({ ...batch, to: batch.to + 1_000 }));
  await assert.rejects(rig.restore({ ...choice, logs }), /LOG_NOT_REPLAYED.*ends at byte/s);
});

test("a binlog that ends early fails the restore even if no transaction is left in it, whatever the target", async () => {
  await using server = await startServer();
  await rig.take(server, "empty");
  await using archiver = await rig.follow(server, "empty");
  await clock.sleep(1_100); // Binlog timestamps have a resolution of one second.
  const at = clock.wall();
  await clock.sleep(1_100);
  await archiver.archiveBatch();
  const records = (await rig.records("empty")).map((record) =>
    record.kind === "log" ? { ...record, to: record.to + 1_000 } : record,
  );
  for (const target of [{ kind: "latest" }, { kind: "moment", at }] as const) {
    const choice = chooseBackup(records, target);
    assert.ok("backup" in choice, JSON.stringify(choice));
    await assert.rejects(rig.restore(choice), /LOG_NOT_REPLAYED.*ends at byte/s, target.kind);
  }
});

test("the receiver exits when its scheduler is killed", async () => {
  await using server = await startServer();
  const directory = await rig.newDirectory();
  const source = `mysql://backup@${server.host}:${server.port}`;
  const where = ["--repository", rig.path, "--password-file", rig.passwordFile, "--workload", "killed"];
  await using scheduler = await startProcess(
    outlastCommand(
      "backup",
      "run",
      source,
      ...where,
      "--rpo",
      "30m",
      "--restore-test-every",
      "never",
      "--work-dir",
      directory,
    ),
    { stdio: "ignore", env: { MYSQL_PWD: "pw" } },
  );
  const hasBackup = async () => (await rig.records("killed")).some(({ kind }) => kind === "whole");
  await until("a base backup is stored", 60_000, hasBackup);
  const isReceiving = async () =>
    (await runCommand(["pgrep", "-f", "--", `--result-file=${directory}/`])).code === 0;
  assert.ok(await isReceiving());
  scheduler.process.kill("SIGKILL");
  await until("the receiver has exited", 30_000, async () => !(await isReceiving()));
});

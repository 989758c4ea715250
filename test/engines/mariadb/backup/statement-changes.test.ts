// Tests that changes which a session logs as statements never pass for an exact backup.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { catalogueProblems } from "../../../../src/storage/backup/catalogue/problems.ts";
import { readRestoreProblems } from "../../../../src/storage/backup/restore/problem-record.ts";
import { runRestoreTest } from "../../../../src/storage/backup/restore/restore-test.ts";
import { failsWith } from "./model/rig.ts";
import { BINLOG_VARIANTS, order, rig, signal, startServer } from "./spool-rig.ts";

const CODE = "BINLOG_HAS_STATEMENTS";

async function latestChoice(workload: string) {
  const choice = chooseBackup(await rig.records(workload), { kind: "latest" });
  assert.ok("backup" in choice);
  return choice;
}

const catalogueCodes = async (workload: string) =>
  catalogueProblems(await rig.records(workload)).map(({ code }) => code);

for (const [variant, settingsWith] of Object.entries(BINLOG_VARIANTS))
  test(`statements in a binlog with ${variant} are reported until a base backup follows them`, async () => {
    const name = variant.replaceAll(" ", "-");
    await using server = await startServer(await settingsWith());
    await using archiver = await rig.follow(server, name);
    await archiver.archiveBatch();
    await rig.take(server, name);
    await server.sql(order(2), "CREATE TABLE shop.ids SELECT UUID() AS id", "TRUNCATE shop.ids");
    await archiver.archiveBatch();
    assert.deepEqual(
      [await catalogueCodes(name), (await rig.restore(await latestChoice(name))).problems],
      [[], []],
    );

    await server.sql(
      "SET binlog_format = STATEMENT",
      "INSERT INTO shop.ids VALUES (UUID())",
      "CREATE TABLE shop.more SELECT UUID() AS id",
      "SELECT UUID() INTO OUTFILE 'rows.txt'",
      "LOAD DATA INFILE './rows.txt' INTO TABLE shop.ids",
    );
    await archiver.archiveBatch();
    await server.sql(order(3));
    await archiver.archiveBatch();
    assert.deepEqual(await catalogueCodes(name), [CODE]);
    const choice = await latestChoice(name);
    const [problem] = (await rig.restore(choice)).problems ?? [];
    assert.deepEqual([problem?.code, problem?.severity], [CODE, "unknown"]);
    assert.match(problem?.what ?? "", /3 changes/);
    const restoreTest = { ...rig.task(server, name), driver, choice, clock, queries: [] };
    await assert.rejects(
      runRestoreTest({ ...restoreTest, directory: await rig.newDirectory() }),
      failsWith(CODE),
    );

    await rig.take(server, name);
    await server.sql(order(4));
    await archiver.archiveBatch();
    assert.ok(!(await catalogueCodes(name)).includes(CODE));
    assert.deepEqual((await rig.restore(await latestChoice(name))).problems, []);
  });

test("a restore that replays statements exits with 5, alone and in a group", async () => {
  await using server = await startServer();
  await using archiver = await rig.follow(server, "shop");
  await archiver.archiveBatch();
  await rig.take(server, "shop");
  await server.sql("SET binlog_format = STATEMENT", order(2));
  await archiver.archiveBatch();
  await rig.take(server, "other");
  await archiver.archiveBatch();
  const directory = await rig.newDirectory();
  const source = `mysql://backup@${server.host}:${server.port}`;
  const backup = {
    source,
    repository: rig.path,
    passwordFile: rig.passwordFile,
    with: [{ name: "other", source }],
  };
  const plan = join(directory, "plan.yaml");
  const example = await readFile("examples/postgresql-yours.yaml", "utf8");
  await writeFile(plan, `${example.trimEnd()}\n  backup: ${JSON.stringify(backup)}\n`);
  for (const flags of [[], ["--together"]]) {
    const argv = outlastCommand(
      "restore",
      "-f",
      plan,
      ...flags,
      "--to",
      join(directory, `to-${flags.length}`),
    );
    const { code, stderr } = await runCommand(argv, { signal, timeoutMs: 120_000 });
    assert.deepEqual([code, stderr.includes(CODE)], [5, true], stderr);
  }
  for (const copy of ["to-0", "to-1/shop"])
    assert.equal((await readRestoreProblems(join(directory, copy)))[0]?.code, CODE);
});

// Interrupts or kills a restore at each of its steps. The next run must resume, and restore exactly the expected rows.
import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { provideRestic } from "../../../../src/storage/backup/repository/restic-binary.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { listDirectory, removeTree, fileSize } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, startProcess } from "../../../../src/platform/runtime/process.ts";
import { until } from "../../../support/until.ts";
import { runToCompletion, type InterruptSignal, interruptWhen, runRestore } from "../interrupted-restore.ts";
import { NET } from "../../../support/loopback.ts";
import * as mysql from "../../../engines/targets/servers/mysql-server.ts";
import * as postgresql from "../../../engines/targets/servers/postgresql-server.ts";

const ENDINGS: readonly InterruptSignal[] = ["SIGINT", "SIGKILL"];
const RESUMING = /^resuming the interrupted restore/m;
let root: string;
let directoryCount = 0;

const where = (workload: string) =>
  ["--repository", join(root, "repository"), "--password-file", join(root, "password")].concat(
    "--workload",
    workload,
  );
const newDirectory = () => join(root, `to-${(directoryCount += 1)}`);

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-interrupted-"));
  await writeFile(join(root, "password"), "a password\n", { mode: 0o600 });
  await runToCompletion(["backup", "init", ...where("all")]);
});
after(() => removeTree(root));

describe("PostgreSQL", () => {
  const QUERY = "select count(*) || ' ' || sum(hashtext(note)::bigint) as answer from large";
  const targets: { readonly at: string; readonly answer: unknown }[] = [];
  const restore = (to: string, targetIndex = 0, query = QUERY) =>
    ["restore", ...where("shop"), "--to", to, "--target-time", targets[targetIndex]?.at ?? ""].concat(
      "--query",
      `shop: ${query}`,
    );
  /** Detects that PostgreSQL has begun WAL replay: it has renamed `backup_label`. */
  const replays = (to: string) => async () => (await fileSize(join(to, "backup_label.old"))) !== null;

  before(async () => {
    await using server = await postgresql.startPostgresqlServer(`127.${NET}.9.14`);
    const fill = (table: string, rows: number) =>
      server.sql(`insert into ${table} select md5(i::text) from generate_series(1, ${rows}) i`, "shop");
    for (const table of ["large", "second", "third"]) {
      await server.sql(`create table ${table} (note text); create index on ${table} (note)`, "shop");
      await fill(table, 200_000);
    }
    const url = `postgres://admin:${encodeURIComponent(postgresql.POSTGRESQL_PASSWORD)}@${server.host}/postgres?sslmode=disable`;
    const args = [
      "backup",
      "run",
      url,
      ...where("shop"),
      "--rpo",
      "5s",
      "--restore-test-every",
      "never",
      "--work-dir",
      join(root, "spool"),
    ];
    await using runner = await startProcess(outlastCommand(...args), {
      env: { OUTLAST_BACKUP_PART_MB: "40" },
    });
    const reaches = async (at: string) => {
      const { stdout } = await runToCompletion(["backup", "list", ...where("shop"), "-o", "json"]);
      return (
        (JSON.parse(stdout) as { items: { until: string }[] }).items.some((one) => one.until > at) || null
      );
    };
    await until("there is a copy", 120_000, () => reaches(""), 500);
    for (const rows of [1_000_000, 1_000, 1_000]) {
      await fill("large", rows);
      const [row] = await server.sql(QUERY, "shop");
      targets.push({ at: clock.wall(), answer: row?.["answer"] });
      await clock.sleep(10); // gives each recovery target a distinct timestamp
    }
    await until("the log has arrived", 120_000, () => reaches(targets.at(-1)?.at ?? ""), 500);
    await runner.stop(30_000);
  });

  for (const ending of ENDINGS) {
    test(`${ending} while a part is fetched: earlier parts are not fetched again`, async () => {
      const args = restore(newDirectory());
      await interruptWhen(args, ending, (output) => output.includes("fetching part 3 "));
      const { answer, output } = await runRestore(args);
      assert.equal(answer, targets[0]?.answer);
      assert.doesNotMatch(output, /fetching part 1 /);
      assert.match(output, /fetching part 3 /);
    });

    test(`${ending} during WAL replay: nothing is fetched again, and a later recovery target may be requested`, async () => {
      const to = newDirectory();
      await interruptWhen(restore(to), ending, replays(to));
      const targetIndex = ending === "SIGINT" ? 0 : 1;
      const { answer, output } = await runRestore(restore(to, targetIndex));
      assert.equal(answer, targets[targetIndex]?.answer);
      assert.match(output, RESUMING);
      assert.doesNotMatch(output, /fetching|from scratch/);
      const left = (await readdir(to)).filter((name) => /outlast|signal/.test(name));
      assert.deepEqual(left, ["outlast-delivery.json"], "nothing else is left");
    });
  }

  test("a resumed replay cannot go back to an earlier recovery target", async () => {
    const to = newDirectory();
    await interruptWhen(restore(to, 1), "SIGKILL", replays(to));
    const { answer, output } = await runRestore(restore(to, 0));
    assert.equal(answer, targets[0]?.answer);
    assert.match(output, /restarting the interrupted restore from scratch/);
  });

  test("an invalid query does not require a second restore", async () => {
    const to = newDirectory();
    assert.match((await runCommand(outlastCommand(...restore(to, 0, "selct 1")))).stderr, /QUERY_REFUSED/);
    const { answer, output } = await runRestore(restore(to));
    assert.equal(answer, targets[0]?.answer);
    assert.doesNotMatch(output, /fetching|replaying/);
  });

  test("a file that is removed between two runs is detected", async () => {
    const to = newDirectory();
    await interruptWhen(restore(to), "SIGINT", (output) => output.includes("fetching part 3 "));
    await rm(join(to, "backup_label"));
    const { answer, output } = await runRestore(restore(to));
    assert.equal(answer, targets[0]?.answer);
    assert.match(output, /from scratch: .*(?:backup_label has been modified|was modified after)/);
  });

  test("verify detects a missing part", async () => {
    const snapshots = join(root, "repository", "snapshots");
    const signal = AbortSignal.timeout(60_000);
    const restic = await provideRestic({
      cacheDirectory: defaultCacheDirectory(),
      signal,
      progress() {},
      releases: "off",
    });
    const spec = {
      storage: { kind: "folder", path: join(root, "repository") },
      passwordFile: join(root, "password"),
    } as const;
    const records = await openResticRepository(spec, {
      restic,
      cacheDirectory: defaultCacheDirectory(),
    }).records("shop", signal);
    const second = records.find(({ kind }) => kind === "whole")?.parts?.[1] ?? "none";
    const name = (await readdir(snapshots)).find((each) => each.startsWith(second)) ?? "none";
    await rm(join(snapshots, name));
    const { code, stderr } = await runCommand(outlastCommand("backup", "verify", ...where("shop")));
    assert.match(stderr, /BACKUP_DATA_MISSING/);
    assert.notEqual(code, 0);
  });
});

describe("MariaDB", () => {
  const TABLES = ["a", "b", "c", "d", "e"];
  const QUERY = `select concat_ws(' ', ${TABLES.map((name) => `(select sum(crc32(note)) from ${name})`).join()},
    (select count(*) from seen), twice(2), (select count(*) from information_schema.triggers where trigger_schema = 'shop')) as answer`;
  let wanted: unknown;

  before(async () => {
    await using server = await mysql.startMysqlServer(`127.${NET}.9.15`);
    await server.sql(
      "CREATE USER backup@'%' IDENTIFIED BY 'copy'",
      "GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, BINLOG MONITOR, REPLICATION SLAVE ON *.* TO backup@'%'",
      ...TABLES.flatMap((name) => [
        `CREATE TABLE shop.${name} (id int PRIMARY KEY, note char(32), KEY (note)) SELECT seq AS id, md5(seq) AS note FROM shop.seq_1_to_150000`,
        `CREATE TRIGGER shop.on_${name} BEFORE INSERT ON shop.${name} FOR EACH ROW SET NEW.note = ''`,
      ]),
      "CREATE VIEW shop.seen AS SELECT id FROM shop.a WHERE id < 8",
      "CREATE FUNCTION shop.twice (n int) RETURNS int DETERMINISTIC RETURN 2 * n",
    );
    wanted = String((await server.sql("USE shop", QUERY))[0]?.["answer"]);
    await runToCompletion([
      "backup",
      "now",
      `mariadb://backup:copy@${server.host}:${server.port}`,
      ...where("till"),
    ]);
  });

  for (const ending of ENDINGS)
    test(`${ending} while a table is loaded: earlier tables are not loaded again`, async () => {
      const to = newDirectory();
      const args = ["restore", ...where("till"), "--to", to, "--query", `shop: ${QUERY}`];
      await interruptWhen(args, ending, async () => ((await fileSize(join(to, "shop", "d.ibd"))) ?? 0) > 1e6);
      const { answer, output } = await runRestore(args);
      assert.equal(answer, wanted);
      assert.match(output, /^[23] tables are already loaded/m);
      assert.doesNotMatch(output, /from scratch/);
    });
});

describe("files", () => {
  const content = (at: number) => String(at).repeat(2_000);
  const FILES = 5_000;

  before(async () => {
    const directory = await mkdtemp(join(root, "uploads-"));
    for (let at = 0; at < FILES; at += 1) await writeFile(join(directory, String(at)), content(at));
    await runToCompletion(["backup", "now", `file://${directory}`, ...where("uploads")]);
  });

  for (const ending of ENDINGS)
    test(`${ending} while files are fetched: exactly the backed-up files are restored`, async () => {
      const to = newDirectory();
      const args = ["restore", ...where("uploads"), "--to", to, "--query", "files: *"];
      await interruptWhen(args, ending, async () => {
        const [created = "none"] = await listDirectory(to);
        return (await listDirectory(join(to, created))).length > 0;
      });
      assert.equal((await runRestore(args)).answer, String(FILES));
      assert.equal((await readdir(to)).length, FILES);
      for (let at = 0; at < FILES; at += 1)
        assert.equal(await readFile(join(to, String(at)), "utf8"), content(at));
    });
});

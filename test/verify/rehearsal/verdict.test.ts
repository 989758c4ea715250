// Tests what a rehearsal concludes from night to night, and the evidence that it leaves.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdir, readFile, utimes, writeFile } from "node:fs/promises";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { readProofs } from "../../../src/storage/proof/store.ts";
import { rehearsalJunit } from "../../../src/verify/rehearsal/report/junit.ts";
import { rehearsalMarkdown } from "../../../src/verify/rehearsal/report/markdown.ts";
import type { RehearsalResult } from "../../../src/verify/rehearsal/result.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { reasonOfCode } from "../../../src/storage/proof/record.ts";
import { NET } from "../../support/loopback.ts";
import { createRehearsalRig, type RehearsalRig } from "./rig.ts";

let rig: RehearsalRig;
let live: PostgresqlServer;

before(async () => {
  rig = await createRehearsalRig({ keepsBaselines: true });
  live = await startPostgresqlServer(`127.${NET}.0.1`);
  await live.sql(
    "CREATE TABLE jobs AS SELECT generate_series(1, 2000) AS id; CREATE TABLE notes (id int)",
    "shop",
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

async function dump(file: string, ...options: string[]): Promise<string> {
  await runCommandOk([join(live.programs, "pg_dump"), "-Fc", "-f", file, ...options, "shop"], {
    cwd: rig.root,
    env: { PGHOST: live.host, PGUSER: "admin", PGPASSWORD: POSTGRESQL_PASSWORD },
  });
  return file;
}

const outlast = (...args: string[]) =>
  runCommand(outlastCommand(...args), { cwd: rig.root, timeoutMs: 120_000 });

async function expectExit(exitCode: number, ...args: string[]) {
  const run = await rig.run(args);
  assert.equal(run.code, exitCode, run.all);
  return run;
}

test("flags alone give a check, a record and an audit report that identify the backup", async () => {
  const path = join(rig.root, "records");
  await mkdir(path);
  const check = "set search_path = public; select count(*)::int from jobs";
  const flags = ["--name", "shop", "--records", "records", "--check", check];
  const { status } = await expectExit(0, await dump("first.dump"), ...flags);
  assert.deepEqual(
    status.checks.map(({ name, passed }) => [name, passed]),
    [
      [check, true],
      ["every table of shop is readable", true],
    ],
  );
  assert.deepEqual(status.hiddenPaths, []);

  const [record] = (await readProofs({ kind: "folder", path }, AbortSignal.timeout(60_000))).records;
  const bytes = await readFile(join(rig.root, "first.dump"));
  const checksum = `sha256:${(await runCommandOk(["sha256sum", join(rig.root, "first.dump")])).stdout.slice(0, 64)}`;
  const [backup] = record?.backups ?? [];
  assert.deepEqual(record?.runBy, { host: hostname(), user: userInfo().username });
  assert.deepEqual(
    [backup?.name, backup?.bytes, backup?.checksum, backup?.inventory?.rows],
    ["first.dump", bytes.length, checksum, 2_001],
  );
  await outlast("report", "--records", path, "--from=2025-01-01", "--to=2099-12-31", "--out=audit");
  const audit = await readFile(join(rig.root, "audit", "report.html"), "utf8");
  for (const text of ["first.dump", checksum, `on ${hostname()}`, "2 001 rows in 3 tables", "jobs (2 000)"])
    assert.ok(audit.includes(text), text);

  const limited = await expectExit(
    1,
    await dump("second.dump", "-T", "notes"),
    ...flags,
    "--verify",
    "schema",
  );
  assert.match(limited.status.limitations.join(), /the tables were not read/);
  assert.match(limited.status.problems[0]?.cause ?? "", /notes has vanished$/);

  const [baseline = ""] = globSync(join(path, "shop", "*.inventory"));
  await writeFile(baseline, "{");
  const unknown = await expectExit(5, "first.dump", ...flags);
  assert.equal(unknown.status.problems[0]?.code, "INVENTORY_NOT_COMPARED");
});

test("without a file, a backup is compared with the last passing one of its series, until the change is accepted", async () => {
  const queue = "shop.public.jobs";
  const first = await expectExit(0, await dump("shop-2026-01-01.dump"));
  assert.match(first.status.limitations.join(), /^Not compared/);
  await expectExit(0, await dump("crm-2026-01-02.dump", "-T", "jobs"));

  // A failed run keeps neither its inventory nor its exemptions.
  await live.sql("DELETE FROM jobs", "shop");
  const second = await dump("shop-2026-01-02.dump", "-T", "notes");
  await expectExit(1, second, "--exempt-table", queue);
  assert.match(
    (await expectExit(1, second)).json,
    /jobs has fallen from 2 000 to 0 rows, the table shop.public.notes has vanished/,
  );

  const accepted = await expectExit(0, second, "--accept-inventory", "--exempt-table", queue);
  assert.match(accepted.status.limitations.join(), /Accepted with --accept-inventory.*notes has vanished/);
  const next = await expectExit(0, await dump("shop-2026-01-03.dump", "-T", "jobs", "-T", "notes"));
  assert.deepEqual(next.status.limitations.slice(0, -1), [`Exempt from the comparison (backup): ${queue}.`]);
});

test("a single old dump passes when it is tried by hand, but not in a named series", async () => {
  await utimes(join(rig.root, await dump("latest.dump")), 1e9, 1e9);
  assert.match((await expectExit(0, "latest.dump")).page, /No age limit \(backup\)/);
  const { status } = await expectExit(1, "latest.dump", "--name", "nightly");
  assert.deepEqual(
    status.problems.map(({ code }) => code),
    ["REHEARSAL_BACKUP_STALE"],
  );
});

test("a directory with one dated run has the default age limit, and the record has the cause", async () => {
  const path = join(rig.root, "one-run-records");
  for (const directory of [path, join(rig.root, "one-run")]) await mkdir(directory);
  await dump("one-run/shop-2026-01-06.dump");
  const { status } = await expectExit(1, "one-run");
  assert.equal(status.problems[0]?.code, "REHEARSAL_BACKUP_STALE");
  assert.doesNotMatch(status.limitations.join(), /No age limit/);

  const flags = ["--name", "shop", "--records", path];
  await writeFile(join(rig.root, "empty.sql"), "");
  await expectExit(1, "one-run/crm-*", ...flags);
  await expectExit(1, "empty.sql", ...flags);
  const check = ["--check", "select 1 / (id - id) from orders", "--max-age", "36500d"];
  const checked = await expectExit(1, "one-run", ...flags, ...check);
  assert.match(checked.page, /The backup was restored, but a check failed/);
  assert.match(checked.stderr, /loading the backup, [1-9]\d* kB/);
  const { records } = await readProofs({ kind: "folder", path }, AbortSignal.timeout(60_000));
  assert.deepEqual(
    records.flatMap(({ result }) => result.reasons.map(({ message }) => message)),
    [
      "no backup matches the pattern crm-*",
      "empty.sql is empty",
      reasonOfCode("REHEARSAL_CHECK_FAILED").message,
    ],
  );
});

test("a first run fails if the newest night lacks a database, until that is accepted", async () => {
  for (const name of ["2026-01-01/shop", "2026-01-01/crm", "2026-01-02/shop"]) {
    await mkdir(join(rig.root, "nights", name, ".."), { recursive: true });
    await dump(`nights/${name}.dump`);
  }
  const nights = ["nights", "--max-age", "36500d"];
  assert.match((await expectExit(1, ...nights)).json, /2026-01-01.crm.dump has vanished/);
  await expectExit(0, ...nights, "--accept-inventory");
  await expectExit(0, ...nights);
});

test("a host that cannot test a backup is neither a pass nor a failure, in every format and in the status", async () => {
  const records = join(rig.root, "untested");
  await mkdir(records);
  await writeFile(join(rig.root, "wrong"), "wrong\n", { mode: 0o600 });
  const name = "<a> | ]]> \u001b@team";
  const { code, all, json, page } = await rig.rehearse({
    databases: [{ name: "shop", from: rig.repository, passwordFile: "wrong" }],
    checks: [{ name, sql: "shop: select 1" }],
    proof: { records },
  });
  const result = JSON.parse(json) as RehearsalResult;
  assert.deepEqual([code, result.status.outcome], [3, "untested"], all);
  assert.match(page, /Not tested/);
  const status = await outlast("status", "-f", "rehearsal.yaml");
  assert.equal(status.code, 5);
  assert.match(status.stdout, /REPOSITORY_PASSWORD_WRONG: \S+ cannot test the backup/);

  assert.match(
    rehearsalMarkdown(result),
    /^## Rehearsal shop: not tested\n[^]*\| \\<a\\> \\\| \\\]\\\]\\> \\@team \| not run \|/,
  );
  await writeFile(join(rig.root, "junit.xml"), rehearsalJunit(result));
  const script = `import xml.etree.ElementTree as tree
for case in tree.parse("junit.xml").iter("testcase"): print(case.get("name"), case[0].tag)`;
  const parsed = await runCommandOk(["python3", "-c", script], { cwd: rig.root });
  assert.equal(parsed.stdout, "the recovery succeeds error\n<a> | ]]> @team skipped\n");
});

// An encrypted pgBackRest repository with full, differential and incremental backups and two timelines, used through the command line.
import assert from "node:assert/strict";
import { mkdir, readlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { type PgbackrestRig, ROWS, STANZA, startPgbackrestRig } from "./rig.ts";

const signal = AbortSignal.timeout(280_000);
const PRODUCTION = ["repo1", "space", "spool", "lock", "log"];
let rig: PgbackrestRig;
let untouched: string;
const times = new Map<string, string>();

async function insert(id: number): Promise<void> {
  await rig.sql(`insert into orders values (${id})`);
  times.set(`after ${id}`, await rig.now());
}

async function restore(name: string, ...target: string[]): Promise<string | undefined> {
  const to = join(rig.root, name);
  const { code, stdout, stderr } = await rig.outlast([
    "restore",
    ...STANZA,
    "--to",
    to,
    "--query",
    ROWS,
    "-o",
    "json",
    ...target,
  ]);
  assert.equal(code, 0, stderr);
  return (JSON.parse(stdout) as { answers: string[] }).answers[0];
}

/** Runs the scheduler until it reports the result of a restore test. */
async function scheduledTest(query: string): Promise<string> {
  const done = new AbortController();
  let log = "";
  const args = [
    "backup",
    "run",
    ...STANZA,
    "--restore-test-every",
    "1h",
    "--work-dir",
    join(rig.root, "tests"),
  ];
  await runCommand(outlastCommand(...args, "--query", ROWS, "--query", query), {
    env: rig.env,
    signal: AbortSignal.any([signal, done.signal]),
    timeoutMs: 120_000,
    graceMs: 20_000,
    onStderr: (text) => {
      log += text;
      if (/ passed in |Z [A-Z]+_[A-Z_]+ /.test(log)) done.abort();
    },
  }).catch((cause: unknown) => assert.ok(done.signal.aborted, `${String(cause)}: ${log}`));
  return log;
}

before(async () => {
  await systemTool("zstd"); // otherwise the first command reports its download
  rig = await startPgbackrestRig(
    signal,
    (root) => `repo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=secret\nrepo1-bundle=y\ncompress-type=zst
[global:restore]\ndelta=y\nlink-all=y\ntablespace-map=far=${root}/space\nrecovery-option=primary_conninfo=host=/nowhere`,
  );
  await mkdir(join(rig.root, "space"));
  await rig.sql(
    `create tablespace far location '${rig.root}/space'`,
    "create table orders (id int) tablespace far",
  );
  await insert(1);
  await rig.pgbackrest("backup", "--type=full");
  await insert(2);
  await insert(3);
  await rig.pgbackrest("backup", "--type=diff");
  await insert(4);
  await rig.pgbackrest("backup", "--type=incr");
  await insert(5);
  await insert(6);
  await insert(60);
  await rig.archive();
  // Production goes back to before row 6, and continues on timeline 2.
  await rig.stop();
  const target = times.get("after 5")?.replace("T", " ").replace("Z", "+00");
  const label = /^\s*incr backup: (\S+)/m.exec((await rig.pgbackrest("info")).stdout)?.[1];
  await rig.pgbackrest(
    "restore",
    `--set=${label}`,
    "--type=time",
    `--target=${target}`,
    "--target-action=promote",
  );
  await rig.start();
  await insert(7);
  await insert(8);
  await rig.archive();
  await rig.stop();
  await mkdir(join(rig.root, "spool/archive/shop/out"), { recursive: true });
  await writeFile(join(rig.root, "spool/archive/shop/out/pending.ok"), "");
  untouched = await rig.digest(...PRODUCTION);
});
after(() => rig[Symbol.asyncDispose]());

test("every backup is listed under its label, with the exact system identifier", async () => {
  const { stdout, stderr } = await rig.outlast(["backup", "list", ...STANZA, "-o", "json"]);
  assert.equal(stderr, "");
  const { items } = JSON.parse(stdout) as { items: { id: string; cluster: string }[] };
  const info = (await rig.pgbackrest("info", "--output=json")).stdout;
  assert.deepEqual(
    items.map(({ id }) => id.at(-1)),
    ["I", "D", "F"],
  );
  for (const { id, cluster } of items)
    assert.ok(info.includes(`"label":"${id}"`) && info.includes(`"system-id":${cluster},`));
});

test("status compares the last archived commit with the RPO objective", async () => {
  const met = await rig.outlast(["backup", "status", ...STANZA, "--rpo", "1h", "-o", "json"]);
  assert.equal(met.code, 0, met.stdout + met.stderr);
  const { latest } = JSON.parse(met.stdout) as { latest: string };
  assert.ok(latest > (times.get("after 7") ?? "") && latest <= (times.get("after 8") ?? ""), latest);
});

test("a scheduled restore test counts only if its validation queries pass", async () => {
  const status = async () =>
    (await rig.outlast(["backup", "status", ...STANZA, "--rpo", "1h", "--restore-test-every", "1h"])).code;
  assert.match(
    await scheduledTest("postgres: select count(*) from orders where id = 6"),
    /BACKUP_NOT_PROVEN/,
  );
  assert.equal(await status(), 1);
  assert.match(
    await scheduledTest("postgres: select count(*) from orders where id = 8"),
    /passed in .* 7 rows/,
  );
  assert.equal(await status(), 0);
});

test("the latest state is that of the new timeline, with its tablespace inside the directory", async () => {
  assert.equal(await restore("latest"), "1,2,3,4,5,7,8");
  const { stdout: oid } = await runCommand(["ls", join(rig.root, "latest/pg_tblspc")]);
  assert.ok(
    !(await readlink(join(rig.root, "latest/pg_tblspc", oid.trim()))).includes(join(rig.root, "space")),
  );
});

for (const [time, rows] of [
  ["after 2", "1,2"],
  ["after 6", "1,2,3,4,5,6"],
  ["after 7", "1,2,3,4,5,7"],
] as const)
  test(`a restore to the time ${time} has the rows ${rows}`, async () => {
    assert.equal(await restore(time, "--target-time", times.get(time) ?? ""), rows);
  });

test("a differential backup is restored by its label", async () => {
  const label = /diff backup: (\S+)/.exec((await rig.pgbackrest("info")).stdout)?.[1] ?? "";
  assert.equal(await restore("label", "--backup", label), "1,2,3");
});

test("verify passes", async () => {
  const { code, stderr } = await rig.outlast(["backup", "verify", ...STANZA]);
  assert.equal(code, 0, stderr);
});

test("commands that would write, an unknown stanza and a wrong cipher are refused", async () => {
  for (const [args, env, error] of [
    [["backup", "init", ...STANZA], {}, /REPOSITORY_READ_ONLY/],
    [["backup", "now", ...STANZA], {}, /REPOSITORY_READ_ONLY/],
    [["backup", "run", ...STANZA, "--restore-test-every", "1h", "--keep-last", "1"], {}, /USAGE/],
    [["backup", "list", "--repository", "pgbackrest:other"], {}, /PGBACKREST_STANZA_MISSING .*"other"/],
    [["backup", "list", "--repository", "pgbackrest:../x"], {}, /REPOSITORY_NOT_UNDERSTOOD/],
    [
      ["backup", "status", ...STANZA],
      { PGBACKREST_REPO1_CIPHER_PASS: "wrong" },
      /PGBACKREST_FAILED[^]*repo-cipher-pass/,
    ],
  ] as const) {
    const { code, stderr } = await rig.outlast(args, env);
    assert.notEqual(code, 0, args.join(" "));
    assert.match(stderr, error);
  }
});

test("the repository, and production's tablespace, spool, locks and logs, are unchanged", async () => {
  assert.equal(await rig.digest(...PRODUCTION), untouched);
});

test("WAL that pgBackRest's own retention has expired is not reported as damage", async () => {
  await rig.start();
  await rig.pgbackrest("backup", "--type=full", "--repo1-retention-full=9", "--repo1-retention-archive=1");
  const { code, stderr } = await rig.outlast(["backup", "verify", ...STANZA]);
  assert.equal(code, 0, stderr);
  const refused = await rig.outlast([
    "restore",
    ...STANZA,
    "--to",
    join(rig.root, "gone"),
    "--target-time",
    times.get("after 7") ?? "",
  ]);
  assert.match(refused.stderr, /MOMENT_IN_GAP/);
});

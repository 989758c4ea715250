// Runs the scripts with which the operator checks a site's pod, with this machine's shell and a real PostgreSQL.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import pg from "pg";
import { createRolesArgv } from "../../../src/deploy/kubernetes/site/checks/create-roles.ts";
import { periodicArgv } from "../../../src/deploy/kubernetes/site/checks/periodic-command.ts";
import { parseDetachedState } from "../../../src/deploy/kubernetes/teams/requests/detached-command.ts";
import { runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { startPostgresqlServer } from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const root = mkdtempSync(join(tmpdir(), "outlast-checks-"));
after(() => rmSync(root, { recursive: true, force: true }));

test("a periodic command reports its last result, and never one that is out of date", async () => {
  const argv = ["sh", "-c", "printf x >>runs; cat runs; exit 1"];
  const poll = async () =>
    parseDetachedState((await runCommandOk(periodicArgv({ name: "count", everyS: 200, argv }, root))).stdout);
  const result = () =>
    until("a result", 20_000, async () => {
      const state = await poll();
      return state?.kind === "exited" ? state : null;
    });
  assert.deepEqual(await poll(), { kind: "running" });
  const first = await result();
  assert.equal(first.code, 1);
  await until(
    "no run is in progress",
    20_000,
    async () => (await runCommand(["flock", "-n", join(root, "count/lock"), "true"])).code === 0,
  );
  const { output } = await result();
  assert.deepEqual(await poll(), { kind: "exited", code: 1, output });

  utimesSync(join(root, "count/result"), 0, 0);
  assert.deepEqual(await poll(), { kind: "running" });
  assert.ok((await result()).output.length > output.length);
});

test("roles follow their Secret, and gain no other privilege", async () => {
  const host = `127.${NET}.79.1`;
  await using server = await startPostgresqlServer(host, 5432, ["log_statement=all"]);
  await server.sql("CREATE ROLE postgres SUPERUSER LOGIN PASSWORD 'root'");
  const [directory, cwd] = [join(root, "secret"), join(root, "state")];
  for (const each of [directory, cwd]) mkdirSync(each);
  const env = { PATH: `${server.programs}:${process.env["PATH"]}`, PGPASSWORD: "root" };
  const source = { directory, socket: join(server.data, "../s"), backupRole: "backup" };
  async function create(passwords: Record<string, string>) {
    for (const [role, password] of Object.entries(passwords)) writeFileSync(join(directory, role), password);
    const { code, stdout, stderr } = await runCommand(createRolesArgv(source), { cwd, env });
    return [code, (stdout + stderr).trim().split("\n")];
  }
  async function logsIn(user: string, password: string, database = "postgres") {
    const client = new pg.Client({ host, user, password, database });
    return await client.connect().then(
      () => client.end().then(() => true),
      () => false,
    );
  }
  const verifiers = () => server.sql("SELECT rolname, rolpassword FROM pg_authid ORDER BY 1");

  assert.deepEqual(await create({}), [0, [""]]);
  const odd = "it's `id` $(id) \\ :role; -- é";
  assert.deepEqual(await create({ backup: "first\n", user: odd }), [0, ["backup", "user"]]);
  assert.ok((await logsIn("backup", "first")) && (await logsIn("user", odd, "user")));
  assert.deepEqual(
    await server.sql(`SELECT rolname, rolreplication, rolsuper OR rolcreaterole AS privileged, datname FROM pg_roles r
      LEFT JOIN pg_database ON datdba = r.oid WHERE rolname IN ('backup', 'user') ORDER BY 1`),
    [
      { rolname: "backup", rolreplication: true, privileged: false, datname: null },
      { rolname: "user", rolreplication: false, privileged: false, datname: "user" },
    ],
  );

  const before = await verifiers();
  const [code, problems] = await create({
    postgres: "mine",
    app: "mine",
    "a.b": "x",
    empty: "\n",
    pg_x: "refused-password",
  });
  assert.equal(code, 1);
  assert.deepEqual(
    String(problems)
      .match(/(?<=role )\S+(?=: )/g)
      ?.sort(),
    ["a.b", "app", "empty", "pg_x", "postgres"],
  );
  assert.deepEqual(await verifiers(), before);

  await create({ backup: "second-password" });
  assert.deepEqual(
    [await logsIn("backup", "first"), await logsIn("backup", "second-password")],
    [false, true],
  );
  assert.doesNotMatch(readFileSync(join(server.data, "../log"), "utf8"), /(second|refused)-password/);
});

test("the result of a slow periodic command stays valid until its next run must have ended", async () => {
  const command = { name: "slow", everyS: 600, timeoutS: 1_800, argv: ["sh", "-c", "exit 1"] };
  const afterSeconds = async (ageS: number) => {
    const directory = mkdtempSync(join(root, "age-"));
    const result = join(directory, "slow/result");
    mkdirSync(join(directory, "slow"));
    writeFileSync(result, "exited 0\n");
    utimesSync(result, 0, Date.now() / 1_000 - ageS);
    const { stdout } = await runCommandOk(periodicArgv(command, directory));
    await until("the next run has ended", 20_000, async () => readFileSync(result, "utf8") === "exited 1\n");
    return parseDetachedState(stdout)?.kind;
  };
  assert.deepEqual([await afterSeconds(2_400), await afterSeconds(3_000)], ["exited", "running"]);
});

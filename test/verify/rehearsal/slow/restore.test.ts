// Restores encrypted dumps with `outlast restore`, and starts the result with the command that it prints.
import assert from "node:assert/strict";
import { existsSync, globSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import { provisionTestMariadb, startMysqlServer } from "../../../engines/targets/servers/mysql-server.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../../support/loopback.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { until } from "../../../support/until.ts";
import { createRehearsalRig, type RehearsalRig } from "../rig.ts";

let rig: RehearsalRig;
let live: PostgresqlServer;
let env: Record<string, string>;

const shell = async (script: string) =>
  (
    await runCommandOk(["bash", "-eo", "pipefail", "-c", script], { cwd: rig.root, env, timeoutMs: 120_000 })
  ).stdout.trim();
const restore = (args: readonly string[], input = "") =>
  runCommand(outlastCommand("restore", ...args, "-o", "json"), { cwd: rig.root, input, timeoutMs: 300_000 });

before(async () => {
  rig = await createRehearsalRig();
  live = await startPostgresqlServer(`127.${NET}.0.1`);
  await live.sql("INSERT INTO orders VALUES (2), (3); ALTER TABLE orders OWNER TO app", "shop");
  const PATH = [live.programs, join(await systemTool("age"), ".."), process.env["PATH"]].join(":");
  env = { PATH, PGHOST: live.host, PGUSER: "admin", PGPASSWORD: POSTGRESQL_PASSWORD };
  await shell(`age-keygen -o key; mkdir -p nightly/2025-01-01 nightly/2025-01-02; : >nightly/2025-01-01/shop.dump.age
    pg_dumpall --globals-only | gzip >nightly/2025-01-02/globals.sql.gz
    pg_dump -Fc shop | age -e -i key >nightly/2025-01-02/shop.dump.age
    pg_basebackup -Ft -z --checkpoint=fast --no-sync -D base`);
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

for (const [title, location, login] of [
  ["the globals and an encrypted archive", "nightly", "postgres"],
  ["the tar files of pg_basebackup", "base", "admin"],
] as const)
  test(`${title} become a PostgreSQL server with ordinary settings`, async () => {
    const target = join(rig.root, `from-${location}`);
    const { code, stdout, stderr } = await restore([location, "--key-file", "key", "--to", target]);
    assert.equal(code, 0, stderr);
    assert.deepEqual(globSync("outlast-rehearsal-*", { cwd: target }), []);
    const { start } = JSON.parse(stdout) as { start: string };
    const asOwner = start.slice(0, start.search(/\S*pg_ctl/));
    const port = /--port=(2\d{4})/.exec(start)?.[1];
    await shell(`${start} >/dev/null`);
    try {
      const query = `select count(*), current_setting('fsync'), current_setting('wal_level'), current_setting('listen_addresses'), pg_get_userbyid(min(relowner)) from orders, pg_class where relname = 'orders'`;
      assert.equal(
        await shell(`${asOwner} psql -XAt -h ${target} -p ${port} -U ${login} -c "${query}" shop`),
        "3|on|replica|localhost|app",
      );
    } finally {
      await shell(`${start.replace(/ start$/, " stop")} -m immediate`);
    }
  });

test("a MariaDB dump from standard input becomes a server with ordinary settings", async () => {
  const { programs } = await provisionTestMariadb();
  await using source = await startMysqlServer(`127.${NET}.0.2`);
  await source.sql("CREATE TABLE shop.items ENGINE=InnoDB AS SELECT seq AS id FROM shop.seq_1_to_100");
  await source.sql("CREATE USER IF NOT EXISTS app@'%'");
  await source.sql("GRANT ALL ON shop.* TO app@'%'");
  await source.sql("CREATE DEFINER=app@'%' VIEW shop.listed AS SELECT * FROM shop.items");
  const dump = await shell(`${programs["mariadb-dump"]} --no-defaults -S ${source.socketFile} -u root shop`);
  const target = join(rig.root, "mariadb");
  const { code, stdout, stderr } = await restore(["-", "--to", target], `${dump}\n`);
  assert.equal(code, 0, stderr);
  await using _server = await startProcess(["sh", "-c", `exec ${JSON.parse(stdout).start}`], {
    stdio: "ignore",
  });
  await until("the server listens", 60_000, () => existsSync(join(target, "mariadbd.sock")));
  const query = "select count(*), @@innodb_flush_log_at_trx_commit, @@innodb_doublewrite + 0 from shop.items";
  assert.equal(
    await shell(`${programs["mariadb"]} --no-defaults -S ${target}/mariadbd.sock -Ne '${query}'`),
    "100\t1\t1",
  );
  const client = `${programs["mariadb"]} --no-defaults`;
  const sql = (text: string) => shell(`${client} -S ${target}/mariadbd.sock -Ne "${text}"`);
  const [address, port] = (await sql("select @@bind_address, @@port")).split("\t");
  assert.equal(address, "127.0.0.1");
  assert.notEqual(port, "3306");
  const users = (await sql("select User from mysql.global_priv")).split("\n");
  assert.ok(users.includes("app") && users.includes("root"), users.join());
  assert.doesNotMatch(users.join(), /outlast/);
  for (const user of [...users, "stranger"])
    await assert.rejects(
      shell(`${client} -h 127.0.0.1 -P ${port} -u ${user} -e 'select 1'`),
      /Access denied/,
    );
});

test("a dump that does not load leaves the target empty, and a target with files is refused", async () => {
  const dump = await shell("pg_dump shop | sed '/^COPY /q'");
  const failed = await restore(["-", "--to", "failed"], `${dump}\n`);
  assert.equal(failed.code, 1, failed.stderr);
  assert.deepEqual(readdirSync(join(rig.root, "failed")), []);
  assert.equal((await restore(["base", "--to", "nightly"])).code, 4);
  assert.equal((await restore(["base", "--to", "failed", "--target-time", "now"])).code, 2);
});

test("the next run removes what a killed one had decrypted", async () => {
  const databases = [
    { name: "shop", from: "nightly", keyFile: "key" },
    { name: "slow", fetch: "echo waiting >started; exec sleep 600" },
  ];
  await using killed = await rig.start({ databases }, [], /the newest backup is/);
  await until("the fetch command runs", 60_000, () => existsSync(join(rig.root, "started")));
  killed.process.kill("SIGKILL");
  await killed.exited;
  assert.equal(globSync("*/dumps/*/shop.dump.age", { cwd: rig.copies }).length, 1);
  // The rig checks that nothing is left.
  const { code, all, status } = await rig.run(
    ["--fetch", "sleep 1; age -d -i key nightly/2025-01-02/shop.dump.age"],
    env,
  );
  assert.equal(code, 0, all);
  assert.ok(status.phasesMs.fetch >= 1_000 && (status.rtoMs ?? 0) > status.phasesMs.fetch);
});

test("an archive that expands beyond the free disk is stopped", async () => {
  await shell("truncate -s 400M big.sql; tar c big.sql | gzip -1 >big.tgz; rm big.sql; mkdir disk");
  const script = 'mount -t tmpfs -o size=250m tmpfs disk && { "$@"; code=$?; ls -A disk; exit $code; }';
  const argv = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, "sh"];
  const { code, stdout } = await runCommand(
    [...argv, ...outlastCommand("rehearse", "big.tgz", "--directory", "disk", "-o", "json")],
    { cwd: rig.root },
  );
  assert.equal(code, 3, stdout);
  assert.match(JSON.parse(stdout).status.problems[0].cause, /larger than the free disk space/);
});

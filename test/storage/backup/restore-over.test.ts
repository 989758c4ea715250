// Tests `outlast restore --over` on a real PostgreSQL: the restored database replaces the stopped one, which is kept.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, readlink, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import {
  checkReplaceable,
  swapDataDirectories,
} from "../../../src/storage/backup/restore/replace-directory.ts";
import type { BackupRecord } from "../../../src/core/backup.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { shellQuote } from "../../../src/core/text/shell-quote.ts";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { createQuickRepository } from "./quick-repository.ts";

const TIMEOUT_MS = 120_000;
let root: string;
let server: PostgresqlServer;

const outlast = (...args: readonly string[]) => {
  const where = ["--repository", join(root, "repository"), "--password-file", join(root, "password")];
  return runCommand(outlastCommand(...args, ...where), { timeoutMs: TIMEOUT_MS });
};
const over = (...args: readonly string[]) => outlast("restore", "--to", server.data, "--over", ...args);
const beside = async () =>
  (await readdir(dirname(server.data))).filter((name) => name.startsWith("data")).sort();

async function refused(code: string, ...args: readonly string[]): Promise<void> {
  const { code: exit, stderr } = await over(...args);
  assert.match(stderr, new RegExp(`^outlast: ${code} .*\\nat: .*\\ndo: .*\\n$`, "m"), stderr);
  assert.equal(exit, 4);
  assert.deepEqual(await beside(), ["data"], "nothing is left beside it");
}

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-over-"));
  await writeFile(join(root, "password"), "a password\n", { mode: 0o600 });
  server = await startPostgresqlServer(`127.${NET}.9.4`);
  const url = `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${server.host}/postgres?sslmode=disable`;
  await createQuickRepository(join(root, "repository"), join(root, "password"));
  const { code, stderr } = await outlast("backup", "now", url, "--workload", "shop");
  assert.equal(code, 0, stderr);
  await server.sql("insert into orders values (2)", "shop");
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  await removeTree(root);
});

test("--over is refused while a server runs there, and without confirming the workload name", async () => {
  await refused("TARGET_RUNS", "shop");
  await server.stop();
  await refused("NOT_AGREED");
});

test("a directory with other or doubtful contents is not replaced", async () => {
  const control = await readFile(join(server.data, "global/pg_control"));
  const record = { engine: "postgresql", cluster: control.readBigUInt64LE(0).toString() } as BackupRecord;
  const check = (directory: string, its: Partial<BackupRecord> = {}) =>
    checkReplaceable(directory, [{ ...record, ...its }], join(root, "agents"));
  const refusedWith = (code: string) => (cause: unknown) =>
    cause instanceof OutlastError && cause.failure.code === code;
  assert.equal((await check(server.data)).dataDirectory, server.data);
  await assert.rejects(check(root), refusedWith("TARGET_NO_DATABASE"));
  await assert.rejects(check(server.data, { cluster: "7" }), refusedWith("TARGET_OTHER_DATABASE"));
  await assert.rejects(check(server.data, { engine: "etcd" }), refusedWith("OVER_ENGINE"));
  await writeFile(join(server.data, "postmaster.pid"), "4194304\n");
  await assert.rejects(
    check(server.data),
    refusedWith("TARGET_RUNS"),
    "a server in another container, or none",
  );
  await removeTree(join(server.data, "postmaster.pid"));
  await writeFile(join(server.data, "standby.signal"), "");
  await assert.rejects(check(server.data), refusedWith("TARGET_STANDBY"));
  await removeTree(join(server.data, "standby.signal"));
  await mkdir(join(root, "agents/shop/member"), { recursive: true });
  await symlink(server.data, join(root, "agents/shop/member/data"));
  await assert.rejects(check(server.data), refusedWith("TARGET_KEPT"));
});

test("tablespaces inside the restored directory are found after the swap", async () => {
  const [dataDirectory, restoreDirectory] = [join(root, "pgdata"), join(root, "pgdata.restoring")];
  await mkdir(dataDirectory);
  await mkdir(join(restoreDirectory, "tablespaces/16400"), { recursive: true });
  await mkdir(join(restoreDirectory, "pg_tblspc"));
  await symlink(join(restoreDirectory, "tablespaces/16400"), join(restoreDirectory, "pg_tblspc/16400"));
  const occupied = { dataDirectory, restoreDirectory, lastWriteAt: "", walDirectory: null };
  const oldDataDirectory = await swapDataDirectories(occupied, "postgresql", "2026-12-21T10:53:12.000Z");
  assert.equal(oldDataDirectory, `${dataDirectory}.before-2026-12-21T10-53-12-000Z`);
  assert.deepEqual(await readdir(oldDataDirectory), []);
  assert.equal(
    await readlink(join(dataDirectory, "pg_tblspc/16400")),
    join(dataDirectory, "tablespaces/16400"),
  );
});

test("the data loss is shown first, and the old data stays intact beside the restored directory", async () => {
  const control = await readFile(join(server.data, "global/pg_control"));
  const dry = await over("shop", "--dry-run");
  assert.match(
    dry.stderr,
    /writes after .* will be missing from the restored database: up to \d+ min/,
    dry.stderr,
  );
  const { code, stdout, stderr } = await over("shop", "--query", "shop: select count(*) from orders");
  assert.equal(code, 0, stderr);
  assert.match(stdout, /select count\(\*\) from orders {2}1$/m);
  const [dataDirectory, oldDataDirectory = ""] = await beside();
  assert.equal(dataDirectory, "data");
  assert.match(stderr, new RegExp(`the old data is intact in .*/${oldDataDirectory};`));
  assert.deepEqual(
    await readFile(join(dirname(server.data), oldDataDirectory, "global/pg_control")),
    control,
  );
  const start = /start it with: (.*)/.exec(stderr)?.[1] ?? "";
  assert.ok(start.includes(` -D ${shellQuote(server.data)} `), `it starts where it was: ${start}`);
  const single = [join(server.programs, "postgres"), "--single", "-D", server.data, "shop"];
  const result = await runCommandOk(asUnprivilegedUser(single, server.data), {
    input: "select 'rows ' || count(*) from orders\n",
  });
  assert.match(result.stdout, /rows 1"/);
});

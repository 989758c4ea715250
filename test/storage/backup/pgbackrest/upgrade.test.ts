// A pgBackRest stanza with two clusters after `stanza-upgrade`, a backup with corrupt pages, and a machine without pgBackRest.
import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { providePgbackrest } from "../../../../src/storage/backup/pgbackrest/command.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { withoutPrograms } from "../../../support/without-programs.ts";
import { commandsOf, type PgbackrestRig, STANZA, startPgbackrestRig } from "./rig.ts";

let rig: PgbackrestRig;
const { rows, fails } = commandsOf(() => rig);

before(async () => {
  rig = await startPgbackrestRig(AbortSignal.timeout(280_000), () => "");
});
after(() => rig[Symbol.asyncDispose]());

test("after a stanza upgrade both clusters restore", async () => {
  await rig.sql("create table orders (id int)", "insert into orders values (1)");
  await rig.pgbackrest("backup");
  await rig.sql("insert into orders values (2)");
  const beforeUpgrade = await rig.now();
  await rig.sql("insert into orders values (3)");
  await rig.archive();
  await rig.stop();
  await rig.initdb();
  await rig.pgbackrest("stanza-upgrade");
  await rig.sql("create table orders (id int)");
  await rig.pgbackrest("backup", "--type=full");
  await rig.sql("insert into orders values (100)");
  await rig.archive();
  const cluster = await rig.sql("select system_identifier from pg_control_system()");
  assert.equal(await rows(["--cluster", cluster]), "100");
  assert.equal(await rows(["--target-time", beforeUpgrade]), "1,2");
});

test("a backup with page checksum errors fails status and verify", async () => {
  const file = join(rig.data, await rig.sql("select pg_relation_filepath('orders')"));
  await rig.stop();
  await writeFile(file, (await readFile(file)).fill(7, 4_000, 4_100));
  await rig.start();
  await rig.pgbackrest("backup", "--type=full");
  for (const command of ["status", "verify"]) await fails(command, /contains pages with checksum errors/);
});

test("a restore replays WAL from an earlier backup instead of using one with page checksum errors", async () => {
  const cluster = await rig.sql("select system_identifier from pg_control_system()");
  assert.equal(await rows(["--cluster", cluster]), "100");
});

test("a pgBackRest that refuses root and corrupt pages, as 2.60 does, still restores a backup that is selected", async () => {
  const signal = AbortSignal.timeout(60_000);
  const { program } = await providePgbackrest({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress: () => undefined,
  });
  const bin = join(rig.root, "newer");
  await mkdir(bin);
  // No distribution that the tests run on has 2.60, so a script adds its two refusals to the installed release.
  const script = `#!/bin/sh
case " $* " in
  " version ") echo pgBackRest 2.60.2; exit ;;
  *" restore "*) needed=--no-checksum-page-error ;;
  *) needed=--allow-root ;;
esac
case " $* " in *" $needed "*) ;; *) echo "ERROR: refused without $needed" >&2; exit 1 ;; esac
for argument; do
  shift
  case $argument in --allow-root | "$needed") ;; *) set -- "$@" "$argument" ;; esac
done
exec ${program} "$@"
`;
  await writeFile(join(bin, "pgbackrest"), script, { mode: 0o755 });
  const env = { PATH: `${bin}:${process.env["PATH"]}` };
  const listed = await rig.outlast(["backup", "list", ...STANZA, "-o", "json"], env);
  const [newest] = (JSON.parse(listed.stdout) as { items: { id: string; untrusted?: string }[] }).items;
  assert.equal(newest?.untrusted, "contains pages with checksum errors");
  const target = ["--to", join(rig.root, "corrupt"), "--backup", newest.id];
  const { code, stdout, stderr } = await rig.outlast(["restore", ...STANZA, ...target], env);
  assert.equal(code, 5, stderr);
  assert.match(stdout + stderr, /BACKUP_UNTRUSTED/);
});

test("without pgbackrest and a package manager, the error says what to install", async () => {
  const hidden = await withoutPrograms("pgbackrest", "apt-get");
  const { stderr } = await runCommand([...hidden, ...outlastCommand("backup", "list", ...STANZA)], {
    env: { OUTLAST_CACHE: join(rig.root, "cache") },
  });
  assert.match(stderr, /TOOLS_MISSING pgbackrest is missing[^]*apt-get install pgbackrest/);
});

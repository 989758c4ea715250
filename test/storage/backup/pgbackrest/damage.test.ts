// pgBackRest stanzas that are empty, damaged or spread over two repositories. Each test puts back what it took away.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { commandsOf, type PgbackrestRig, STANZA, startPgbackrestRig } from "./rig.ts";

const signal = AbortSignal.timeout(280_000);
const ONLY_REPO1 = { PGBACKREST_REPO: "1" };
let rig: PgbackrestRig;
const { restore, rows, fails } = commandsOf(() => rig);
/** By the id of the row that was inserted. */
const writes = new Map<number, { readonly segment: string; readonly after: string }>();

async function insert(id: number): Promise<void> {
  await rig.sql(`insert into orders values (${id})`);
  writes.set(id, { after: await rig.now(), segment: await rig.archive() });
}

function inRepo1(pattern: string): string {
  const [file] = globSync(join(rig.root, "repo1", pattern));
  assert.ok(file !== undefined, pattern);
  return file;
}
const segmentOf = (id: number) => inRepo1(`archive/shop/*/*/${writes.get(id)?.segment}-*`);
const at = (id: number) => ["--target-time", writes.get(id)?.after ?? ""];

async function without(path: string): Promise<AsyncDisposable> {
  await rename(path, join(rig.root, "aside"));
  return { [Symbol.asyncDispose]: () => rename(join(rig.root, "aside"), path) };
}

before(async () => {
  rig = await startPgbackrestRig(signal, (root) => `repo2-path=${root}/repo2\ncompress-type=lz4`);
});
after(() => rig[Symbol.asyncDispose]());

test("a stanza without backups is reported as such", async () => {
  await fails("status", /no backup/);
  assert.notEqual((await restore([])).code, 0);
});

test("the backups of all repositories are listed and restored", async () => {
  await rig.sql("create table orders (id int)");
  await insert(1);
  await rig.pgbackrest("backup", "--repo=1");
  for (const id of [2, 3, 4]) await insert(id);
  await rig.pgbackrest("backup", "--repo=2");
  await insert(5);
  const { stdout } = await rig.outlast(["backup", "list", ...STANZA, "-o", "json"]);
  const { items } = JSON.parse(stdout) as { items: { id: string }[] };
  assert.deepEqual(
    items.map(({ id }) => id.slice(15)),
    ["F-repo2", "F"],
  );
  assert.equal(await rows([]), "1,2,3,4,5");
});

test("a missing segment is a gap, unless another repository has it", async () => {
  await using _ = await without(segmentOf(3));
  assert.equal(await rows(at(3)), "1,2,3");
  const refused = await restore(at(4), ONLY_REPO1);
  assert.notEqual(refused.code, 0, refused.stdout);
  for (const command of ["status", "verify"])
    await fails(command, /gap with no base backup after it/, ONLY_REPO1);
});

test("a damaged segment fails verify, and only the restores that need it", async () => {
  const file = segmentOf(4);
  const original = await readFile(file);
  await writeFile(file, await readFile(segmentOf(2)));
  try {
    assert.match((await restore(at(4))).stderr, /PGBACKREST_WAL_DAMAGED/);
    assert.equal(await rows(at(2)), "1,2");
    await fails("verify", /checksum invalid: 1/);
    await fails("status", /repository was found damaged/);
  } finally {
    await writeFile(file, original);
  }
  for (const command of [["verify"], ["status", "--rpo", "1h"]]) {
    const { code, stdout, stderr } = await rig.outlast(["backup", ...command, ...STANZA]);
    assert.equal(code, 0, stdout + stderr);
  }
});

test("a damaged newest segment counts as missing", async () => {
  await rig.sql("select pg_current_xact_id()");
  const file = inRepo1(`archive/shop/*/*/${await rig.archive()}-*`);
  const original = await readFile(file);
  await writeFile(file, original.subarray(0, 50));
  try {
    await fails("status", /WAL segment \w+ in repo1 is damaged/);
  } finally {
    await writeFile(file, original);
  }
});

test("an emptied segment in the middle of the archive fails status without a verification", async () => {
  const file = segmentOf(3);
  await using _ = await without(file);
  await writeFile(file, "");
  await fails("status", /WAL segment \w+ in repo1 is empty/);
});

test("verify fails if the newest backup has lost its manifests", async () => {
  await using undo = new AsyncDisposableStack();
  for (const file of globSync(join(rig.root, "repo1/backup/shop/2*F/backup.manifest*"))) {
    await rename(file, `${file}.aside`);
    undo.defer(() => rename(`${file}.aside`, file));
  }
  await fails("verify", /manifest/, { OUTLAST_STATE: join(rig.root, "other-state") });
});

test("a backup whose files or WAL are missing is not offered", async () => {
  const stop = /"stop":"(\w{24})"/.exec(
    (await rig.pgbackrest("info", "--repo=1", "--output=json")).stdout,
  )?.[1];
  for (const lost of [inRepo1("backup/shop/2*F"), inRepo1(`archive/shop/*/*/${stop}-*`)]) {
    await using _ = await without(lost);
    await fails("status", /cannot be restored: .* is missing/, ONLY_REPO1);
  }
});

test("one unreadable repository fails status, and the other one still restores", async () => {
  await using _ = await without(join(rig.root, "repo1"));
  await fails("status", /repo1 cannot be read/);
  assert.match((await restore([])).stderr, /BACKUP_RECORD_UNREADABLE[^]*PGBACKREST_REPO=2/);
  assert.equal(await rows([], { PGBACKREST_REPO: "2" }), "1,2,3,4,5");
});

test("commits just before a failover are restored from the first segment of the new timeline", async () => {
  await rig.sql("insert into orders values (50)");
  const between = await rig.now();
  await rig.sql("delete from orders where id = 50");
  await rig.stop("immediate");
  await writeFile(join(rig.data, "standby.signal"), "");
  await rig.start("promote");
  await insert(6);
  assert.equal(await rows(["--target-time", between], ONLY_REPO1), "1,2,3,4,5,50");
  assert.equal(await rows([], ONLY_REPO1), "1,2,3,4,5,6");
});

test("a missing history file is named, and the old timeline is not passed off as the latest state", async () => {
  await using _ = await without(inRepo1("archive/shop/*/00000002.history"));
  await fails("status", /history file of timeline 2 is missing/, ONLY_REPO1);
  for (const target of [at(6), []]) {
    const refused = await restore(target, ONLY_REPO1);
    assert.notEqual(refused.code, 0, refused.stdout);
    assert.match(refused.stderr, /history file of timeline 2 is missing/);
  }
});

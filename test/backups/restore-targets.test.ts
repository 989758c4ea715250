// Recovery targets at the command line, on a real PostgreSQL and a real repository.
import assert from "node:assert/strict";
import { mkdir, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { choose } from "../../src/backups/catalogue.ts";
import { instantOf } from "../../src/backups/instant.ts";
import { postgresqlBackups as driver } from "../../src/backups/postgresql/driver.ts";
import { prove } from "../../src/backups/prove.ts";
import { systemClock as clock } from "../../src/runtime/clock.ts";
import { outlastCommand, run } from "../../src/runtime/process.ts";
import { type Rig, type Server, startRig } from "./archiver-rig.ts";

type Archive = Awaited<ReturnType<Rig["archive"]>>;

let rig: Rig;
let restores = 0;
before(async () => {
  rig = await startRig(61);
});
after(() => rig?.[Symbol.asyncDispose]());

const outlast = ({ task }: Archive, ...words: string[]) =>
  run(
    outlastCommand(
      ...words,
      "--repository",
      task.repository.place,
      "--password-file",
      join(task.home, "password"),
    ),
    { timeoutMs: 120_000 },
  );

function restore(archive: Archive, ...words: string[]) {
  restores += 1;
  return outlast(
    archive,
    "restore",
    "--to",
    join(dirname(archive.task.folder), `back-${restores}`),
    "-o",
    "json",
    ...words,
  );
}

async function restored(archive: Archive, query: string, ...words: string[]) {
  const { code, stdout, stderr } = await restore(archive, "--ask", query, ...words);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
}

const NOTES = "postgres: select string_agg(note, ',' order by id) from notes";
const notes = async (archive: Archive, ...words: string[]) =>
  (await restored(archive, NOTES, ...words)).answers[0];
const note = (server: Server, text: string) =>
  server.sql(`insert into notes (note) values ('${text}') returning xmin`);
const now = async (server: Server) => instantOf(await server.nowUs());

async function refused(archive: Archive, code: string, ...words: string[]): Promise<string> {
  const { code: exit, stderr } = await restore(archive, ...words);
  assert.match(stderr, new RegExp(`^outlast: ${code} `, "m"));
  assert.equal(exit, 1);
  return stderr;
}

async function primary(): Promise<Server> {
  const server = await rig.primary();
  await server.sql("create table notes (id serial, note text)");
  await note(server, "first");
  return server;
}

test("a transaction id, a restore point, an LSN and a time each select their own point", async () => {
  await using archive = await rig.archive();
  const server = await primary();
  await using archiver = await archive.follow(server);
  await archive.take(server);
  const xid = await note(server, "xid");
  await note(server, "point");
  await server.sql("select pg_create_restore_point('release')", "select pg_create_restore_point('twice')");
  await note(server, "lsn");
  const lsn = await server.sql("select pg_current_wal_lsn()");
  await server.sql("select pg_switch_wal()", "select pg_create_restore_point('twice')");
  await note(server, "time");
  const time = await now(server);
  await note(server, "last");
  await archiver.ship();

  assert.equal(await notes(archive, "--xid", xid), "first,xid");
  assert.equal(await notes(archive, "--restore-point", "release"), "first,xid,point");
  assert.equal(await notes(archive, "--lsn", lsn), "first,xid,point,lsn");
  const atTime = await restored(archive, NOTES, "--at", time);
  assert.deepEqual(atTime.answers, ["first,xid,point,lsn,time"]);
  assert.equal(
    await notes(archive, "--at", atTime.lastWriteAt),
    "first,xid,point,lsn,time",
    "the time of a commit includes it",
  );
  assert.match(await refused(archive, "TARGET_AMBIGUOUS", "--restore-point", "twice"), /--lsn .* or .*--lsn/);
  await refused(archive, "TARGET_NOT_FOUND", "--xid", "4000000");
  await refused(archive, "TARGET_NOT_FOUND", "--lsn", "FF/0");
  await refused(archive, "TARGET_NOT_FOUND", "--timeline", "9");

  const standby = await restored(
    archive,
    NOTES,
    "--standby",
    "--recovery-option",
    "primary_slot_name=second",
  );
  assert.deepEqual(standby.answers, ["first,xid,point,lsn,time,last"]);
  const signals = (await readdir(standby.folder)).filter((name) => name.endsWith(".signal"));
  assert.deepEqual(signals, ["standby.signal"]);
});

test("a dropped database comes back with its last commit, and a new tablespace stays inside the target", async () => {
  await using archive = await rig.archive();
  const server = await primary();
  await using archiver = await archive.follow(server);
  await archive.take(server);
  const location = join(dirname(archive.task.folder), "space");
  await mkdir(location);
  await server.sql(`create tablespace far location '${location}'`, "create database shop tablespace far");
  const time = await now(server);
  await server.sql("drop database shop", "drop tablespace far");
  await archiver.ship();
  await rm(location, { recursive: true });

  const query = "shop: select current_database()";
  assert.deepEqual((await restored(archive, query, "--at", time)).answers, ["shop"]);
  assert.deepEqual((await restored(archive, query, "--before-mistake", query)).answers, ["shop"]);
  await assert.rejects(readdir(location), { code: "ENOENT" });
});

test("after a failover with loss, a time restores the timeline that was primary then", async () => {
  await using archive = await rig.archive();
  const old = await primary();
  const times = { lost: "", down: "" };
  let promoted: Server;
  {
    await using archiver = await archive.follow(old);
    await archive.take(old);
    promoted = await rig.standby(old);
    await promoted.stop();
    for (let segment = 0; segment < 4; segment += 1)
      await old.sql("insert into rows values (1)", "select pg_switch_wal()");
    await note(old, "lost");
    times.lost = await now(old);
    await archiver.ship();
  }
  times.down = await now(old);
  await old.crash();
  await promoted.start();
  await promoted.sql("select pg_promote()");
  await note(promoted, "new");
  const time = await now(promoted);
  await note(promoted, "later");
  await using archiver = await archive.follow(promoted);
  await archiver.ship();

  assert.equal(await notes(archive, "--at", time), "first,new");
  assert.equal(await notes(archive), "first,new,later");
  const abandoned = await restored(archive, NOTES, "--at", times.lost);
  assert.deepEqual(abandoned.answers, ["first,lost"]);
  assert.ok(
    (await readdir(join(abandoned.folder, "pg_wal"))).includes("00000003.history"),
    "timeline 2 is not reused",
  );
  assert.equal(await notes(archive, "--timeline", "1"), "first,lost");
  await refused(archive, "MOMENT_IN_GAP", "--at", times.down);
  const listed = JSON.parse((await outlast(archive, "backup", "list", "-o", "json")).stdout);
  assert.deepEqual(
    listed.restorable.map((period: { timeline: string }) => period.timeline),
    ["1", "2"],
  );
  assert.equal(listed.gaps.length, 1);
});

test("two clusters under one name turn status red and need --cluster, until one is expired", async () => {
  await using archive = await rig.archive();
  const [ours, theirs] = [await primary(), await rig.otherCluster()];
  const [first, second] = [await archive.take(ours), await archive.take(theirs)];
  const status = () => outlast(archive, "backup", "status", "--recovery-point", "1h");
  await refused(archive, "TARGET_AMBIGUOUS");
  assert.equal(await notes(archive, "--cluster", first.cluster), "first");
  assert.equal((await status()).code, 1);
  assert.equal((await outlast(archive, "backup", "expire", "--cluster", second.cluster)).code, 4);
  assert.equal((await outlast(archive, "backup", "expire", "--cluster", second.cluster, "--yes")).code, 0);
  assert.equal((await status()).code, 0);

  const choice = choose(await archive.records(), { kind: "latest" });
  assert.ok("backup" in choice);
  const restoreTest = async (text: string) => {
    const folder = join(dirname(archive.task.folder), "test");
    await mkdir(folder, { mode: 0o700 });
    await prove({
      ...archive.task,
      driver,
      choice,
      folder,
      clock,
      queries: [{ database: "postgres", text }],
    });
  };
  await assert.rejects(restoreTest("select false"), /BACKUP_NOT_PROVEN/);
  assert.equal((await status()).code, 1, "a failed restore test is reported at once");
  await restoreTest("select true");
  assert.equal((await status()).code, 0);
});

// The search for the last good point, on a real PostgreSQL whose WAL takes longer to replay than the good state lasted.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { test } from "node:test";
import { findLastGoodInWal } from "../../../../src/engines/postgresql/backup/restore/last-good.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { startArchiverRig } from "../../../engines/postgresql/backup/archiver-rig.ts";
import {
  insertNote,
  restoreFromArchive,
  startNotesPrimary,
} from "../../../engines/postgresql/backup/restore-rig.ts";

test("a long replay does not carry the search past the last good point", async () => {
  await using rig = await startArchiverRig(65);
  await using archive = await rig.archive();
  const server = await startNotesPrimary(rig);
  await using archiver = await archive.follow(server);
  await archive.take(server);
  await server.sql("create table filler as select generate_series(1, 4000000)");
  await insertNote(server, "good");
  await server.sql("select pg_sleep(1.2)", "delete from notes where note = 'good'");
  await archiver.archiveBatch();

  const query = "postgres: select count(*) = 1 from notes where note = 'good'";
  assert.deepEqual((await restoreFromArchive(archive, query, "--target-query", query)).answers, ["t"]);
});

test("a state that lasted for a second is found in a day without other work", async () => {
  await using rig = await startArchiverRig(65);
  await using archive = await rig.archive();
  const server = await startNotesPrimary(rig);
  await using archiver = await archive.follow(server);
  await archive.take(server);
  await server.sql("select pg_sleep(1)");
  await insertNote(server, "good");
  await server.sql("select pg_sleep(1)", "delete from notes where note = 'good'");
  await archiver.archiveBatch();

  const latest = chooseBackup(await archive.records(), { kind: "latest" });
  assert.ok("backup" in latest);
  const result = await findLastGoodInWal({
    ...archive.task,
    choice: { ...latest, to: new Date(Date.now() + 86_400_000).toISOString() },
    directory: await mkdtemp(`${archive.task.directory}-search-`),
    query: { database: "postgres", text: "select count(*) from notes where note = 'good'" },
    onProblems: (problems) => assert.deepEqual(problems, []),
  });
  assert.partialDeepStrictEqual(result, { outcome: "good-until", uncheckedPoints: 0 });
});

test("a state that the sample misses is not called never true, and an exhaustive search finds it", async () => {
  await using rig = await startArchiverRig(65);
  await using archive = await rig.archive();
  const server = await startNotesPrimary(rig);
  await using archiver = await archive.follow(server);
  await archive.take(server);
  await server.sql("select pg_sleep(1)", "create table counter as select 0 as n");
  // The state n = 1 begins with the second commit of 203, and the sample has every other one.
  await server.sql("select pg_sleep(1)", "update counter set n = 1", "select pg_sleep(1)");
  await server.sql(...Array.from({ length: 201 }, () => "update counter set n = n + 1"));
  await archiver.archiveBatch();

  const latest = chooseBackup(await archive.records(), { kind: "latest" });
  assert.ok("backup" in latest);
  const search = async (isExhaustive: boolean) =>
    await findLastGoodInWal({
      ...archive.task,
      choice: { ...latest, to: new Date(Date.now() + 86_400_000).toISOString() },
      directory: await mkdtemp(`${archive.task.directory}-search-`),
      query: { database: "postgres", text: "select n = 1 from counter" },
      onProblems: (problems) => assert.deepEqual(problems, []),
      isExhaustive,
    });
  const sampled = await search(false);
  assert.ok(sampled.outcome === "never-good");
  assert.ok(
    sampled.uncheckedPoints >= 100 && sampled.uncheckedPoints <= 203,
    `${sampled.uncheckedPoints} points were not checked`,
  );
  assert.equal((await search(true)).outcome, "good-until");
});

// Unlogged sequences that were created after the base backup, which some PostgreSQL releases corrupt at the end of recovery.
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { test } from "node:test";
import pg from "pg";
import { startArchiverRig } from "./archiver-rig.ts";
import { restoreFromArchive } from "./restore-rig.ts";

test("unlogged sequences work after a restore, in every tablespace", async () => {
  await using rig = await startArchiverRig(69);
  await using archive = await rig.archive();
  const server = await rig.primary();
  await using archiver = await archive.follow(server);
  await archive.take(server);
  await mkdir(`${server.data}.space`, 0o700);
  await server.sql(
    `create tablespace space location '${server.data}.space'`,
    "create database spaced tablespace space",
    "create unlogged table scratch (id serial primary key)",
    "create unlogged sequence tickets start 42",
  );
  const spaced = new pg.Client({ host: server.host, port: server.port, user: "admin", database: "spaced" });
  await spaced.connect();
  await spaced.query("create unlogged sequence tickets start 7");
  await spaced.end();
  await archiver.archiveBatch();
  const { answers } = await restoreFromArchive(
    archive,
    "postgres: select (select last_value from scratch_id_seq) || ',' || (select last_value from tickets)",
    "--query",
    "spaced: select last_value from tickets",
  );
  assert.deepEqual(answers, ["1,42", "7"]);
});

// Rehearses a database and a directory whose backups end at different times.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { ROWS, startPgbackrestRig } from "../../../storage/backup/pgbackrest/rig.ts";
import { createRehearsalRig } from "../rig.ts";

test("together: true", async (t) => {
  await using rig = await createRehearsalRig();
  await using source = await startPgbackrestRig(t.signal, () => "");
  await source.sql("create table orders as select 1 as id");
  await source.pgbackrest("backup");
  await source.sql("insert into orders values (2)");
  await mkdir(join(rig.root, "media"));
  await writeFile(join(rig.root, "media", "invoice-2"), "");
  await rig.backUp(`file://${rig.root}/media`, "media");
  await source.sql("insert into orders values (3)");
  await source.archive();
  await source.stop();

  const rehearse = (together: boolean, from = "pgbackrest:shop") =>
    rig.rehearse(
      {
        together,
        databases: [{ name: "orders", from }],
        directories: [{ name: "media", from: rig.repository, path: "/srv/media" }],
        checks: [{ name: "rows", sql: ROWS, show: true }],
      },
      source.env,
    );

  await t.test("restores the database to the time of the directory's backup", async () => {
    const { code, all, status } = await rehearse(true);
    assert.equal(code, 0, all);
    assert.equal(status.checks[0]?.output, "1,2");
    assert.equal(new Set(status.sources.map(({ dataTime }) => Date.parse(dataTime ?? ""))).size, 1, all);
  });

  await t.test("is not the default: each backup is restored to its own latest point", async () => {
    const { all, status } = await rehearse(false);
    assert.equal(status.checks[0]?.output, "1,2,3", all);
  });

  await t.test("is refused with a dump", async () => {
    await writeFile(join(rig.root, "dump"), "-- PostgreSQL database dump\n");
    const { code, all } = await rehearse(true, "dump");
    assert.equal(code, 2, all);
    assert.match(all, /a dump cannot be restored to a chosen point in time/);
  });
});

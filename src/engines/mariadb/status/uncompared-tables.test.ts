import assert from "node:assert/strict";
import { test } from "node:test";
import { uncomparedTables } from "./uncompared-tables.ts";

const dividing = { database: "app", isRecomputed: true, usesSetting: true, dateColumns: [] };
const STORED = [
  { ...dividing, table: "recomputed" },
  { ...dividing, table: "kept", isRecomputed: false },
  { ...dividing, table: "plain", usesSetting: false },
];
const NAMES = new Set(STORED.map(({ table }) => `app.${table}`));
const namesIn = (tables: ReturnType<typeof uncomparedTables>) =>
  tables.problems("b").flatMap(({ what }) => what.match(/(?<=app\.)\w+/g));

test("a table that keeps changing is reported after five passes, if the replica computes its values again", () => {
  const tables = uncomparedTables();
  const afterPass = (result: "partial" | "complete" | "unsupported") => {
    tables.beginPass(STORED, NAMES);
    for (const name of NAMES) tables.recordTable(name, result);
    return namesIn(tables);
  };
  for (let pass = 1; pass < 5; pass += 1) assert.deepEqual(afterPass("partial"), []);
  assert.deepEqual(afterPass("partial"), ["recomputed"]);
  assert.deepEqual(afterPass("complete"), []);
  assert.deepEqual(afterPass("unsupported"), ["kept", "recomputed"]);
});

test("a replica that stays behind reports the tables whose values it computes again", () => {
  const tables = uncomparedTables();
  tables.beginPass(STORED, NAMES);
  for (let attempt = 1; attempt <= 30; attempt += 1) {
    assert.deepEqual(namesIn(tables), []);
    tables.recordAttempt(false);
  }
  assert.deepEqual(namesIn(tables), ["recomputed"]);
  tables.recordAttempt(true);
  assert.deepEqual(namesIn(tables), []);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { watchTables } from "./watched-tables.ts";

const STORED = "CREATE TABLE t (n int, x int AS (n / 7) STORED)";
const DIVIDING = { isRecomputed: true, usesSetting: true, dateColumns: [] };
const NUMBERED = "ALTER TABLE t MODIFY id int AUTO_INCREMENT";

/** The source's list is empty, as it is once the last statement has run. */
function isAnyReported(batches: readonly (readonly string[])[], listed: readonly never[] | null = []) {
  let [passed, isReported] = [watchTables({}, []).passOn(), false];
  for (const statements of batches) {
    const watch = watchTables(passed, listed);
    for (const text of statements)
      if (watch.track({ database: "shop", text, position: 1 })) isReported = true;
    passed = watch.passOn();
  }
  return isReported;
}

const HIDING = [
  [STORED, "ALTER TABLE t MODIFY x int"],
  [STORED, "CREATE TABLE IF NOT EXISTS other.u LIKE t", "ALTER TABLE other.u CHANGE x y int"],
  [STORED, "RENAME TABLE t TO a, a TO `Größe`", "ALTER TABLE `GrÃ¶ÃŸe` MODIFY x int"],
  [STORED, "ALTER TABLE t CONVERT PARTITION p TO TABLE u", "ALTER TABLE u MODIFY x int"],
  [NUMBERED, "ALTER TABLE t ADD PRIMARY KEY (id)"],
  [NUMBERED, "ALTER TABLE t RENAME u", "ALTER TABLE u ENGINE = InnoDB"],
];

for (const statements of HIDING)
  test(`${statements.at(-1)} is reported, wherever a batch ends`, () => {
    for (let end = 0; end < statements.length; end += 1)
      assert.ok(isAnyReported([statements.slice(0, end), statements.slice(end)]), `after ${end} statements`);
  });

test("a table is forgotten once the source's list from before the end of a batch lacks it", () => {
  for (const [first, last] of [
    [STORED, "ALTER TABLE t MODIFY x int"],
    [NUMBERED, "RENAME TABLE t TO old, new TO t"],
  ] as const) {
    assert.ok(isAnyReported([[first], [last]]));
    assert.ok(!isAnyReported([[first], [], [last]]));
  }
});

test("without the source's list, no table is forgotten", () => {
  assert.ok(isAnyReported([[STORED], [], [], ["ALTER TABLE t MODIFY x int"]], null));
  assert.ok(isAnyReported([[NUMBERED], [], [], ["ALTER TABLE t ENGINE = InnoDB"]], null));
});

test("other tables are reported only if the record of the previous batch does not name its tables", () => {
  const statement = { database: "shop", text: "ALTER TABLE u MODIFY x int", position: 1 };
  assert.ok(!isAnyReported([[NUMBERED, STORED], [statement.text]]));
  assert.ok(watchTables({}, []).track(statement));
  const many = Array.from({ length: 501 }, (_, index) => ({
    database: "shop",
    table: `t${index}`,
    ...DIVIDING,
  }));
  assert.ok(watchTables(watchTables({}, many).passOn(), []).track(statement));
});

test("maintenance that can hide nothing is not reported", () => {
  const harmless = "CREATE TABLE t (n int, x int AS (n + 1) STORED)";
  for (const statements of [
    [STORED, "ALTER TABLE other.t MODIFY x int"],
    [STORED, "ALTER TABLE t DROP PARTITION p", "ALTER TABLE t ADD PARTITION (PARTITION q ENGINE = InnoDB)"],
    [harmless, "CREATE TABLE u LIKE t", "CREATE INDEX i ON u (x)", "RENAME TABLE t TO old, u TO t"],
  ])
    assert.ok(!isAnyReported([statements.slice(0, -1), statements.slice(-1)]), statements.at(-1));
  assert.ok(isAnyReported([[STORED, "CREATE INDEX i ON t (x)"], ["RENAME TABLE t TO old, u TO t"]]));
});

test("a table at risk is unexpected unless the previous record or the batch's DDL has it", () => {
  const listed = [{ database: "shop", table: "t", ...DIVIDING }];
  const none = watchTables({}, []).passOn();
  for (const previous of [
    {},
    none,
    watchTables({}, null).passOn(),
    watchTables({ storedTables: "any" }, null).passOn(),
  ])
    assert.ok(watchTables(previous, listed).hasUnexpectedTable());
  assert.ok(!watchTables(watchTables({}, listed).passOn(), listed).hasUnexpectedTable());
  const watch = watchTables(none, listed);
  watch.track({ database: "shop", text: STORED, position: 1 });
  assert.ok(!watch.hasUnexpectedTable());
});

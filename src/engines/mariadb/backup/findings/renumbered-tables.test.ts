import assert from "node:assert/strict";
import { test } from "node:test";
import { renumberedTables } from "./renumbered-tables.ts";

const NUMBERED = "ALTER TABLE t MODIFY id int AUTO_INCREMENT";

function isAnyReported(batches: readonly (readonly string[])[], isBacklog = false) {
  let [passed, isReported] = [renumberedTables({}).passOn(isBacklog), false];
  for (const statements of batches) {
    const tables = renumberedTables(passed);
    for (const text of statements) if (tables.track({ database: "shop", text })) isReported = true;
    passed = tables.passOn(isBacklog);
  }
  return isReported;
}

const HIDING = [
  [NUMBERED, "ALTER TABLE t ADD PRIMARY KEY (id)"],
  [NUMBERED, "ALTER TABLE t RENAME u", "ALTER TABLE u ENGINE = InnoDB"],
];

for (const statements of HIDING)
  test(`${statements.at(-1)} is reported, wherever a batch ends`, () => {
    for (let end = 0; end < statements.length; end += 1)
      assert.ok(isAnyReported([statements.slice(0, end), statements.slice(end)]), `after ${end} statements`);
  });

test("a table is forgotten after one more batch, but not during a backlog", () => {
  const swap = "RENAME TABLE t TO old, new TO t";
  assert.ok(isAnyReported([[NUMBERED], [swap]]));
  assert.ok(!isAnyReported([[NUMBERED], [], [swap]]));
  assert.ok(isAnyReported([[NUMBERED], [], [], ["ALTER TABLE t ENGINE = InnoDB"]], true));
});

test("other tables are not reported", () => {
  assert.ok(!isAnyReported([[NUMBERED], ["ALTER TABLE u ADD PRIMARY KEY (id)"]]));
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { tableKeyOf } from "../backup/findings/watched-tables.ts";
import { keyWithColumns, storedColumnChanges } from "./stored-column-changes.ts";

const CREATE =
  "CREATE TABLE t (a INT, `S` DECIMAL(30, 12) GENERATED ALWAYS AS (round(a / 7, 9)) STORED, n INT)";
const MODIFY = "ALTER TABLE t MODIFY s DECIMAL(30, 12)";

function changedAfter(...statements: string[]): string {
  const changes = storedColumnChanges([tableKeyOf({ database: "app", table: "listed" })]);
  for (const text of statements) changes.track({ database: "app", text });
  return ["listed", "t", "u"].filter((table) => changes.isChanged({ database: "app", table })).join();
}

test("a stored column that becomes an ordinary one is found under its table's last name", () => {
  for (const [expected, ...statements] of [
    ["t", CREATE, MODIFY],
    [
      "t",
      "ALTER TABLE app.t ADD n INT, ADD COLUMN s FLOAT AS (a / 7) PERSISTENT",
      "ALTER TABLE t CHANGE COLUMN IF EXISTS s r FLOAT",
    ],
    ["t", CREATE, "ALTER TABLE t RENAME COLUMN s TO r", "ALTER TABLE t MODIFY r FLOAT"],
    ["t", CREATE, "ALTER TABLE t CHANGE s r FLOAT AS (a / 7) STORED", "ALTER TABLE t MODIFY r FLOAT"],
    ["t", CREATE, "ALTER TABLE t CHANGE s old_s FLOAT, ADD s INT AS (a + n) STORED"],
    ["t", CREATE, "ALTER TABLE t MODIFY .s FLOAT"],
    ["t", CREATE, "ALTER TABLE t CHANGE app.t.s r FLOAT"],
    ["u", CREATE, MODIFY, "RENAME TABLE t NOWAIT TO u"],
    ["u", CREATE, MODIFY, "RENAME TABLE app.t WAIT 0.5 TO u"],
    ["u", CREATE, `${MODIFY}, RENAME TO u`],
    ["u", CREATE, MODIFY, "RENAME TABLE u TO swap, t TO u, swap TO t"],
    ["u", "CREATE TABLE u LIKE listed", "ALTER TABLE u MODIFY s FLOAT"],
    ["t,u", CREATE, MODIFY, "ALTER TABLE u EXCHANGE PARTITION p WITH TABLE t"],
    ["listed", "ALTER TABLE listed MODIFY s FLOAT"],
  ])
    assert.equal(changedAfter(...statements), expected, statements.join("; "));
});

test("other changes are not reported", () => {
  for (const statements of [
    [CREATE, "ALTER TABLE t MODIFY n BIGINT, CHANGE a b INT"],
    [CREATE, "ALTER TABLE u MODIFY s FLOAT"],
    [CREATE, "ALTER TABLE t MODIFY s FLOAT AS (a + 1) STORED"],
    [CREATE, MODIFY, "DROP TABLE t", "CREATE TABLE t (s FLOAT)"],
    ["CREATE TABLE t (s INT, persistent INT)", MODIFY],
  ])
    assert.equal(changedAfter(...statements), "", statements.join("; "));
});

test("a key with columns covers only those, unless a name is not plain or another key covers any", () => {
  const table = { database: "app", table: "t" };
  const isChanged = (modified: string, ...lists: (string[] | null)[]) => {
    const changes = storedColumnChanges(lists.map((columns) => keyWithColumns(tableKeyOf(table), columns)));
    changes.track({ database: "app", text: `ALTER TABLE t MODIFY ${modified} INT` });
    return changes.isChanged(table);
  };
  assert.equal(isChanged("note", ["Total"]), false);
  assert.equal(isChanged("TOTAL", ["Total"], ["other"]), true);
  assert.equal(isChanged("note", ["größe"]), true);
  assert.equal(isChanged("note", null, ["total"]), true);
});

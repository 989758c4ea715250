import assert from "node:assert/strict";
import { test } from "node:test";
import { alteredRange, comparedTableOf } from "./row-ranges.ts";

const keyedBy = (name: string, type: string) =>
  comparedTableOf({ db: "app", name: "t" }, [{ name, type, part: 1 }]);

test("a range keeps its bounds if its key is only widened, and otherwise covers the whole table", () => {
  const range = { table: keyedBy("id", "int"), after: ["5"], upTo: ["10"] };
  const upTo = (name: string, type: string) => alteredRange(range, keyedBy(name, type)).upTo;
  assert.deepEqual([upTo("id", "bigint"), upTo("id", "varchar"), upTo("other", "int")], [["10"], null, null]);
});

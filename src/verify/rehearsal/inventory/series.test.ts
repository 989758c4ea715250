import assert from "node:assert/strict";
import { test } from "node:test";
import { isOlderBackup } from "./series.ts";

test("a backup is older only if its name and its time agree", () => {
  const baseline = { name: "shop-10.dump", time: "2027-01-10T00:00:00Z" };
  const isOlder = (name: string, time: string | null) => isOlderBackup({ name, time }, baseline);
  assert.equal(isOlder("shop-9.dump", "2027-01-09T00:00:00Z"), true);
  assert.equal(isOlder("shop-10.dump", "2027-01-09T00:00:00Z"), false);
  assert.equal(isOlder("shop-9.dump", "2027-01-11T00:00:00Z"), false);
  assert.equal(isOlder("shop-9.dump", null), false);
});

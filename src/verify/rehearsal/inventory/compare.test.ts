import assert from "node:assert/strict";
import { test } from "node:test";
import type { Inventory } from "../../../engines/backup/rehearsal-contract.ts";
import { findLosses, withEarlierCounts } from "./compare.ts";

/** A name such as "events/2026" is a partition of "events". */
const shop = (rows: Readonly<Record<string, number | null>>, databases = ["shop"]): Inventory => ({
  databases,
  tables: Object.entries(rows).map(([name, count]) => {
    const [whole = "", partition] = name.split("/");
    return {
      database: "shop",
      table: name,
      partitionOf: partition === undefined ? null : whole,
      rows: count,
    };
  }),
});

test("a fall counts only if it begins at 1 000 rows and ends below a tenth", () => {
  const losses = (before: number, now: number) =>
    findLosses(shop({ orders: before }), shop({ orders: now }), []);
  assert.deepEqual(losses(1_000, 99), ["shop.orders has fallen from 1 000 to 99 rows"]);
  assert.deepEqual([losses(1_000, 100), losses(999, 0), losses(1, 50_000)], [[], [], []]);
});

test("a vanished table counts even if it was empty, and a vanished database is named once", () => {
  assert.deepEqual(findLosses(shop({ orders: 0 }), shop({ added: 5 }), []), [
    "the table shop.orders has vanished",
  ]);
  assert.deepEqual(findLosses(shop({ orders: 5 }), shop({}, []), []), ["the database shop has vanished"]);
});

test("a partition may be dropped, but not emptied, and the whole table must keep a tenth", () => {
  const before = shop({ "events/1": 5_000, "events/2": 5_000 });
  const losses = (now: Inventory) => findLosses(before, now, []);
  assert.deepEqual(losses(shop({ "events/2": 5_000 })), []);
  assert.deepEqual(losses(shop({ "events/1": 0, "events/2": 5_000 })), [
    "shop.events/1 has fallen from 5 000 to 0 rows",
  ]);
  assert.deepEqual(losses(shop({ "events/3": 1 })), ["shop.events has fallen from 10 000 to 1 row"]);
  assert.deepEqual(losses(shop({})), ["the table shop.events has vanished"]);
});

test("an exemption covers a table's partitions, and no other table", () => {
  const [before, now] = [shop({ "jobs/1": 5_000, orders: 5_000 }), shop({ "jobs/1": 0, orders: 0 })];
  assert.deepEqual(findLosses(before, now, ["shop.jobs"]), ["shop.orders has fallen from 5 000 to 0 rows"]);
});

test("tables that were not read keep their earlier counts for the next comparison", () => {
  const [before, unread] = [shop({ orders: 5_000 }), shop({ orders: null })];
  assert.deepEqual(findLosses(before, unread, []), []);
  assert.deepEqual(withEarlierCounts(unread, before), before);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { isOlderBackup, withoutTimes } from "./series.ts";

test("the same backup of another night is of the same series", () => {
  for (const [one, other] of [
    ["/b/shop-2026-12-31.dump", "/b/shop-2027-01-01.dump"],
    ["/b/shop_20261231T235959Z.sql.gz", "/b/shop_20270101T000002Z.sql.gz"],
    ["/b/2026/12/31/shop.dump", "/b/2027/01/01/shop.dump"],
    ["/b/shop-31.12.2026.sql", "/b/shop-01.01.2027.sql"],
    ["/b/shop-31-Dec-2026.sql", "/b/shop-01-Jan-2027.sql"],
    ["/b/shop.1798761599.sql", "/b/shop.1798848000.sql"],
    ["/b/daily_shop_2026-12-31_06h25m_Thursday.sql", "/b/daily_shop_2027-01-01_06h26m_Friday.sql"],
  ] as const)
    assert.equal(withoutTimes(one), withoutTimes(other), one);
});

test("other databases, shards, ports and directories are other series", () => {
  for (const [one, other] of [
    ["/b/shop-2027-01-01.dump", "/b/crm-2027-01-01.dump"],
    ["/b/shard1-20270101.dump", "/b/shard2-20270101.dump"],
    ["/b/shard-20270101-01.dump", "/b/shard-20270101-02.dump"],
    ["/b/pg-5432.dump", "/b/pg-5433.dump"],
    ["/b/monitoring.dump", "/b/sunitoring.dump"],
    ["/production/shop.dump", "/staging/shop.dump"],
  ] as const)
    assert.notEqual(withoutTimes(one), withoutTimes(other), one);
});

test("a backup is older only if its name and its time agree", () => {
  const baseline = { name: "shop-10.dump", time: "2027-01-10T00:00:00Z" };
  const isOlder = (name: string, time: string | null) => isOlderBackup({ name, time }, baseline);
  assert.equal(isOlder("shop-9.dump", "2027-01-09T00:00:00Z"), true);
  assert.equal(isOlder("shop-10.dump", "2027-01-09T00:00:00Z"), false);
  assert.equal(isOlder("shop-9.dump", "2027-01-11T00:00:00Z"), false);
  assert.equal(isOlder("shop-9.dump", null), false);
});

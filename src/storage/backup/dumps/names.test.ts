import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutTimes } from "./names.ts";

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

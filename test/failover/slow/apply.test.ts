// `outlast apply` on real agents, databases and a gateway. The rig has the assertions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";

test("under load and kills, an objective changes without a reset, a site is added, and the primary's is removed", async () => {
  const [result] = await runRig<{ acknowledged: number }>("test/failover/rigs/apply-rig.ts", [], 480_000);
  assert.ok((result?.acknowledged ?? 0) > 0);
});

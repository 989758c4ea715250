// Drills the OpenSearch recipe beside an independent client.
import assert from "node:assert/strict";
import { test } from "node:test";
import { drillRecipe } from "../drill-recipe.ts";

/** The tuned timeout of one check. A node is removed after three. */
const CHECK_TIMEOUT_MS = 1_000;

for (const scenario of ["lose-site", "isolate-site"])
  test(`${scenario} at the primary shard loses nothing`, async (t) => {
    const { result, status, lost, independentGapMs } = await drillRecipe(t, {
      recipe: "opensearch",
      preset: "tuned",
      scenario,
      // Three JVMs that have just started cannot serve more on two cores.
      profile: "new-connection",
      rate: 20,
      // A new primary answers its backlog unevenly: in one run, Outlast's own three regions were served again 440 ms apart.
      // Writes wait for at most their deadline.
      toleranceMs: 1_000,
    });
    assert.deepEqual(lost, []);
    assert.ok(independentGapMs > CHECK_TIMEOUT_MS, "the fault did not interrupt writes");
    assert.notEqual(status.rtoMs, null);
    assert.match(result.spec.durability ?? "", /^number_of_replicas=2, wait_for_active_shards=1/);
  });

// A complete drill of Cassandra at three sites. The other faults are in cassandra-faults.test.ts.
import { test } from "node:test";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

test("a site fails: the others take its clients, and all sites agree after it returns", async () => {
  await runLoseSiteDrill("cassandra", { site: "paris", holdSeconds: 20, timeoutMs: 280_000 });
});

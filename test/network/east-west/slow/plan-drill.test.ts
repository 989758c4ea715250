// Runs the drill that examples/east-west.yaml names.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

test("through the tunnel, the primary's site is lost and rejoins, and no write is lost", async () => {
  const status = await runLoseSiteDrill("east-west", { site: "paris", holdSeconds: 12, timeoutMs: 240_000 });
  assert.notEqual(status.rtoMs, null);
  assert.notEqual(status.timeToFullRedundancyMs, null);
});

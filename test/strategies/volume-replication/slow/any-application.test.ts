// An end-to-end drill of an application for which Outlast has no driver. The primary site is killed, the other site
// starts the application on the replicated volume, and the plan's own commands report which data survived.
import assert from "node:assert/strict";
import { test } from "node:test";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";
import { putRedisOnPath } from "../../../support/redis-on-path.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

test("Redis without a driver: its site fails, the other site starts it, and no acknowledged write is lost", {
  skip,
}, async (t) => {
  await putRedisOnPath(AbortSignal.timeout(120_000));
  const status = await runLoseSiteDrill("any-program", {
    site: "paris",
    holdSeconds: 12,
    timeoutMs: 280_000,
    rate: 5,
  });
  const primaries = status.events.flatMap((event) =>
    event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
  );
  assert.equal(primaries.at(-1), "frankfurt", primaries.join(" "));
  t.diagnostic(`${status.acknowledgedWrites} writes acknowledged`);
});

// An end-to-end drill of a replicated volume. The primary site is killed, the other site mounts the volume, and
// PostgreSQL runs crash recovery there.
import assert from "node:assert/strict";
import { test } from "node:test";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

test("the primary's site fails: the other site resumes from the volume, nothing is lost, and redundancy is restored", {
  skip,
}, async (t) => {
  const status = await runLoseSiteDrill("volume", { site: "paris", holdSeconds: 25, timeoutMs: 280_000 });
  const primaries = status.events.flatMap((event) =>
    event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
  );
  assert.equal(primaries.at(-1), "frankfurt", primaries.join(" "));
  assert.deepEqual(
    status.events.flatMap((event) => (event.event === "replicas-changed" ? [event.behind] : [])).at(-1),
    [],
  );
  const faultAtMs = status.marks[0]?.atMs ?? 0;
  const lastReport = status.events.findLast(
    ({ event, atMs }) => event === "replicas-changed" && atMs < faultAtMs,
  );
  assert.ok(
    lastReport?.event === "replicas-changed" && lastReport.isUnprotected !== true,
    "not synchronous at the fault",
  );
  t.diagnostic(`${status.acknowledgedWrites} writes acknowledged`);
});

// End-to-end drills of user databases on a replicated volume. The primary site is killed, and the other site, whose
// directory has another path, runs crash recovery with the user's roles and access rules.
import assert from "node:assert/strict";
import { test } from "node:test";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

for (const engine of ["postgresql", "mariadb"])
  test(`user databases of ${engine} fail over with their volume, and lose no acknowledged write`, {
    skip,
  }, async () => {
    const status = await runLoseSiteDrill("volume", {
      site: "paris",
      holdSeconds: 20,
      timeoutMs: 280_000,
      edits: {
        "workload.engine": engine,
        "workload.databases": "yours",
        "balancer.health": undefined,
        certificates: "required",
      },
    });
    const primaries = status.events.flatMap((event) =>
      event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
    );
    assert.equal(primaries.at(-1), "frankfurt", primaries.join(" "));
  });

// An end-to-end drill of a MariaDB plan, like postgresql-drill.test.ts. The primary site fails.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

test("the primary's site fails: another takes over, nothing is lost, and redundancy is restored", async () => {
  const status = await runLoseSiteDrill("mariadb-synchronous", {
    site: "paris",
    holdSeconds: 12,
    timeoutMs: 280_000,
  });
  const primaries = status.events.flatMap((event) =>
    event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
  );
  assert.ok(primaries.length > 0 && primaries.at(-1) !== "paris", primaries.join(" "));
  // A returning replica first catches up, and then reconnects with the account that acknowledges commits.
  const reconnected = status.events.findLast(
    (event) => event.event === "member-moved" && event.member === "paris" && event.action === "follow",
  );
  const caughtUp = status.events.find(
    (event) => event.event === "replicas-changed" && event.keepingUp.includes("paris"),
  );
  const disconnected = status.events.findLast(
    (event) => event.event === "log" && event.place === "paris" && /account is locked/.test(event.message),
  );
  assert.match(reconnected?.event === "member-moved" ? reconnected.what : "", /^replicates from \w+$/);
  assert.ok(
    (caughtUp?.atMs ?? 0) > (disconnected?.atMs ?? 0),
    "redundancy was reported before the replica reconnected",
  );
});

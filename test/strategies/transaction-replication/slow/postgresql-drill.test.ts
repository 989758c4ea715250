// An end-to-end drill of a PostgreSQL plan: lab, agents, ledger, balancers, clients, read-back, checkers and evidence.
// It runs in a user namespace, as it would for an ordinary user.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

test("a standby's site fails: the primary keeps serving, nothing is lost, and redundancy is restored", async () => {
  const status = await runLoseSiteDrill("postgresql-synchronous", {
    site: "london",
    holdSeconds: 3,
    timeoutMs: 240_000,
  });
  assert.ok((status.timeToFullRedundancyMs ?? 0) > 3_000, "it was lost for that long");
  const behind = status.events.flatMap((event) => (event.event === "replicas-changed" ? [event.behind] : []));
  assert.ok(behind.some((names) => names.includes("london")));
  assert.deepEqual(behind.at(-1), []);
  const faultAtMs = status.marks.find(({ mark }) => mark === "fault")?.atMs ?? Number.NaN;
  const routes = status.events.filter(({ event, atMs }) => event === "route-changed" && atMs >= faultAtMs);
  assert.deepEqual(routes, [], "the primary's clients stay where they are");
});

test("the primary's site fails, as in the README: a standby takes over before the heal, and nothing is lost", async () => {
  const { breakdownMs, rtoMs } = await runLoseSiteDrill("postgresql-synchronous", {
    site: "paris",
    holdSeconds: 12,
    timeoutMs: 240_000,
  });
  assert.notEqual(breakdownMs.promote, null);
  assert.ok((rtoMs ?? 0) > 0);
});

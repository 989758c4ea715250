// A primary that has lost part of its binlog must not make a failover look free of loss.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";

const runScenario = (name: string) =>
  runRig("test/engines/mariadb/rigs/shortened-log-rig.ts", [name], 480_000, "mariadb");

test("a primary that was rolled back does not vouch for restarted replicas, and their rows survive", async () => {
  assert.deepEqual(await runScenario("synchronous"), [[50, 50, 50]]);
});

test("an accepted loss does not pass over replicas that are stalled for a moment", async () => {
  assert.deepEqual(await runScenario("stalled-standbys"), [[50, 50, 50]]);
});

test("an accepted loss gives up a replica that stays silent, although its agent runs", async () => {
  assert.deepEqual(await runScenario("silent-standby"), [[50, 50, 50]]);
});

test("replicas that a rolled-back primary has rejected are still promoted, without an operator", async () => {
  assert.deepEqual(await runScenario("rejected-standbys"), [[50, 50, 50]]);
});

test("a primary that resumes without a voter reports the loss as unknown, and that voter keeps what it has", async () => {
  const unknown = { predictedMs: null, transactions: null };
  assert.deepEqual(await runScenario("late-voter"), [
    { estimatesMs: [null, null], whileAway: unknown, afterRejoin: unknown, keepsOldData: true },
  ]);
});

test("an operator can accept the loss of commits that only an unpromotable voter has", async () => {
  assert.deepEqual(await runScenario("barred-voter"), [{ exitCodes: [4, 0] }]);
});

test("an asynchronous primary that was rolled back while no replica followed needs an operator", async () => {
  assert.deepEqual(await runScenario("asynchronous"), [{ exitCodes: [4, 0] }]);
});

test("an asynchronous primary that was rolled back unnoticed resumes, and the loss is reported as unknown", async () => {
  assert.deepEqual(await runScenario("asynchronous-unnoticed"), [
    { rows: 0, loss: { predictedMs: null, transactions: null } },
  ]);
});

test("an old primary that rejoins from a snapshot does not show that nothing was lost", async () => {
  assert.deepEqual(await runScenario("asynchronous-rejoin"), [{ rows: 0, transactions: null }]);
});

test("replicas that keep a failover waiting after STOP SLAVE say so, and START SLAVE makes them usable", async () => {
  assert.deepEqual(await runScenario("asynchronous-stopped"), [[0, 0]]);
});

test("after RESET MASTER, a failover needs an operator", async () => {
  assert.deepEqual(await runScenario("reset"), [{ exitCodes: [4, 0] }]);
});

test("after RESET MASTER, a commit returns only once a reseeded replica has it, and the cluster recovers", async () => {
  assert.deepEqual(await runScenario("reset-twice"), [[2, 2, 2]]);
});

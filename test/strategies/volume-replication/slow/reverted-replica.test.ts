// Rolls a volume's replica, or a PostgreSQL data directory, back to an earlier state of its files while both sites are down.
import assert from "node:assert/strict";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

async function runScenario(name: string): Promise<unknown[]> {
  orThrow(await provideSystemTools(["nbdfuse"], defaultCacheDirectory(), AbortSignal.timeout(120_000)));
  return await runRig("test/storage/volumes/reverted-site-rig.ts", [name], 300_000, undefined, false);
}

test("a secondary that was rolled back replaces a lost primary only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("secondary"), [
    { exitCodes: [4, 0], hasFailedOverAgain: false, areLostWritesSaved: true, disksAreEqual: true },
  ]);
});

test("a primary that was rolled back waits for its secondary, which has every write", { skip }, async () => {
  assert.deepEqual(await runScenario("primary"), [{ missing: 0, disksAreEqual: true }]);
});

test("a rollback that the store does not show is noticed by the secondary, which keeps its writes", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("unpublished"), [{ missing: 0, disksAreEqual: true }]);
});

test("if that primary has served alone since, it is promoted again only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("unpublished-degraded"), [{ exitCodes: [4, 0], disksAreEqual: true }]);
});

test("a primary that was rolled back in degraded mode is promoted only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("degraded"), [{ exitCodes: [4, 0] }]);
});

test("a primary that resumes after a restart reports the loss as unknown, because a short rollback does not show", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("restarted"), [
    { switchoverMs: 0, restart: { predictedMs: null, transactions: null } },
  ]);
});

test("a PostgreSQL primary that was rolled back waits for its standby, which has every write", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("postgresql-primary"), [{ missing: 0 }]);
});

test("a PostgreSQL standby that was rolled back is promoted only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("postgresql-standby"), [{ exitCodes: [4, 0] }]);
});

test("a PostgreSQL primary that was rolled back and is the last site is promoted when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("postgresql-last-site"), [{ exitCodes: [4, 0] }]);
});

test("a PostgreSQL primary that was rolled back while it ran alone is promoted only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("postgresql-alone"), [{ exitCodes: [4, 0] }]);
});

test("a standby that was rolled back with its member of the store rejoins by itself", { skip }, async () => {
  assert.deepEqual(await runScenario("postgresql-whole-site"), [{ isReplaced: true }]);
});

test("a standby that was rolled back while it led the store rejoins with the same member", {
  skip,
}, async () => {
  assert.deepEqual(await runScenario("postgresql-whole-leader"), [{ isReplaced: false }]);
});

for (const [name, scenario] of [
  ["a secondary", "unnoticed"],
  ["a PostgreSQL standby", "postgresql-unnoticed"],
] as const)
  test(`if ${name} was rolled back to just before the primary failed, the loss is unknown instead of none`, {
    skip,
  }, async () => {
    assert.deepEqual(await runScenario(scenario), [
      { ordinaryMs: 0, hasLostWrites: true, predictedMs: null },
    ]);
  });

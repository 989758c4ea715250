// Checks the estimate of each strategy against figures worked out from the example plans.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { test } from "node:test";
import type { Plan } from "../../src/core/plan/plan.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { strategyOf } from "../../src/strategies/table.ts";

const example = (name: string) => loadPlan(`examples/${name}.yaml`);
const estimate = (plan: Plan) => strategyOf(plan).loadEstimate();

/** Overrides settings in sections of the plan, and in every link. */
function changed(
  plan: Plan,
  changes: Partial<Record<"strategy" | "workload" | "backup" | "link", object>>,
): Plan {
  return {
    ...plan,
    strategy: { ...plan.strategy, ...changes.strategy },
    workload: { ...plan.workload, ...changes.workload },
    links: plan.links.map((link) => ({ ...link, ...changes.link })),
    ...(plan.backup === undefined ? {} : { backup: { ...plan.backup, ...changes.backup } }),
  };
}

for (const file of globSync("examples/*.yaml")) {
  const plan = await loadPlan(file);

  test(`${file}: the terms add up, and RTO <= write gap <= worst case, with DNS no faster than the virtual IP`, async () => {
    const { virtualIp, dns } = (await estimate(plan)).rto;
    for (const { expectedMs, writeGapMs, worstMs, terms } of [virtualIp, dns]) {
      assert.ok(expectedMs !== null && writeGapMs !== null && worstMs !== null);
      assert.equal(
        terms.reduce((sum, { ms }) => sum + ms, 0),
        expectedMs,
      );
      assert.ok(expectedMs >= 0 && expectedMs <= writeGapMs && writeGapMs <= worstMs);
    }
    assert.ok(Number(dns.expectedMs) >= Number(virtualIp.expectedMs));
  });

  test(`${file}: longer links raise the worst RTO`, async () => {
    const [near, far] = [await estimate(plan), await estimate(changed(plan, { link: { roundTripMs: 400 } }))];
    assert.ok(Number(far.rto.dns.worstMs) > Number(near.rto.dns.worstMs));
  });

  const { decision, site, rto } = await estimate(plan);
  if (decision === "automatic")
    test(`${file}: a drill records the same prediction`, async () => {
      const predict = await strategyOf(plan).loadPredictor();
      const clients = { path: "dns", timeoutMs: 1_000, regions: "surviving" } as const;
      assert.deepEqual(predict({ effect: "site-unreachable" }, true, site, clients), {
        recoveryTimeMs: rto.dns.expectedMs,
        terms: rto.dns.terms,
      });
    });
}

test("a failover that an operator starts has no detection time, and waits for the whole lease", async () => {
  const { decision, rto } = await estimate(await example("postgresql-two-sites"));
  assert.equal(decision, "human");
  assert.deepEqual(
    rto.dns.terms.slice(0, 2).map(({ name, ms }) => [name, ms]),
    [
      ["promote", 170],
      ["fence", 5_550 - 170],
    ],
  );
});

test("there is no RTO if the new primary has no synchronous standby and must not continue alone", async () => {
  const blocking = changed(await example("postgresql-witness"), { strategy: { whenReplicaLost: "block" } });
  const { rto, assumptions } = await estimate(blocking);
  assert.deepEqual(rto.dns, { expectedMs: null, worstMs: null, writeGapMs: null, terms: [] });
  assert.match(assumptions.join(), /whenReplicaLost/);
});

test("a commit waits for the slowest of the acknowledgements that it needs", async () => {
  const addedMs = async (name: string, strategy = {}) =>
    (await estimate(changed(await example(name), { strategy }))).commitLatency.addedMs;
  const candidates = ["london", "paris", "frankfurt"];
  assert.equal(await addedMs("postgresql-synchronous", { candidates }), 10);
  assert.equal(await addedMs("postgresql-synchronous", { candidates, acknowledgements: 2 }), 14);
  // The witness is only 10 ms away, but has no replica.
  assert.equal(await addedMs("volume-asynchronous", { acknowledgements: 1 }), 40);
  assert.equal(await addedMs("cassandra", { level: "QUORUM" }), 8.7); // (8 + 10 + 8) / 3
  assert.equal(await addedMs("etcd"), 17.6); // 10 + 2 × (10 + 10 + 14) / 9
  for (const name of ["postgresql-asynchronous", "volume-asynchronous", "backup-restore", "cassandra"])
    assert.equal(await addedMs(name), 0, name);
});

test("the RPO is zero, bounded by an interval or unbounded, depending on the replication", async () => {
  const rpo = async (name: string, changes = {}) => {
    const { expectedMs, worstMs } = (await estimate(changed(await example(name), changes))).rpo;
    return [expectedMs, worstMs];
  };
  for (const name of ["postgresql-synchronous", "volume", "etcd"]) assert.deepEqual(await rpo(name), [0, 0]);
  assert.deepEqual(await rpo("cassandra", { strategy: { level: "QUORUM" } }), [0, 0]);
  assert.deepEqual(await rpo("cassandra"), [4, null]);
  assert.deepEqual(await rpo("postgresql-asynchronous"), [5, null]);
  assert.deepEqual(await rpo("postgresql-asynchronous", { strategy: { whenBehind: "block" } }), [5, 5_000]);
  assert.deepEqual(await rpo("volume-asynchronous"), [1_040, 4_160]);
  assert.deepEqual(await rpo("backup-restore"), [7_500, 30_000]);
  const hourly = { backup: { schedule: { kind: "every", ms: 3_600_000 }, recoveryPointMs: 3_600_000 } };
  assert.deepEqual(await rpo("backup-restore-etcd", hourly), [1_800_000, 3_600_000]);

  const narrow = { bandwidthBitsPerSecond: 8_000 };
  for (const name of ["postgresql-asynchronous", "volume-asynchronous", "active-active", "backup-restore"]) {
    const at = (changeBytesPerSecond: number) =>
      rpo(name, { link: narrow, backup: narrow, workload: { changeBytesPerSecond } });
    assert.deepEqual(await at(1_000), await rpo(name), name);
    assert.deepEqual(await at(1_001), [null, null], name);
  }
});

test("a restore grows with the data and the log, at the slower of the measured rate and the bandwidth", async () => {
  const plan = await example("backup-restore");
  const empty = await estimate(plan);
  assert.match(empty.assumptions.join(), /dataSize.*changeRate/);
  const extraMs = async (workload: object, backup = {}) =>
    Number((await estimate(changed(plan, { workload, backup }))).rto.dns.expectedMs) -
    Number(empty.rto.dns.expectedMs);
  assert.equal(await extraMs({ dataBytes: 100e9 }), 300_000);
  assert.equal(await extraMs({ dataBytes: 100e9 }, { bandwidthBitsPerSecond: 10e9 }), 300_000);
  assert.equal(await extraMs({ dataBytes: 100e9 }, { bandwidthBitsPerSecond: 1e8 }), 8_000_000);
  assert.equal(await extraMs({ changeBytesPerSecond: 1e6 }), 172_800); // 43.2 GB in half a day
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientOutage } from "../../core/results/client-impact.ts";
import { doubtAboutShards, shardObjectives, shardResults } from "./shards.ts";

/** A period in seconds; null means until the end. */
type Down = readonly [from: number, to: number | null];

/** One request per second for 30 s. The fault lasts from 10 s to 20 s, and stops s2. */
function resultsOf(down: Readonly<Record<string, readonly Down[]>>, failedShard: string | null = "s2") {
  const seconds = Array.from({ length: 30 }, (_, second) => second);
  const outage = ([from, to]: Down): ClientOutage => ({
    fromAtMs: from * 1_000,
    toAtMs: to === null ? null : to * 1_000,
    lengthMs: ((to ?? 30) - from) * 1_000,
    failedRequests: 0,
    requests: 0,
    untilHealed: false,
    error: null,
  });
  const clients = ["shard-s1", "shard-s2", "transfer", "balances"].map((profile) => {
    const periods = down[profile] ?? [];
    return {
      profile,
      at: Float64Array.from(seconds, (second) => second * 1e9),
      ok: Uint8Array.from(seconds, (second) =>
        Number(!periods.some(([from, to]) => second >= from && second < (to ?? 30))),
      ),
      outages: periods.map(outage),
    };
  });
  const bank = { shards: ["s1", "s2"], accounts: [], failedShard };
  return shardResults({ bank, requests: clients, clients, fromNs: 10e9, toNs: 20e9 });
}

test("availability counts the fault's period, and an outage counts in full if it overlaps that period", () => {
  const found = resultsOf({
    "shard-s1": [
      [1, 4],
      [24, 27],
    ],
    "shard-s2": [[12, 23]],
    transfer: [[10, null]],
  });
  assert.deepEqual(found.byShard, [
    { name: "s1", requests: 10, succeeded: 10, outageMs: 0 },
    { name: "s2", requests: 10, succeeded: 2, outageMs: 11_000 },
  ]);
  assert.deepEqual(found.transactions, { requests: 10, succeeded: 0, outageMs: null });
});

test("the objective is missed if another shard fails too, and unproven if the stopped shard does not", () => {
  const met = (down: Parameters<typeof resultsOf>[0]) => shardObjectives(resultsOf(down), 1_000)[0]?.met;
  assert.equal(met({ "shard-s2": [[10, 20]] }), true);
  assert.equal(met({ "shard-s2": [[10, 20]], "shard-s1": [[12, 15]] }), false);
  assert.equal(met({ "shard-s2": [[10, 20]], "shard-s1": [[19, null]] }), false);
  assert.equal(met({}), null);
  assert.equal(shardObjectives(resultsOf({ "shard-s2": [[10, 20]] }), 1_000, 1_001)[0]?.met, null);
  assert.deepEqual(shardObjectives(resultsOf({}, null), 1_000), []);
});

test("the objective is unproven if another shard's requests waited beyond the deadline during the fault", () => {
  const metIfFrozen = (fromS: number, toS: number) => {
    const at = Float64Array.from({ length: 300 }, (_, index) => index * 1e8);
    const answeredNs = at.map((dueNs) => (dueNs >= fromS * 1e9 ? Math.max(dueNs, toS * 1e9) : dueNs));
    const client = {
      profile: "shard-s1",
      at,
      ok: Uint8Array.from(at, (dueNs, index) => Number((answeredNs[index] ?? 0) - dueNs <= 1e9)),
      isRead: () => false,
      isWrite: () => true,
      succeededAtNs: (index: number) => answeredNs[index],
    };
    const bank = { shards: ["s1", "s2"], accounts: [], failedShard: "s2" };
    const doubt = doubtAboutShards({ bank, fromNs: 10e9, toNs: 20e9 }, [client as never], 1_000);
    return shardObjectives(resultsOf({ "shard-s2": [[10, 20]] }), 1_000, 0, doubt)[0]?.met;
  };
  assert.equal(metIfFrozen(14, 14.8), true);
  assert.equal(metIfFrozen(14, 15.5), null);
  assert.equal(metIfFrozen(22, 25), true);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Operation } from "../../../core/history.ts";
import { done } from "../../../core/outcome.ts";
import type { ShardedBank } from "../../../engines/contracts/sharded-bank.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";
import { readBackBank } from "./read-back.ts";

/** Reads back a bank whose first snapshots lack the last entry. The read-back is interrupted after five attempts. */
async function readBack(staleReads: number) {
  const entries = ["t1"];
  const operations: Operation[] = [];
  const stop = new AbortController();
  let reads = 0;
  const bank: ShardedBank = {
    create: () => assert.fail(),
    commit: () => assert.fail(),
    record: async (_shard, id) => done(void entries.push(id)),
    async read() {
      reads += 1;
      if (reads === 5) stop.abort();
      return done({ balances: { a: reads }, entries: reads > staleReads ? entries : entries.slice(0, -1) });
    },
  };
  const history = { append: (operation: Operation) => void operations.push(operation) };
  const clock = virtualClock();
  const options = { bank, shards: ["s1", "s2"], history, nowNs: () => 0, withinMs: 60_000, clock };
  return { missing: await readBackBank(options, stop.signal), operations };
}

test("only a snapshot with every shard's marker is recorded, without the markers", async () => {
  const { missing, operations } = await readBack(2);
  assert.deepEqual(missing, []);
  assert.deepEqual(
    operations.map(({ input, output }) => [input, output]),
    [[{ entries: ["t1"] }, { a: 3 }]],
  );
});

test("if all snapshots are stale, the read-back is incomplete", async () => {
  const { missing, operations } = await readBack(Number.POSITIVE_INFINITY);
  assert.deepEqual(missing, ["bank: the snapshots are older than the last writes"]);
  assert.deepEqual(
    operations.map(({ outcome }) => outcome),
    ["unknown"],
  );
});

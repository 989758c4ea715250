import assert from "node:assert/strict";
import { test } from "node:test";
import { createMemoryStore } from "../../../../test/failover/store/memory-store.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import type { ConsensusStore } from "../../store/contract.ts";
import { startStoreClient, type StoreClientOptions } from "./client.ts";

const signal = new AbortController().signal;
const clientOf = (memberClients: ConsensusStore[], more: Partial<StoreClientOptions> = {}) =>
  startStoreClient({ memberClients, authors: ["a"], retryMs: 60, clock, ...more });
const writing = (key: string) => ({ compare: [], write: [{ key, value: "" }] });

test("a retry goes to no member of another store, whose revisions would make every later swap fail", async () => {
  const oldStore = createMemoryStore();
  const earlierAgent = clientOf([oldStore.open()]);
  for (const token of ["1", "2", "3"]) await earlierAgent.swap("a", token, writing("key"), signal);
  const afterRetry = async (more: Partial<StoreClientOptions>) => {
    const client = clientOf([createMemoryStore().open(), oldStore.open()], more);
    await client.attempt("a", "retry", writing("key"), 1, signal);
    return (await client.swap("a", "later", writing("key"), signal)).kind;
  };
  assert.equal(await afterRetry({}), "refused");
  assert.equal(await afterRetry({ mayUse: (memberIndex) => memberIndex === 0 }), "swapped");
});

test("swaps fail in a store that has the forbidden key", async () => {
  const client = clientOf([createMemoryStore().open()], { forbiddenKeys: ["newer"] });
  assert.equal((await client.swap("a", "1", writing("newer"), signal)).kind, "swapped");
  assert.equal((await client.swap("a", "2", writing("key"), signal)).kind, "refused");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { EpochRecord } from "../../../core/failover/epoch-records.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import {
  entriesToPrune,
  HISTORY_ENTRIES_MAX,
  openFailoverHistoryStore,
  startFailoverHistoryRecorder,
} from "./history.ts";
import { startStoreClient } from "./client.ts";
import { parseClusterView, serialiseStateWrites } from "./state-records.ts";
import { createMemoryStore } from "../../../../test/failover/store/memory-store.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";

const signal = new AbortController().signal;

test("each entry is written once and read back, and the oldest are pruned beyond the limit", async () => {
  const store = createMemoryStore().open();
  await using storeClient = startStoreClient({
    memberClients: [store],
    authors: ["a/past"],
    retryMs: 60,
    clock,
  });
  const past = openFailoverHistoryStore(storeClient, "a/past");
  const opened = (epoch: number, to = "a") => ({ epoch, at: "now", from: null, to, acceptedLoss: null });
  for (let epoch = 1; epoch <= HISTORY_ENTRIES_MAX + 3; epoch += 1)
    assert.ok(await past.recordOpened(opened(epoch), signal));
  assert.ok(await past.recordOpened(opened(HISTORY_ENTRIES_MAX + 3, "b"), signal), "it is written already");
  const back = { site: "c", epoch: 9, at: "now", divergent: null, previousEpoch: 8, what: "copied" };
  assert.ok(await past.recordRejoin(back, signal));
  const known = await past.read(signal);
  assert.deepEqual([known?.openedEpochs.length, known?.openedEpochs[0]?.epoch], [HISTORY_ENTRIES_MAX, 4]);
  assert.equal(known?.openedEpochs.at(-1)?.to, "a");
  assert.deepEqual(known?.rejoins, [back]);
});

test("entries are pruned a few at a time, oldest first", () => {
  const entries = Array.from({ length: 30 }, (_, revision) => ({ key: `k${revision}`, value: "", revision }));
  assert.deepEqual(
    entriesToPrune(entries, 28).map(({ key }) => key),
    ["k0", "k1"],
  );
  assert.equal(entriesToPrune(entries, 2).length, 8);
  assert.deepEqual(entriesToPrune(entries, 30), []);
});

test("an entry that arrives while another is being written is written too", async () => {
  const store = createMemoryStore().open();
  await using members = startStoreClient({ memberClients: [store], authors: ["a/past"], retryMs: 60, clock });
  const stop = new AbortController();
  let writes = 0;
  const recorder = startFailoverHistoryRecorder({
    site: "a",
    author: "a/past",
    reviewAuthor: "a/reviews",
    storeClient: {
      ...members,
      swap: async (...request) => {
        writes += 1;
        if (writes === 1) recorder.recordRejoin({ epoch: 3, divergent: 0, what: "second" });
        const swapOutcome = await members.swap(...request);
        if (writes === 2) stop.abort();
        return swapOutcome;
      },
    },
    decisions: { state: () => ({ view: null }) } as unknown as DecisionLoop,
    clock,
    log: {} as Log,
    signal: AbortSignal.any([stop.signal, AbortSignal.timeout(10_000)]),
  });
  recorder.recordRejoin({ epoch: 2, divergent: 0, what: "first" });
  await recorder.run();
  const past = await recorder.read(AbortSignal.timeout(10_000));
  assert.deepEqual(past?.rejoins.map(({ what }) => what).sort(), ["first", "second"]);
});

/** Returns the entry that site a records for an epoch record, when the last entry is that of epoch 2. */
async function recordedEntry(fields: { epoch: number } & Partial<EpochRecord>) {
  const store = createMemoryStore().open();
  await using members = startStoreClient({ memberClients: [store], authors: ["a/past"], retryMs: 60, clock });
  const earlier = { epoch: 2, at: "now", from: null, to: "a", acceptedLoss: null };
  await openFailoverHistoryStore(members, "a/past").recordOpened(earlier, signal);
  const epoch = {
    phase: "opened",
    coordinator: "a",
    primary: "a",
    after: null,
    acceptedLoss: null,
    ...fields,
  } as const;
  const entries = serialiseStateWrites({ epoch }).map(({ key, value }) => ({
    key,
    value: value ?? "",
    revision: 1,
  }));
  const view = parseClusterView({ storeId: "s", revision: 1, entries });
  const stop = new AbortController();
  const recorder = startFailoverHistoryRecorder({
    site: "a",
    author: "a/past",
    reviewAuthor: "a/reviews",
    storeClient: { ...members, swap: (...request) => members.swap(...request).finally(() => stop.abort()) },
    decisions: {
      state: () => ({ view, member: { promotedEpoch: fields.epoch } }),
    } as unknown as DecisionLoop,
    clock,
    log: {} as Log,
    signal: AbortSignal.any([stop.signal, AbortSignal.timeout(10_000)]),
  });
  await recorder.run();
  const past = await recorder.read(AbortSignal.timeout(10_000));
  return past?.openedEpochs.at(-1);
}

test("an opened epoch's entry has the unchecked voters of its own failover, and not those of earlier ones", async () => {
  const doubts = { unverifiableRestart: true, restartedVoters: ["d"] } as const;
  const entry = await recordedEntry({ epoch: 3, uncheckedVoters: { b: 1, c: 2 }, ...doubts });
  assert.deepEqual(entry?.uncheckedVoters, { c: 2 });
  assert.partialDeepStrictEqual(entry, doubts);
});

test("an entry names no previous primary if the epoch that served before it was never recorded", async () => {
  const records = [{ epoch: 3 }, { epoch: 4, fromEpoch: 2 }, { epoch: 4 }, { epoch: 5, fromEpoch: 3 }];
  const entries = await Promise.all(records.map(recordedEntry));
  assert.deepEqual(
    entries.map((entry) => entry?.from),
    ["a", "a", null, null],
  );
  assert.equal((await recordedEntry({ epoch: 1_020_001 }))?.from, "a", "a forced recovery skips epochs");
});

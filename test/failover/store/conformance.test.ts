// Conformance tests for the consensus store: etcd on three real members, the in-memory store that unit tests use, and
// the store of the simulation.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { externalCode, type Outcome } from "../../../src/core/outcome.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { startEtcdClient } from "../../../src/platform/protocols/etcd/client.ts";
import { KV } from "../../../src/platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { newId } from "../../../src/platform/runtime/random.ts";
import type {
  ConsensusStore,
  StoreSwap,
  SwapResult,
  WatchItem,
} from "../../../src/failover/store/contract.ts";
import { openEtcdStore } from "../../../src/failover/store/etcd/store.ts";
import { settleSwap } from "../../../src/failover/store/settle.ts";
import { startTestCluster, type TestMember } from "../../engines/cluster.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { startSimulatedStore } from "../simulation/fakes/standalone.ts";
import { createMemoryStore } from "./memory-store.ts";

interface Rig extends AsyncDisposable {
  /** Opens another handle to the same store. If it has several members, `member` selects which one to query. */
  open(member?: number): ConsensusStore;
  compact(revision: number): Promise<void>;
  readonly cluster: { readonly members: readonly Pick<TestMember, "freeze" | "thaw">[] } | null;
}

async function memoryRig(): Promise<Rig> {
  const store = createMemoryStore();
  return {
    open: () => store.open(),
    compact: async (revision) => store.compact(revision),
    cluster: null,
    [Symbol.asyncDispose]: async () => undefined,
  };
}

async function etcdRig(): Promise<Rig> {
  const engine = etcdEngine({
    ...etcdProvisioningOptions(),
    progress: (line) => process.stderr.write(`${line}\n`),
  });
  const installed = await engine.provision(null, within(280_000));
  if (installed.kind !== "done") throw new Error(JSON.stringify(installed));
  const addresses = [1, 2, 3].map((last) => `127.${NET}.40.${last}`);
  const cluster = await startTestCluster(engine, installed.value, addresses);
  const open = (member = 0) =>
    openEtcdStore(addresses[member] ?? "", ETCD_PORTS.client, { root: "outlast/test/" });
  await using first = open();
  await until("a leader", 10_000, async () => {
    const outcome = await first.read({ keys: ["x"] }, within(500));
    return outcome.kind === "done" ? true : null;
  });
  return {
    open,
    compact: async (revision) => {
      await using etcd = startEtcdClient(addresses[0] ?? "", ETCD_PORTS.client);
      const outcome = await etcd.call(
        KV.method.compact,
        { revision: BigInt(revision), physical: true },
        { signal: within(2_000) },
      );
      assert.equal(outcome.kind, "done");
    },
    cluster,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

const within = (ms: number) => AbortSignal.timeout(ms);

function value<T>(outcome: Outcome<T>): T {
  if (outcome.kind === "done") return outcome.value;
  throw new Error(`${outcome.kind}: ${outcome.failure.code} ${outcome.failure.what}`);
}

/** Builds the first swap of a new author. */
const fresh = (write: StoreSwap["write"], compare: StoreSwap["compare"] = []): StoreSwap => ({
  author: newId(),
  token: newId(),
  cellRevision: 0,
  compare,
  write,
});

async function put(store: ConsensusStore, key: string, text: string | null): Promise<number> {
  const result = value(await store.swap(fresh([{ key, value: text }]), within(2_000)));
  assert.equal(result.kind, "swapped");
  return result.revision;
}

async function collect(items: AsyncIterable<WatchItem>, enough: (all: WatchItem[]) => boolean) {
  const all: WatchItem[] = [];
  for await (const item of items) {
    all.push(item);
    if (enough(all)) break;
  }
  return all;
}
const changesIn = (all: readonly WatchItem[]) =>
  all.flatMap((item) => (item.kind === "changes" ? item.changes.map(({ key, value: v }) => [key, v]) : []));

for (const [name, start] of [
  ["in-memory", memoryRig],
  ["etcd", etcdRig],
  ["simulated", startSimulatedStore],
] as const) {
  describe(`conformance of the ${name} store`, () => {
    let rig: Rig;
    let store: ConsensusStore;
    let other: ConsensusStore;
    before(async () => {
      rig = await start();
      store = rig.open(0);
      other = rig.open(1);
    });
    after(async () => {
      await store[Symbol.asyncDispose]();
      await other[Symbol.asyncDispose]();
      await rig[Symbol.asyncDispose]();
    });
    const read = async (from: ConsensusStore, ...keys: string[]) =>
      value(await from.read({ keys }, within(2_000)));

    test("one client reads another's writes, at one revision and with the same store ID", async () => {
      const revision = await put(store, "a/1", "one");
      await put(store, "a/2", "two");
      const view = await read(other, "a/1", "a/2", "a/3");
      assert.deepEqual(
        view.entries.map(({ key, value: v }) => [key, v]),
        [
          ["a/1", "one"],
          ["a/2", "two"],
        ],
      );
      assert.equal(view.entries[0]?.revision, revision);
      assert.ok(view.revision > revision);
      assert.equal(view.storeId, (await read(store, "a/1")).storeId);
      assert.notEqual(view.storeId, "");
      const all = value(await other.read({ prefixes: ["a/"] }, within(2_000)));
      assert.equal(all.entries.length, 2);
    });

    test("a swap compares every key and writes all or nothing", async () => {
      const left = await put(store, "pair/left", "0");
      const right = await put(store, "pair/right", "0");
      const both = [
        { key: "pair/left", value: "1" },
        { key: "pair/right", value: "1" },
      ];
      const stale = value(
        await store.swap(
          fresh(both, [
            { key: "pair/left", revision: left },
            { key: "pair/right", revision: right - 1 },
          ]),
          within(2_000),
        ),
      );
      assert.equal(stale.kind, "refused");
      if (stale.kind === "refused")
        assert.deepEqual(
          stale.currentEntries.map(({ key, value: v, revision }) => [key, v, revision]),
          [
            ["pair/left", "0", left],
            ["pair/right", "0", right],
          ],
        );
      const absent = value(await store.swap(fresh(both, [{ key: "pair/left", revision: 0 }]), within(2_000)));
      assert.equal(absent.kind, "refused");
      const good = value(
        await store.swap(
          fresh(both, [
            { key: "pair/left", revision: left },
            { key: "pair/right", revision: right },
            { key: "pair/none", revision: 0 },
          ]),
          within(2_000),
        ),
      );
      assert.equal(good.kind, "swapped");
      const view = await read(other, "pair/left", "pair/right");
      assert.deepEqual(
        view.entries.map(({ value: v, revision }) => [v, revision]),
        [
          ["1", good.revision],
          ["1", good.revision],
        ],
      );
    });

    test("exactly one of many swaps on one revision succeeds, and each loser sees the winner", async () => {
      const revision = await put(store, "race", "nobody");
      const racers = Array.from({ length: 12 }, (_, at) => `racer ${at}`);
      const results = await Promise.all(
        racers.map(async (racer, at) => {
          const from = at % 2 === 0 ? store : other;
          const swap = fresh([{ key: "race", value: racer }], [{ key: "race", revision }]);
          return [racer, value(await from.swap(swap, within(5_000)))] as const;
        }),
      );
      const winners = results.filter(([, result]) => result.kind === "swapped");
      assert.equal(winners.length, 1);
      for (const [, result] of results)
        if (result.kind === "refused") assert.equal(result.currentEntries[0]?.value, winners[0]?.[0]);
    });

    test("an author's second swap on the same cell is refused and shows the token of the first", async () => {
      const author = newId();
      const first: StoreSwap = { ...fresh([{ key: "cell", value: "first" }]), author };
      const done = value(await store.swap(first, within(2_000)));
      const late = value(
        await other.swap({ ...fresh([{ key: "cell", value: "late" }]), author }, within(2_000)),
      );
      assert.equal(late.kind, "refused");
      if (late.kind === "refused")
        assert.deepEqual(late.cell, { token: first.token, revision: done.revision });
      assert.equal((await read(other, "cell")).entries[0]?.value, "first");
    });

    test("the author of an uncertain swap learns of its success", async () => {
      const swap = fresh([{ key: "uncertain", value: "mine" }]);
      const carriedOut = value(await store.swap(swap, within(2_000))); // as if the response were lost
      const settled = value(await settleSwap(other, swap, newId(), within(2_000)));
      assert.deepEqual(settled, {
        kind: "swapped",
        revision: carriedOut.revision,
        cell: { token: swap.token, revision: carriedOut.revision },
      });
    });

    test("the author learns of its success even if the store accepts no more swaps; otherwise the outcome stays unknown", async () => {
      const swap = fresh([{ key: "full", value: "mine" }]);
      const refusal = {
        code: externalCode("FULL"),
        definite: false,
        what: "space exceeded",
        where: "store",
        next: "",
      };
      const full: ConsensusStore = { ...store, swap: async () => ({ kind: "unknown", failure: refusal }) };
      assert.equal((await settleSwap(full, swap, newId(), within(2_000))).kind, "unknown");
      const { revision } = value(await store.swap(swap, within(2_000)));
      assert.deepEqual(value(await settleSwap(full, swap, newId(), within(2_000))), {
        kind: "swapped",
        revision,
        cell: { token: swap.token, revision },
      });
    });

    test("a swap that was settled as not applied cannot be applied later", async () => {
      const swap = fresh([{ key: "too-late", value: "late" }]);
      const settled = value(await settleSwap(store, swap, newId(), within(2_000)));
      assert.equal(settled.kind, "never");
      const arrives: SwapResult = value(await other.swap(swap, within(2_000)));
      assert.equal(arrives.kind, "refused");
      assert.deepEqual((await read(store, "too-late")).entries, []);
      // The author then continues from the cell that `settleSwap` returned.
      const next = { ...fresh([{ key: "too-late", value: "next" }]), author: swap.author };
      const cellRevision = settled.cell?.revision ?? 0;
      assert.equal(value(await other.swap({ ...next, cellRevision }, within(2_000))).kind, "swapped");
    });

    test("a watch delivers every change after a revision once and in order, including deletions", async () => {
      const from = await put(store, "seen/0", "before");
      await put(other, "seen/a", "1");
      await put(store, "unseen", "x");
      const items = store.watch("seen/", from, within(5_000));
      const collected = collect(items, (all) => changesIn(all).length >= 4);
      await put(other, "seen/b", "2");
      await put(other, "seen/a", null);
      const pair = [
        { key: "seen/c", value: "3" },
        { key: "seen/d", value: "4" },
      ];
      value(await store.swap(fresh(pair), within(2_000)));
      const all = await collected;
      assert.deepEqual(changesIn(all).slice(0, 3), [
        ["seen/a", "1"],
        ["seen/b", "2"],
        ["seen/a", null],
      ]);
      const last = all.findLast((item) => item.kind === "changes");
      assert.equal(last?.kind === "changes" ? last.changes.length : 0, 2, "one revision is one item");
      assert.equal(
        last?.kind === "changes" ? last.storeId : "",
        value(await store.read({ keys: ["seen/c"] }, within(2_000))).storeId,
      );
    });

    test("an idle watch reports its progress", async () => {
      const revision = await put(store, "quiet", "1");
      const all = await collect(store.watch("nothing/", revision, within(5_000)), (items) =>
        items.some((item) => item.kind === "progress" && item.revision >= revision),
      );
      assert.deepEqual(
        all.map(({ kind }) => kind),
        ["progress"],
      );
    });

    test("a watch from a compacted revision ends with that reason", async () => {
      const old = await put(store, "compacted", "1");
      await put(store, "compacted", "2");
      const newest = await put(store, "compacted", "3");
      await rig.compact(newest);
      const all = await collect(other.watch("compacted", old - 1, within(5_000)), () => false);
      assert.equal(all.length, 1, JSON.stringify(all));
      assert.equal(all[0]?.kind === "ended" && all[0].reason, "compacted");
    });

    test("a watch ends as stopped when it is aborted or the store is closed", async () => {
      const revision = await put(store, "stopping", "1");
      const stop = new AbortController();
      const stopped = collect(store.watch("stopping", revision, stop.signal), () => false);
      stop.abort();
      assert.deepEqual((await stopped).at(-1), {
        kind: "ended",
        reason: "stopped",
        what: "the watch was stopped",
      });
      const closing = rig.open(0);
      const closed = collect(closing.watch("stopping", revision, within(5_000)), () => false);
      await closing[Symbol.asyncDispose]();
      const last = (await closed).at(-1);
      assert.equal(last?.kind === "ended" && last.reason, "stopped");
    });

    test("a swap that was aborted before it began writes nothing", async () => {
      const outcome = await store.swap(fresh([{ key: "gone", value: "1" }]), AbortSignal.abort());
      assert.equal(outcome.kind, "failed");
      assert.deepEqual((await read(store, "gone")).entries, []);
    });

    // The in-memory store has no quorum to lose.
    if (name !== "in-memory")
      test("without a quorum reads and swaps fail, and a watch ends instead of hanging", async () => {
        const { cluster } = rig;
        const [, second, third] = cluster?.members ?? [];
        assert.ok(second !== undefined && third !== undefined);
        const revision = await put(store, "majority", "1");
        const watched = collect(store.watch("majority", revision, within(20_000)), () => false);
        await second.freeze();
        await third.freeze();
        // SIGSTOP takes effect thread by thread, so the process may answer once more.
        const stands = within(2_000);
        let during = await store.read({ keys: ["majority"] }, within(300));
        while (during.kind === "done" && !stands.aborted)
          during = await store.read({ keys: ["majority"] }, within(300));
        assert.equal(during.kind, "failed");
        const swap = fresh([{ key: "majority", value: "2" }]);
        const uncertain = await store.swap(swap, within(300));
        assert.notEqual(uncertain.kind, "done");
        const last = (await watched).at(-1);
        assert.equal(last?.kind === "ended" && last.reason, "unreachable", JSON.stringify(last));
        second.thaw();
        third.thaw();
        const settled = await until("a settled swap", 10_000, async () => {
          const outcome = await settleSwap(store, swap, newId(), within(500));
          return outcome.kind === "done" ? outcome.value : null;
        });
        // An election may follow the first acknowledged swap, so check the stored value rather than the first response.
        const found = await until("a read of it", 10_000, async () => {
          const outcome = await store.read({ keys: ["majority"] }, within(500));
          return outcome.kind === "done" ? outcome.value.entries[0]?.value : null;
        });
        assert.equal(found, settled.kind === "swapped" ? "2" : "1");
      });
  });
}

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import { newProblemBoard } from "../readiness/problem-board.ts";
import { trackDurableLog } from "./durable-log.ts";
import { type LogIntegrityOptions, trackLogIntegrity } from "./log-integrity.ts";

/** A standby of paris, which serves epoch 2 and is at position 100. */
function standby(
  context: TestContext,
  intactLog: AgentMetadata["intactLog"] = null,
  track = trackLogIntegrity,
) {
  const world = {
    process: "first",
    primaryAt: 100,
    openedEpoch: 2,
    nowMs: 0,
    awaitsResync: false,
  };
  let known = { following: { epoch: 2, source: "paris" }, intactLog } as AgentMetadata;
  let next = Promise.withResolvers<void>();
  const stopController = new AbortController();
  const problems = newProblemBoard({ info() {}, warning() {} });
  const integrity = track({
    spec: { name: "rome", members: [{ name: "paris", address: "10.0.0.1" }] },
    member: { process: () => world.process },
    metadataFile: {
      current: () => known,
      async update(change) {
        known = { ...known, ...change(known) };
      },
    },
    isSynchronous: true,
    state: () =>
      ({ view: { opened: { value: { epoch: world.openedEpoch, primary: "paris" } } } }) as ReturnType<
        LogIntegrityOptions["state"]
      >,
    problems,
    clock: { ...systemClock, nowMs: () => world.nowMs },
    signal: stopController.signal,
  });
  const running = integrity.run({
    observeSource: async () =>
      ({
        inRecovery: false,
        epochs: [{ epoch: 2 }],
        flushed: world.primaryAt,
      }) as unknown as ReplicationView,
    nextObservation: () => next.promise,
  });
  context.after(() => {
    stopController.abort();
    next.resolve();
    return running;
  });
  async function observe(flushed: number): Promise<boolean> {
    const replication = { inRecovery: true, flushed, source: "10.0.0.1", awaitsResync: world.awaitsResync };
    const doubts = integrity.doubts({ kind: "known", value: { replication } } as never, world.process);
    const waiting = next;
    next = Promise.withResolvers();
    waiting.resolve();
    await settle();
    return doubts.logDoubt === (track === trackDurableLog ? "unverified" : "incomplete");
  }
  /** Observes twice, because a doubt is resolved between two observations. */
  const isIncompleteAt = async (flushed: number) => (await observe(flushed)) && (await observe(flushed));
  return { world, integrity, problems, observe, isIncompleteAt };
}

test("a restarted standby is incomplete until it reaches the position that the primary had after the restart", async (context) => {
  const { world, isIncompleteAt } = standby(context, { kind: "received", process: "first" });
  assert.equal(await isIncompleteAt(90), false);
  world.process = "second";
  assert.equal(await isIncompleteAt(99), true);
  world.primaryAt = 500;
  assert.equal(await isIncompleteAt(100), false);
});

test("a primary whose epoch has not opened resolves no doubt", async (context) => {
  const { world, isIncompleteAt } = standby(context);
  world.openedEpoch = 1;
  assert.equal(await isIncompleteAt(100), true);
});

test("a position that goes back without a restart makes the log incomplete, also in a seal", async (context) => {
  const streaming = standby(context, { kind: "received", process: "first" });
  assert.equal(await streaming.observe(100), false);
  assert.equal(await streaming.isIncompleteAt(40), true);
  assert.equal(await streaming.isIncompleteAt(100), false);

  const sealing = standby(context, { kind: "received", process: "first" });
  await sealing.observe(100);
  await sealing.integrity.recordSeal("first", 40);
  sealing.world.process = "second";
  assert.equal(await sealing.isIncompleteAt(40), true);
});

test("a sealed log survives restarts until the standby follows a source again", async (context) => {
  const { world, integrity, isIncompleteAt } = standby(context, { kind: "received", process: "first" });
  await integrity.recordSeal("first", 50);
  world.process = "second";
  assert.equal(await isIncompleteAt(50), false);
  await integrity.beforeFollowing();
  assert.equal(await isIncompleteAt(50), false);
  world.process = "third";
  assert.equal(await isIncompleteAt(50), true);
});

test("a seal does not resolve a doubt, and a lasting doubt is reported", async (context) => {
  const { world, integrity, problems, isIncompleteAt } = standby(context);
  await integrity.recordSeal("first", 50);
  assert.equal(await isIncompleteAt(50), true);
  assert.deepEqual(problems.all(), []);
  world.nowMs = 3_000;
  await isIncompleteAt(50);
  assert.deepEqual(
    problems.all().map(({ code }) => code),
    ["RELAY_LOG_DISCARDED"],
  );
});

test("a durable log is unverified after each start, until it has what the primary had", async (context) => {
  const { world, isIncompleteAt } = standby(context, null, trackDurableLog);
  assert.deepEqual([await isIncompleteAt(90), await isIncompleteAt(100)], [true, false]);
  world.primaryAt = 200;
  assert.equal(await isIncompleteAt(150), false, "lag is no doubt");
  world.process = "second";
  assert.deepEqual([await isIncompleteAt(150), await isIncompleteAt(200)], [true, false]);
});

test("a member that is still starting is unverified", (context) => {
  for (const track of [trackLogIntegrity, trackDurableLog]) {
    const doubts = standby(context, null, track).integrity.doubts({ kind: "unknown" } as never, "first");
    assert.deepEqual(doubts, { logDoubt: "unverified" });
  }
});

test("a volume is unverified until it has completed a resync", async (context) => {
  const { world, isIncompleteAt } = standby(context, null, trackDurableLog);
  world.awaitsResync = true;
  assert.equal(await isIncompleteAt(100), true);
  world.awaitsResync = false;
  assert.equal(await isIncompleteAt(100), false);
});

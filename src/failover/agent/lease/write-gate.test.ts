import assert from "node:assert/strict";
import { test } from "node:test";
import { done } from "../../../core/outcome.ts";
import type { WhenBehind } from "../../../core/plan/plan.ts";
import type {
  SyncStandbyConfig,
  MemberObservation,
  ReplicationAction,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { startWriteGate } from "./write-gate.ts";

const candidates = ["a", "b", "c"];

/** The fake engine applies every action, and the test sets the standbys' lag. */
function setUpGate(whenBehind: WhenBehind, isStoredAsSynchronous = false) {
  const stop = new AbortController();
  const world = {
    behindMs: 0 as number | null,
    waits: { count: 0, members: [] } as SyncStandbyConfig | null,
    acts: 0,
  };
  const writers = startWriteGate({
    site: "a",
    plan: { candidates, whenBehind },
    isDegraded: () => false,
    isStoredAsSynchronous: () => isStoredAsSynchronous,
    rpoObjectiveMs: 4_000,
    leaseMs: 1_000,
    logPublisher: { lagMs: () => world.behindMs },
    member: {
      perform: async (action: ReplicationAction) => {
        if (action.kind !== "acknowledge") throw new RangeError(action.kind);
        world.waits = action.acknowledgement;
        world.acts += 1;
        return done({ what: "", timeline: 1, position: 0 });
      },
    },
    observed: () => ({
      kind: "known",
      atMs: 0,
      value: {
        replication: { inRecovery: false, acknowledgement: world.waits } as ReplicationView,
      } as MemberObservation,
    }),
    clock: { ...systemClock, sleep: async () => stop.abort() },
    log: { info: () => undefined, warning: () => undefined } as unknown as Log,
    signal: stop.signal,
  });
  return { world, writers };
}

/** Runs one poll of a newly started agent. */
async function pollOnce(whenBehind: WhenBehind, behindMs: number | null, waits: SyncStandbyConfig | null) {
  const { world, writers } = setUpGate(whenBehind);
  Object.assign(world, { behindMs, waits });
  await writers.run();
  return world;
}
const nobody = { count: 0, members: [] };
const others = { count: 1, members: ["b", "c"] };

test("throttle: commits wait for a standby from half of the RPO objective until it has caught up", async () => {
  assert.deepEqual((await pollOnce("throttle", 2_000, nobody)).waits, nobody);
  assert.deepEqual((await pollOnce("throttle", 2_001, nobody)).waits, others);
  // A restarted agent resumes from the engine's current state.
  assert.deepEqual((await pollOnce("throttle", 401, others)).waits, others);
  assert.deepEqual((await pollOnce("throttle", 400, others)).waits, nobody);
});

test("a setting that is already correct, user-defined or on a standby is left alone", async () => {
  assert.equal((await pollOnce("throttle", 3_000, others)).acts, 0);
  assert.equal((await pollOnce("throttle", 3_000, null)).acts, 0);
  assert.equal((await pollOnce("throttle", null, others)).acts, 0);
  assert.equal((await pollOnce("block", 9_000, nobody)).acts, 0);
});

test("the standbys of an epoch that began synchronously are not taken for throttling", async () => {
  const { world, writers } = setUpGate("throttle", true);
  world.waits = others;
  await writers.run();
  assert.deepEqual(world.waits, others);
});

test("block: writers are stopped one lease before the RPO objective, checked at each renewal", () => {
  const { world, writers } = setUpGate("block");
  assert.equal(writers.evaluate(), "free");
  world.behindMs = 3_001;
  assert.equal(writers.evaluate(), "stopped");
  assert.match(
    writers.throttleReason() ?? "",
    /^writes are blocked: the lowest replication lag is 3001 ms, .* objective is 4000 ms$/,
  );
  world.behindMs = 1_501;
  assert.equal(writers.evaluate(), "stopped");
  world.behindMs = 1_500;
  assert.equal(writers.evaluate(), "free");
  assert.equal(writers.throttleReason(), null);
  world.behindMs = null; // another site is the primary
  assert.equal(writers.evaluate(), "free");
});

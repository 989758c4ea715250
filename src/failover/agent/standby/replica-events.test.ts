import assert from "node:assert/strict";
import { test } from "node:test";
import type { EpochRecord, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import {
  areCommitsUnprotected,
  expectedVoters,
  upToDateStandbys,
  replicaChangeLogger,
} from "./replica-events.ts";
import { testClusterView, testReplication } from "../../state-machine/test-records.ts";

const view = (change: Partial<ReplicationView> = {}) =>
  testReplication(100, { epochs: [{ epoch: 3, timeline: 3, begins: 0, serves: 4 }], timeline: 4, ...change });
const standby = (name: string, flushed: number, state: "streaming" | "catchup" = "streaming") => ({
  name,
  state,
  synchronous: true,
  flushed,
  replayed: flushed,
});

test("a standby keeps up if it has flushed the primary's position from the previous sample", () => {
  const now = view({ flushed: 300, standbys: [standby("frankfurt", 200), standby("london", 199)] });
  assert.deepEqual(upToDateStandbys(view({ flushed: 200 }), now), ["frankfurt"]);
  assert.deepEqual(upToDateStandbys(view(), view({ standbys: [standby("london", 100, "catchup")] })), []);
});

test("with snapshot replication, a standby keeps up if it lacks only the snapshots in transit", () => {
  const standbys = [standby("frankfurt", 8), standby("london", 7)];
  assert.deepEqual(
    upToDateStandbys(view({ flushed: 10, steps: 2 }), view({ flushed: 10, steps: 2, standbys })),
    ["frankfurt"],
  );
});

test("a standby that is due to be a voter keeps up only once it acknowledges commits", () => {
  const joining = (name: string) => ({ ...standby(name, 100), synchronous: false });
  const now = view({ standbys: [standby("frankfurt", 100), joining("london"), joining("orly")] });
  assert.deepEqual(upToDateStandbys(view(), now, ["frankfurt", "london"]), ["frankfurt", "orly"]);
});

test("no standby is expected to vote if it is unpromotable, impaired, in the primary's region or asynchronous", () => {
  const regions = { paris: "west", orly: "west", frankfurt: "central", hanau: "central", london: "north" };
  const plan = { acknowledgements: 1, candidates: Object.keys(regions), regions };
  const seals = { hanau: { value: { unpromotable: true } }, london: { value: { impaired: true } } } as never;
  assert.deepEqual(expectedVoters(plan, "paris", { seals }), ["frankfurt"]);
  assert.deepEqual(expectedVoters({ ...plan, acknowledgements: 0 }, "paris", { seals }), []);
});

test("changes in which standbys keep up are logged for one timeline, after a minimum interval", () => {
  const events: unknown[] = [];
  let isUnprotected = true;
  const log = { emit: (event: unknown) => void events.push(event) };
  const logChanges = replicaChangeLogger("paris", ["frankfurt", "london"], log, () => ({
    isUnprotected,
    voters: [],
  }));
  const observe = (atMs: number, flushed: number, standbys: ReplicationView["standbys"], timeline = 4) => {
    const replication = view({ flushed, standbys, timeline });
    const value = {
      role: "leader",
      term: 3,
      position: 0,
      leader: "paris",
      quorum: true,
      alarms: [],
    } as const;
    logChanges({ kind: "known", value: { ...value, replication }, atMs });
  };
  const both = (flushed: number) => [standby("frankfurt", flushed), standby("london", flushed)];
  observe(0, 100, both(100));
  observe(20, 150, both(100)); // less than MOMENT_MS later
  observe(250, 200, both(100));
  isUnprotected = false;
  observe(500, 300, both(200));
  observe(750, 400, [standby("frankfurt", 300), standby("london", 200)]);
  observe(1_000, 500, both(400), 5);
  logChanges({ kind: "unknown", reason: "not running", sinceMs: 0 });
  assert.deepEqual(
    events
      .map((event) => event as { behind: string[]; isUnprotected?: true })
      .map(({ behind, isUnprotected }) => [behind, isUnprotected]),
    [
      [[], true],
      [[], undefined],
      [["london"], undefined],
    ],
  );
});

/** The store in epoch 2, whose primary is paris. */
const storeWith = (set: Partial<SynchronousSet>) =>
  testClusterView(1, {
    epoch: { revision: 1, value: { epoch: 2 } as EpochRecord },
    opened: {
      revision: 1,
      value: { epoch: 2, primary: "paris", standbys: ["frankfurt", "hanau"], acknowledgements: 1, ...set },
    },
  });
const ANY_STANDBY = { acknowledgements: 1 };
const OTHER_REGIONS = {
  acknowledgements: 1,
  regions: { paris: "west", orly: "west", frankfurt: "central", hanau: "central" },
};

for (const [situation, plan, store, isUnprotected] of [
  ["the planned synchronous set", ANY_STANDBY, storeWith({}), false],
  ["voters only in other regions", OTHER_REGIONS, storeWith({}), false],
  ["an asynchronous plan", { acknowledgements: 0 }, null, false],
  ["no voter", ANY_STANDBY, storeWith({ standbys: [], acknowledgements: 0 }), true],
  ["a voter in the primary's region", OTHER_REGIONS, storeWith({ standbys: ["orly", "hanau"] }), true],
  ["fewer acknowledgements than planned", { acknowledgements: 2 }, storeWith({}), true],
  ["bypassed standbys", ANY_STANDBY, storeWith({ bypassed: true }), true],
  ["the set of an earlier epoch", ANY_STANDBY, storeWith({ epoch: 1 }), true],
  ["no view of the store", ANY_STANDBY, null, true],
] as const)
  test(`with ${situation}, commits are ${isUnprotected ? "" : "not "}reported as unprotected`, () => {
    assert.equal(areCommitsUnprotected(plan, store), isUnprotected);
  });

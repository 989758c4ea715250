import assert from "node:assert/strict";
import { test } from "node:test";
import {
  secondaryObservation,
  primaryObservation,
  blockedFlushObservation,
  type ObservedReplica,
  volumeReplicationView,
} from "./replication-view.ts";

const rome = { name: "rome", address: "10.0.1.1" };
const NOBODY = { count: 0, members: [] };
const WITH_ROME = { count: 1, members: ["rome"] };

const leads = (
  link: "away" | "comparing" | "whole",
  position: number,
  acknowledgement = WITH_ROME,
): ObservedReplica => ({
  replica: {
    role: "leads",
    content: "whole",
    link,
    life: {
      volume: "v",
      epochs: [
        { epoch: 1, begins: 0 },
        { epoch: 4, begins: 2 },
      ],
      position,
    },
  },
  engine: "serves",
  acknowledgement,
});

test("a replica has the primary's position only if it has every flush", () => {
  const [standby] = volumeReplicationView(leads("whole", 3), rome).standbys;
  assert.deepEqual([standby?.state, standby?.flushed, standby?.synchronous], ["streaming", 3, true]);
  const [behind] = volumeReplicationView(leads("comparing", 3), rome).standbys;
  assert.deepEqual([behind?.state, behind?.flushed], ["catchup", 0]);
  assert.deepEqual(volumeReplicationView(leads("away", 3), rome).standbys, []);
});

test("with asynchronous replication, each replica is at its newest snapshot and may lag by those in transit", () => {
  const { replica: status, ...rest } = leads("whole", 9, NOBODY);
  const copies = [
    { site: "rome", position: 8, isWhole: true },
    { site: "oslo", position: 0, isWhole: false },
  ];
  const seen = { ...rest, replica: { ...status, copies, trouble: "the disk is full" } };
  const { standbys, steps } = volumeReplicationView(seen, rome);
  assert.equal(steps, 2);
  assert.deepEqual(
    standbys.map(({ name, state, flushed }) => [name, state, flushed]),
    [
      ["rome", "streaming", 8],
      ["oslo", "catchup", 0],
    ],
  );
  const engine = { role: "leader", term: 4, position: 1, leader: null, quorum: true, alarms: [] } as const;
  assert.match(
    primaryObservation(engine, seen, rome).missing?.join() ?? "",
    /new snapshots .*: the disk is full/,
  );
});

test("each epoch is a branch that ends where the next one begins", () => {
  const { timeline, ancestors, epochs } = volumeReplicationView(leads("whole", 3), rome);
  assert.equal(timeline, 4);
  assert.deepEqual(ancestors, [{ timeline: 1, until: 2 }]);
  assert.deepEqual(
    epochs.map(({ epoch, begins }) => [epoch, begins]),
    [
      [1, 0],
      [4, 2],
    ],
  );
});

test("a replica is a standby until its engine serves, and one in a resync decides nothing", () => {
  const starting = secondaryObservation({ ...leads("away", 3, NOBODY), engine: "starting" }, rome);
  assert.deepEqual([starting.role, starting.replication?.inRecovery], ["follower", true]);
  for (const content of ["between", "empty"] as const) {
    const side = leads("comparing", 0, NOBODY);
    const seen = secondaryObservation(
      { ...side, engine: "none", replica: { ...side.replica, role: "follows", content } },
      rome,
    );
    assert.equal(seen.replication?.replaying, true, content);
    assert.match(seen.missing?.join() ?? "", /part of the volume: it is resynchronising from rome/);
    assert.equal(seen.replication?.source, rome.address, content);
  }
});

test("a primary can commit while its peer is in sync, or if no acknowledgement is required", () => {
  const engine = {
    role: "leader",
    term: 4,
    position: 900,
    leader: "paris",
    quorum: true,
    alarms: [],
  } as const;
  assert.equal(primaryObservation(engine, leads("whole", 3), rome).quorum, true);
  assert.equal(primaryObservation(engine, leads("away", 3), rome).quorum, false);
  assert.equal(primaryObservation(engine, leads("away", 4, NOBODY), rome).quorum, true);
  assert.equal(primaryObservation(engine, leads("whole", 3), rome).position, 3);
  const silent = primaryObservation(blockedFlushObservation("paris"), leads("away", 3), rome);
  assert.deepEqual([silent.role, silent.quorum, silent.replication?.inRecovery], ["leader", false, false]);
});

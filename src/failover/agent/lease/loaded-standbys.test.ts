import assert from "node:assert/strict";
import { test } from "node:test";
import { testReplication } from "../../state-machine/test-records.ts";
import { trackLoadedStandbys } from "./loaded-standbys.ts";

const observation = (flushed: number, synchronous = true) =>
  testReplication(flushed, {
    acknowledgement: { count: 1, members: ["london"] },
    standbys: [{ name: "london", state: "streaming", flushed, replayed: flushed, synchronous }],
  });

test("a setting applies from the first observation in which all WAL senders use it", () => {
  const loaded = trackLoadedStandbys();
  const positions = [observation(10, false), observation(20), observation(30), observation(40, false)].map(
    (each) => {
      assert.equal(loaded.observe(each, false), "plan");
      return loaded.position();
    },
  );
  assert.deepEqual(positions, [null, 20, 20, null]);
});

test("if the backends must know a setting, it applies only from an observation after a checkpoint", () => {
  const loaded = trackLoadedStandbys();
  assert.deepEqual(
    [10, 20, 30].map((at) => loaded.observe(observation(at), true)),
    ["wait", "checkpoint", "checkpoint"],
  );
  loaded.recordCheckpoint();
  assert.equal(loaded.position(), null);
  assert.deepEqual([loaded.observe(observation(40), true), loaded.position()], ["plan", 40]);
});

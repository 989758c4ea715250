import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { testReplication } from "../../state-machine/test-records.ts";
import {
  chooseAttachMethod,
  divergenceOf,
  stepAfterRefusedStream,
  stepBeforeAttaching,
} from "./attach-decision.ts";

const view = (change: Partial<ReplicationView>) =>
  testReplication(500, {
    timeline: 2,
    ancestors: [{ timeline: 1, until: 100 }],
    epochs: [{ epoch: 1, timeline: 2, begins: 100, serves: 0 }],
    inRecovery: true,
    acknowledgement: { count: 0, members: [] },
    ...change,
  });
const primary = view({
  inRecovery: false,
  timeline: 3,
  ancestors: [
    { timeline: 1, until: 100 },
    { timeline: 2, until: 500 },
  ],
  epochs: [
    { epoch: 1, timeline: 2, begins: 100, serves: 0 },
    { epoch: 2, timeline: 3, begins: 500, serves: 0 },
  ],
  flushed: 700,
});

const ADDRESS = "10.0.0.1";
const attach = (own: ReplicationView | null, source: ReplicationView, epoch: number) =>
  chooseAttachMethod(own, source, epoch, ADDRESS);

test("a standby that has switched to the primary's timeline keeps following before it has replayed the epoch record", () => {
  const { timeline, ancestors } = primary;
  const turned = view({ timeline, ancestors, flushed: 560, replayed: 560, source: ADDRESS });
  assert.equal(attach(turned, primary, 2).kind, "follow");
  assert.equal(attach({ ...turned, source: "10.0.0.2" }, primary, 2).kind, "rewind", "from somebody else");
  const other = [...ancestors.slice(0, 1), { timeline: 2, until: 480 }];
  assert.equal(attach({ ...turned, ancestors: other }, primary, 2).kind, "rewind", "of the same number");
});

test("a log that is a prefix of the primary's follows it", () => {
  assert.equal(attach(view({ flushed: 500 }), primary, 2).kind, "follow");
  assert.equal(attach(view({ flushed: 560, replayed: 500 }), primary, 2).kind, "follow", "half a record");
  assert.equal(attach(view({ epochs: primary.epochs, flushed: 700 }), primary, 2).kind, "follow");
});

test("a diverged log is rewound, but only after the source has been promoted", () => {
  assert.equal(attach(view({ flushed: 501, replayed: 501 }), primary, 2).kind, "rewind");
  const named = view({ flushed: 400 });
  assert.equal(attach(view({ flushed: 501, replayed: 501 }), named, 2).kind, "wait");
  assert.equal(attach(view({ flushed: 400 }), named, 2).kind, "follow");
});

test("two promotions with the same timeline ID are distinguished by epoch, and cause a reseed instead of a rewind", () => {
  const other = view({
    timeline: 3,
    epochs: [
      { epoch: 1, timeline: 2, begins: 100, serves: 0 },
      { epoch: 9, timeline: 3, begins: 480, serves: 0 },
    ],
    flushed: 490,
  });
  assert.equal(attach(other, primary, 2).kind, "seed");
  assert.equal(attach({ ...other, timeline: 4 }, primary, 2).kind, "rewind");
  const promotedAgain = [...other.epochs, { epoch: 10, timeline: 4, begins: 490, serves: 0 }];
  assert.equal(attach({ ...other, timeline: 4, epochs: promotedAgain }, primary, 2).kind, "seed");
});

test("an empty site clones only from a promoted primary, and another cluster's data is left alone", () => {
  assert.equal(attach(null, primary, 2).kind, "seed");
  assert.equal(attach(null, primary, 3).kind, "wait");
  assert.equal(attach(view({ system: "8" }), primary, 2).kind, "refuse");
});

test("a former primary is demoted unless it is stopped anyway, and a replica's own writes are noted before they go", () => {
  const members = [
    null,
    { inRecovery: true },
    { inRecovery: false },
    { inRecovery: true, diverged: true },
  ] as const;
  const cases = [
    // [method, no data, standby, former primary, standby with writes of its own]
    ["follow", null, null, "demote", null],
    ["wait", null, null, "demote", null],
    ["rewind", null, null, null, "note-divergence"],
    ["seed", null, null, null, "note-divergence"],
    ["refuse", null, null, null, null],
  ] as const;
  for (const [method, ...expected] of cases)
    assert.deepEqual(
      members.map((local) => stepBeforeAttaching(local, method)),
      expected,
      method,
    );
});

test("a refused stream changes no data until the source has been promoted", () => {
  for (const [refused, epoch, expected] of [
    ["WAL_REMOVED", 3, { kind: "wait" }],
    ["HAS_MORE", 3, { kind: "wait" }],
    ["WAL_REMOVED", 2, { kind: "recover", stranded: { kind: "behind", cause: "refused" } }],
    ["HAS_MORE", 2, { kind: "rewind" }],
  ] as const)
    assert.deepEqual(stepAfterRefusedStream({ refused, what: "refused" }, primary, epoch), expected);
});

test("a count of zero divergent transactions is unknown if the log may have lost writes", () => {
  for (const [counts, mayHaveLostWrites, expected] of [
    [{ divergentTransactionCount: 0 }, false, { divergent: 0 }],
    [{ divergentTransactionCount: 0 }, true, { divergent: null }],
    [{ divergentTransactionCount: 4 }, true, { divergent: 4 }],
    [{}, false, { divergent: null }],
    [{ divergentTransactionCountMin: 3 }, false, { divergent: null, divergentMin: 3 }],
  ] as const)
    assert.deepEqual(divergenceOf({ how: "rewind", what: "", ...counts }, mayHaveLostWrites), expected);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromStatusFlags, toStatusFlags } from "./log-trust-flags.ts";
import { parseClusterView, serialiseStateWrites } from "./store/state-records.ts";

/** The flags of release 0.1.0, in the order in which it writes them, each with its doubt. */
const SEAL_FLAGS = [
  "incomplete",
  "reverted",
  "shortened",
  "restarted",
  "restartedWithoutWait",
  "restartedVoter",
];
const STATUS_FLAGS = [
  ["logIncomplete", "incomplete"],
  ["logReverted", "reverted"],
  ["logShortened", "shortened"],
  ["primaryRestarted", "restarted"],
  ["voterRestarted", "restartedVoter"],
] as const;

const subsetsOf = <T>(items: readonly T[]): T[][] =>
  Array.from({ length: 2 ** items.length }, (_, bits) => items.filter((_item, at) => (bits >> at) & 1));
const flagsOf = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, true]));

test("a stored seal with any combination of flags is read as doubts, and written back byte for byte", () => {
  const history = [{ branch: 1, upTo: 9 }];
  const fields = { site: "paris", epoch: 2, history, replayed: 8, unpromotable: true, impaired: true };
  for (const doubts of subsetsOf(SEAL_FLAGS)) {
    const stored = { key: "state/seal/paris", value: JSON.stringify({ ...fields, ...flagsOf(doubts) }) };
    const view = parseClusterView({ storeId: "one", revision: 7, entries: [{ ...stored, revision: 7 }] });
    const seal = view.seals["paris"]?.value ?? assert.fail("no seal");
    assert.deepEqual(seal, doubts.length === 0 ? fields : { ...fields, doubts });
    assert.deepEqual(serialiseStateWrites({ seal }), [stored]);
  }
});

test("a status with any combination of flags is read as doubts, and written back unchanged", () => {
  for (const pairs of subsetsOf(STATUS_FLAGS)) {
    const flags = flagsOf(pairs.map(([flag]) => flag));
    const trust = fromStatusFlags(flags);
    assert.deepEqual(
      trust.doubts ?? [],
      pairs.map(([, doubt]) => doubt),
    );
    assert.equal(JSON.stringify(toStatusFlags(trust)), JSON.stringify(flags));
  }
});

test("a status reports a restarted primary whether or not a failover waits for its voters", () => {
  assert.deepEqual(toStatusFlags({ doubts: ["restartedWithoutWait"] }), { primaryRestarted: true });
});

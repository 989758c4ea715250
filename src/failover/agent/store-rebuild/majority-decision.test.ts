import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describePossibleLoss,
  type ForcedRecoveryInputs,
  forcedRecoveryRefusal,
  isAlreadyForced,
  type SiteFacts,
} from "./majority-decision.ts";

const DOWN = { data: "present", readAgeMs: 60_000 } as const;
const site = (name: string, change: Partial<SiteFacts> = {}): SiteFacts => ({
  site: name,
  role: "standby",
  hasData: true,
  logEpoch: 3,
  position: 500,
  fenceOpenFor: null,
  store: DOWN,
  ...change,
});
const forcedAt = (name: string, generation = 2) => ({
  generation,
  site: name,
  lost: ["a", "b", "c"],
  by: "ops",
  reason: "fire",
  at: "2026-01-01T00:00:00Z",
  possibleLoss: "",
});

/** Five sites, of which a, b and c are lost, and e is to be promoted. */
function inputs(
  others: Record<string, SiteFacts | "silent" | "unreadable"> = {},
  change: Partial<ForcedRecoveryInputs> = {},
): ForcedRecoveryInputs {
  const all = { a: "silent", b: "silent", c: "silent", d: site("d"), ...others } as const;
  return {
    own: site("e"),
    others: new Map(Object.entries(all)),
    lost: ["a", "b", "c"],
    hasRival: false,
    promotionObstacle: null,
    restoresBackup: false,
    ...change,
  };
}

test("a recovery is allowed at a survivor that has at least as much data as the others", () => {
  for (const allowed of [
    inputs(),
    inputs({ d: site("d", { logEpoch: 2, position: 900 }) }),
    inputs({ d: site("d", { role: "witness", hasData: false, logEpoch: null, position: null }) }),
    inputs({ a: site("a", { role: "down", hasData: false, store: { data: "empty", readAgeMs: null } }) }),
    inputs(
      { d: site("d", { role: "down", hasData: false }) },
      { own: site("e", { role: "down", hasData: false }), restoresBackup: true },
    ),
  ])
    assert.equal(forcedRecoveryRefusal(allowed), null);
});

test("each refusal names its cause", () => {
  const cases: [ForcedRecoveryInputs, RegExp][] = [
    [inputs({ a: site("a") }), /^a is not lost/],
    [inputs({ a: "unreadable" }), /^a accepts connections/],
    [inputs({ d: "silent" }), /^d does not answer/],
    [inputs({}, { lost: ["a", "b", "c", "e"] }), /^e is the site to recover/],
    [inputs({}, { lost: ["a", "b", "c", "z"] }), /no site z/],
    [inputs({ c: site("c") }, { lost: ["a", "b"] }), /are a majority/],
    [inputs({ d: site("d", { store: { ...DOWN, readAgeMs: 200 } }) }), /has a quorum, which d can reach/],
    [inputs({ d: site("d", { fenceOpenFor: 3 }) }), /still serving as the primary: use --to d/],
    [
      inputs({ d: site("d", { store: { ...DOWN, forcedRecovery: forcedAt("d") } }) }),
      /already been forced at d/,
    ],
    [inputs({}, { own: site("e", { hasData: false }) }), /^e has no data/],
    [inputs({}, { own: site("e", { copy: { source: "a", bytes: 1, ofBytes: 2 } }) }), /incomplete clone/],
    [inputs({}, { own: site("e", { role: "down" }) }), /still replaying/],
    [inputs({}, { promotionObstacle: "it is delayed" }), /cannot be promoted: it is delayed/],
    [inputs({ d: site("d", { position: 501 }) }), /^d has more data.*use --to d/],
    [inputs({ d: site("d", { logEpoch: 4, position: 1 }) }), /^d has more data/],
    [inputs({ d: site("d", { role: "down" }) }), /^d may have more data/],
    [
      inputs({}, { own: site("e", { role: "down", hasData: false }), restoresBackup: true }),
      /^d has more data/,
    ],
  ];
  for (const [refused, reason] of cases) assert.match(forcedRecoveryRefusal(refused) ?? "allowed", reason);
});

test("of two rival recoveries one can be kept, by declaring the other lost", () => {
  const serving = (name: string) =>
    site(name, { store: { data: "present", readAgeMs: 10, forcedRecovery: forcedAt(name) } });
  const others = { a: serving("a"), d: site("d", { position: 1 }) };
  assert.equal(forcedRecoveryRefusal(inputs(others, { own: serving("e") })), null);
  const rivalIsOff = inputs({}, { own: serving("e"), hasRival: true });
  assert.deepEqual([isAlreadyForced(rivalIsOff), forcedRecoveryRefusal(rivalIsOff)], [false, null]);
  assert.match(
    forcedRecoveryRefusal(inputs(others, { own: serving("e"), lost: ["b", "c"] })) ?? "",
    /another forced recovery/,
  );
});

test("the same request is recognised only while the store that it created works", () => {
  const own = (readAgeMs: number) =>
    site("e", { store: { data: "present", readAgeMs, forcedRecovery: forcedAt("e") } });
  assert.deepEqual(
    [10, 60_000].map((ageMs) => isAlreadyForced(inputs({}, { own: own(ageMs) }))),
    [true, false],
  );
});

test("the possible loss says whether commits had to wait for the survivor", () => {
  const lossWith = (standbys: string[], primaryPosition: number | null = null) =>
    describePossibleLoss(inputs(), {
      synchronousSet: { epoch: 3, primary: "a", standbys, acknowledgements: 1 },
      primaryPosition,
    });
  assert.match(lossWith(["e"]), /lost contact 60 s ago.*every commit waited for e$/);
  assert.match(lossWith(["b", "e"]), /earlier writes may be missing too/);
  assert.match(lossWith(["e"], 800), /a was already ahead by at least 300/);
});

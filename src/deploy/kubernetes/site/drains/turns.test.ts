import assert from "node:assert/strict";
import { test } from "node:test";
import { examplePostgresPlan } from "../../../../../test/failover/status/example-responses.ts";
import { clockProblem, evictionTurn, TURN_INTERVAL_MS, TURN_OPEN_MS } from "./turns.ts";

const { sites } = examplePostgresPlan();

test("every site has a turn in each cycle, a minute after the previous site's, in whatever order the plan lists them", () => {
  const cycleMs = sites.length * TURN_INTERVAL_MS;
  for (let wallMs = Date.UTC(2026, 0); wallMs < Date.UTC(2026, 0) + cycleMs; wallMs += 1_000) {
    const turns = sites
      .map(({ name }, at) => evictionTurn({ sites: at === 0 ? sites.toReversed() : sites }, name, wallMs))
      .toSorted((a, b) => a.fromMs - b.fromMs);
    for (const [at, { fromMs, untilMs }] of turns.entries()) {
      assert.ok(wallMs < untilMs && untilMs <= wallMs + cycleMs);
      assert.equal(untilMs - fromMs, TURN_OPEN_MS);
      if (at > 0) assert.equal(fromMs - (turns[at - 1]?.untilMs ?? 0), 60_000);
    }
  }
});

test("the operator's clock must agree with those of more than half of the sites", () => {
  const problem = (...offsets: readonly (number | null)[]) =>
    clockProblem(offsets.map((offsetMs, at) => ({ site: `s${at}`, offsetMs })))?.message;
  assert.equal(problem(0, 5_000, null), undefined);
  assert.match(problem(0, 40_000, null) ?? "", /s1 differs by 40 s, s2 does not respond/);
  assert.notEqual(problem(0, 6_000), undefined);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { DesiredPaths } from "../data-plane.ts";
import { adoptConntrackMarks, newConntrackMarks, nextConntrackMarks } from "./conntrack-marks.ts";
import { conntrackMark } from "./ruleset.ts";

const SITES = ["paris", "frankfurt", "london"];
const to = (weights: Record<string, number>, usable: readonly string[] | null, serial = 1): DesiredPaths => ({
  serial,
  weights,
  usable,
});

test("a site keeps its mark while it is usable, and gets a new one after a failure", () => {
  const first = nextConntrackMarks(newConntrackMarks(SITES, 0), to({ paris: 1 }, SITES));
  assert.deepEqual(first.shares, [{ mark: conntrackMark(1, 1), weight: 1 }]);
  const away = nextConntrackMarks(first.marks, to({ london: 1 }, SITES));
  assert.deepEqual(away.killed, []);
  const back = nextConntrackMarks(away.marks, to({ paris: 1 }, SITES));
  assert.deepEqual(back.shares, first.shares);
  const lost = nextConntrackMarks(back.marks, to({ london: 1 }, ["frankfurt", "london"]));
  assert.deepEqual(lost.killed, [{ site: "paris", mark: conntrackMark(1, 1) }]);
  const returned = nextConntrackMarks(lost.marks, to({ paris: 1 }, SITES));
  assert.deepEqual(returned.shares, [{ mark: conntrackMark(3, 1), weight: 1 }]);
});

test("the connections of a site that left the route earlier are still reset when it fails", () => {
  const first = nextConntrackMarks(newConntrackMarks(SITES, 0), to({ paris: 1 }, SITES));
  const away = nextConntrackMarks(first.marks, to({ london: 1 }, SITES));
  const lost = nextConntrackMarks(away.marks, to({ london: 1 }, ["london"]));
  assert.deepEqual(
    lost.killed.map(({ site }) => site),
    ["paris"],
  );
});

test("no connection is reset while the route is held", () => {
  const first = nextConntrackMarks(newConntrackMarks(SITES, 0), to({ paris: 1 }, SITES));
  assert.deepEqual(nextConntrackMarks(first.marks, to({ paris: 1 }, null)).killed, []);
});

test("connections from before a restart are adopted, and no generation is used twice", () => {
  const marks = adoptConntrackMarks(newConntrackMarks(SITES, 4), [
    conntrackMark(7, 1),
    conntrackMark(5, 2),
    conntrackMark(7, 1),
    conntrackMark(9, 100),
  ]);
  const next = nextConntrackMarks(marks, to({ london: 1 }, ["london"]));
  assert.deepEqual(
    next.killed.map(({ mark }) => mark),
    [conntrackMark(5, 2), conntrackMark(7, 1)],
  );
  assert.equal(next.marks.generation, 8);
});

test("a dead mark never takes connections again", () => {
  const sites = fc.subarray(SITES);
  const step = fc.tuple(sites, fc.option(sites, { nil: null }));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      let marks = newConntrackMarks(SITES, 0);
      const dead = new Set<number>();
      for (const [chosen, usable] of steps) {
        const able = usable === null ? null : [...new Set([...usable, ...chosen])];
        const next = nextConntrackMarks(marks, to(Object.fromEntries(chosen.map((site) => [site, 1])), able));
        for (const { mark } of next.killed) dead.add(mark);
        for (const { mark } of next.shares) assert.equal(dead.has(mark), false);
        marks = next.marks;
      }
    }),
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../../core/plan/plan.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import { conntrackMark } from "./ruleset.ts";
import { lastMarkGeneration, newPortMarks, nextPortMarks, withPlanSites } from "./port-marks.ts";

const example = exampleBalancerPlan();
const readers = { port: 5434, maximumLagMs: 10_000, otherwise: "primary" } as const;
const plan: Plan = { ...example, balancer: { ...example.balancer, readers } };
const WRITERS = ["paris"];

test("a promoted standby loses its readers, and gets writers under a separate mark", () => {
  const first = nextPortMarks(
    newPortMarks(plan, 0, []),
    {
      serial: 1,
      weights: { paris: 1 },
      usable: WRITERS,
      readers: { to: ["frankfurt"], usable: ["frankfurt", "london"] },
    },
    "t",
    plan,
  );
  assert.deepEqual(first.table.shares, [{ mark: conntrackMark(1, 1), weight: 1 }]);
  assert.deepEqual(first.table.readers, { port: 5434, shares: [{ mark: conntrackMark(1, 5), weight: 1 }] });
  const { marks, table, killed } = nextPortMarks(
    first.marks,
    {
      serial: 2,
      weights: { frankfurt: 1 },
      usable: ["frankfurt"],
      readers: { to: ["london"], usable: ["london"] },
    },
    "t",
    plan,
  );
  assert.deepEqual(killed, [
    { site: "paris", mark: conntrackMark(1, 1) },
    { site: "frankfurt", mark: conntrackMark(1, 5), readers: true },
  ]);
  assert.deepEqual(table.dead, [conntrackMark(1, 1), conntrackMark(1, 5)]);
  assert.deepEqual(table.targets, [
    { mark: conntrackMark(2, 2), address: "127.77.2.1" },
    { mark: conntrackMark(2, 6), address: "127.77.3.1" },
  ]);
  assert.equal(lastMarkGeneration(marks), 2);
});

test("after a restart, readers' connections are recognised as such", () => {
  const marks = newPortMarks(plan, 0, [conntrackMark(3, 2), conntrackMark(4, 5), 0]);
  assert.deepEqual(marks.writers.liveMarks, { frankfurt: [conntrackMark(3, 2)] });
  assert.deepEqual(marks.readers.liveMarks, { frankfurt: [conntrackMark(4, 5)] });
  assert.deepEqual(
    newPortMarks(example, 0, [conntrackMark(4, 5)]).readers.liveMarks,
    {},
    "a plan without readers",
  );
});

test("a connection keeps its mark and its site when an earlier site leaves the plan", () => {
  const toFrankfurt = { serial: 1, weights: { frankfurt: 1 }, usable: ["frankfurt"] };
  const before = nextPortMarks(newPortMarks(plan, 0, []), toFrankfurt, "t", plan);
  const smaller = { ...plan, sites: plan.sites.slice(1) };
  const after = nextPortMarks(withPlanSites(before.marks, smaller), toFrankfurt, "t", smaller);
  assert.deepEqual([after.killed, after.table.targets], [[], before.table.targets]);
  const toLondon = { serial: 2, weights: { london: 1 }, usable: ["frankfurt", "london"] };
  assert.deepEqual(nextPortMarks(after.marks, toLondon, "t", smaller).table.shares, [
    { mark: conntrackMark(2, 2), weight: 1 },
  ]);
});

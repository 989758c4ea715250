// The drill-verdicts benchmark records why a drill did not exit with 0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { unsuccessfulRuns } from "../../bench/drills/unsuccessful-runs.ts";

const JOURNAL = { model: "journal", verdict: "valid", reason: "all appends appear once" } as const;
const MET = { exitCode: 0, status: { reasons: ["a note"], verdicts: [JOURNAL] } };

test("a missed objective is recorded with the reason of the checker that failed", () => {
  const missed = "eventual consistency missed: limit valid, measured invalid";
  const convergence = { model: "convergence", verdict: "invalid", reason: "1 of 101 keys differs" } as const;
  const run = { exitCode: 1, status: { reasons: [missed], verdicts: [convergence, JOURNAL] } };
  assert.deepEqual(unsuccessfulRuns([MET, run, MET]), [
    { run: 2, exitCode: 1, reasons: [missed, "convergence: 1 of 101 keys differs"] },
  ]);
});

test("an inconclusive run is recorded with its reasons, and an aborted one with the end of its output", () => {
  const inconclusive = { exitCode: 5, status: { reasons: ["the relay was late"], verdicts: [] } };
  assert.deepEqual(unsuccessfulRuns([inconclusive, new Error("1\n2\n3\n4\n5\n6\n7\n")]), [
    { run: 1, exitCode: 5, reasons: ["the relay was late"] },
    { run: 2, exitCode: null, reasons: ["3", "4", "5", "6", "7"] },
  ]);
});

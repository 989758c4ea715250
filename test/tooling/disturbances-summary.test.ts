// The benchmark of disturbances shows no figure and meets no target with missing runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { SystemName } from "../../bench/disturbances/clusters.ts";
import { barsOf, markdownTable, type StoredRow } from "../../bench/disturbances/summary.ts";

const lostSite = (system: SystemName, run: number, writeGapMs: number): StoredRow => ({
  system,
  run,
  row: "lost-site",
  writeGapMs,
  sessions: 8,
  resets: 8,
  failovers: 1,
  promotions: 1,
  lost: 0,
  evidence: "",
  commit: "",
  durationMs: 1,
  machineCores: 0,
  otherCores: 0,
});
const patroni = [30_000, 34_000, 36_000].map((gapMs, run) => lostSite("Patroni", run, gapMs));
const outlast = [7_000, 6_000, 9_000].map((gapMs, run) => lostSite("Outlast", run, gapMs));

function summaryOf(stored: readonly StoredRow[], runCount: number) {
  const bar = barsOf(stored, runCount).find(({ name }) => name === "lost-site, Outlast: write gap, median");
  const line = markdownTable(stored, runCount)
    .split("\n")
    .find((each) => each.includes("site is lost"));
  return [bar?.bar, bar?.met, line];
}

test("a complete row has its median, its worst gap and its totals, also if fewer runs were asked for", () => {
  const line = "| The primary's site is lost | 7.0 s (9.0 s) | 34.0 s (36.0 s) | 24 / 24 | 3 / 3 | 0 / 0 |";
  for (const runCount of [1, 3])
    assert.deepEqual(summaryOf([...patroni, ...outlast], runCount), ["<= 17000", true, line]);
});

test("a missing run leaves the row and the benchmark undecided", () => {
  const stored = [...patroni, ...outlast.slice(1)];
  const line = "| The primary's site is lost | - | 34.0 s (36.0 s) | - / 24 | - / 3 | - / 0 |";
  assert.deepEqual(summaryOf(stored, 3), [null, null, line]);
  assert.equal(barsOf(stored, 3).at(-1)?.met, null);
});

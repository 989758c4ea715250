// Checks the instrument of bench/disturbances without judging any time: under both systems, each fault is injected as
// specified, the clients write again, and no acknowledged write is lost.
import assert from "node:assert/strict";
import { test } from "node:test";
import { SYSTEM_NAMES } from "../../../bench/disturbances/clusters.ts";
import { measureRun } from "../../../bench/disturbances/one-run.ts";
import { ALL_ROWS, type StoredRow } from "../../../bench/disturbances/summary.ts";

const TIMEOUT_MS = 1_200_000;

for (const system of SYSTEM_NAMES)
  test(`every disturbance completes under ${system}`, { timeout: TIMEOUT_MS }, async () => {
    const wanted = ALL_ROWS.map((row) => ({ row, systems: [system] }));
    const results: StoredRow[] = [];
    for await (const result of measureRun(0, wanted)) results.push(result);
    assert.deepEqual(
      results.map(({ row }) => row),
      ALL_ROWS,
    );
    for (const result of results) {
      const label = JSON.stringify(result);
      if (result.row === "idle") assert.ok(result.cpuPercent > 0, label);
      else assert.equal(result.lost, 0, label);
      if (result.row === "lost-site") assert.ok(result.failovers > 0 && result.promotions > 0, label);
    }
  });

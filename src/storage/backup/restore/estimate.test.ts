import assert from "node:assert/strict";
import { test } from "node:test";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";
import { estimateRestore } from "./estimate.ts";

const backup = { ...EXAMPLE_BACKUP_RECORD, bytes: 100e6 };
const choice = { backup, logs: [{ ...backup, kind: "log" as const, bytes: 300e6 }], to: null };
const restore = (day: number, tookMs: number) =>
  ({
    ...backup,
    kind: "proof",
    of: backup.id,
    at: `2026-01-0${day}T00:00:00Z`,
    tookMs,
    restoredBytes: 400e6,
  }) as const;

test("a restore is expected to take as long as the same one did, even if the last one stalled", () => {
  const earlier = [restore(1, 1_000), restore(2, 10_000), restore(3, 12_000)];
  assert.equal(Math.round(estimateRestore([backup, restore(2, 10_000)], choice).ms), 10_000);
  assert.equal(Math.round(estimateRestore([backup, ...earlier, restore(4, 90_000)], choice).ms), 12_000);
});

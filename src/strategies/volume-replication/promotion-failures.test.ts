import assert from "node:assert/strict";
import { test } from "node:test";
import { done } from "../../core/outcome.ts";
import { trackPromotionFailures } from "./promotion-failures.ts";

test("a promotion is abandoned soon if it fails, late if it hangs, and never during crash recovery", () => {
  for (const [kind, code, expected] of [
    ["failed", "DISK_NOT_SHOWN", [null, 2, 2]],
    ["unknown", "VOLUME_SILENT", [null, null, 2]],
    ["unknown", "ENGINE_RECOVERS", [null, null, null]],
  ] as const) {
    let [nowMs, problemCount] = [0, 0];
    const promotions = trackPromotionFailures(
      { report: (_source, problems) => void (problemCount = problems.length) },
      { nowMs: () => nowMs },
    );
    const abandoned = [0, 60_000, 600_000].map((atMs) => {
      nowMs = atMs;
      promotions.record(2, { kind, failure: { code, definite: false, what: "", where: "", next: "" } });
      return promotions.abandonedEpoch();
    });
    assert.deepEqual(abandoned, expected, code);
    promotions.record(2, done(undefined));
    assert.deepEqual([promotions.abandonedEpoch(), problemCount], [null, 0]);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { rejoinBackoffMs, decideRejoin, type RejoinInputs } from "./rejoin-decision.ts";

const FACTS: RejoinInputs = {
  site: "rome",
  source: "paris",
  cause: "rome needs WAL that paris has removed",
  canCatchUp: false,
  isManual: false,
  refusal: null,
  failedAttempts: {},
  nowMs: 0,
};
const failed = (count: number, code: ErrorCode = "TOOL_FAILED") => ({
  count,
  failure: { code, what: "it broke", next: "free 9 MB there" },
  atMs: 0,
});
const LATER = 3_600_000;

const CASES: readonly (readonly [string, Partial<RejoinInputs>, string])[] = [
  ["without an archive it is reseeded", {}, "reseed RESEEDING"],
  ["the archive comes first", { canCatchUp: true }, "catch-up CATCHING_UP_FROM_ARCHIVE"],
  [
    "the archive is used during a failover and under 'manual'",
    { canCatchUp: true, isManual: true, refusal: "no" },
    "catch-up CATCHING_UP_FROM_ARCHIVE",
  ],
  [
    "a failed fetch backs off",
    { canCatchUp: true, failedAttempts: { "catch-up": failed(1) } },
    "wait CATCHING_UP_FROM_ARCHIVE",
  ],
  [
    "the third failed fetch leads to a reseed",
    { canCatchUp: true, failedAttempts: { "catch-up": failed(3) } },
    "reseed RESEEDING",
  ],
  ["'manual' never reseeds", { isManual: true, nowMs: LATER }, "wait RESEED_REQUIRED"],
  [
    "'manual' keeps trying the archive",
    { isManual: true, canCatchUp: true, failedAttempts: { "catch-up": failed(9) }, nowMs: LATER },
    "catch-up RESEED_REQUIRED",
  ],
  ["a refusal of reinitialise holds", { refusal: "a takeover is under way" }, "wait RESEED_REFUSED"],
  [
    "a failed reseed backs off",
    { failedAttempts: { reseed: failed(2) }, nowMs: 9_999 },
    "wait RESEED_FAILED",
  ],
  [
    "a failed reseed is retried",
    { failedAttempts: { reseed: failed(2) }, nowMs: 10_000 },
    "reseed RESEEDING",
  ],
];
for (const [name, facts, expected] of CASES)
  test(name, () => {
    const { kind, problem } = decideRejoin({ ...FACTS, ...facts });
    assert.equal(`${kind} ${problem.code}`, expected);
  });

test("the remedy names the command, or the disk space to free", () => {
  assert.match(decideRejoin({ ...FACTS, isManual: true }).problem.next, /outlast reinitialise rome/);
  const full = decideRejoin({ ...FACTS, failedAttempts: { reseed: failed(1, "NO_SPACE_FOR_CLONE") } });
  assert.match(full.problem.next, /^free 9 MB there/);
});

test("the backoff doubles up to ten minutes, and up to 30 s if an attempt transfers nothing", () => {
  assert.deepEqual(
    [1, 2, 3, 2_000].map((count) => rejoinBackoffMs(failed(count))),
    [5_000, 10_000, 20_000, 600_000],
  );
  assert.equal(rejoinBackoffMs(failed(20, "NO_SPACE_FOR_CLONE")), 30_000);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { AGENT_STOPPING, AUTOMATIC_REQUESTER } from "../workflows/steps.ts";
import { explainChange } from "./explanation.ts";

const change = { epoch: 3, fromEpoch: 2, at: "", from: "paris", to: "london", acceptedLoss: null };
const automatic = { kind: "takeover", by: AUTOMATIC_REQUESTER, why: null };
const seen = { site: "london", epoch: 3, fromEpoch: 2, words: "unreachable", events: [], silentMs: 5_000 };
const ended = (kinds: readonly string[], silentMs: number | null = null) => ({
  site: "paris",
  epoch: 2,
  causes: kinds.map((kind) => ({ kind, words: kind })),
  silentMs,
});
const kindsOf = (termEnd: ReturnType<typeof ended>) =>
  explainChange(automatic, change, { termEnds: [termEnd], observations: [seen] }).causes?.map(
    ({ kind }) => kind,
  );

test("what other sites observed is no cause, and neither is the report of another term", () => {
  const termEnds = [
    { ...ended(["paused"]), epoch: 1 },
    { ...ended(["paused"]), site: "rome" },
  ];
  assert.deepEqual(explainChange(automatic, change, { termEnds, observations: [seen] }), {
    why: "paris stopped renewing its lease, and has not reported why",
    causes: [],
    observations: [{ site: "london", words: "unreachable" }],
    timeline: { site: "london", events: [] },
  });
  assert.match(explainChange(automatic, change, { termEnds: [ended([])] }).why ?? "", /does not know why/);
});

test("a cause comes before its effects", () => {
  assert.deepEqual(kindsOf(ended(["database-exited", "storage-failed"])), [
    "storage-failed",
    "database-exited",
  ]);
  assert.deepEqual(kindsOf(ended(["store-unreachable", "isolated"])), ["isolated"]);
});

test("a primary whose clock ran for less time than the others waited was paused", () => {
  assert.deepEqual(kindsOf(ended([], 300)), ["paused"]);
  assert.deepEqual(kindsOf(ended([], 4_900)), []);
});

test("a request is a cause, and keeps its reason", () => {
  const explain = (by: string, why: string) => explainChange({ kind: "switchover", by, why }, change, {});
  assert.partialDeepStrictEqual(explain("ada", "kernel"), { why: "kernel", causes: [{ kind: "requested" }] });
  assert.partialDeepStrictEqual(explain("agent of paris", AGENT_STOPPING), {
    causes: [{ kind: "agent-stopped" }],
  });
});

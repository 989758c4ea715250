import assert from "node:assert/strict";
import { test } from "node:test";
import type { Failure } from "../../../core/outcome.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import { reinitialiseStepPerformers } from "./reinitialise-steps.ts";

test("a reinitialise that has removed the old data ends after three failed clones of its own, and not while one runs", async () => {
  const last: Failure = {
    code: "TOOL_FAILED",
    definite: true,
    what: "no progress",
    where: "",
    next: "retry",
  };
  const state = { member: { role: "down" } } as FailoverState;
  let count = 5;
  const { seed } = reinitialiseStepPerformers({
    member: { hasData: async () => false },
    metadataFile: { current: () => ({ emptiedFor: "flow", attached: null }) } as AgentMetadataFile,
    actions: {
      clonesBesideData: true,
      offer: () => assert.fail("the site clones itself"),
      reinitialiseResultOf: () => null,
      finalRefusalOf: () => null,
      cloneProgress: () => null,
      failedClones: () => ({ count, last }),
    },
    decisions: { state: () => state },
    clock: { nowMs: () => 0 },
    proof: (what) => assert.fail(what),
    async until(holds) {
      for (; count < 8; count += 1) assert.deepEqual([holds(state), holds(state)], [null, null]);
      return holds(state) ?? assert.fail("the workflow still waits");
    },
  });
  assert.match(
    JSON.stringify(await seed.perform({ id: "flow" } as WorkflowRecord)),
    /"refused":"the clone failed 3 times.*TOOL_FAILED: no progress; retry/,
  );
});

test("a reinitialise without data ends after a minute of a failover in which no clone runs", async () => {
  const state = {
    member: { role: "down" },
    view: { epoch: { value: { phase: "sealing" } } },
  } as FailoverState;
  let nowMs = 0;
  const { seed } = reinitialiseStepPerformers({
    metadataFile: { current: () => ({ emptiedFor: "flow", attached: null }) },
    actions: { reinitialiseResultOf: () => null, cloneProgress: () => (nowMs <= 100_000 ? {} : null) },
    clock: { nowMs: () => nowMs },
    async until(holds: (state: FailoverState) => unknown) {
      while (holds(state) === null && nowMs < 600_000) nowMs += 1_000;
      return holds(state);
    },
  } as unknown as Parameters<typeof reinitialiseStepPerformers>[0]);
  assert.match(JSON.stringify(await seed.perform({ id: "flow" } as WorkflowRecord)), /no primary to clone/);
  assert.equal(nowMs, 160_000);
});

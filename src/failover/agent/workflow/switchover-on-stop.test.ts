import assert from "node:assert/strict";
import { test } from "node:test";
import type { WorkflowResponse } from "../../../core/api/agent-workflows.ts";
import { UNCLEAN_HANDOVER } from "../../state-machine/workflows/unclean-handover.ts";
import { switchOverOnStop } from "./switchover-on-stop.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const workflow = (ended: WorkflowResponse["ended"]): WorkflowResponse => ({
  id: "1",
  kind: "switchover",
  step: "drain",
  proofs: [],
  ended,
  endedBecause: null,
});

/** Refuses the first requests, and ends the workflow at `doneAtMs`. */
async function stop({
  isPrimary = true,
  paused = false,
  refusals = 0,
  doneAtMs = 500,
  votesUntilMs = 0,
  isUndone = false,
  proofs = [] as WorkflowResponse["proofs"],
}) {
  const clock = virtualClock();
  let requests = 0;
  const logged: string[] = [];
  await switchOverOnStop({
    site: "paris",
    isPrimary: () => isPrimary && (isUndone || requests <= refusals || clock.nowMs() < doneAtMs),
    isNeededByStore: () => clock.nowMs() < votesUntilMs,
    decisions: { state: () => ({ view: { control: { value: { paused } } } }) },
    workflows: {
      begin: async () => ((requests += 1) <= refusals ? { refused: "no standby" } : workflow(null)),
      read: async () => ({ ...workflow(clock.nowMs() >= doneAtMs ? "done" : null), proofs }),
    },
    clock,
    log: { info: () => void logged.push("info"), warning: () => void logged.push("warning") },
  });
  return [requests, clock.nowMs(), ...logged];
}

test("only the primary switches over, and it waits for the end", async () => {
  assert.deepEqual(await stop({ isPrimary: false }), [0, 0]);
  assert.deepEqual(await stop({}), [1, 500, "info"]);
  assert.deepEqual(await stop({ refusals: 2 }), [3, 2_100, "info"]);
});

test("with two sites, the agent stops only after the store's vote has moved, but not much later", async () => {
  assert.deepEqual(await stop({ votesUntilMs: 3_000 }), [1, 3_000, "info"]);
  assert.deepEqual(await stop({ votesUntilMs: Infinity }), [1, 20_500, "warning"]);
});

test("an application that may not have saved its state causes a warning", async () => {
  assert.deepEqual(await stop({ proofs: [{ what: UNCLEAN_HANDOVER, by: "paris" }] }), [
    1,
    500,
    "warning",
    "info",
  ]);
});

test("a paused workload is not switched over", async () => {
  assert.deepEqual(await stop({ paused: true }), [0, 0, "warning"]);
});

test("the agent stops even if the switchover is always refused or never ends", async () => {
  assert.deepEqual(await stop({ refusals: Infinity }), [11, 10_000, "warning"]);
  assert.deepEqual(await stop({ doneAtMs: Infinity }), [1, 60_000, "warning"]);
});

test("a switchover that returns to this site is not logged as a success", async () => {
  assert.equal((await stop({ isUndone: true })).at(-1), "warning");
});

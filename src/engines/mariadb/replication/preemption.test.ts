import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { done } from "../../../core/outcome.ts";
import { newPreemption } from "./preemption.ts";

test("an action aborts a step and runs after it, and no step begins during an action", async () => {
  const preemption = newPreemption("site paris");
  const events: string[] = [];
  const step = preemption.step(async (preempted) => {
    await once(preempted, "abort");
    return done(events.push("step returns"));
  });
  await preemption.action(async () => {
    events.push("action");
    assert.notEqual((await preemption.step(async () => done(events.push("refused")))).kind, "done");
  });
  await step;
  await preemption.step(async () => done(events.push("next step")));
  assert.deepEqual(events, ["step returns", "action", "next step"]);
});

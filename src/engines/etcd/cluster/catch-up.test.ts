import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { MemberObservation } from "../../contracts/engine.ts";
import { requireCatchUp } from "./catch-up.ts";

test("a follower with a leader has a quorum only while it completes linearizable reads", async () => {
  let value: MemberObservation = {
    role: "follower",
    term: 1,
    position: 1,
    leader: "a",
    quorum: true,
    alarms: [],
  };
  let answer = Promise.withResolvers<boolean>();
  await using member = requireCatchUp(
    {
      observe: async () => ({ kind: "known", value, atMs: 0 }),
      [Symbol.asyncDispose]: async () => undefined,
    },
    () => answer.promise,
    { ...systemClock, sleep: () => setImmediate() },
  );
  const hasQuorum = async () => {
    const seen = await member.observe(new AbortController().signal);
    return seen.kind === "known" && seen.value.quorum;
  };
  const finishRead = async (isDone: boolean) => {
    answer.resolve(isDone);
    answer = Promise.withResolvers<boolean>();
    await setImmediate();
  };
  assert.equal(await hasQuorum(), false);
  await finishRead(true);
  assert.equal(await hasQuorum(), true, "a slow read does not change the result");
  await finishRead(false);
  assert.equal(await hasQuorum(), false);
  await finishRead(true);
  value = { ...value, leader: null, quorum: false };
  assert.equal(await hasQuorum(), false);
  value = { ...value, leader: "b", quorum: true };
  assert.equal(await hasQuorum(), false, "a read from before the partition proves nothing");
  await finishRead(false);
  value = { ...value, role: "leader" };
  assert.equal(await hasQuorum(), true);
});

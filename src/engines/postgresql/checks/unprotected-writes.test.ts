import assert from "node:assert/strict";
import { test } from "node:test";
import { done } from "../../../core/outcome.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { watchUnprotectedWrites } from "./unprotected-writes.ts";

test("an asynchronous primary may have unflushed commits until a check finds no override", async () => {
  for (const subscriptions of [[], ["orders"]]) {
    const facts = JSON.stringify({ checkedAt: "now", overrides: [], subscriptions });
    const member = { isAsynchronous: true } as MemberSpec;
    const watch = watchUnprotectedWrites({ sql: async () => done([{ facts }]) }, member, systemClock);
    assert.equal(watch.findings("leader").hasUnflushedCommits, true);
    await watch[Symbol.asyncDispose]();
    const { hasUnflushedCommits = false, unprotected } = watch.findings("leader");
    assert.deepEqual([hasUnflushedCommits, unprotected], [subscriptions.length > 0, []]);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { OPERATION_PERFORMERS } from "./steps.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

function finishSwitchover(policy: object) {
  return OPERATION_PERFORMERS.switchover(
    {
      site: "paris",
      plan: { policy, members: [], candidates: [] },
      decisions: { state: () => ({ view: { epoch: { value: { phase: "opened", primary: "rome" } } } }) },
      clock: virtualClock(),
      signal: new AbortController().signal,
    } as never,
    { request: { kind: "scheduled-switchover" } } as never,
  );
}

test("a scheduled switchover of claims fails unless the application is seen to serve", async () => {
  assert.deepEqual(await finishSwitchover({}), { what: "switched over to rome" });
  const outcome = await finishSwitchover({ hasApplicationStarted: () => false });
  assert.match("refused" in outcome ? outcome.refused : "", /application does not serve/);
});

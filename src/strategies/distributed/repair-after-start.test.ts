import assert from "node:assert/strict";
import { test } from "node:test";
import { done, type Outcome } from "../../core/outcome.ts";
import { newRepairAfterStart } from "./repair-after-start.ts";

const unreachable: Outcome<number> = {
  kind: "failed",
  failure: { code: "TOO_FEW_COPIES", definite: true, what: "london is away", where: "", next: "" },
};

test("every start of the member is followed by a repair, and is a problem until one has succeeded", async () => {
  const stop = new AbortController();
  let pid: number | null = null;
  const steps: string[] = [];
  const causes: string[] = [];
  /** The member's process after each wait: it starts, runs on, and crashes. */
  const pids = [1, 1, 1, 2];
  const outcomes = [unreachable, done(1), done(1), done(1)];
  const repairs = newRepairAfterStart({
    pid: () => pid,
    waitUntilCaughtUp: async () => void steps.push("catch up"),
    async repair() {
      steps.push(`repair ${pid}`);
      causes.push(...repairs.problems().map(({ what }) => what));
      if (pid === 2) pid = 3; // It crashes again, during the repair.
      return outcomes.shift() ?? assert.fail("a repair too many");
    },
    clock: {
      async sleep() {
        steps.push(repairs.problems().length === 0 ? "idle" : "retry");
        if (pids.length === 0) stop.abort();
        pid = pids.shift() ?? pid;
      },
    },
    log: { info: () => undefined, warning: () => undefined },
  });
  await repairs.run(stop.signal);
  assert.equal(
    steps.join(", "),
    "idle, catch up, repair 1, retry, catch up, repair 1, idle, idle, catch up, repair 2, catch up, repair 3, idle",
  );
  assert.deepEqual(
    causes.map((cause) => cause.endsWith("london is away")),
    [false, true, false, false],
  );
});

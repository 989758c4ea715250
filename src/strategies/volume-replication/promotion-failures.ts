// Notices a promotion that keeps failing. The site then reports itself as impaired and stops renewing that epoch's
// lease, so that another site restarts the failover.
import { impairmentProblem } from "../../core/problem.ts";
import type { Outcome } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { PromotionFailures } from "../../failover/agent/loop/policy.ts";
import type { ProblemBoard } from "../../failover/agent/readiness/problem-board.ts";

/** By the outcome of the attempts. A mount that replays a long journal does not respond for a while. */
const ABANDON_AFTER_MS = { failed: 10_000, unknown: 300_000 };
const SOURCE = "promotion";

export function trackPromotionFailures(
  problems: Pick<ProblemBoard, "report">,
  clock: Pick<Clock, "nowMs">,
): PromotionFailures {
  let failing: { readonly epoch: number; readonly sinceMs: number; isAbandoned: boolean } | null = null;

  function record(epoch: number, outcome: Outcome<unknown>): void {
    if (outcome.kind === "done") problems.report(SOURCE, []);
    // The database's crash recovery would take as long at another site.
    if (outcome.kind === "done" || outcome.failure.code === "ENGINE_RECOVERS") {
      failing = null;
      return;
    }
    if (failing?.epoch !== epoch) failing = { epoch, sinceMs: clock.nowMs(), isAbandoned: false };
    if (clock.nowMs() - failing.sinceMs < ABANDON_AFTER_MS[outcome.kind]) return;
    failing.isAbandoned = true;
    problems.report(SOURCE, [
      impairmentProblem(
        "PROMOTION_ABANDONED",
        `its promotion in epoch ${epoch} kept failing: ${outcome.failure.what}`,
        "remove that cause, then restart this site's agent",
      ),
    ]);
  }

  return {
    record,
    abandonedEpoch: () => (failing?.isAbandoned === true ? failing.epoch : null),
  };
}

// Decides when to end the client sessions of a standby that has lost its source. A failover waits until the standby has
// replayed its log, and a reader's lock can prevent that indefinitely. The fence does not help: it cuts a reader off, but
// the server keeps the idle session and its locks.
import { type Problem, warning } from "../../core/problem.ts";
import type { Outcome, Reading } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import type { MemberObservation } from "../contracts/engine.ts";
import { trackSustainedCondition } from "./sustained-condition.ts";

/** An ordinary failover or reconnection takes less, and so runs no extra query. */
const GRACE_MS = 1_000;
const QUERY_MAX_MS = 500;

/**
 * Returns a function to call with each observation, which yields a problem if `endSessions` has failed. `endSessions` must do
 * nothing unless replay or the promotion is waiting for a lock.
 */
export function watchReplayBlockers(
  clock: Clock,
  endSessions: (signal: AbortSignal) => Promise<Outcome<unknown>>,
): (reading: Reading<MemberObservation>, signal: AbortSignal) => Promise<readonly Problem[]> {
  const isDue = trackSustainedCondition(clock, GRACE_MS);
  let isDetached = false;
  let problems: readonly Problem[] = [];
  return async (reading, signal) => {
    // The lock may block the status query too, so the last known state counts.
    const view = reading.kind === "known" ? reading.value.replication : undefined;
    if (view !== undefined) isDetached = view.inRecovery && view.source === null && view.delay === undefined;
    if (!isDetached) problems = [];
    if (!isDue(isDetached)) return problems;
    isDue(false);
    const ended = await withTimeout(QUERY_MAX_MS, signal, endSessions);
    problems =
      ended.kind === "done" || view === undefined
        ? []
        : [
            warning(
              "CHECK_FAILED",
              `cannot check for sessions that block replay: ${ended.failure.what}`,
              "if a failover is waiting for this standby, end its client sessions",
            ),
          ];
    return problems;
  };
}

// Runs one readiness check periodically, and records when it last had a result.
import { failing, isFailing, type Problem } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { ProblemBoard } from "./problem-board.ts";

export interface ReadinessCheck {
  readonly name: string;
  readonly intervalMs: number;
  readonly timeoutMs?: number;
  /** Resolves to null if the check was inconclusive. */
  readonly run: (signal: AbortSignal) => Promise<readonly Problem[] | null>;
  /** Identifies what a result applies to. If it changes, the check runs again at once. */
  readonly subject?: () => string;
}

export interface RecurringCheck {
  /** Returns null if there is no result for the current subject. */
  verifiedAtMs(): number | null;
  run(): Promise<void>;
}

/** intervalMs + 2 * CHECK_TIMEOUT_MS + TICK_MS < 10 s: a problem that shows as a timeout is in the status by then. */
export const CHECK_TIMEOUT_MS = 3_000;
const TICK_MS = 300;
/** A persistent problem is checked less often, because the check may be a failing login that PostgreSQL logs. */
const QUICK_RETRIES = 10;
const SLOW_RETRY_MS = 1_000;

export function recurringCheck(
  check: ReadinessCheck,
  context: { readonly problems: ProblemBoard; readonly clock: Clock; readonly signal: AbortSignal },
): RecurringCheck {
  const { problems, clock, signal } = context;
  const currentSubject = check.subject ?? (() => "");
  let verified: { readonly subject: string; readonly atMs: number } | null = null;
  let failures = 0;

  const failureProblems = (cause: unknown): Problem[] => [
    failing(
      "CHECK_FAILED",
      `the readiness check of ${check.name} failed: ${errorMessage(cause)}`,
      "remove that cause; if the site is overloaded, reduce its load",
    ),
  ];

  /** Returns how long to wait before the next run. */
  async function runOnce(subject: string): Promise<number> {
    const results = await withTimeout(check.timeoutMs ?? CHECK_TIMEOUT_MS, signal, check.run).catch(
      failureProblems,
    );
    if (signal.aborted) return 0;
    const hasFailed = results?.some((problem) => isFailing(problem) || problem.peer !== undefined) ?? true;
    failures = hasFailed ? failures + 1 : 0;
    // One failure may be a restart or a stall. It is reported when the next run confirms it.
    if (results !== null && failures !== 1) {
      problems.report(check.name, results);
      verified = { subject, atMs: clock.nowMs() };
    }
    if (!hasFailed) return check.intervalMs;
    return failures <= QUICK_RETRIES ? 0 : SLOW_RETRY_MS;
  }

  return {
    verifiedAtMs: () => (verified?.subject === currentSubject() ? verified.atMs : null),
    async run() {
      let schedule = { subject: "", dueAtMs: 0 };
      while (!signal.aborted) {
        const subject = currentSubject();
        if (subject !== schedule.subject || clock.nowMs() >= schedule.dueAtMs) {
          const waitMs = await runOnce(subject);
          schedule = { subject, dueAtMs: clock.nowMs() + waitMs };
        }
        await coalescedSleep(clock, TICK_MS, signal);
      }
    },
  };
}

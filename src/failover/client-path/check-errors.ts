// Turns the checks of the client path that keep failing to run into problems.
import { type Problem, warning } from "../../core/problem.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { PROBE_VALID_MS } from "./observations.ts";
import { PROBE_INTERVAL_MS } from "./service-probe.ts";

export interface CheckError {
  readonly cause: string;
  /** Load alone can cause a timeout, so it is only a warning. Any other error makes the workload's health unknown. */
  readonly isTimeout?: boolean;
}

export interface CheckErrors {
  /** `error` is null if the check has run. */
  record(check: string, error: CheckError | null): void;
  problems(): Problem[];
}

const CHECKS_MAX = 256;
const REMEDY = "correct that error; until then, a blocked client port can go unnoticed";

/** An error counts once a later round of probes has repeated it, and expires if the check is no longer attempted. */
export function newCheckErrors(clock: Pick<Clock, "nowMs">): CheckErrors {
  const errors = new Map<string, CheckError & { readonly sinceMs: number; readonly atMs: number }>();
  function expire(): void {
    for (const [check, { atMs }] of errors) if (clock.nowMs() - atMs > PROBE_VALID_MS) errors.delete(check);
  }
  return {
    record(check, error) {
      expire();
      const atMs = clock.nowMs();
      if (error === null) errors.delete(check);
      else if (errors.has(check) || errors.size < CHECKS_MAX)
        errors.set(check, { ...error, atMs, sinceMs: errors.get(check)?.sinceMs ?? atMs });
    },
    problems() {
      expire();
      return [...errors.values()]
        .filter(({ sinceMs, atMs }) => atMs - sinceMs >= PROBE_INTERVAL_MS)
        .map(({ cause, isTimeout }) => ({
          ...warning("CHECK_FAILED", cause, REMEDY),
          ...(isTimeout === true ? {} : { severity: "unknown" }),
        }));
    },
  };
}

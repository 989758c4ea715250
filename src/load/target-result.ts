// What a test client's answer means to the history: ok, fail or unknown.
import type { Failure, Outcome } from "../domain/outcome.ts";
import type { TestAnswer } from "../engines/contract.ts";
import type { Request, Result } from "./client.ts";

export const errorOf = ({ code, what }: Failure): Pick<Result, "error" | "errorMessage"> => ({
  error: code,
  errorMessage: what,
});

/** `timedOut`: the client gave up first, so the failure only says that the attempt was cancelled. */
export const connectFailure = (failure: Failure, timedOut: boolean): Result => ({
  outcome: "fail",
  ...(timedOut ? { error: "CONNECT_TIMEOUT" } : errorOf(failure)),
});

/** A failure is one only where it certainly took no effect. What reads is known to change nothing, but a client that gave up learned nothing. */
export function targetResult({ op }: Request, told: Outcome<TestAnswer>): Result {
  if (told.kind !== "done")
    return { outcome: told.kind === "failed" ? "fail" : "unknown", ...errorOf(told.failure) };
  return op === "read" || op === "cas" ? { outcome: "ok", output: told.value } : { outcome: "ok" };
}

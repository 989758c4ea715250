// Defines the results of observations and actions. Unknown is a distinct result and never counts as success
// (docs/contributing/failover-protocol.md#invariants, 6).
import type { ErrorCode } from "./errors/catalogue.ts";
import type { Problem } from "./problem.ts";

/** The problem that has ended an action. If `definite`, the action certainly had no effect. */
export interface Failure extends Problem {
  readonly where: string;
  readonly definite: boolean;
  readonly cause?: unknown;
}

export type Reading<T> =
  | { readonly kind: "known"; readonly value: T; readonly atMs: number }
  /** `isSilent` marks a local database that runs, but has neither answered nor refused the request. */
  | {
      readonly kind: "unknown";
      readonly reason: string;
      readonly sinceMs: number;
      readonly isSilent?: true | undefined;
    };

export type Outcome<T = void> =
  | { readonly kind: "done"; readonly value: T }
  | { readonly kind: "failed" | "unknown"; readonly failure: Failure };

export type ExitCode = 0 | 1 | 2 | 3 | 4 | 5 | 130;

/** The only exception class. It carries a Failure to the command line, which prints it in three lines. */
export class OutlastError extends Error {
  readonly failure: Failure;
  readonly exitCode: ExitCode;
  constructor(failure: Failure, exitCode: ExitCode = 3) {
    super(`${failure.code} ${failure.what}`, failure.cause === undefined ? {} : { cause: failure.cause });
    this.failure = failure;
    this.exitCode = exitCode;
  }
}

/** For a code that a database, the operating system or another Outlast process reported. Our own codes need a catalogue entry. */
export const externalCode = (code: string): ErrorCode => code as ErrorCode;

export const done = <T>(value: T): Outcome<T> => ({ kind: "done", value });

/** Returns the value, or throws OutlastError if the outcome is failed or unknown. */
export function orThrow<T>(outcome: Outcome<T>): T {
  if (outcome.kind !== "done") throw new OutlastError(outcome.failure);
  return outcome.value;
}

/** Maps a successful value, and passes a failure through. */
export const mapOutcome = <A, B>(outcome: Outcome<A>, transform: (value: A) => B): Outcome<B> =>
  outcome.kind === "done" ? done(transform(outcome.value)) : outcome;

/** For a request that is rejected before anything has changed. */
export const definiteError = (
  code: ErrorCode,
  exitCode: ExitCode,
  what: string,
  where: string,
  remedy: string,
): OutlastError => new OutlastError({ code, definite: true, what, where, next: remedy }, exitCode);

/** For an invalid command line. The exit code is 2. */
export const usageError = (what: string, where: string, remedy: string): OutlastError =>
  definiteError("USAGE", 2, what, where, remedy);

/** For an action that is refused because it would be unsafe. Nothing has changed, and the exit code is 4. */
export const refusalError = (code: ErrorCode, what: string, where: string, remedy: string): OutlastError =>
  definiteError(code, 4, what, where, remedy);

// Defines a problem of a balancer or of one of its targets.
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { externalCode } from "../../../core/outcome.ts";
import { type Problem, problemFromFailure } from "../../../core/problem.ts";

type ReportedFailure = Omit<NonNullable<BalancerStatus["planes"][number]["problem"]>, "where">;

export interface BalancerProblem extends Problem {
  readonly location: string;
  /** False if the severity is "unknown". */
  readonly definite: boolean;
}

export const balancerProblem =
  (definite: boolean) =>
  (code: ErrorCode, location: string, cause: string, remedy: string): BalancerProblem =>
    balancerProblemFrom(location, { code, what: cause, next: remedy, definite });

/** Converts a failure that a balancer has reported. */
export const balancerProblemFrom = (
  location: string,
  { code, what, next, definite = true }: ReportedFailure,
): BalancerProblem => ({
  ...problemFromFailure(definite ? "failing" : "unknown", { code: externalCode(code), what, next }),
  location,
  definite,
});

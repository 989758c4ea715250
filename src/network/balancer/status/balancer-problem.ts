// Defines a problem of a balancer or of one of its targets.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { failing, type Problem, unverified } from "../../../core/problem.ts";

export interface BalancerProblem extends Problem {
  readonly place: string;
  /** False if the severity is "unknown". */
  readonly definite: boolean;
}

export const balancerProblem =
  (definite: boolean) =>
  (code: ErrorCode, place: string, cause: string, remedy: string): BalancerProblem => ({
    ...(definite ? failing : unverified)(code, cause, remedy),
    place,
    definite,
  });

// Builds a problem of a balancer or of one of its targets.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { failing, type LocatedProblem, unverified } from "../../../core/problem.ts";

export const balancerProblem =
  (isKnown: boolean) =>
  (code: ErrorCode, where: string, what: string, next: string): LocatedProblem => ({
    ...(isKnown ? failing : unverified)(code, what, next),
    where,
  });

// Derives from the primary's checks whether new clients can work, although its open sessions commit. Pure.
//
// This changes only the condition Available. Load balancers keep routing to the primary, because other clients may still work there.
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { isFailing, type Problem } from "../../core/problem.ts";
import { type ConditionVerdict, conditionVerdict } from "./conditions.ts";
import { siteProblemsOf } from "./readiness.ts";
import type { SiteResponse } from "./site-response.ts";

const STOPS_CLIENTS: readonly ErrorCode[] = [
  "STORAGE_DAMAGED",
  "NEW_CONNECTION_FAILS",
  "READ_ONLY_BY_SETTING",
];

/** The other causes of DATABASE_UNUSABLE, such as the missing library of an extension, fail only the queries that need it. */
const isFailureToOpen = ({ code, what }: Problem): boolean =>
  code === "DATABASE_UNUSABLE" && / cannot (?:be opened:|connect with) /.test(what);

/** CONNECTIONS_EXHAUSTED is only a warning on a primary, because it says nothing against the site. */
const stopsClients = (problem: Problem): boolean =>
  problem.code === "CONNECTIONS_EXHAUSTED" ||
  (isFailing(problem) && (STOPS_CLIENTS.includes(problem.code) || isFailureToOpen(problem)));

/** Returns null if nothing is known against new clients. */
export function newClientDoubt(
  responses: readonly SiteResponse[],
  primary: string | null,
): ConditionVerdict | null {
  const problems = primary === null ? [] : siteProblemsOf(responses, primary);
  const obstacle = problems.find(stopsClients);
  if (obstacle !== undefined)
    return conditionVerdict("no", "ClientsCannotWork", `${primary}: ${obstacle.what}`);
  const slowness = problems.find(({ code }) => code === "SERVER_TOO_SLOW");
  return slowness === undefined
    ? null
    : conditionVerdict("unknown", "ConnectionsTooSlow", `${primary}: ${slowness.what}`);
}

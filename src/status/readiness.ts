// Failover readiness of each site, from the checks that its agent reports. Pure.
import type { AgentStatus } from "../api/agent.ts";
import type { SiteProblem } from "../domain/site-problem.ts";
import type { Certain } from "./workload-status.ts";

/** A readiness check that is older than this no longer counts as verification. */
export const READINESS_VALID_MS = 10_000;

export const problemsOf = (status: AgentStatus | null): readonly SiteProblem[] =>
  status?.recovery?.readiness?.problems ?? [];

/** `data`: whether the site has the writes that the plan requires of a standby. */
export function canTakeOver(status: AgentStatus | null, data: Certain): Certain {
  if (status === null) return "unknown";
  if (status.recovery?.role !== "standby" || data === "no") return "no";
  if (problemsOf(status).some(({ severity }) => severity === "blocking")) return "no";
  const ageMs = status.recovery.readiness?.ageMs ?? null;
  return ageMs !== null && ageMs <= READINESS_VALID_MS ? data : "unknown";
}

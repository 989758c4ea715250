// Derives the role that hooks are told about from an agent's status. A stall that the plan tolerates is not a role change. Pure.
import type { AgentStatus } from "../../api/agent.ts";
import { isStandby } from "../is-standby.ts";

export type HookRole = "primary" | "replica" | "down";

export interface TrackedRole {
  /** "unknown": the agent has just started. */
  readonly role: HookRole | "unknown";
  /** Since when the site has been neither a primary with an open fence nor a standby; null: it is one of them. */
  readonly downSinceMs: number | null;
}

export const AT_START: TrackedRole = { role: "unknown", downSinceMs: null };

export function trackRole(
  before: TrackedRole,
  status: AgentStatus,
  nowMs: number,
  graceMs: number,
): TrackedRole {
  const { site, recovery } = status;
  if (recovery?.fenceOpenFor != null) return { role: "primary", downSinceMs: null };
  if (isStandby(status)) return { role: "replica", downSinceMs: null };
  const named = recovery?.primaryship?.primary ?? null;
  // A promoted standby waits for the old lease to expire before its fence opens.
  if (before.role === "replica" && recovery?.role === "primary" && named === site) return before;
  const downSinceMs = before.downSinceMs ?? nowMs;
  const isReplaced = before.role === "primary" && named !== null && named !== site;
  return { role: isReplaced || nowMs - downSinceMs >= graceMs ? "down" : before.role, downSinceMs };
}

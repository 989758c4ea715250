// Defines the event that a hook receives, and derives its role from an agent's status. A stall that the plan tolerates
// is not a role change.
import { type AgentStatus, runsAsStandby, reportedEpochOf } from "../../../core/api/agent.ts";

/** This is also the JSON body of a webhook (docs/how-to/operate.md). */
export interface RoleChange {
  readonly event: "on_role_change";
  readonly workload: string;
  readonly site: string;
  readonly oldRole: HookRole | "unknown";
  readonly newRole: HookRole;
  /** The newest epoch that this site knows, or null if it has not read the store yet. */
  readonly epoch: number | null;
  /** RFC 3339, when the change was noticed. */
  readonly at: string;
}

/** Runs a hook to its end, or until the signal aborts. Resolves to the reason of its failure, or to null. Never rejects. */
export type HookRunner = (change: RoleChange, signal: AbortSignal) => Promise<string | null>;

export type HookRole = "primary" | "replica" | "down";

export interface TrackedRole {
  /** "unknown" means that the agent has just started. */
  readonly role: HookRole | "unknown";
  /** When the site stopped being either a primary with an open fence or a standby. Null while it is one of them. */
  readonly downSinceMs: number | null;
}

export const INITIAL_ROLE: TrackedRole = { role: "unknown", downSinceMs: null };

export function trackRole(
  previous: TrackedRole,
  status: AgentStatus,
  nowMs: number,
  graceMs: number,
): TrackedRole {
  const { site, recovery } = status;
  if (recovery?.fenceOpenFor != null) return { role: "primary", downSinceMs: null };
  if (runsAsStandby(status)) return { role: "replica", downSinceMs: null };
  const recordedPrimary = reportedEpochOf(status)?.primary ?? null;
  // A promoted standby waits for the old lease to expire before its fence opens.
  if (previous.role === "replica" && recovery?.role === "primary" && recordedPrimary === site)
    return previous;
  const downSinceMs = previous.downSinceMs ?? nowMs;
  const isReplaced = previous.role === "primary" && recordedPrimary !== null && recordedPrimary !== site;
  return { role: isReplaced || nowMs - downSinceMs >= graceMs ? "down" : previous.role, downSinceMs };
}

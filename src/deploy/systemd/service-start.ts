// Judges from successive states of a systemd service whether it has started. Pure.
//
// systemd reports a service that exits and is restarted for ever as "activating", like one that is still downloading its engine.
// Only the sub-state and the invocation ID, which changes with each attempt, tell them apart.

/** The unit's properties of the same names. */
export interface ServiceStatus {
  readonly activeState: string;
  readonly subState: string;
  /** Empty if the service has not run. */
  readonly invocationId: string;
  readonly hasJob: boolean;
}

export interface ServiceStart {
  readonly kind: "starting" | "running" | "failed";
  /** An attempt that began before the installation's changes. Its failure does not count, because systemd starts another. */
  readonly staleInvocation: string | null;
  /** The attempt that is judged. */
  readonly invocation: string | null;
  readonly activeSinceMs: number | null;
}

/** How long a service must stay active after it has reported readiness. */
export const STABLE_MS = 3_000;

/** `before` is the status after the changes were made, and before the service was told to start. */
export const beginServiceStart = (before: ServiceStatus): ServiceStart => ({
  kind: "starting",
  staleInvocation: before.activeState === "active" ? null : before.invocationId,
  invocation: null,
  activeSinceMs: null,
});

export function advanceServiceStart(start: ServiceStart, status: ServiceStatus, nowMs: number): ServiceStart {
  const { activeState, subState, invocationId, hasJob } = status;
  const isStale =
    activeState !== "active" && start.invocation === null && invocationId === start.staleInvocation;
  const invocation = start.invocation ?? (isStale || invocationId === "" ? null : invocationId);
  const isStopped =
    ["failed", "inactive"].includes(activeState) && !hasJob && !subState.includes("auto-restart");
  const hasExited = invocation !== null && (invocation !== invocationId || subState.includes("auto-restart"));
  if (isStopped || hasExited) return { ...start, kind: "failed", invocation };
  const activeSinceMs = activeState === "active" ? (start.activeSinceMs ?? nowMs) : null;
  const isStable = activeSinceMs !== null && nowMs - activeSinceMs >= STABLE_MS;
  return { ...start, kind: isStable ? "running" : "starting", invocation, activeSinceMs };
}

// Detects a primary that is still serving, which a requested failover may replace only with `--depose-primary`.
import { leaseDurationMs } from "../../../core/failover/lease-timings.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";

const POLL_MS = 20;
/** The requester waits 5 s for a response. A later renewal still ends the failover (failover-steps.ts). */
const RENEWAL_WAIT_MAX_MS = 2_000;

export const servingPrimaryRefusal = (primary: string): string =>
  `${primary} is the primary and is serving: use 'outlast switchover' to move the primary without data loss, or add --depose-primary and --reason to replace it regardless`;

/** Whether the primary of an opened epoch has renewed its lease after `revision`. */
export const isRenewedAfter = (view: ClusterView | null, revision: number): boolean =>
  view?.epoch?.value.phase === "opened" &&
  view.lease !== null &&
  view.lease.revision > revision &&
  view.lease.value.nonce !== 0;

/** Waits for the next renewal, until the lease has expired. The tolerance plays no part, because it may last long after the primary has failed. */
export async function isPrimaryServing(
  state: () => Pick<FailoverState, "view" | "leaseSighting">,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  const { view, leaseSighting } = state();
  if (view?.epoch?.value.phase !== "opened" || view.lease === null) return false;
  const { revision, value: lease } = view.lease;
  if (clock.nowMs() - (leaseSighting?.servingAtMs ?? -Infinity) < lease.fenceMs) return true;
  const silentMs = leaseSighting === null ? 0 : clock.nowMs() - leaseSighting.silentSinceMs;
  const timeoutMs = Math.min(RENEWAL_WAIT_MAX_MS, leaseDurationMs(lease) - silentMs);
  const isRenewed = () => isRenewedAfter(state().view, revision);
  if (timeoutMs > 0) await waitUntil(isRenewed, { clock, intervalMs: POLL_MS, timeoutMs, signal });
  return isRenewed();
}

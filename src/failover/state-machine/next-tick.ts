// Computes when the state machine next needs a tick, so that the agent need not poll it.
import { mayOpenFence } from "./decide.ts";
import { SWAP_TIMEOUT_RENEWALS } from "./next-swap.ts";
import type { SafetyRules } from "./safety-rules.ts";
import type { FailoverState } from "./site-state.ts";
import { renewalPeriodMs } from "../../core/failover/link-timings.ts";

/** Returns the earliest time after `nowMs` at which a tick can have an effect, or null if only another event can. */
export function nextTickAtMs(rules: SafetyRules, state: FailoverState, nowMs: number): number | null {
  const { holder, pendingSwap, view, expiryWait, settings, distrustReason } = state;
  if (distrustReason !== null) return null;
  const dueTimesMs: number[] = [];
  if (pendingSwap !== null)
    dueTimesMs.push(pendingSwap.sentAtMs + SWAP_TIMEOUT_RENEWALS * renewalPeriodMs(settings.timings));
  if (state.failoverWait !== undefined) dueTimesMs.push(state.failoverWait.untilMs);
  if (holder.kind === "holding") {
    dueTimesMs.push(holder.nextRenewalAtMs);
    // A successful renewal opens the fence once the previous lease has expired.
    const previousLease = view?.epoch?.value.after ?? null;
    if (
      holder.unconfirmedRenewal !== null &&
      previousLease !== null &&
      expiryWait !== null &&
      !mayOpenFence(rules, state, nowMs)
    )
      dueTimesMs.push(expiryWait.sinceMs + previousLease.waitMs);
  }
  const futureTimesMs = dueTimesMs.filter((atMs) => atMs > nowMs);
  return futureTimesMs.length === 0 ? null : Math.min(...futureTimesMs);
}

// Lets a primary keep its fence open while the store does not answer (docs/adr/0094). Pure.
//
//   primary:  ticket ──► renewal, unanswered
//                └─────► request to every other data site ──all have granted──► confirm
//   peer:     grants while it knows no later epoch, and then waits for the lease as if it had just been renewed
//
// The ticket precedes every grant, so the fence closes within P + F of the grant of whichever site serves next.
import type { FailoverState, GrantRequest } from "./site-state.ts";
import type { SafetyRules } from "./safety-rules.ts";

type Sighting = NonNullable<FailoverState["leaseSighting"]>;

export const mayGrant = (
  rules: SafetyRules,
  { view, distrustReason }: Pick<FailoverState, "view" | "distrustReason">,
  { storeId, epoch }: Pick<GrantRequest, "storeId" | "epoch">,
): boolean =>
  distrustReason === null &&
  view?.storeId === storeId &&
  view.epoch !== null &&
  view.lease !== null &&
  rules.mayGrant(view.epoch.value, epoch);

export function recordGrant(
  rules: SafetyRules,
  state: FailoverState,
  request: GrantRequest,
  nowMs: number,
): FailoverState {
  const { leaseSighting } = state;
  if (leaseSighting === null || !mayGrant(rules, state, request)) return state;
  const serving = request.isServing ? { servingAtMs: nowMs } : {};
  return { ...state, leaseSighting: { ...leaseSighting, grantedAtMs: nowMs, ...serving } };
}

/** When this agent last learnt that the lease holder was active, from the store or from its request. */
export const lastSignOfLifeMs = ({ firstSeenAtMs, servingAtMs = firstSeenAtMs }: Sighting): number =>
  Math.max(firstSeenAtMs, servingAtMs);

/** How long a primary that serves on grants may take to renew its lease in a store that the other sites can read. */
const RENEWAL_PATIENCE_MS = 15_000;

/** When the holder's silence began. A primary that alone cannot use the store is replaced in the end, because it can run no workflow. */
export const silenceStartMs = ({ silentSinceMs, servingAtMs = silentSinceMs }: Sighting): number =>
  Math.max(silentSinceMs, Math.min(servingAtMs, silentSinceMs + RENEWAL_PATIENCE_MS));

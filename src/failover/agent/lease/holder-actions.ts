// Performs the lease holder's actions in order: put the ticket into the kernel, send the renewal, then confirm it. Only
// the store's response is not awaited. This process may freeze at any point, because the kernel enforces the lease
// (docs/explanation/failover.md#fencing).
import type { LeaseRecord } from "../../../core/failover/epoch-records.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { Fence } from "../../fence/contract.ts";
import type { LeaseHolderAction, RenewalResponse } from "../../state-machine/lease-holder.ts";
import type { FailoverEvent } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { StoreEntry, StoreSwap } from "../../store/contract.ts";
import type { StoreClient, SwapOutcome } from "../store/client.ts";
import { parseClusterView, STATE_PREFIX, stateSwap } from "../store/state-records.ts";
import type { GrantRequests } from "./grant-requests.ts";
import type { LeaseLapses } from "./lapses.ts";

export interface HolderActionsOptions {
  readonly fence: Fence;
  readonly storeClient: StoreClient;
  readonly author: string;
  readonly responseTimeoutMs: number;
  /** Returns additional writes for the renewal's swap. */
  readonly extraWrites: (lease: LeaseRecord, nowMs: number, opensFence: boolean) => StoreSwap["write"];
  /** If true, a renewal sent now gets no ticket, so it keeps the lease without opening the fence. */
  readonly withholdsTicket: () => boolean;
  readonly lapseCount?: Pick<LeaseLapses, "recordConfirmation" | "recordEnd">;
  readonly grantRequests?: Pick<GrantRequests, "onRenewalSent" | "onRenewed">;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly dispatch: (event: FailoverEvent) => void;
  /** Called when the fence opens for a new epoch. */
  readonly onOpened?: () => void;
}

export interface HolderActions {
  /** `afterClose` runs before a close is reported, and returns the final log position. */
  perform(action: LeaseHolderAction, epoch: number, afterClose?: () => Promise<number | null>): void;
  /** The time and epoch of the last confirmation. Null if there was none, or if the fence has been closed since. */
  lastConfirmation(): { readonly epoch: number; readonly atMs: number } | null;
}

const CLOSE_RETRY_MS = 50;

export function startHolderActions(options: HolderActionsOptions): HolderActions {
  const { fence, storeClient, author, responseTimeoutMs, extraWrites, clock, log, signal, dispatch } =
    options;
  const enqueue = serialQueue();
  let unansweredAttempts = 0; // attempts since the last conclusive response; selects the next store member
  let refusedNonce: number | null = null; // nonce of a ticket that the kernel refused
  let withheldNonce: number | null = null; // nonce of a ticket that was withheld
  let lastConfirmation: { readonly epoch: number; readonly atMs: number } | null = null;

  const succeededOrWarn = (outcome: Outcome): boolean => {
    if (outcome.kind !== "done" && outcome.failure.code !== "FENCE_CONFIRM_REFUSED")
      log.warning(`${outcome.failure.code}: ${outcome.failure.what}`);
    return outcome.kind === "done";
  };

  async function sendRenewal(action: Extract<LeaseHolderAction, { do: "renew" }>): Promise<void> {
    const { nonce, leaseRevision, lease } = action;
    const { compare, write } = stateSwap({
      compare: [{ key: "lease", revision: leaseRevision }],
      write: { lease },
    });
    const swap = {
      compare,
      write: [...write, ...extraWrites(lease, clock.nowMs(), withheldNonce !== nonce)],
    };
    if (withheldNonce !== nonce) options.grantRequests?.onRenewalSent(nonce, lease.epoch);
    const sentAtMs = clock.nowMs();
    const memberIndex = unansweredAttempts;
    unansweredAttempts += 1;
    const swapOutcome = await withTimeout(responseTimeoutMs, signal, (timeoutSignal) =>
      storeClient.attempt(author, String(nonce), swap, memberIndex, timeoutSignal),
    );
    const response = renewalResponseOf(swapOutcome);
    if (response.kind !== "unknown") unansweredAttempts = 0;
    if (response.kind === "swapped") options.grantRequests?.onRenewed(sentAtMs);
    dispatch({ kind: "renewal", nonce, response });
  }

  const perform = async (
    action: LeaseHolderAction,
    epoch: number,
    afterClose: () => Promise<number | null>,
  ): Promise<void> => {
    switch (action.do) {
      case "ticket": {
        withheldNonce = options.withholdsTicket() ? action.nonce : null;
        const isEpochBegun = succeededOrWarn(await fence.beginEpoch(epoch));
        const isAccepted =
          isEpochBegun && (withheldNonce !== null || succeededOrWarn(await fence.ticket(action.nonce)));
        refusedNonce = isAccepted ? null : action.nonce;
        return;
      }
      case "renew":
        // Check again, because the published log positions apply from now. An unconfirmed ticket opens nothing.
        if (options.withholdsTicket()) withheldNonce = action.nonce;
        // Without its ticket, a renewal could not open the fence but would still prevent a failover.
        if (refusedNonce !== action.nonce) void sendRenewal(action);
        return;
      case "confirm": {
        // Writers that are stopped on purpose are reported by write-gate.ts.
        if (withheldNonce === action.nonce) return options.lapseCount?.recordEnd(clock.nowMs());
        const atMs = clock.nowMs(); // taken first, so the fence is never assumed open for too long
        if (!succeededOrWarn(await fence.confirm(action.nonce, action.epoch))) return;
        const isNewEpoch = lastConfirmation?.epoch !== action.epoch;
        lastConfirmation = { epoch: action.epoch, atMs };
        options.lapseCount?.recordConfirmation(action.epoch, atMs);
        if (!isNewEpoch) return;
        log.emit({ event: "fence-opened", epoch: action.epoch });
        options.onOpened?.();
        return;
      }
      case "close":
        while (!succeededOrWarn(await fence.close())) {
          if (signal.aborted) return;
          await clock.sleep(CLOSE_RETRY_MS, signal); // meanwhile, the kernel's timer still applies
        }
        lastConfirmation = null;
        options.lapseCount?.recordEnd(clock.nowMs());
        log.emit({ event: "fence-closed", epoch: action.epoch });
        dispatch({ kind: "closed", epoch: action.epoch, finalPosition: await afterClose() });
        return;
      default:
        action satisfies never;
    }
  };

  return {
    perform: (action, epoch, afterClose = async () => null) =>
      void enqueue(() => perform(action, epoch, afterClose)),
    lastConfirmation: () => lastConfirmation,
  };
}

/** Extracts the lease from the keys returned by a refused swap. */
export function leaseFromRefusal(currentEntries: readonly StoreEntry[] | null) {
  const entry = currentEntries?.find(({ key }) => key === `${STATE_PREFIX}lease`);
  if (entry === undefined) return null;
  return parseClusterView({ storeId: "", revision: 0, entries: [entry] }).lease;
}

/** A refusal without the current keys is inconclusive. Only the store's actual state may end a primary's term. */
export function renewalResponseOf(swapOutcome: SwapOutcome): RenewalResponse {
  if (swapOutcome.kind !== "refused") return swapOutcome;
  return swapOutcome.currentEntries === null
    ? { kind: "unknown" }
    : { kind: "refused", lease: leaseFromRefusal(swapOutcome.currentEntries) };
}

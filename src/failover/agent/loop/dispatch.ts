// Dispatches the state machine's actions to the components that perform them. Results arrive as further events.
import type { FailoverAction, FailoverState } from "../../state-machine/site-state.ts";
import { prepareHandover } from "../lease/handover.ts";
import { type HolderActions, leaseFromRefusal } from "../lease/holder-actions.ts";
import { withLeaseExtended } from "../lease/lease-extension.ts";
import type { MemberActions } from "../member/actions.ts";
import { stateSwap } from "../store/state-records.ts";
import type { AgentContext } from "./site-resources.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { abortAfter } from "../../../platform/runtime/clock.ts";

export interface DispatcherOptions
  extends Pick<AgentContext, "member" | "storeClient" | "authors" | "decisions" | "clock" | "signal"> {
  readonly lease: Pick<HolderActions, "perform">;
  readonly actions: Pick<MemberActions, "offer">;
}

const SWAP_TIMEOUT_MS = 3_000;

export function actionDispatcher(
  options: DispatcherOptions,
): (action: FailoverAction, state: FailoverState) => void {
  const { member, storeClient, authors, decisions, lease, actions, clock, signal } = options;

  /** An engine that has exited cannot hand over its log, so the failover then needs the full quorum of seals. */
  function handoverPreparation({
    holder,
    member: memberReport,
  }: FailoverState): (() => Promise<number | null>) | undefined {
    if (holder.kind !== "releasing" || memberReport.promotedEpoch !== holder.epoch) return undefined;
    const prepare = () => prepareHandover(member, holder, clock, signal);
    return member.handOver === undefined ? prepare : () => withLeaseExtended(options, prepare);
  }

  async function swap(proposedSwap: Extract<FailoverAction, { do: "swap" }>["swap"]): Promise<void> {
    const timeoutSignal = AbortSignal.any([
      signal,
      abortAfter(linkTimeoutMs(SWAP_TIMEOUT_MS, "storeRequest", storeClient)),
    ]);
    const swapOutcome = await storeClient.swap(
      authors.swaps,
      String(proposedSwap.nonce),
      stateSwap(proposedSwap),
      timeoutSignal,
    );
    const response =
      swapOutcome.kind === "refused"
        ? { kind: "refused" as const, lease: leaseFromRefusal(swapOutcome.currentEntries) }
        : { kind: swapOutcome.kind };
    decisions.dispatch({ kind: "swap", nonce: proposedSwap.nonce, response });
  }

  return (action, state) => {
    switch (action.do) {
      case "ticket":
      case "renew":
      case "confirm":
      case "close":
        lease.perform(
          action,
          state.holder.kind === "none" ? 0 : state.holder.epoch,
          handoverPreparation(state),
        );
        return;
      case "seal":
      case "promote":
      case "set-standbys":
      case "follow":
        actions.offer(action);
        return;
      case "swap":
        // A retired agent still follows the store, but writes only its renewals.
        if (!signal.aborted) void swap(action.swap);
        return;
      default:
        action satisfies never;
    }
  };
}

// Keeps a lease from timing out while its holder, whose fence is closed, shuts its application down for a handover.
//
// These renewals have no ticket, so they cannot open the fence. They only keep other sites from taking over early.
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { stateSwap } from "../store/state-records.ts";
import { renewalResponseOf } from "./holder-actions.ts";

type ExtensionContext = Pick<AgentContext, "storeClient" | "authors" | "decisions" | "clock" | "signal">;

/** Renews the lease until `action` has ended, unless another epoch begins. */
export async function withLeaseExtended<T>(context: ExtensionContext, action: () => Promise<T>): Promise<T> {
  const ended = new AbortController();
  const extending = extendLease({ ...context, signal: AbortSignal.any([context.signal, ended.signal]) });
  try {
    return await action();
  } finally {
    ended.abort();
    await extending;
  }
}

async function extendLease({
  storeClient,
  authors,
  decisions,
  clock,
  signal,
}: ExtensionContext): Promise<void> {
  const { site, holder, view, settings } = decisions.state();
  const { renewalMs, retryMs, ticketMs } = settings.timings;
  let lease = view?.lease ?? null;
  let unansweredAttempts = 0;
  while (!signal.aborted && holder.kind === "releasing" && lease?.value.epoch === holder.epoch) {
    const { value, revision } = lease;
    if (value.holder !== site || value.releasedTo !== null || decisions.state().distrustReason !== null)
      return;
    const swap = stateSwap({
      compare: [{ key: "lease", revision }],
      write: { lease: { ...value, nonce: 0 } },
    });
    const sentAtMs = clock.nowMs();
    const outcome = await withTimeout(ticketMs, signal, (deadline) =>
      storeClient.attempt(authors.renewals, `extend-${revision}`, swap, unansweredAttempts, deadline),
    );
    const response = renewalResponseOf(outcome);
    unansweredAttempts = response.kind === "unknown" ? unansweredAttempts + 1 : 0;
    if (response.kind === "swapped") lease = { value, revision: response.revision };
    else if (response.kind === "refused") lease = response.lease;
    const intervalMs = response.kind === "swapped" ? renewalMs : retryMs;
    await clock.sleep(Math.max(0, sentAtMs + intervalMs - clock.nowMs()), signal);
  }
}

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

/** As in ordinary renewals, an unanswered attempt does not delay the next one, which goes to another member of the store. */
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
  let next = { memberIndex: 0, atMs: clock.nowMs() };

  async function attempt({ value, revision }: NonNullable<typeof lease>): Promise<void> {
    const [{ memberIndex }, sentAtMs] = [next, clock.nowMs()];
    next = { memberIndex: memberIndex + 1, atMs: sentAtMs + retryMs };
    const swap = stateSwap({
      compare: [{ key: "lease", revision }],
      write: { lease: { ...value, nonce: 0 } },
    });
    const response = renewalResponseOf(
      await withTimeout(ticketMs, signal, (deadline) =>
        storeClient.attempt(authors.renewals, `extend-${revision}`, swap, memberIndex, deadline),
      ),
    );
    if (response.kind === "unknown" || lease?.revision !== revision) return;
    const isRenewed = response.kind === "swapped";
    lease = isRenewed ? { value, revision: response.revision } : response.lease;
    next = { memberIndex, atMs: isRenewed ? sentAtMs + renewalMs : next.atMs };
  }

  const attempts: Promise<void>[] = [];
  while (!signal.aborted && holder.kind === "releasing" && lease?.value.epoch === holder.epoch) {
    const { holder: leaseHolder, releasedTo } = lease.value;
    if (leaseHolder !== site || releasedTo !== null || decisions.state().distrustReason !== null) break;
    if (clock.nowMs() >= next.atMs) attempts.push(attempt(lease));
    await clock.sleep(Math.max(0, next.atMs - clock.nowMs()), signal);
  }
  await Promise.all(attempts);
}

// Opens a site's disruption budget for a limited time. It closes the budget on time however late the plan's next
// reconciliation is, and before the operator exits.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { objectKey } from "../../informer.ts";
import type { ConditionState, KubernetesObject } from "../../kubernetes-object.ts";
import { isSuccess } from "../../object-writer.ts";

export interface BudgetOpener extends AsyncDisposable {
  /** Applies `open` now, and `closed` after `durationMs`. Returns the API server's refusal, or null. */
  open(
    budget: Readonly<Record<"open" | "closed", KubernetesObject>>,
    durationMs: number,
    signal: AbortSignal,
  ): Promise<ConditionState | null>;
}

export interface BudgetOpenerOptions {
  readonly api: Pick<KubernetesClient, "apply">;
  readonly clock: Clock;
  readonly log: Pick<Log, "warning">;
}

const describe = (budget: KubernetesObject): string => `PodDisruptionBudget ${objectKey(budget)}`;

export function startBudgetOpener({ api, clock, log }: BudgetOpenerOptions): BudgetOpener {
  const stop = new AbortController();
  /** Each call has its own, so that the last write is never one that opens. */
  const closings = new Set<Promise<void>>();

  /** If this fails, the budget closes when its permit expires (turn-permit.ts). */
  async function closeAt(closed: KubernetesObject, atMs: number): Promise<void> {
    await clock.sleep(atMs - clock.nowMs(), stop.signal);
    // The request must outlive the operator's signal. The client bounds it.
    const problem = await api.apply(closed, new AbortController().signal).then(
      (response) =>
        isSuccess(response) || [404, 409].includes(response.status)
          ? null
          : apiErrorCondition(describe(closed), response).message,
      (cause: unknown) => `${describe(closed)}: ${errorMessage(cause)}`,
    );
    if (problem !== null)
      log.warning(`cannot close a disruption budget, so it stays open until its permit expires: ${problem}`);
  }

  return {
    async open({ open, closed }, durationMs, signal) {
      const closeAtMs = clock.nowMs() + durationMs;
      let { metadata } = closed;
      try {
        const response = await api.apply(open, signal);
        if (!isSuccess(response)) return apiErrorCondition(describe(open), response);
        // With its UID, a budget that is deleted meanwhile is not created again.
        const { uid } = (response.body as KubernetesObject).metadata;
        if (uid !== undefined) metadata = { ...metadata, uid };
        return null;
      } finally {
        // A request that gets no response may still have taken effect.
        const closing = closeAt({ ...closed, metadata }, closeAtMs).finally(() => closings.delete(closing));
        closings.add(closing);
      }
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all(closings);
    },
  };
}

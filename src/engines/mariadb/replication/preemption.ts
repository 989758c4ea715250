// Keeps the steps of 'outlast secure' from starting or stopping replication while an action, such as a failover's seal, does.
import type { Outcome } from "../../../core/outcome.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";
import { notObservedFailure } from "../../shared/running-member.ts";

export interface Preemption {
  /** Aborts the step that is running, and runs `action` when that step has returned. */
  action<T>(action: () => Promise<T>): Promise<T>;
  /** Fails if an action or another step is running. `preempted` aborts when an action begins. */
  step(step: (preempted: AbortSignal) => Promise<Outcome<unknown>>): Promise<Outcome<unknown>>;
}

export function newPreemption(where: string): Preemption {
  let actionCount = 0;
  let running: { readonly preempt: AbortController; readonly result: Promise<unknown> } | null = null;
  return {
    async action(action) {
      actionCount += 1;
      try {
        running?.preempt.abort();
        await running?.result.catch(reportedElsewhere); // the step's caller receives the error
        return await action();
      } finally {
        actionCount -= 1;
      }
    },
    async step(step) {
      if (actionCount > 0 || running !== null)
        return notObservedFailure("the agent is changing this standby's replication", where);
      const preempt = new AbortController();
      const result = step(preempt.signal);
      running = { preempt, result };
      return await result.finally(() => (running = null));
    },
  };
}

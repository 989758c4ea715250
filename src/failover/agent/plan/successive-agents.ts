// Runs a site's agent, and replaces it whenever the site has adopted another plan (succession.ts).
import type { OutlastError } from "../../../core/outcome.ts";
import type { Predecessor } from "./succession.ts";

export interface ReplaceableAgent extends AsyncDisposable, Predecessor {
  readonly planOutdated: Promise<"changed" | "removed">;
  /** Resolves if the agent must be restarted to switch to another store. */
  readonly restartRequested: Promise<void>;
  /** Resolves if the agent cannot continue. */
  readonly failed?: Promise<OutlastError>;
}

export interface SuccessiveAgents<Agent> extends AsyncDisposable {
  current(): Agent;
  /** Resolves when the site must stop or start again, or `interrupted` has resolved. No agent is replaced afterwards. */
  run(
    interrupted: Promise<unknown>,
    onReplaced?: () => Promise<void>,
  ): Promise<OutlastError | "again" | "removed" | "interrupted">;
}

const isReplaceable = (agent: AsyncDisposable): agent is ReplaceableAgent => "planOutdated" in agent;

export async function startSuccessiveAgents<Agent extends AsyncDisposable>(
  start: (predecessor: Predecessor | undefined) => Promise<Agent>,
): Promise<SuccessiveAgents<Agent>> {
  let agent = await start(undefined);
  return {
    current: () => agent,
    async run(interrupted, onReplaced) {
      const interruption = interrupted.then(() => "interrupted" as const);
      while (isReplaceable(agent)) {
        const { planOutdated, restartRequested, failed = interruption } = agent;
        const again = restartRequested.then(() => "again" as const);
        const reason = await Promise.race([interruption, failed, again, planOutdated]);
        if (reason !== "changed") return reason;
        agent = await start(agent);
        await onReplaced?.();
      }
      return await interruption;
    },
    [Symbol.asyncDispose]: async () => await agent[Symbol.asyncDispose](),
  };
}

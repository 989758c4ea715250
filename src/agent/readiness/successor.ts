// Chooses the standby to which a primary that can't store writes hands over. Pure.
import type { AgentStatus } from "../../api/agent.ts";
import { READINESS_VALID_MS } from "../../domain/site-problem.ts";

function isReady({ recovery }: AgentStatus): boolean {
  if (recovery?.role !== "standby" || recovery.applyDelayMs !== undefined) return false;
  const { ageMs = null, problems = [] } = recovery.readiness ?? {};
  return (
    ageMs !== null && ageMs <= READINESS_VALID_MS && problems.every(({ severity }) => severity !== "blocking")
  );
}

/** null: no site would do better. */
export function bestSuccessor(
  candidates: readonly AgentStatus[],
  standbys: readonly { readonly name: string; readonly state: string; readonly flushed: number }[],
): string | null {
  const ready = standbys.filter(
    ({ name, state }) =>
      state === "streaming" && candidates.some((each) => each.site === name && isReady(each)),
  );
  return ready.toSorted((a, b) => b.flushed - a.flushed)[0]?.name ?? null;
}

// Reads what `outlast history` says about the data loss of the epoch that a rig's site serves.
import { join } from "node:path";
import type { AgentHistoryEntry } from "../../../src/core/api/agent-workflows.ts";
import { outlastCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { until } from "../until.ts";
import type { RigAgents } from "./agents.ts";
import type { RigSiteName } from "./sites.ts";

/** Waits until one of `sites` serves, and has recorded its epoch. */
export async function servedEpochLoss(agents: RigAgents, directory: string, sites: readonly RigSiteName[]) {
  const { site, epoch } = await until("a primary serves", 120_000, async () => {
    for (const site of sites) {
      const epoch = (await agents.status(site))?.recovery?.fenceOpenFor;
      if (epoch != null) return { site, epoch };
    }
    return null;
  });
  const argv = outlastCommand("history", "-f", join(directory, "plan.yaml"), "--via", site, "-o", "json");
  const entry = await until(`the history has epoch ${epoch}`, 30_000, async () => {
    const { status } = JSON.parse((await runCommandOk(argv)).stdout) as {
      status: { items: AgentHistoryEntry[] };
    };
    return status.items.find((each) => each.epoch === epoch) ?? null;
  });
  return { predictedMs: entry.predictedLoss?.ms, transactions: entry.reallyLost?.transactions ?? null };
}

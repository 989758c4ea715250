// Runs inside the namespaces of test/support/rig/run-rig.ts: kills an idle asynchronous primary's server, then the next
// primary's whole site, which returns. It prints what `outlast history` says after each step, and the output of a review.
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { AgentHistoryEntry } from "../../../../src/core/api/agent-workflows.ts";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { startRigAgents } from "../../../support/rig/agents.ts";
import { RIG_SITES } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";

export interface ExplainedFailovers {
  readonly afterCrash: AgentHistoryEntry;
  readonly whileLost: AgentHistoryEntry;
  readonly afterReturn: AgentHistoryEntry;
  readonly text: string;
  readonly review: string;
}

const [, directory = ""] = process.argv.slice(2);
const agents = await startRigAgents(directory, {
  frontend: false,
  listRole: [],
  example: "postgresql-asynchronous",
});

const history = async (...args: string[]) =>
  (await runCommandOk(outlastCommand("history", "-f", join(directory, "plan.yaml"), ...args))).stdout;

const entryAfter = (epoch: number, via: string, what: string, holds: (entry: AgentHistoryEntry) => boolean) =>
  until(what, 60_000, async () => {
    const { status } = JSON.parse(await history("--via", via, "-o", "json")) as {
      status: { items: AgentHistoryEntry[] };
    };
    return status.items.find((entry) => (entry.epoch ?? 0) > epoch && holds(entry)) ?? null;
  });
const hasCause = ({ causes = [] }: AgentHistoryEntry) => causes.length > 0;

try {
  const first = await agents.untilHealthy(120_000);
  const pidFile = join(directory, first.primary, "member/data/postmaster.pid");
  agents.rigSites.get(first.primary)?.runInBackground(`kill -KILL $(head -1 ${pidFile})`);
  const afterCrash = await entryAfter(first.epoch, first.primary, "the crash is explained", hasCause);

  const { primary, epoch } = await agents.untilHealthy(120_000);
  const survivor = RIG_SITES.find((site) => site !== primary) ?? primary;
  await agents.lose(primary);
  await until("another site serves", 60_000, async () => {
    const statuses = await Promise.all(RIG_SITES.map(agents.status));
    return statuses.some((status) => (status?.recovery?.fenceOpenFor ?? 0) > epoch);
  });
  const isObserved = ({ observations = [] }: AgentHistoryEntry) => observations.length === 2;
  const whileLost = await entryAfter(epoch, survivor, "both survivors have reported", isObserved);
  // An idle primary may need no rewind, and then saves nothing itself.
  await mkdir(join(directory, primary, "divergent"), { recursive: true });
  await writeFile(join(directory, primary, "divergent/earlier.txt"), "");
  await agents.comeBack(primary);
  const isCounted = (entry: AgentHistoryEntry) =>
    hasCause(entry) && entry.lossUnknownBecause?.startsWith("no rejoin") !== true;
  const afterReturn = await entryAfter(epoch, survivor, "the lost site has reported", isCounted);

  await until(
    "the saved data is listed",
    60_000,
    async () => ((await agents.status(primary))?.savedData ?? []).length > 0,
  );
  const { stdout, stderr } = await agents.runCli(survivor, "review", "--reason", "nothing is missing");
  const result: ExplainedFailovers = {
    afterCrash,
    whileLost,
    afterReturn,
    text: await history(),
    review: stdout + stderr,
  };
  process.stdout.write(`${JSON.stringify(result)}\n`);
  process.exit(0); // This also kills every other process in the namespace.
} catch (cause) {
  process.stderr.write(await agents.diagnostics());
  throw cause;
}

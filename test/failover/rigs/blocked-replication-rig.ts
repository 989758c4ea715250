// Runs inside the namespaces of test/support/rig/run-rig.ts: switchovers while a host firewall drops new connections to the
// replication port and passes established ones. The arguments are an example plan and that port. Prints one JSON line.
import type { Plan } from "../../../src/core/plan/plan.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, rigAgentStatus } from "../../support/rig/agents.ts";
import { hostileEnvironment } from "../../support/rig/hostile-environment.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { startSiteShell } from "../../support/rig/site-shell.ts";
import { RIG_SITES, type RigSiteName } from "../../support/rig/sites.ts";
import { administer, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const [, , directory = "", example = "", port = ""] = process.argv.slice(2);
const WAIT_MS = 120_000;
const isLateBlockTested = example === "postgresql-synchronous";

const nft = (site: RigSiteName, input: string) =>
  runCommandOk(["ip", "netns", "exec", site, "nft", "-f", "-"], { input });
const block = (site: RigSiteName) =>
  nft(
    site,
    `table inet host {
      chain pre { type filter hook prerouting priority -150; iifname != "lo" ct state new tcp dport ${port} drop; }
    }`,
  );
const unblock = (site: RigSiteName) => nft(site, "delete table inet host");

async function switchOver(agents: RigAgents, to: RigSiteName) {
  const { code, stdout, stderr } = await agents.runCli(null, "switchover", "--to", to);
  logProgress(`switchover --to ${to}: ${code}\n${stdout}${stderr}`);
  return { code, output: stdout + stderr };
}

const rowsOf = async (site: RigSiteName, query: string) =>
  (await administer(directory, site, "postgres", query)).rows;

/** Holds the switchover in its checkpoint, which follows the checks, and blocks the target meanwhile. Does not wait for its end. */
async function blockAfterCheck(agents: RigAgents, from: RigSiteName, to: RigSiteName) {
  const shell = startSiteShell(agents);
  await until("the earlier block is forgotten", WAIT_MS, async () => {
    const statuses = await Promise.all(RIG_SITES.map(rigAgentStatus));
    return (
      statuses.every((status) =>
        status?.recovery?.readiness?.problems.every(({ peer }) => peer === undefined),
      ) || null
    );
  });
  const [{ pid }] = await rowsOf(
    from,
    "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'",
  );
  await shell.ok(from, `kill -STOP ${pid}`);
  const ended = switchOver(agents, to);
  await until("the checkpoint waits", WAIT_MS, async () => {
    return (
      (await rowsOf(from, "SELECT FROM pg_stat_activity WHERE query = 'CHECKPOINT' AND state = 'active'"))
        .length > 0 || null
    );
  });
  await block(to);
  await shell.ok(from, `kill -CONT ${pid}`);
  return { ended };
}

async function lateBlocks(agents: RigAgents, first: RigSiteName, second: RigSiteName) {
  const switchover = await (await blockAfterCheck(agents, first, second)).ended;
  const waiting = (await rowsOf(second, "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'")).length;
  await unblock(second);
  const afterOpening = (await agents.untilHealthy(WAIT_MS)).primary;

  const { ended } = await blockAfterCheck(agents, second, first);
  await until(
    "the switchover waits for a standby",
    WAIT_MS,
    async () => (await rigAgentStatus(second))?.recovery?.workflows?.running?.step === "protect" || null,
  );
  const fence = await agents.runCli(null, "fence", "--site", first, "--via", second);
  const interrupted = await ended;
  const afterFencing = await until("another site serves", WAIT_MS, async () => {
    const statuses = await Promise.all(RIG_SITES.map(rigAgentStatus));
    return statuses.find((status) => status?.recovery?.fenceOpenFor != null)?.site ?? null;
  });
  return { switchover, waiting, afterOpening, fenceCode: fence.code, interrupted, afterFencing };
}

async function drill(agents: RigAgents) {
  const before = await agents.untilHealthy(WAIT_MS);
  const target: RigSiteName = before.primary === "paris" ? "frankfurt" : "paris";
  await block(target);
  const refused = await switchOver(agents, target);
  const epochAfterRefusal = (await rigAgentStatus(before.primary))?.recovery?.fenceOpenFor;
  await unblock(target);
  const newPrimary = await agents.moveTo(target);
  const late = isLateBlockTested ? await lateBlocks(agents, target, before.primary) : null;
  return { before, target, refused, epochAfterRefusal, moved: newPrimary, late };
}
export type BlockedReplicationResult = Awaited<ReturnType<typeof drill>>;

function change(plan: Plan): Plan {
  if (plan.strategy.kind === "distributed") throw new RangeError(plan.strategy.kind);
  return {
    ...(isLateBlockTested ? withUserDatabases(plan) : plan),
    strategy: { ...plan.strategy, toleranceMs: 5_000 },
    objectives: plan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 })),
  };
}

const options = { frontend: false, listRole: [], example, readHostname: false, change };
await runRigDrill(directory, { ...options, ...(await hostileEnvironment(directory)) }, drill);

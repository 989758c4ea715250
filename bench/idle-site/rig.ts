// Runs inside the namespaces of test/support/rig/run-rig.ts: three idle sites with user databases, and a gateway. Prints
// one JSON line with the mean CPU time of a site's agent and store, in percent of one core.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { startProcess } from "../../src/platform/runtime/process.ts";
import { commandOfBuild } from "../../test/released/earlier-release.ts";
import type { RigAgents } from "../../test/support/rig/agents.ts";
import { runRigDrill } from "../../test/support/rig/rig-drill.ts";
import { RIG_ADDRESS, RIG_SITES, type RigSiteName } from "../../test/support/rig/sites.ts";
import { createUserDatabases, withUserDatabases } from "../../test/support/rig/user-databases.ts";

const [, directory = "", seconds = ""] = process.argv.slice(2);
const SETTLE_MS = 15_000;
const READY_WITHIN_MS = 120_000;
/** The unit of /proc/PID/stat (USER_HZ). */
const TICKS_PER_SECOND = 100;

const command = (...args: string[]): string[] => commandOfBuild(null, ...args);

type Component = "agent" | "store";

const isProcessOf = (args: readonly string[], site: RigSiteName, component: Component): boolean =>
  component === "agent"
    ? args.includes("agent") && args[args.indexOf("--site") + 1] === site
    : args[0]?.endsWith("/etcd") === true && args.some((each) => each.includes(join(directory, site)));

async function ticksOf(site: RigSiteName, component: Component): Promise<number> {
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    const args = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0"); // It may have exited.
    if (!isProcessOf(args, site, component)) continue;
    const stat = await readFile(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // User and system time, of the agent and of the commands that it ran, such as nft.
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0);
  }
  throw new Error(`no ${component} runs at ${site}`);
}

async function idleShare(site: RigSiteName, component: Component): Promise<number> {
  const [before, fromMs] = [await ticksOf(site, component), clock.nowMs()];
  await clock.sleep(Number(seconds) * 1_000);
  return (
    (100 * ((await ticksOf(site, component)) - before)) /
    TICKS_PER_SECOND /
    ((clock.nowMs() - fromMs) / 1_000)
  );
}

async function measure(agents: RigAgents): Promise<{ share: number }> {
  const gateway = command(
    "balancer",
    "-f",
    join(directory, "plan.yaml"),
    "--region",
    "eu-west",
    "--no-kernel-path",
  );
  await startProcess(gateway, { stdio: ["ignore", "ignore", "inherit"] });
  const { primary } = await agents.untilHealthy(READY_WITHIN_MS);
  await createUserDatabases(directory, primary);
  await clock.sleep(SETTLE_MS);
  const shares = await Promise.all(
    RIG_SITES.flatMap((site) => [idleShare(site, "agent"), idleShare(site, "store")]),
  );
  return { share: Number((shares.reduce((sum, each) => sum + each) / RIG_SITES.length).toFixed(2)) };
}

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    change: (plan) => ({
      ...withUserDatabases(plan),
      regions: [{ name: "eu-west", gateway: RIG_ADDRESS, prefixes: [] }],
    }),
    agentCommand: (...args) => command("agent", ...args),
  },
  measure,
);

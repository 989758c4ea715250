// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites with user databases and a gateway, all of one
// build. Measures the idle agents and stores, then the write gaps of switchovers and site failures. Prints one JSON line.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import pg from "pg";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { startProcess } from "../../src/platform/runtime/process.ts";
import { commandOfBuild } from "../../test/released/earlier-release.ts";
import type { RigAgents } from "../../test/support/rig/agents.ts";
import { runRigDrill } from "../../test/support/rig/rig-drill.ts";
import { RIG_ADDRESS, RIG_SITES, rigAddressOf, type RigSiteName } from "../../test/support/rig/sites.ts";
import {
  createUserDatabases,
  longestGapMs,
  USER_PASSWORD,
  withUserDatabases,
} from "../../test/support/rig/user-databases.ts";
import { until } from "../../test/support/until.ts";

export interface BuildFigures {
  /** In percent of one core. */
  readonly idlePrimary: number;
  readonly idleStandbys: readonly number[];
  readonly idleStores: readonly number[];
  readonly switchoverGapsMs: readonly number[];
  readonly failoverGapsMs: readonly number[];
}

/** `build` is the directory of a built release, or empty for this clone. */
const [, directory = "", build = "", seconds = "", runs = ""] = process.argv.slice(2);
const SETTLE_MS = 15_000;
const READY_WITHIN_MS = 120_000;
const WRITE_INTERVAL_MS = 20;
/** The unit of /proc/PID/stat (USER_HZ). */
const TICKS_PER_SECOND = 100;

const command = (...args: string[]): string[] => commandOfBuild(build === "" ? null : build, ...args);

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

const writes: { readonly site: RigSiteName; readonly atMs: number }[] = [];

/** Each site has its own writer, so that a gap contains no client timeout. */
async function writeTo(site: RigSiteName): Promise<never> {
  const login = { host: rigAddressOf(site), user: "app", password: USER_PASSWORD, database: "shop" };
  for (;;) {
    const client = new pg.Client({ ...login, connectionTimeoutMillis: 300, query_timeout: 1_000 });
    client.on("error", () => undefined); // The next query fails too.
    try {
      await client.connect();
      for (;;) {
        await client.query("INSERT INTO notes VALUES (gen_random_uuid())");
        writes.push({ site, atMs: clock.nowMs() });
        await clock.sleep(WRITE_INTERVAL_MS);
      }
    } catch {
      client.connection.stream.destroy();
      await clock.sleep(WRITE_INTERVAL_MS);
    }
  }
}

async function gapOf(agents: RigAgents, move: (primary: RigSiteName) => Promise<unknown>) {
  const { primary } = await agents.untilHealthy(READY_WITHIN_MS);
  const from = writes.length;
  await until("writes at the primary", READY_WITHIN_MS, () => (writes.length > from + 25 ? true : null));
  await move(primary);
  await until("a write at another site", READY_WITHIN_MS, () =>
    writes.at(-1)?.site === primary ? null : true,
  );
  return { primary, gapMs: longestGapMs(writes.slice(from)) };
}

async function measure(agents: RigAgents): Promise<BuildFigures> {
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
  const sites = [primary, ...RIG_SITES.filter((site) => site !== primary)];
  const idleShares = (component: Component) => Promise.all(sites.map((site) => idleShare(site, component)));
  const [[idlePrimary = 0, ...idleStandbys], idleStores] = await Promise.all([
    idleShares("agent"),
    idleShares("store"),
  ]);
  for (const site of RIG_SITES) void writeTo(site);
  const [switchoverGapsMs, failoverGapsMs]: [number[], number[]] = [[], []];
  const after = (site: RigSiteName) =>
    RIG_SITES[(RIG_SITES.indexOf(site) + 1) % RIG_SITES.length] as RigSiteName;
  for (let run = 0; run < Number(runs); run += 1)
    switchoverGapsMs.push((await gapOf(agents, (site) => agents.moveTo(after(site)))).gapMs);
  for (let run = 0; run < Number(runs); run += 1) {
    const lost = await gapOf(agents, agents.lose);
    failoverGapsMs.push(lost.gapMs);
    await agents.comeBack(lost.primary);
  }
  return { idlePrimary, idleStandbys, idleStores, switchoverGapsMs, failoverGapsMs };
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

// Starts an agent for each of the plan's sites in the namespaces of sites.ts. Agents are started, queried and
// controlled as an operator would.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fencedEngineAddress } from "../../../src/core/plan/site-address.ts";
import { hostPort } from "../../../src/core/text/host-port.ts";
import { type AgentStatus, agentStatusSchema } from "../../../src/core/api/agent.ts";
import { dataSites, DEFAULT_VIRTUAL_ADDRESSES, type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { postgresqlEngineClient } from "../../../src/engines/postgresql/client.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import {
  type CommandResult,
  outlastCommand,
  runCommand,
  runCommandOk,
} from "../../../src/platform/runtime/process.ts";
import { withShortestTolerance } from "../shortest-tolerance.ts";
import { until } from "../until.ts";
import {
  RIG_FAMILY,
  rigAddressOf,
  buildRigNetwork,
  isolateRigSite,
  reconnectRigSite,
  type RigSiteName,
  type RigSite,
  RIG_SITES,
  startRigSite,
} from "./sites.ts";

export const READ_HOSTNAME = "read.example.test";

export interface ServingSite {
  readonly primary: RigSiteName;
  readonly epoch: number;
}

export interface RigAgents {
  readonly directory: string;
  readonly rigSites: ReadonlyMap<RigSiteName, RigSite>;
  startSite(site: RigSiteName): Promise<void>;
  startAgent(site: RigSiteName): void;
  /** Disconnects the site and kills all its processes at once. */
  lose(site: RigSiteName): Promise<void>;
  /** Reconnects and restarts the site with its existing data. */
  comeBack(site: RigSiteName): Promise<void>;
  /** Restarts the agent until it responds. A clone that outlives an agent keeps the next agent from starting. */
  reviveAgent(site: RigSiteName): Promise<void>;
  /** Sends SIGKILL to the agent. Its engine, store and front-end keep running. */
  killAgent(site: RigSiteName): void;
  /** Queries the agent from the bridge, so the result is also null while the site is isolated. */
  status(site: RigSiteName): Promise<AgentStatus | null>;
  /** Waits until a primary serves and all other data sites stream from it, synchronously if the plan requires that. */
  untilHealthy(limitMs: number): Promise<ServingSite>;
  /** Runs a CLI command against the agent of `via`, or any agent if `via` is null. */
  runCli(via: RigSiteName | null, verb: string, ...args: string[]): Promise<CommandResult>;
  /** Switches over to the site. If another site is promoted instead, retries as the error advises. */
  moveTo(site: RigSiteName): Promise<ServingSite>;
  /** Returns every key in the site's local engine. */
  keys(site: RigSiteName): Promise<Set<string>>;
  /** Returns the keys that the site still lacks after waiting for recent writes to replicate. */
  missing(site: RigSiteName, keys: readonly string[]): Promise<string[]>;
  /** Returns each agent's status and the end of its logs, for diagnosis. */
  diagnostics(): Promise<string>;
}

/** A standby on a slow disk may lag far behind, so `missing` gives up only after this long without progress. */
const STANDS_STILL_MS = 10_000;
const MOVES_MAX = 3;

/** Queries the agent from the bridge. Returns null if it is down, isolated or still starting. */
export async function rigAgentStatus(site: RigSiteName): Promise<AgentStatus | null> {
  const address = `http://${hostPort(rigAddressOf(site), PORTS.agent)}/v1/status`;
  const response = await fetch(address, { signal: AbortSignal.timeout(2_000) }).catch(() => null);
  return response?.ok === true ? agentStatusSchema.parse(await response.json()) : null;
}

export interface RigAgentsOptions {
  readonly frontend: boolean;
  /** A command line that prints every key of the local engine. */
  readonly listRole: readonly string[];
  /** The name of a plan in examples/. The default is postgresql-synchronous. */
  readonly example?: string;
  readonly change?: (plan: Plan) => Plan;
  /** Whether the plan has a host name for standbys. The default is true. */
  readonly readHostname?: boolean;
  /** Whether release 0.1.0 creates the workload. Its plan cannot say `certificates: none`, as the others do. */
  readonly isEarlierRelease?: boolean;
  /** Restarts an agent that exits, as a service manager would, except while FOLDER/SITE.hold exists. */
  readonly serviced?: boolean;
  /** Builds an agent's command line from its arguments. */
  readonly agentCommand?: (...args: string[]) => string[];
}

/** Shell scripts that run an agent once, or in a restart loop. */
const ONCE = (argv: string, data: string) =>
  `mkdir -p ${data}; echo $$ >${data}.pid; exec ${argv} >>${data}.jsonl 2>>${data}.err`;
const SERVICED = (argv: string, data: string) =>
  `while :; do while [ -e ${data}.hold ]; do sleep 0.05; done; mkdir -p ${data}; ${argv} >>${data}.jsonl 2>>${data}.err & echo $! >${data}.pid; wait $!; sleep 0.2; done`;

export async function startRigAgents(directory: string, options: RigAgentsOptions): Promise<RigAgents> {
  const { frontend, listRole, example: named = "postgresql-synchronous", change = (same) => same } = options;
  const { readHostname = true } = options;
  const { serviced = false, agentCommand = (...args) => outlastCommand("agent", ...args) } = options;
  const plan = join(directory, "plan.yaml");
  const rigSites = new Map<RigSiteName, RigSite>();
  await buildRigNetwork();
  const changed = change(await loadPlan(`examples/${named}.yaml`));
  const example = options.isEarlierRelease === true ? changed : withShortestTolerance(changed);
  const { strategy } = example;
  const synchronous = strategy.kind !== "distributed" && strategy.acknowledgements > 0;
  const others = dataSites(example).length - 1;
  const sites = example.sites.map((site) => ({ ...site, address: rigAddressOf(site.name as RigSiteName) }));
  const names = RIG_SITES.filter((name) => sites.some((site) => site.name === name));
  const balancer = {
    ...example.balancer,
    ...(RIG_FAMILY === 6 ? { virtualAddress: DEFAULT_VIRTUAL_ADDRESSES[6] } : {}),
    ...(readHostname ? { readHostname: READ_HOSTNAME } : {}),
  };
  const clearText = options.isEarlierRelease === true ? {} : ({ certificates: "none" } as const);
  await writeFile(plan, formatPlan({ ...clearText, ...example, sites, balancer }));

  const agentScript = (site: RigSiteName) => {
    const data = join(directory, site);
    const args = frontend ? [] : ["--no-frontend"];
    const token = ["--token-file", join(directory, "token")];
    const argv = agentCommand("-f", plan, "--site", site, "--data", data, ...token, ...args);
    const quoted = argv.map((word) => `'${word}'`).join(" ");
    return (serviced ? SERVICED : ONCE)(quoted, data);
  };
  const agents: RigAgents = {
    directory,
    rigSites,
    async startSite(site) {
      rigSites.set(site, await startRigSite(site));
      agents.startAgent(site);
    },
    startAgent: (site) => rigSites.get(site)?.runInBackground(agentScript(site)),
    async lose(site) {
      await isolateRigSite(site);
      await rigSites.get(site)?.lose();
    },
    async comeBack(site) {
      await reconnectRigSite(site);
      await agents.startSite(site);
    },
    async reviveAgent(site) {
      // A second agent beside one that is slow to start would overwrite the PID file, and `killAgent` would miss.
      const unlessRunning = `kill -0 $(cat ${join(directory, site)}.pid) 2>/dev/null && exit; `;
      for (let answers = false, guard = ""; !answers; guard = unlessRunning) {
        rigSites.get(site)?.runInBackground(guard + agentScript(site));
        for (let attempts = 0; !answers && attempts < 20; attempts += 1) {
          await clock.sleep(500);
          answers = (await agents.status(site)) !== null;
        }
      }
    },
    killAgent: (site) => rigSites.get(site)?.runInBackground(`kill -9 $(cat ${join(directory, site)}.pid)`),
    status: rigAgentStatus,
    untilHealthy: (limitMs) =>
      until("one serves and all others count", limitMs, async () => {
        const all = await Promise.all(names.map(agents.status));
        const primary = all.find((each) => each?.recovery?.fenceOpenFor != null);
        const serving = primary?.recovery;
        if (serving?.fenceOpenFor == null || serving.standbys.length !== others) return null;
        const streams = serving.standbys.every(({ state }) => state === "streaming");
        const { standbys = [], acknowledgements = 0 } = serving.primaryship ?? {};
        // If the standbys are listed but commits do not wait for any yet, a write may exist only on the primary.
        const counted = !synchronous || (standbys.length === others && acknowledgements > 0);
        const free = serving.workflows?.running == null;
        if (!streams || !counted || !free) return null;
        return { primary: primary?.site as RigSiteName, epoch: serving.fenceOpenFor };
      }),
    runCli(via, verb, ...args) {
      const at = via === null ? [] : ["--via", via];
      const common = ["-f", plan, "--token-file", join(directory, "token"), "--by", "rig", ...at];
      return runCommand(outlastCommand(verb, ...common, ...args), { timeoutMs: 120_000 });
    },
    async moveTo(site) {
      for (let attempts = 1; ; attempts += 1) {
        const { code, stdout, stderr } = await agents.runCli(null, "switchover", "--to", site);
        const serving = await agents.untilHealthy(60_000);
        if (serving.primary === site) return serving;
        if (attempts === MOVES_MAX || !/ANOTHER_SERVES|has not caught up in time/.test(stderr))
          throw new Error(`${serving.primary} serves, not ${site}: exit ${code}\n${stdout}${stderr}`);
      }
    },
    async keys(site) {
      const argv = ["ip", "netns", "exec", site, ...listRole, fencedEngineAddress(rigAddressOf(site))];
      return new Set((await runCommandOk(argv)).stdout.split("\n").filter((line) => line !== ""));
    },
    async missing(site, wanted) {
      let last = { lacking: wanted.length, atMs: clock.nowMs() };
      for (;;) {
        const presentKeys = await agents.keys(site);
        const lacking = wanted.filter((key) => !presentKeys.has(key));
        if (lacking.length < last.lacking) last = { lacking: lacking.length, atMs: clock.nowMs() };
        if (lacking.length === 0 || clock.nowMs() - last.atMs > STANDS_STILL_MS) return lacking;
        await clock.sleep(100);
      }
    },
    async diagnostics() {
      const parts = await Promise.all(
        names.map(async (site) => {
          const status = await agents.status(site);
          const ends = await Promise.all(
            [`${site}.err`, `${site}.jsonl`, `${site}/member.log`].map(async (file) => {
              const text = await readFile(join(directory, file), "utf8").catch(() => "");
              return text.split("\n").slice(-40).join("\n");
            }),
          );
          return [`${site}: ${JSON.stringify(status?.recovery ?? null)}`, ...ends].join("\n");
        }),
      );
      return parts.join("\n");
    },
  };
  await writeFile(join(directory, "token"), "the rig's token\n");
  for (const site of names) await agents.startSite(site);
  return agents;
}

/** Prints every key of the local engine, one per line. Must run inside the site. */
export async function printKeys(engineAddress: string): Promise<void> {
  const client = postgresqlEngineClient({ name: "here", address: engineAddress });
  const found: string[] = [];
  let after: string | null = null;
  do {
    const page = await client.list("", { mode: "replica", limit: 5_000, after }, AbortSignal.timeout(20_000));
    if (page.kind !== "done") throw new Error(page.failure.what);
    found.push(...page.value.value.entries.map(({ key }) => `${key}\n`));
    after = page.value.value.next;
  } while (after !== null);
  process.stdout.write(found.join(""), () => process.exit(0));
}

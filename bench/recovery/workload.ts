// Starts a lab in which agents bootstrap a workload. Every Outlast run begins with this.
import { fileURLToPath } from "node:url";
import type { AgentStatus } from "../../src/core/api/agent.ts";
import { newJoinToken } from "../../src/platform/certificates/join-token.ts";
import { LAB_JOIN_TOKEN, labConfig } from "../../src/verify/lab/lab-config.ts";
import { LAB_CERTIFICATES } from "../../src/verify/sessions/open-lab.ts";
import { CERTIFICATES_VARIABLE, defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { orThrow } from "../../src/core/outcome.ts";
import { FENCED_ENGINE_ADDRESSES, type Plan } from "../../src/core/plan/plan.ts";
import { hostDiskPath, type LabConfig, LAB_PLAN_FILE } from "../../src/verify/lab/supervisor/supervisor.ts";
import { type Lab, startLab } from "../../src/verify/lab/start-lab.ts";
import { type LabHost, type LabTopology, topologyOf } from "../../src/verify/lab/topology.ts";
import {
  toolDirectories,
  provideSystemTools,
  type SystemTools,
} from "../../src/platform/provisioning/system-tools.ts";
import { formatPlan } from "../../src/plan/format.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { outlastCommand } from "../../src/platform/runtime/process.ts";
import { newId } from "../../src/platform/runtime/random.ts";
import { type LabProcesses, labProcesses } from "./lab-processes.ts";

/** Three sites 10 ms apart, with synchronous PostgreSQL. */
export const PLAN_FILE = "bench/plans/three-sites-10ms-postgresql.yaml";
const TOOLS = ["ip", "nft", "ethtool", "conntrack", "nsenter", "unshare"] as const;
const READY_WITHIN_MS = 240_000;
const POLL_MS = 200;
const GIB = 1024 ** 3;
const SITE_ROLE = fileURLToPath(new URL("site-role.ts", import.meta.url));

/** Maps a site's address to its agent's status, or to null if the agent did not respond. */
export type Statuses = Readonly<Record<string, AgentStatus | null>>;

export interface Workload extends AsyncDisposable {
  readonly lab: Lab;
  readonly sites: readonly LabHost[];
  readonly clients: readonly LabHost[];
  /** The namespace from which the agents are queried. */
  readonly observer: LabHost;
  readonly processes: LabProcesses;
  statuses(): Promise<Statuses>;
  /** Returns the primary once all other sites are streaming standbys, and synchronous if the plan is. Throws after 4 minutes. */
  protectedPrimary(): Promise<LabHost>;
  /** Returns every key in the site's engine, even if its fence is closed. */
  keysAt(site: LabHost): Promise<Set<string>>;
}

export interface WorkloadOptions {
  readonly plan: Plan;
  readonly tools: SystemTools;
  readonly seed: number;
  readonly signal: AbortSignal;
  /** If false, a killed agent is not restarted. */
  readonly serviced?: boolean;
  /** Also runs the front-ends, DNS servers and gateways, as `outlast lab up` does. */
  readonly hasBalancers?: boolean;
}

export async function recoveryTools(signal: AbortSignal): Promise<SystemTools> {
  const printLine = (line: string) => void process.stderr.write(`${line}\n`);
  return orThrow(await provideSystemTools(TOOLS, defaultCacheDirectory(), signal, printLine));
}

export async function startWorkload(options: WorkloadOptions): Promise<Workload> {
  const { plan, tools, signal } = options;
  const topology = topologyOf(plan);
  const sites = topology.hosts.filter(({ kind }) => kind === "site");
  const clients = topology.hosts.filter(({ kind }) => kind === "clients");
  const [observer] = clients;
  if (observer === undefined) throw new RangeError("a plan without client regions");
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(
    await startLab(options.hasBalancers === true ? completeLabOf(options) : labOf(topology, sites, options), {
      detached: false,
      toolDirectories: toolDirectories(tools),
      path: process.env["PATH"] ?? "",
      environment: { [CERTIFICATES_VARIABLE]: LAB_CERTIFICATES },
      signal,
    }),
  );
  const processes = labProcesses(lab, SITE_ROLE);
  await processes.beginRole(observer, "statuses", ...sites.map(({ address }) => address));
  const statuses = async () => (await processes.lastOutputOf<Statuses>(observer, "statuses")) ?? {};
  const owned = stack.move();
  return {
    lab,
    sites,
    clients,
    observer,
    processes,
    statuses,
    async protectedPrimary() {
      const untilMs = clock.nowMs() + READY_WITHIN_MS;
      for (;;) {
        const now = await statuses();
        const serving = sites.find(({ address }) =>
          isProtected(now[address] ?? null, sites.length - 1, plan.strategy.acknowledgements !== 0),
        );
        if (serving !== undefined) return serving;
        if (clock.nowMs() > untilMs || signal.aborted)
          throw new Error(`nobody serves, protected, within 4 minutes: ${JSON.stringify(now)}`);
        await clock.sleep(POLL_MS, signal);
      }
    },
    async keysAt(site) {
      const { keys } = await processes.runRole<{ keys: string[] }>(
        site,
        "journal",
        FENCED_ENGINE_ADDRESSES[4],
        site.name,
      );
      return new Set(keys);
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** Returns the highest epoch that any agent knows. */
export async function newestEpoch({ statuses }: Workload): Promise<number> {
  const epochs = Object.values(await statuses()).map((status) => status?.recovery?.primaryship?.epoch ?? 0);
  return Math.max(...epochs);
}

function isProtected(status: AgentStatus | null, others: number, isSynchronous: boolean): boolean {
  const { fenceOpenFor, standbys = [], primaryship: primaryTerm } = status?.recovery ?? {};
  const streaming = standbys.filter(({ state }) => state === "streaming").length;
  return (
    fenceOpenFor != null &&
    streaming === others &&
    (!isSynchronous || primaryTerm?.standbys.length === others)
  );
}

const completeLabOf = ({ plan, seed }: WorkloadOptions): LabConfig =>
  labConfig(plan, {
    name: `recovery-${newId().slice(0, 6)}`,
    seed,
    formatPlan,
    outlast: outlastCommand,
    links: "relay",
    disks: "memory",
    token: newId(),
    joinToken: newJoinToken(plan.name),
    agentArguments: [],
  });

function labOf(
  topology: LabTopology<Plan>,
  sites: readonly LabHost[],
  { seed, serviced = true }: WorkloadOptions,
): LabConfig {
  const { certificates = "none", name } = topology.plan;
  const args = ["-f", LAB_PLAN_FILE, "--no-frontend"];
  const agent = (site: LabHost) => ({
    name: "agent",
    restart: serviced,
    argv: outlastCommand("agent", ...args, "--site", site.name, "--data", `${hostDiskPath(site)}/agent`),
  });
  return {
    name: `recovery-${newId().slice(0, 6)}`,
    topology,
    // Benchmarks that query the store do so in clear text.
    planText: formatPlan({ ...topology.plan, certificates }),
    programs: Object.fromEntries(
      topology.hosts.map((host) => [host.name, sites.includes(host) ? [agent(host)] : []]),
    ),
    files: certificates === "required" ? { [LAB_JOIN_TOKEN]: newJoinToken(name) } : {},
    links: "relay",
    disks: "memory",
    diskBytesPerHost: 3 * GIB,
    seed,
  };
}

// Performs one Patroni run: starts a lab with a protected cluster and clients, fails the primary's site, and reports
// what the clients saw.
import { fileURLToPath } from "node:url";
import type { Plan } from "../../src/core/plan/plan.ts";
import { followLabLogs } from "../../src/verify/lab/follow-logs.ts";
import { type LabConfig, LAB_LOGS_DIRECTORY } from "../../src/verify/lab/supervisor/supervisor.ts";
import { type Lab, startLab } from "../../src/verify/lab/start-lab.ts";
import { type LabHost, topologyOf } from "../../src/verify/lab/topology.ts";
import { toolDirectories, type SystemTools } from "../../src/platform/provisioning/system-tools.ts";
import { formatPlan } from "../../src/plan/format.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { newId } from "../../src/platform/runtime/random.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { createEngine } from "../../src/strategies/wiring/engine-drivers.ts";
import { orThrow } from "../../src/core/outcome.ts";
import { printProgress } from "../../src/platform/runtime/print.ts";
import { type ClientLoad, type SeenByClients, seenByClients, startClients } from "../recovery/clients.ts";
import { type LabProcesses, labProcesses } from "../recovery/lab-processes.ts";
import { providePatroni } from "./provision.ts";
import { configFile, patroniConfig, type PeerPrograms, type PeerSettings, sitePrograms } from "./settings.ts";

export interface PeerRun extends SeenByClients {
  readonly settings: string;
  readonly site: string;
}

const READY_WITHIN_MS = 240_000;
const WARM_UP_MS = 8_000;
const WATCH_MS = 90_000;
/**
 * Time to keep running after all regions have recovered: the window in which 99 % of operations must succeed, plus a
 * margin.
 */
const STEADY_MS = 4_000;
const POLL_MS = 100;
const SITE_ROLE = fileURLToPath(new URL("site-role.ts", import.meta.url));

/** A response to Patroni's GET /patroni. */
interface MemberReport {
  readonly role?: string;
  readonly state?: string;
  readonly replication_state?: string;
  readonly sync_standby?: boolean;
  readonly cluster_unlocked?: boolean;
}
type Roles = Readonly<Record<string, MemberReport | null>>;

export async function providePeerPrograms(plan: Plan, signal: AbortSignal): Promise<PeerPrograms> {
  const options = { cacheDirectory: defaultCacheDirectory(), progress: printProgress };
  return {
    postgresql: orThrow(
      await (await createEngine("postgresql", options)).provision(plan.workload.version, signal),
    ),
    etcd: orThrow(await (await createEngine("etcd", options)).provision("3.6.16", signal)),
    patroni: await providePatroni(options.cacheDirectory, signal),
  };
}

interface PeerCluster extends AsyncDisposable {
  readonly lab: Lab;
  readonly processes: LabProcesses;
  readonly sites: readonly LabHost[];
  readonly clients: readonly LabHost[];
  /** The client host whose process `roles` polls the sites. */
  readonly observer: LabHost;
  readonly primary: LabHost;
  readonly roles: () => Promise<Roles>;
}

/** Resolves when the cluster has a synchronous standby. */
export async function startPeerCluster(
  plan: Plan,
  settings: PeerSettings,
  { programs, tools }: { readonly programs: PeerPrograms; readonly tools: SystemTools },
  seed: number,
  signal: AbortSignal,
): Promise<PeerCluster> {
  const config = labOf(plan, settings, programs, seed);
  const { hosts } = config.topology;
  const sites = hosts.filter(({ kind }) => kind === "site");
  const clients = hosts.filter(({ kind }) => kind === "clients");
  const [observer] = clients;
  if (observer === undefined) throw new RangeError("a plan without client regions");
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(
    await startLab(config, {
      detached: false,
      toolDirectories: toolDirectories(tools),
      path: process.env["PATH"] ?? "",
      signal,
    }),
  );
  const processes = labProcesses(lab, SITE_ROLE);
  const roles = async () => (await processes.lastOutputOf<{ roles: Roles }>(observer, "roles"))?.roles ?? {};

  await processes.beginRole(observer, "roles", ...sites.map(({ address }) => address));
  const primary = await protectedPrimary(sites, roles, signal);
  const owned = stack.move();
  return {
    lab,
    processes,
    sites,
    clients,
    observer,
    primary,
    roles,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** Throws if the cluster does not start or one of the run's processes fails. */
export async function onePeerRun(
  plan: Plan,
  settings: PeerSettings,
  programs: PeerPrograms,
  tools: SystemTools,
  load: ClientLoad,
  signal: AbortSignal,
): Promise<PeerRun> {
  await using cluster = await startPeerCluster(plan, settings, { programs, tools }, load.seed, signal);
  const { lab, processes, sites, clients, observer, primary, roles } = cluster;
  await processes.beginRole(observer, "prepare", primary.address);
  await processes.ended(observer, "prepare");

  const running = await startClients(lab, processes, clients, load, WARM_UP_MS / 2);
  await clock.sleep(WARM_UP_MS, signal);

  let faultNs = clock.nowNs() + 10n ** 18n;
  const served = new Set<string>();
  using logs = followLabLogs(
    lab.pathOf(LAB_LOGS_DIRECTORY),
    (event) => {
      if (event.event !== "load-progress" || BigInt(event.at) < faultNs) return;
      if (event.profiles.every(({ ok, fail, unknown }) => ok > 0 && fail + unknown === 0))
        served.add(event.region);
    },
    clock,
  );
  const { beforeNs, afterNs } = await lab.call("apply", {
    id: "loss",
    fault: "lose-site",
    target: primary.name,
    changes: [{ kind: "lose-host", host: primary.name, wipeDisks: false }],
    deadlineMs: 2 * WATCH_MS,
  });
  // A progress window that began before the fault is no evidence of recovery.
  faultNs = BigInt(afterNs) + 10n ** 9n;
  const recovered = await logs.until(() => served.size === clients.length, WATCH_MS, signal);
  if (recovered) await clock.sleep(STEADY_MS, signal);
  const operations = await running.stop();

  const now = await roles();
  const survivor = sites.find(({ name, address }) => name !== primary.name && leads(now[address]));
  const journal =
    survivor === undefined
      ? null
      : await processes.runRole<{ keys: string[] }>(observer, "journal", survivor.address);
  const storedKeys = journal === null ? null : new Set(journal.keys);
  const faultAt = Number(BigInt(beforeNs) - running.originNs);
  const seen = seenByClients(operations, faultAt, load.deadlineMs, storedKeys);
  if (seen.acknowledgedWrites === 0)
    throw new Error("the peer served nobody, before the fault either: nothing was measured");
  return { settings: settings.name, site: primary.name, ...seen };
}

function labOf(plan: Plan, settings: PeerSettings, programs: PeerPrograms, seed: number): LabConfig {
  const topology = topologyOf(plan);
  const sites = topology.hosts.filter(({ kind }) => kind === "site");
  const running = (host: LabHost) =>
    host.kind === "site" ? sitePrograms(host, sites, settings, programs) : [];
  return {
    name: `patroni-${newId().slice(0, 6)}`,
    topology,
    planText: formatPlan(topology.plan),
    programs: Object.fromEntries(topology.hosts.map((host) => [host.name, running(host)])),
    files: Object.fromEntries(
      sites.map((site) => [configFile(site), patroniConfig(site, sites, settings, programs)]),
    ),
    links: "relay",
    disks: "memory",
    diskBytesPerHost: 1024 ** 3,
    seed,
  };
}

const leads = (report: Roles[string] | undefined): boolean =>
  report?.state === "running" && (report.role === "primary" || report.role === "master");

/** Waits until all other members are streaming and one is a synchronous standby, and returns the primary. */
export async function protectedPrimary(
  sites: readonly LabHost[],
  roles: () => Promise<Roles>,
  signal: AbortSignal,
): Promise<LabHost> {
  const untilMs = clock.nowMs() + READY_WITHIN_MS;
  for (;;) {
    const now = await roles();
    const reports = sites.map((site) => ({ site, ...now[site.address] }));
    const primary = reports.find(({ site }) => leads(now[site.address]))?.site;
    const others = reports.filter(({ site }) => site !== primary);
    const streaming = others.every((other) => other.replication_state === "streaming");
    const hasLeader = reports.every((report) => report.cluster_unlocked !== true);
    const acknowledging = others.some((other) => other.sync_standby || "quorum_standby" in other);
    if (primary !== undefined && hasLeader && streaming && acknowledging) return primary;
    if (clock.nowMs() > untilMs || signal.aborted)
      throw new Error(`the peer's cluster did not come up within 4 minutes: ${JSON.stringify(now)}`);
    await clock.sleep(POLL_MS, signal);
  }
}

// Starts a cluster of either system behind one interface.
import { cp, mkdtemp } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Plan } from "../../src/core/plan/plan.ts";
import { makeDirectory } from "../../src/platform/runtime/files/files.ts";
import type { Lab } from "../../src/verify/lab/start-lab.ts";
import { LAB_LOGS_DIRECTORY } from "../../src/verify/lab/supervisor/supervisor.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import { until } from "../../test/support/until.ts";
import { protectedPrimary, providePeerPrograms, startPeerCluster } from "../patroni/one-run.ts";
import { PEERS } from "../patroni/settings.ts";
import { recoveryTools, startWorkload } from "../recovery/workload.ts";

export interface Cluster extends AsyncDisposable {
  readonly lab: Lab;
  readonly sites: readonly LabHost[];
  /** Where the clients run. */
  readonly observer: LabHost;
  /** The process that manages a site's database, as the lab's faults name it. */
  readonly manager: string;
  /** Resolves to the primary once all standbys stream from it, commits wait for one, and the store works. */
  protectedPrimary(): Promise<LabHost>;
  /** Runs `action` while nothing polls the sites. */
  unobserved<T>(action: () => Promise<T>): Promise<T>;
}

const HEALTHY_WITHIN_MS = 120_000;
const POLL_MS = 200;

type Started = Pick<Awaited<ReturnType<typeof startWorkload>>, "lab" | "sites" | "observer" | "processes">;

const withoutPoller =
  ({ lab, sites, observer, processes }: Started, poller: string): Cluster["unobserved"] =>
  async (action) => {
    await lab.call("stopProcess", { host: observer.name, name: poller });
    const result = await action();
    await processes.beginRole(observer, poller, ...sites.map(({ address }) => address));
    return result;
  };

async function startOutlast(plan: Plan, seed: number, signal: AbortSignal): Promise<Cluster> {
  const workload = await startWorkload({ plan, tools: await recoveryTools(signal), seed, signal });
  const hasStore = async () =>
    Object.values(await workload.statuses()).every((status) => status?.recovery?.store.inContact === true);
  return {
    ...workload,
    manager: "agent",
    async protectedPrimary() {
      await until("every agent is in contact with the store", HEALTHY_WITHIN_MS, hasStore, POLL_MS);
      return await workload.protectedPrimary();
    },
    unobserved: withoutPoller(workload, "statuses"),
  };
}

async function startPatroni(plan: Plan, seed: number, signal: AbortSignal): Promise<Cluster> {
  const settings = PEERS.find(({ name }) => name === "default");
  if (settings === undefined) throw new RangeError("Patroni has no default settings");
  const software = { programs: await providePeerPrograms(plan, signal), tools: await recoveryTools(signal) };
  const cluster = await startPeerCluster(plan, settings, software, seed, signal);
  const { processes, observer, primary, sites, roles } = cluster;
  await processes.beginRole(observer, "prepare", primary.address);
  await processes.ended(observer, "prepare");
  return {
    ...cluster,
    manager: basename(software.programs.patroni.python),
    protectedPrimary: () => protectedPrimary(sites, roles, signal),
    unobserved: withoutPoller(cluster, "roles"),
  };
}

export const SYSTEMS = { Outlast: startOutlast, Patroni: startPatroni } as const;
export type SystemName = keyof typeof SYSTEMS;
export const SYSTEM_NAMES = Object.keys(SYSTEMS) as SystemName[];

/** Returns the new directory, which is in `parent`. */
export async function copyLogs({ lab }: Cluster, parent: string, system: SystemName): Promise<string> {
  await makeDirectory(parent);
  const directory = await mkdtemp(join(parent, `disturbances-${system}-`));
  await cp(lab.pathOf(LAB_LOGS_DIRECTORY), directory, { recursive: true });
  return directory;
}

// Provisions the tools and the engine for a plan, and starts its lab.

import { printProgress } from "../../platform/runtime/print.ts";
import { provideRestic } from "../../storage/backup/repository/restic-binary.ts";
import { definiteError, orThrow, OutlastError } from "../../core/outcome.ts";
import type { Plan, SiteLayout } from "../../core/plan/plan.ts";
import { claimsNeedKubernetes } from "../../core/plan/program.ts";
import type { EngineInstallation } from "../../engines/contracts/engine.ts";
import { engineFacts } from "../../engines/table.ts";
import { type DiskKind, LAB_DIRECTORY } from "../lab/disks/disks.ts";
import type { LinkDriverKind } from "../lab/link.ts";
import { LAB_CERTIFICATES_SUBDIRECTORY, labConfig, type LabOptions } from "../lab/lab-config.ts";
import { formatLabPlan, withLabCertificates } from "../lab/lab-plan.ts";
import { withLabLedgerPassword } from "../lab/ledger-password.ts";
import { type Lab, startLab } from "../lab/start-lab.ts";
import type { LabTopology } from "../lab/topology.ts";
import { removeCgroupsCommand } from "../../platform/linux/cgroups.ts";
import {
  toolDirectories,
  provideSystemTools,
  type SystemTools,
} from "../../platform/provisioning/system-tools.ts";
import { TUNNEL_TOOLS } from "../../network/east-west/device/tools.ts";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import { requireUserNamespaces } from "../../platform/linux/user-namespaces.ts";
import { newJoinToken } from "../../platform/certificates/join-token.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { readText } from "../../platform/runtime/files/files.ts";
import { outlastCommand } from "../../platform/runtime/process.ts";
import { newId } from "../../platform/runtime/random.ts";
import { withLabRepository } from "../sites/kubernetes/backup-server.ts";
import { waitForClusters, type ClusterParts, withClusters } from "../sites/kubernetes/lab-with-clusters.ts";
import {
  CERTIFICATES_VARIABLE,
  defaultCacheDirectory,
  driverEnvironment,
  resticReleases,
} from "../../platform/runtime/directories.ts";
import { createPlanEngine, createEngine } from "../../strategies/wiring/engine-drivers.ts";
import { strategyOf } from "../../strategies/table.ts";
import type { LabSandbox } from "../lab/lab-sandbox.ts";

/** A lab's provisioned software, with the source of each part. */
export interface LabSoftware {
  readonly tools: SystemTools;
  readonly engine: EngineInstallation;
  /** The consensus store, if the strategy has one. */
  readonly stores: readonly EngineInstallation[];
  readonly links: LinkDriverKind;
}

export interface OpenLabOptions {
  readonly name: string;
  readonly seed: number;
  readonly detached: boolean;
  readonly signal: AbortSignal;
  /** Default: memory. */
  readonly disks?: DiskKind;
  /** Transforms the plan that the sites get. By default it is unchanged. */
  readonly transformPlan?: (plan: Plan) => Plan;
  /** Added to every agent's command line (positive controls). */
  readonly agentArguments: readonly string[];
  /** See lab/lab-config.ts. */
  readonly standaloneLedger?: LabOptions["standaloneLedger"];
  /** Set if each site is a Kubernetes cluster, whose agent runs in a pod. */
  readonly clusters?: ClusterParts;
  /** Set if the lab holds user data. Its sites then start without their services, and have their disks in the sandbox's directory for them. */
  readonly sandbox?: LabSandbox;
}

export const LAB_CERTIFICATES = `${LAB_DIRECTORY}/${LAB_CERTIFICATES_SUBDIRECTORY}`;

export const LAB_TOOLS = [
  "ip",
  "ss",
  "nft",
  "ethtool",
  "conntrack",
  "unbound",
  "nsenter",
  "unshare",
] as const;

export const DRIVER_TOOLS = { relay: [], netem: ["tc", "ping"] } as const;

/** The memory needed besides the members, for front-ends, agents, balancers and clients. */
const OTHER_PROCESSES_MB = 1_000;

/** Checked before anything starts, because the OOM killer could kill an unrelated process. */
export async function refuseTooLittleMemory(
  { sites }: SiteLayout,
  { product, memberMb }: { readonly product: string; readonly memberMb: number },
  dataBytes = 0,
): Promise<void> {
  if (memberMb === 0 && dataBytes === 0) return;
  const freeKb = /^MemAvailable: +(\d+) kB/m.exec((await readText("/proc/meminfo")) ?? "")?.[1];
  const neededMb = sites.length * memberMb + Math.ceil(dataBytes / 2 ** 20) + OTHER_PROCESSES_MB;
  const freeMb = freeKb === undefined ? Number.POSITIVE_INFINITY : Math.floor(Number(freeKb) / 1024);
  if (freeMb >= neededMb) return;
  throw new OutlastError({
    code: "MEMORY_TOO_LITTLE",
    definite: true,
    what: `a lab of ${sites.length} sites with ${product} needs ${neededMb} MB of memory, but only ${freeMb} MB are available`,
    where: "this machine",
    next: "stop other processes, use a larger machine, or use a plan with fewer sites",
  });
}

/** Throws the failing provider's error (exit 3). Progress goes to standard error. */
export async function provisionLab(
  plan: Plan,
  signal: AbortSignal,
  links: LinkDriverKind = "relay",
  /** What the drill will put on the in-memory disks. */
  dataBytes = 0,
): Promise<LabSoftware> {
  if (plan.eastWest !== undefined && !isRealRoot())
    throw definiteError(
      "ROOT_NEEDED",
      3,
      "a lab with a tunnel requires root, because a user namespace may not rewrite packets",
      "spec.eastWest",
      "run the command with sudo, or remove spec.eastWest and the endpoints to drill without the tunnel",
    );
  const facts = engineFacts(plan.workload.engine);
  const memberMb = ("memoryMb" in facts ? facts.memoryMb : undefined) ?? 0;
  await refuseTooLittleMemory(plan, { product: plan.workload.engine, memberMb }, dataBytes);
  await requireUserNamespaces(defaultCacheDirectory(), signal, printProgress);
  const wiring = { cacheDirectory: defaultCacheDirectory(), progress: printProgress };
  const engine = await createPlanEngine(plan, wiring);
  const { hostRequirements } = strategyOf(plan);
  const stores = await Promise.all(hostRequirements.storeEngines.map((kind) => createEngine(kind, wiring)));
  const [tools, installed, installedStores] = await Promise.all([
    provideSystemTools(
      [
        ...LAB_TOOLS,
        ...DRIVER_TOOLS[links],
        ...(plan.backup === undefined ? [] : (["restic"] as const)),
        ...(plan.balancer.dnsProviders === undefined ? [] : (["named"] as const)),
        ...(plan.eastWest === undefined ? [] : TUNNEL_TOOLS),
        ...(await hostRequirements.requiredTools()),
      ],
      defaultCacheDirectory(),
      signal,
      printProgress,
    ),
    engine.provision(plan.workload.version, signal),
    Promise.all(stores.map((store) => store.provision(null, signal))),
    plan.backup === undefined
      ? null
      : provideRestic({ ...wiring, signal, mayBuild: true, releases: resticReleases() }),
  ]);
  return { tools: orThrow(tools), engine: orThrow(installed), stores: installedStores.map(orThrow), links };
}

export async function openLab(
  plan: Plan,
  { tools, engine, links }: LabSoftware,
  options: OpenLabOptions,
): Promise<{ readonly lab: Lab; readonly topology: LabTopology<Plan> }> {
  if (plan.workload.program?.claims !== undefined && options.clusters === undefined)
    throw claimsNeedKubernetes();
  const token = newId();
  if (plan.balancer.dnsProviders !== undefined)
    printProgress(
      "the lab runs its own BIND instead of the plan's DNS providers, whose propagation delay is not measured",
    );
  const labPlan = withLabCertificates(options.clusters === undefined ? plan : await withLabRepository(plan));
  const baseConfig = labConfig(withLabLedgerPassword(labPlan, options.clusters !== undefined), {
    name: options.name,
    seed: options.seed,
    formatPlan: (sitePlan) => formatLabPlan(options.transformPlan?.(sitePlan) ?? sitePlan),
    links,
    disks: options.disks ?? "memory",
    outlast: outlastCommand,
    token,
    joinToken: newJoinToken(plan.name),
    agentArguments: ["--engine", JSON.stringify(engine), ...options.agentArguments],
    standaloneLedger: options.standaloneLedger,
  });
  const { clusters, agentArguments, sandbox } = options;
  const hostsConfig: typeof baseConfig = {
    ...baseConfig,
    ...(sandbox === undefined
      ? {}
      : { disks: "directory", disksDirectory: sandbox.disksDirectory, sitesStartBare: true }),
  };
  const config =
    clusters === undefined
      ? hostsConfig
      : await withClusters(hostsConfig, clusters, {
          token,
          agentArguments,
          outlast: outlastCommand,
          now: new Date(systemClock.wall()),
        });
  const lab = await startLab(config, {
    detached: options.detached,
    sandbox,
    toolDirectories: [
      ...toolDirectories(tools),
      ...(clusters === undefined ? [] : [clusters.kubernetes.bin]),
    ],
    ...(clusters === undefined
      ? {}
      : { cleanupCommand: removeCgroupsCommand(clusters.hierarchies, config.name) }),
    path: driverEnvironment().env["PATH"] ?? "",
    environment: { [CERTIFICATES_VARIABLE]: LAB_CERTIFICATES },
    signal: options.signal,
  });
  if (clusters !== undefined) {
    printProgress("the clusters are starting ...");
    const sites = plan.sites.map((site) => site.name);
    await waitForClusters(lab, sites, options.signal).catch(async (cause: unknown) => {
      await lab[Symbol.asyncDispose]();
      throw cause;
    });
  }
  return { lab, topology: baseConfig.topology };
}

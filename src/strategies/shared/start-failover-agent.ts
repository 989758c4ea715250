// Wires up a failover agent with its consensus store, its kernel fence and the binaries that they need.
import { type FailoverAgent, startFailoverAgent } from "../../failover/agent/failover-agent.ts";
import type { FailoverAgentOptions } from "../../failover/agent/loop/options.ts";
import { storeMemberDirectory } from "../../failover/agent/store/local-member.ts";
import {
  startWitnessAgent,
  type WitnessAgentOptions,
  type WitnessAgent,
} from "../../failover/agent/witness-agent.ts";
import { type Outcome, OutlastError } from "../../core/outcome.ts";
import { PORTS, type Plan, type FailoverStrategy } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { etcdEngine } from "../../engines/etcd/engine.ts";
import { buildFenceSpec } from "../../failover/fence/build-spec.ts";
import type { Fence } from "../../failover/fence/contract.ts";
import { startKernelFence } from "../../failover/fence/kernel/fence.ts";
import { startStoreFilter } from "../../failover/fence/store-filter.ts";
import { provideNetworkTools } from "../../platform/provisioning/network-tools.ts";
import type { SafetyRules } from "../../failover/state-machine/safety-rules.ts";
import { openEtcdStore } from "../../failover/store/etcd/store.ts";
import { defaultCacheDirectory, etcdProvisioningOptions } from "../../platform/runtime/directories.ts";
import { walArchiveOf } from "./wal-archive.ts";
import type { FailoverPolicy } from "../../failover/agent/loop/policy.ts";
import type { SiteAgentOptions } from "../contract.ts";
import { planDelay } from "../../core/failover/link-timings.ts";

type WiringOptions = Omit<
  FailoverAgentOptions,
  "storeEngine" | "storeInstalled" | "openStore" | "startStoreFilter" | "startFence" | "rules"
>;

/** A deliberate defect for positive controls. No command-line option can enable it. */
export interface InjectedDefect {
  readonly rules?: SafetyRules;
  /** Rewrites every nft command. */
  readonly sabotage?: (commands: string) => string;
  readonly fence?: (fence: Fence) => Fence;
}

export const startFailoverSite = (
  plan: Plan<FailoverStrategy>,
  policy: FailoverPolicy,
  { frontendArgv, runsFrontend, ...options }: SiteAgentOptions,
  signal: AbortSignal,
): Promise<FailoverAgent> =>
  wireFailoverAgent({ ...options, plan, policy, frontendArgv: runsFrontend ? frontendArgv : null }, signal);

export async function wireFailoverAgent(
  options: WiringOptions,
  signal: AbortSignal,
  defect: InjectedDefect = {},
): Promise<FailoverAgent> {
  const { rules, sabotage, fence = (same) => same } = defect;
  const { log, clock } = options;
  const progress = (line: string) => log.info(line);
  const warn = (message: string) => log.warning(message);
  const tools = await provideNetworkTools({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress,
    warn,
  });
  const store = await storeParts(options, signal);
  return await startFailoverAgent({
    ...options,
    ...store,
    walArchive: walArchiveOf(options.plan, log),
    async startFence(fencedSite) {
      const kernelFence = await startKernelFence({
        spec: { ...buildFenceSpec(fencedSite), dataDirectory: options.dataDirectory },
        tools,
        clock,
        log,
        signal,
        ...(sabotage === undefined ? {} : { sabotage }),
      });
      return fence((await options.policy?.extendFence?.(kernelFence, fencedSite.timings)) ?? kernelFence);
    },
    ...(rules === undefined ? {} : { rules }),
  });
}

type WitnessWiringOptions = Omit<
  WitnessAgentOptions,
  "storeEngine" | "storeInstalled" | "openStore" | "startStoreFilter"
>;

/** A witness needs only the store's binaries. */
export const wireWitnessAgent = async (
  options: WitnessWiringOptions,
  signal: AbortSignal,
): Promise<WitnessAgent> => await startWitnessAgent({ ...options, ...(await storeParts(options, signal)) });

/** Throws OutlastError (exit 3, or 130 if interrupted) if provisioning failed. */
export function requireProvisioned<T>(outcome: Outcome<T>): T {
  if (outcome.kind === "done") return outcome.value;
  throw new OutlastError(outcome.failure, outcome.failure.code === "INTERRUPTED" ? 130 : 3);
}

async function storeParts(
  {
    plan,
    site,
    dataDirectory,
    log,
    clock,
    isAddedSite = false,
  }: Pick<WitnessAgentOptions, "plan" | "site" | "dataDirectory" | "log" | "clock" | "isAddedSite">,
  signal: AbortSignal,
) {
  const storeEngine = etcdEngine({
    checksCatchUp: true,
    ...etcdProvisioningOptions(),
    progress: (line) => log.info(line),
    ports: { client: PORTS.storeClient, peer: PORTS.storePeer },
    peers: addressedSites(plan.sites).filter(({ name }) => name !== site),
    siteCount: plan.sites.length,
    joinsAsLearner: isAddedSite,
  });
  return {
    storeEngine,
    storeInstalled: requireProvisioned(
      await storeEngine.provision(null, signal, storeMemberDirectory(dataDirectory)),
    ),
    startStoreFilter: (address: string, peers: readonly string[]) =>
      startStoreFilter({
        workload: plan.name,
        address,
        peers,
        cacheDirectory: defaultCacheDirectory(),
        clock,
      }),
    openStore: (address: string) =>
      openEtcdStore(address, PORTS.storeClient, { ...planDelay(plan), clock, root: `outlast/${plan.name}/` }),
  };
}

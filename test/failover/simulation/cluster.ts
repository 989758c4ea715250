// Runs the production agents on simulated machines, and restarts them as a service manager would.
import { AsyncLocalStorage } from "node:async_hooks";
import type { EventBody } from "../../../src/core/event.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { siteAddress } from "../../../src/core/plan/site-address.ts";
import { type FailoverAgent, startFailoverAgent } from "../../../src/failover/agent/failover-agent.ts";
import { startWitnessAgent, type WitnessAgent } from "../../../src/failover/agent/witness-agent.ts";
import { withHost } from "../../../src/failover/host.ts";
import type { ConsensusStore, StoreSwap } from "../../../src/failover/store/contract.ts";
import { withEtcdConnector } from "../../../src/platform/protocols/etcd/client.ts";
import { withClock } from "../../../src/platform/runtime/clock.ts";
import type { Log } from "../../../src/platform/runtime/log.ts";
import { simulatedConfiguration } from "./fakes/configuration.ts";
import { simulatedDatabaseEngine } from "./fakes/database-engine.ts";
import { DATABASE_PORTS, databaseAt, runDatabaseServer } from "./fakes/database-server.ts";
import { type KernelFence, newKernelFence } from "./fakes/fence.ts";
import { simulatedHost } from "./fakes/host.ts";
import { type Machine, newMachine, type SimulatedProcess, type World } from "./fakes/machine.ts";
import { type Network, newNetwork } from "./fakes/network.ts";
import { openSimulatedStore, simulatedEtcdClient, simulatedStoreEngine } from "./fakes/store-client.ts";
import { runStoreServer, type StoreLaunch } from "./fakes/store-server.ts";
import { parseSimulatedPlan, type Scenario } from "./scenario.ts";
import type { PlanFile } from "../../../src/failover/agent/plan/contract.ts";
import type { Predecessor } from "../../../src/failover/agent/plan/succession.ts";
import { startSuccessiveAgents } from "../../../src/failover/agent/plan/successive-agents.ts";
import { openPlanFile } from "../../../src/plan/applied/plan-file.ts";
import { awaitRollout } from "../../../src/failover/agent/plan/await-rollout.ts";

export const DATA_DIRECTORY = "/outlast";
export const MEMBER_DIRECTORY = `${DATA_DIRECTORY}/member`;
export const STORE_DIRECTORY = `${DATA_DIRECTORY}/store/member`;
export const AGENT_TOKEN = "token";

export interface Site {
  readonly name: string;
  readonly isWitness: boolean;
  readonly machine: Machine;
  readonly fence: KernelFence;
  /** The member processes by the directory of their supervisor. */
  readonly children: Map<string, SimulatedProcess>;
  agent: SimulatedProcess | null;
  /** As `systemctl restart` does: the agent hands the primary role over, and stops its members. */
  restartAgent: () => void;
  /** The agent has been asked to restart, and has not exited yet. */
  isAgentStopping: boolean;
  /** The machine has been installed for a cluster that may not know it. */
  isNew?: boolean;
  /** As on an overloaded server: a new agent takes this long to start, and as long again to read the store. */
  slowStartMs?: number;
  /** Until the returned function is called, the machine is off. */
  powerOff(): () => void;
}

export interface Cluster {
  readonly world: World;
  readonly scenario: Scenario;
  readonly network: Network;
  readonly sites: readonly Site[];
  readonly operatorMachine: Machine;
  /** Runs production code as a new process on the operator's machine. */
  asOperator<T>(action: () => Promise<T>): Promise<T>;
}

export interface ClusterObserver {
  onConfirmed(site: Site, epoch: number): void;
  onSwapped(swap: StoreSwap): void;
  /** Production code has thrown an error that nothing handles. */
  onCrash(cause: unknown): void;
}

const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";
const RESTART_MS = 1_000;
const MILESTONES = new Set([
  "epoch-changed",
  "member-moved",
  "workflow-step",
  "workflow-asked",
  "fence-opened",
  "fence-closed",
  "term-changed",
]);

function tracingLog(world: World, site: string): Log {
  const emit = ({ event, ...fields }: EventBody) =>
    (MILESTONES.has(event) ? world.milestone : world.trace)(site, `${event} ${JSON.stringify(fields)}`);
  const at = (level: string) => (message: string) => world.trace(site, `${level}: ${message}`);
  return { emit, info: at("info"), warning: at("warning"), error: at("error") };
}

export function startCluster(world: World, scenario: Scenario, observer: ClusterObserver): Cluster {
  const { plan } = scenario;
  const machines = plan.sites.map(({ name }) => newMachine(world, name, siteAddress(plan, name)));
  const operatorMachine = newMachine(world, "operator", "10.0.99.1");
  const operatorHome = world.random.pick(machines).name;
  const locate = (name: string) => (name === operatorMachine.name ? operatorHome : name);
  const network = newNetwork(world, [...machines, operatorMachine], (a, b) =>
    locate(a) === locate(b) ? 2 : scenario.roundTripMs(locate(a), locate(b)),
  );

  /** Returns a function that runs production code with the process's clock, host and etcd clients. */
  function scopeOf(process: SimulatedProcess, site: Site | null): <T>(action: () => T) => T {
    const host = simulatedHost({
      process,
      network,
      children: site?.children ?? new Map(),
      execute([program, argument = ""], child) {
        if (program === "database") runDatabaseServer(child, network, argument);
        else runStoreServer(child, network, JSON.parse(argument) as StoreLaunch, observer.onSwapped);
      },
      admits(address, port) {
        if (site === null || databaseAt(site.machine) === undefined) return false;
        if (address !== site.machine.address) return true; // The private address is behind the fence.
        return port === DATABASE_PORTS.readOnly
          ? site.fence.admitsReaders()
          : site.fence.openEpoch() !== null;
      },
      enter: (action) => enter(action),
    });
    const enter: <T>(action: () => T) => T = withClock(process.clock, () =>
      withHost(host, () =>
        withEtcdConnector(
          (address) => simulatedEtcdClient({ process, network }, address),
          () => AsyncLocalStorage.snapshot(),
        ),
      ),
    );
    return enter;
  }

  function startAgent(
    site: Site,
    process: SimulatedProcess,
    planFile: PlanFile,
    predecessor: Predecessor | undefined,
    isAddedSite: boolean,
  ): Promise<FailoverAgent | WitnessAgent> {
    const current = planFile.current().plan as Scenario["plan"];
    const caller = { process, network };
    const installed = { version: "1.0.0", programs: {}, source: "simulation" };
    const { slowStartMs } = site;
    const readsAtMs = process.clock.nowMs() + 2 * (slowStartMs ?? 0);
    const options = {
      plan: current,
      planFile,
      predecessor,
      site: site.name,
      dataDirectory: DATA_DIRECTORY,
      storeEngine: simulatedStoreEngine(caller, current.sites.length, isAddedSite),
      storeInstalled: { ...installed, engine: "etcd" },
      openStore(address: string): ConsensusStore {
        const store = openSimulatedStore(caller, address);
        const read: ConsensusStore["read"] = async (query, signal) => {
          await process.clock.sleep(Math.max(0, readsAtMs - process.clock.nowMs()), signal);
          return await store.read(query, signal);
        };
        return slowStartMs === undefined ? store : { ...store, read };
      },
      async startStoreFilter() {
        if (slowStartMs !== undefined) await process.clock.sleep(slowStartMs);
        return { problems: () => [], [Symbol.asyncDispose]: async () => {} };
      },
      tokenFileOverride: "/token",
      clock: process.clock,
      log: tracingLog(world, site.name),
    } as const;
    if (site.isWitness) return startWitnessAgent(options);
    return startFailoverAgent({
      ...options,
      policy: {},
      engine: {
        ...simulatedDatabaseEngine(caller, (path, text) => site.machine.files.set(path, text)),
        ...(scenario.hasOperation && { configuration: () => simulatedConfiguration(caller) }),
      },
      installed: { ...installed, engine: "postgresql" },
      startFence: async ({ timings }) => site.fence.install(process, timings),
      frontendArgv: null,
      unsafeNoFsync: false,
    });
  }

  /** Does what src/strategies/wiring/run-agent.ts does. */
  async function runAgent(site: Site, process: SimulatedProcess): Promise<void> {
    const interrupted = new Promise<"interrupted">((resolve) => {
      site.restartAgent = () => {
        site.isAgentStopping = site.agent === process;
        process.deliver(() => resolve("interrupted"));
      };
    });
    const planFile = await openPlanFile({
      directory: DATA_DIRECTORY,
      readInstalled: async () => scenario.planText,
      load: async (text) => ({
        plan: parseSimulatedPlan(text),
        watch: async () => new AsyncDisposableStack(),
      }),
    });
    const { clock } = process;
    const waiting = {
      plan,
      site: site.name,
      onWaiting: async () => {},
      signal: new AbortController().signal,
    };
    const isAddedSite =
      site.isNew === true && (await awaitRollout({ ...waiting, clock, log: tracingLog(world, site.name) }));
    await using agents = await startSuccessiveAgents((predecessor) =>
      startAgent(site, process, planFile, predecessor, isAddedSite),
    );
    const reason = await agents.run(interrupted);
    const agent = agents.current();
    if (reason === "interrupted" && "switchOverOnStop" in agent) await agent.switchOverOnStop();
  }

  function superviseAgent(site: Site): void {
    if (!site.machine.isOn || site.agent !== null) return;
    site.machine.files.set("/token", AGENT_TOKEN);
    const process = site.machine.spawn();
    site.agent = process;
    world.trace(site.name, "the agent starts");
    process.onExit(() => {
      site.agent = null;
      site.isAgentStopping = false;
      world.time.after(100 + world.random.below(RESTART_MS), () => superviseAgent(site));
    });
    void scopeOf(
      process,
      site,
    )(() => runAgent(site, process))
      .catch((cause: unknown) => {
        const isExpected =
          cause instanceof OutlastError || (cause as NodeJS.ErrnoException).syscall !== undefined;
        if (isExpected) world.trace(site.name, `the agent exits: ${String(cause)}`);
        else observer.onCrash(cause);
      })
      .finally(() => process.exit());
  }

  const sites = machines.map((machine, index) => {
    let outages = 0;
    machine.files.set(BOOT_ID_FILE, "first boot");
    const site: Site = {
      name: machine.name,
      isWitness: plan.sites[index]?.witness === true,
      machine,
      fence: newKernelFence(machine, (epoch) => observer.onConfirmed(site, epoch)),
      children: new Map(),
      agent: null,
      restartAgent: () => {},
      isAgentStopping: false,
      powerOff() {
        outages += 1;
        machine.isOn = false;
        machine.files.set(BOOT_ID_FILE, `booted after ${world.time.nowMs()} ms`);
        site.fence.close();
        for (const process of machine.processes) process.exit();
        return () => {
          outages -= 1;
          machine.isOn = outages === 0;
          superviseAgent(site);
        };
      },
    };
    world.time.after(world.random.below(300), () => superviseAgent(site));
    return site;
  });

  return {
    world,
    scenario,
    network,
    sites,
    operatorMachine,
    async asOperator(action) {
      const process = operatorMachine.spawn();
      try {
        return await scopeOf(process, null)(action);
      } finally {
        process.exit();
      }
    },
  };
}

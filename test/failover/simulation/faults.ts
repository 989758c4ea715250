// The faults that a run can inject. Each returns a function that ends it.
import { PORTS } from "../../../src/core/plan/plan.ts";
import { DATA_DIRECTORY, type Cluster, type Site } from "./cluster.ts";
import { removeFiles } from "./fakes/host.ts";
import type { Machine, SimulatedProcess } from "./fakes/machine.ts";
import type { Link } from "./fakes/network.ts";

export type Heal = () => void;
type Fault = (site: Site, cluster: Cluster) => Heal;

const NOTHING: Heal = () => {};
const all =
  (heals: readonly Heal[]): Heal =>
  () =>
    heals.forEach((heal) => heal());

const database = ({ children }: Site) => children.get(DATA_DIRECTORY);
const store = ({ children }: Site) => children.get(`${DATA_DIRECTORY}/store`);
const pause = (process: SimulatedProcess | null | undefined): Heal => process?.pause() ?? NOTHING;
function kill(process: SimulatedProcess | null | undefined): Heal {
  process?.exit();
  return NOTHING;
}

const others = (site: Site, { sites }: Cluster) => sites.filter((each) => each !== site);
const outgoing = (site: Site, cluster: Cluster, peers = others(site, cluster)) =>
  peers.map(({ machine }) => cluster.network.link(site.machine, machine));
const incoming = (site: Site, cluster: Cluster, peers = others(site, cluster)) =>
  peers.map(({ machine }) => cluster.network.link(machine, site.machine));
const bothWays = (site: Site, cluster: Cluster, peers = others(site, cluster)) => [
  ...outgoing(site, cluster, peers),
  ...incoming(site, cluster, peers),
];

function degrade(links: readonly Link[], field: "cuts" | "extraDelayMs" | "lossRate", amount = 1): Heal {
  for (const link of links) link[field] += amount;
  return () => {
    for (const link of links) link[field] -= amount;
  };
}

export function blockPorts(site: Site, cluster: Cluster, ...ports: number[]): Heal {
  const links = bothWays(site, cluster);
  for (const link of links) link.blockedPorts.add(ports);
  return () => links.forEach((link) => link.blockedPorts.delete(ports));
}

/** Faults that put one site out of service for as long as they last, and leave the others alone. */
export const SITE_FAULTS = {
  "power loss": (site) => site.powerOff(),
  isolation: (site, cluster) => degrade(bothWays(site, cluster), "cuts"),
  "frozen machine": ({ machine }) => all([...machine.processes].map(pause)),
} as const satisfies Record<string, Fault>;

const damage =
  (fileDamage: Machine["fileDamage"]): Fault =>
  ({ machine }) => {
    machine.fileDamage = fileDamage;
    return () => {
      machine.fileDamage = null;
    };
  };

/** Faults that stop new clients of a database that keeps running. */
export const FILE_FAULTS = {
  "damaged database": damage("database"),
  "unreadable catalog": damage("server"),
  "failing table writes": damage("writes"),
} as const satisfies Record<string, Fault>;

export const FAULTS = {
  ...SITE_FAULTS,
  ...FILE_FAULTS,
  "cut link": (site, cluster) =>
    degrade(bothWays(site, cluster, [cluster.world.random.pick(others(site, cluster))]), "cuts"),
  "outgoing packets dropped": (site, cluster) => degrade(outgoing(site, cluster), "cuts"),
  "incoming packets dropped": (site, cluster) => degrade(incoming(site, cluster), "cuts"),
  "answers to the operator dropped": ({ machine }, { network, operatorMachine }) =>
    degrade([network.link(machine, operatorMachine)], "cuts"),
  // Powers of two add and subtract exactly.
  "packet loss": (site, cluster) =>
    degrade(bothWays(site, cluster), "lossRate", cluster.world.random.pick([1 / 32, 1 / 4])),
  delay: (site, cluster) =>
    degrade(bothWays(site, cluster), "extraDelayMs", cluster.world.random.pick([50, 200, 800])),
  "killed agent": ({ agent }) => kill(agent),
  "killed database": (site) => kill(database(site)),
  "killed store member": (site) => kill(store(site)),
  "paused agent": ({ agent }) => pause(agent),
  "paused database": (site) => pause(database(site)),
  "paused store member": (site) => pause(store(site)),
  "paused store": (_site, { sites }) => all(sites.map((each) => pause(store(each)))),
  "blocked store ports": (site, cluster) => blockPorts(site, cluster, PORTS.storeClient, PORTS.storePeer),
  "restarted agent"(site) {
    site.restartAgent();
    return NOTHING;
  },
  "slow disk"({ machine }, { world }) {
    machine.diskSlowdown = world.random.pick([30, 300]);
    return () => {
      machine.diskSlowdown = 1;
    };
  },
  "failing disk"({ machine }, { world }) {
    machine.diskError = world.random.pick(["EIO", "ENOSPC"] as const);
    return () => {
      machine.diskError = null;
    };
  },
  "lost disk"(site) {
    const powerOn = site.powerOff();
    removeFiles(site.machine, DATA_DIRECTORY);
    return powerOn;
  },
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

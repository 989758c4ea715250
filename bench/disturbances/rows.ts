// Defines the disturbances. Each injects its fault, ends it, and returns its evidence. It throws if the fault is not as specified.
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import type { LabChange } from "../../src/verify/lab/changes.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import { until } from "../../test/support/until.ts";
import type { Ballast } from "../ballast.ts";
import type { LabProcesses } from "../recovery/lab-processes.ts";
import type { Cluster } from "./clusters.ts";
import { packetCount, siteProcesses, totalTicks } from "./site-processes.ts";

export interface Stage {
  readonly cluster: Cluster;
  readonly primary: LabHost;
  /** Runs the roles of client-role.ts. */
  readonly clients: LabProcesses;
}

export interface Row {
  readonly title: string;
  /** Otherwise the primary survives, and a failover is needless. */
  readonly endsPrimary: boolean;
  /** The write gap depends on the point of Patroni's cycle at which the fault begins. */
  readonly dependsOnCycle: boolean;
  inject(stage: Stage): Promise<string>;
}

const DEADLINE_MS = 600_000;
const LASTS_MS = 20_000;
const SYNC_DELAY_MS = 2_000;
const LOSS_RATIO = 0.05;
const BULK_MB_PER_SECOND = 5;
const BULK_STARTS_WITHIN_MS = 30_000;

function expectEffect(hasEffect: boolean, evidence: string): string {
  if (!hasEffect) throw new Error(`the fault is not as specified: ${evidence}`);
  return evidence;
}

const apply = ({ lab }: Cluster, id: string, changes: readonly LabChange[]) =>
  lab.call("apply", { id, fault: id, target: "benchmark", changes, deadlineMs: DEADLINE_MS });

const heal = ({ lab }: Cluster) => lab.call("heal", { id: "disturbance", because: "its time is over" });

/** Keeps the changes for `ms`, and returns what `inspect` found halfway. */
async function hold<T>(
  cluster: Cluster,
  changes: readonly LabChange[],
  ms: number,
  inspect: () => Promise<T>,
) {
  await apply(cluster, "disturbance", changes);
  const elapsed = clock.sleep(ms);
  await clock.sleep(ms / 2);
  const finding = await inspect();
  await elapsed;
  await heal(cluster);
  return finding;
}

const freeze = ({ name }: LabHost, process: string): LabChange => ({
  kind: "freeze-process",
  host: name,
  process,
});

const storeMembers = async ({ lab, sites }: Cluster) =>
  await Promise.all(
    sites.map(async (site) => ({
      site,
      etcd: (await siteProcesses(lab, site)).find(({ name }) => name === "etcd"),
    })),
  );

/** The kernel keeps running: it queues the packets as a hypervisor would, but it also acknowledges them. */
const pause = (seconds: number): Row => ({
  title: `The primary's site pauses for ${seconds} s`,
  endsPrimary: false,
  dependsOnCycle: false,
  async inject({ cluster, primary }) {
    const list = () => siteProcesses(cluster.lab, primary);
    const helpers = (await list()).some(({ name }) => name === "nft") ? ["nft"] : [];
    const changes = [cluster.manager, "etcd", "postgres", ...helpers].map((name) => freeze(primary, name));
    const [earlier, later] = await hold(cluster, changes, seconds * 1_000, async () => {
      const first = await list();
      await clock.sleep((seconds * 1_000) / 4);
      return [first, await list()] as const;
    });
    // The others are shells that wait for a process to exit.
    const others = later.flatMap(({ name, isStopped }) => (isStopped ? [] : name));
    const stopped = new Set(later.flatMap(({ name, isStopped }) => (isStopped ? name : [])));
    const ticks = totalTicks(later) - totalTicks(earlier);
    return expectEffect(
      stopped.size >= changes.length && ticks <= 0,
      `stopped all processes but ${others.join(", ")}; the site used ${10 * ticks} ms of CPU time`,
    );
  },
});

async function delaySyncs({ cluster, clients }: Stage): Promise<string> {
  const { lab, sites } = cluster;
  const syncs = "fsync,fdatasync";
  const strace = `strace -f -T -o /dev/stdout -e signal=none -e trace=${syncs} -e inject=${syncs}:delay_enter=${SYNC_DELAY_MS}ms`;
  for (const { site, etcd } of await storeMembers(cluster))
    await clients.begin(site, "strace", [...strace.split(" "), "-p", String(etcd?.pid)]);
  await clock.sleep(LASTS_MS);
  const durationsMs = await Promise.all(
    sites.map(async (site) => {
      await lab.call("stopProcess", { host: site.name, name: "strace" });
      await lab.call("ended", { host: site.name, name: "strace" }, AbortSignal.timeout(DEADLINE_MS));
      const completed = (await clients.logOf(site, "strace")).matchAll(/= 0 .*<([\d.]+)>$/gm);
      return [...completed].map(([, seconds]) => Math.round(Number(seconds) * 1_000));
    }),
  );
  const counts = durationsMs.map(({ length }) => length);
  const [shortestMs, longestMs] = [Math.min(...durationsMs.flat()), Math.max(...durationsMs.flat())];
  return expectEffect(
    !counts.includes(0) && shortestMs >= SYNC_DELAY_MS,
    `the members made ${counts.join(", ")} syncs, of ${shortestMs} to ${longestMs} ms`,
  );
}

async function freezeStore({ cluster }: Stage): Promise<string> {
  const changes = cluster.sites.map((site) => freeze(site, "etcd"));
  const members = await hold(cluster, changes, 60_000, () => storeMembers(cluster));
  const stoppedCount = members.filter(({ etcd }) => etcd?.isStopped === true).length;
  return expectEffect(stoppedCount === members.length, `stopped ${stoppedCount} members`);
}

async function losePackets({ cluster, clients }: Stage): Promise<string> {
  const { lab, sites, observer } = cluster;
  const ends = sites.flatMap((from) =>
    sites.flatMap((to) => (to === from ? [] : { from: from.name, to: to.name })),
  );
  await clients.beginRole(
    observer,
    "bulk",
    String(BULK_MB_PER_SECOND),
    ...sites.map(({ address }) => address),
  );
  const bulkBytes = async () => (await clients.lastOutputOf<Ballast>(observer, "bulk"))?.bytes ?? 0;
  await until("the bulk load writes", BULK_STARTS_WITHIN_MS, async () => (await bulkBytes()) > 0);
  await apply(cluster, "disturbance", [{ kind: "links", ends, set: { lossRatio: LOSS_RATIO } }]);
  await lab.call("fidelity", { reset: true });
  const [fromClientPackets, fromBytes] = [await packetCount(lab, observer), await bulkBytes()];
  await clock.sleep(LASTS_MS);
  const { dropped, packets } = await lab.call("fidelity", { reset: false });
  // The relay also counts the clients' packets, whose links lose none.
  const sitePackets = packets + dropped.loss - ((await packetCount(lab, observer)) - fromClientPackets);
  const megabytes = Math.round(((await bulkBytes()) - fromBytes) / 1e6);
  await lab.call("stopProcess", { host: observer.name, name: "bulk" });
  await heal(cluster);
  const ratio = dropped.loss / sitePackets;
  return expectEffect(
    Math.abs(ratio - LOSS_RATIO) < LOSS_RATIO / 5 && megabytes > 0,
    `dropped ${(100 * ratio).toFixed(1)} % of ${sitePackets} packets between the sites; the bulk load wrote ${megabytes} MB`,
  );
}

async function crashServer({ cluster, primary }: Stage): Promise<string> {
  const servers = async () =>
    (await siteProcesses(cluster.lab, primary)).flatMap(({ name, pid }) => (name === "postgres" ? pid : []));
  const before = await servers();
  await apply(cluster, "crash", [{ kind: "kill-process", host: primary.name, process: "postgres" }]);
  return expectEffect(before.length > 0, `killed ${before.length} processes`);
}

async function loseSite({ cluster, primary }: Stage): Promise<string> {
  await apply(cluster, "loss", [{ kind: "lose-host", host: primary.name, wipeDisks: false }]);
  const { length } = await siteProcesses(cluster.lab, primary);
  return expectEffect(length === 0, `${length} processes are left`);
}

/** The rows share a cluster in this order. The lost site does not return, so it is last. */
export const ROWS = {
  "pause-1s": pause(1),
  "pause-3s": pause(3),
  "slow-syncs": {
    title: "The store's syncs take 2 s, for 20 s",
    endsPrimary: false,
    dependsOnCycle: false,
    inject: delaySyncs,
  },
  "frozen-store": {
    title: "The store is frozen for 60 s",
    endsPrimary: false,
    dependsOnCycle: true,
    inject: freezeStore,
  },
  "packet-loss": {
    title: "5 % packet loss with a bulk load, for 20 s",
    endsPrimary: false,
    dependsOnCycle: false,
    inject: losePackets,
  },
  crash: {
    title: "The primary's server crashes",
    endsPrimary: true,
    dependsOnCycle: true,
    inject: crashServer,
  },
  "lost-site": {
    title: "The primary's site is lost",
    endsPrimary: true,
    dependsOnCycle: true,
    inject: loseSite,
  },
} as const satisfies Record<string, Row>;
export type RowName = keyof typeof ROWS;

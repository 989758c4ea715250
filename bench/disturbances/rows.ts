// Defines the disturbances. Each injects its fault, ends it, and returns its evidence. It throws if the fault had no effect.
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import type { LabChange } from "../../src/verify/lab/changes.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import type { Ballast } from "../ballast.ts";
import type { LabProcesses } from "../recovery/lab-processes.ts";
import type { Cluster } from "./clusters.ts";
import { siteProcesses } from "./site-processes.ts";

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
  inject(stage: Stage): Promise<string>;
}

const DEADLINE_MS = 600_000;
const LASTS_MS = 20_000;
const SYNC_DELAY_MS = 2_000;
const LOSS_RATIO = 0.05;
const BULK_MB_PER_SECOND = 5;

function expectEffect(hasEffect: boolean, evidence: string): string {
  if (!hasEffect) throw new Error(`the fault had no effect: ${evidence}`);
  return evidence;
}

const apply = ({ lab }: Cluster, id: string, changes: readonly LabChange[]) =>
  lab.call("apply", { id, fault: id, target: "benchmark", changes, deadlineMs: DEADLINE_MS });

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
  await cluster.lab.call("heal", { id: "disturbance", because: "its time is over" });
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

/** The kernel keeps running, and queues the packets as a hypervisor would. */
const pause = (seconds: number): Row => ({
  title: `the primary's machine pauses for ${seconds} s`,
  endsPrimary: false,
  async inject({ cluster, primary }) {
    const changes = [cluster.manager, "etcd", "postgres"].map((process) => freeze(primary, process));
    const processes = await hold(cluster, changes, seconds * 1_000, () =>
      siteProcesses(cluster.lab, primary),
    );
    const stopped = new Set(processes.flatMap(({ name, isStopped }) => (isStopped ? name : [])));
    return expectEffect(stopped.size >= changes.length, `stopped ${[...stopped].join(", ")}`);
  },
});

async function delaySyncs({ cluster, clients }: Stage): Promise<string> {
  const { lab, sites } = cluster;
  const inject = `inject=fsync,fdatasync:delay_enter=${SYNC_DELAY_MS * 1_000}`;
  const strace = [
    "strace",
    "-f",
    "-o",
    "/dev/stdout",
    "-e",
    "trace=fsync,fdatasync",
    "-e",
    "signal=none",
    "-e",
    inject,
  ];
  for (const { site, etcd } of await storeMembers(cluster))
    await clients.begin(site, "strace", [...strace, "-p", String(etcd?.pid)]);
  await clock.sleep(LASTS_MS);
  const counts = await Promise.all(
    sites.map(async (site) => {
      await lab.call("stopProcess", { host: site.name, name: "strace" });
      await lab.call("ended", { host: site.name, name: "strace" }, AbortSignal.timeout(DEADLINE_MS));
      return (await clients.logOf(site, "strace")).split("(DELAYED)").length - 1;
    }),
  );
  return expectEffect(!counts.includes(0), `delayed syncs of each member: ${counts.join(", ")}`);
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
  await lab.call("fidelity", { reset: true });
  const loss: LabChange = { kind: "links", ends, set: { lossRatio: LOSS_RATIO } };
  const { dropped, packets } = await hold(cluster, [loss], LASTS_MS, () =>
    lab.call("fidelity", { reset: false }),
  );
  await lab.call("stopProcess", { host: observer.name, name: "bulk" });
  const megabytes = Math.round(((await clients.lastOutputOf<Ballast>(observer, "bulk"))?.bytes ?? 0) / 1e6);
  return expectEffect(
    dropped.loss > 0 && megabytes > 0,
    `dropped ${dropped.loss} of ${packets + dropped.loss} packets in the first half; the bulk load wrote ${megabytes} MB`,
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
  "slow-syncs": { title: "the store's syncs take 2 s, for 20 s", endsPrimary: false, inject: delaySyncs },
  "frozen-store": { title: "the store is frozen for 60 s", endsPrimary: false, inject: freezeStore },
  "packet-loss": {
    title: "5 % packet loss with a bulk load, for 20 s",
    endsPrimary: false,
    inject: losePackets,
  },
  crash: { title: "the primary's server crashes", endsPrimary: true, inject: crashServer },
  "lost-site": { title: "the primary's site is lost", endsPrimary: true, inject: loseSite },
} as const satisfies Record<string, Row>;
export type RowName = keyof typeof ROWS;

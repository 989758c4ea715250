// Performs one Outlast run: agents bootstrap a workload, clients write directly to the sites' fences, and the primary's
// site fails or is partitioned. Reports what the clients saw and which writes the new primary has.
import type { OutlastEvent } from "../../src/core/event.ts";
import type { LeaseTimings } from "../../src/core/failover/epoch-records.ts";
import { SHORTEST_LEASE_TIMINGS } from "../../src/core/failover/lease-timings.ts";
import type { Plan } from "../../src/core/plan/plan.ts";
import { allLinksOf, type LabChangeReport, type LabChange } from "../../src/verify/lab/changes.ts";
import { followLabLogs } from "../../src/verify/lab/follow-logs.ts";
import { LAB_LOGS_DIRECTORY } from "../../src/verify/lab/supervisor/supervisor.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import type { SystemTools } from "../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { type ClientLoad, type SeenByClients, seenByClients, startClients } from "./clients.ts";
import type { Ballast } from "../ballast.ts";
import { newestEpoch, startWorkload, type Workload } from "./workload.ts";
import { linkTimeoutMs, planDelay } from "../../src/core/failover/link-timings.ts";

/**
 * `cut-off-with-leader` first moves the store's leader to the primary's site. `lose-store-leader` moves it to a
 * standby's site, which then fails.
 */
export type RecoveryFault = "lose-site" | "cut-off" | "cut-off-with-leader" | "lose-store-leader";
export const RECOVERY_FAULTS: readonly RecoveryFault[] = [
  "lose-site",
  "cut-off",
  "cut-off-with-leader",
  "lose-store-leader",
];

/**
 * `wal`: the primary writes an extra WAL_MB_PER_SECOND of WAL. `next-lost`: the new primary's site also fails as soon
 * as it serves. `shortest`: the shortest lease that a plan allows.
 */
export type Condition = "usual" | "wal" | "next-lost" | "shortest";

export interface RecoveryRun extends SeenByClients {
  readonly fault: RecoveryFault;
  readonly condition: Condition;
  readonly site: string;
  /** Epochs that began after the fault. */
  readonly promotions: number;
  /** Epochs that began before the fault, while the workload was healthy. */
  readonly unprovoked: number;
  /** With `next-lost`, the time from the new primary's first acknowledged write to the failure of its site. */
  readonly nextLostAfterMs: number | null;
  /** With `wal`, the extra WAL written until the fault, in MB/s. */
  readonly ballastMB: number | null;
  /** The time of each failover step in ms after the fault, from the agents' logs. */
  readonly terms: Readonly<Record<string, number>>;
}

export const WAL_MB_PER_SECOND = 20;
const WARM_UP_MS = 6_000;
const WATCH_MS = 20_000;
const STEADY_MS = 4_000;
/** Time from the opening of the new primary's fence to the failure of its site. Clients find it within about 50 ms. */
const SERVES_FOR_MS = 120;

const isolate = (hostName: string): LabChange => ({
  kind: "links",
  ends: allLinksOf(hostName),
  set: { cut: true },
});
const loseHost = (hostName: string): LabChange => ({ kind: "lose-host", host: hostName, wipeDisks: false });
const CHANGES: Readonly<Record<RecoveryFault, (site: string) => LabChange>> = {
  "lose-site": loseHost,
  "lose-store-leader": loseHost,
  "cut-off": isolate,
  "cut-off-with-leader": isolate,
};

export interface RecoveryRequest {
  readonly plan: Plan;
  readonly fault: RecoveryFault;
  readonly condition: Condition;
  readonly load: ClientLoad;
  readonly tools: SystemTools;
  readonly signal: AbortSignal;
}

/** Throws if the workload does not start or one of the run's processes fails. */
export async function oneRecoveryRun(request: RecoveryRequest): Promise<RecoveryRun> {
  const { fault, condition, load, tools, signal } = request;
  const plan = condition === "shortest" ? withLease(request.plan, SHORTEST_LEASE_TIMINGS) : request.plan;
  await using workload = await startWorkload({ plan, tools, seed: load.seed, signal });
  const { lab, sites, processes, observer } = workload;
  await workload.protectedPrimary();
  const epochAtFirst = await newestEpoch(workload);
  const addresses = sites.map(({ address }) => address);
  if (condition === "wal")
    await processes.beginRole(observer, "ballast", String(WAL_MB_PER_SECOND), ...addresses);
  const clients = await startClients(lab, processes, workload.clients, load, WARM_UP_MS / 2);
  // Vary the time of the fault relative to the lease renewals.
  await clock.sleep(linkTimeoutMs(WARM_UP_MS, "command", planDelay(plan)) + (load.seed % 7) * 23, signal);
  const primary = await workload.protectedPrimary();
  const others = sites.filter((site) => site !== primary);
  const target = fault === "lose-store-leader" ? (others[0] ?? primary) : primary;
  if (fault === "cut-off-with-leader" || fault === "lose-store-leader") {
    const behind = addresses.filter((address) => address !== target.address);
    await processes.runRole(observer, "lead", target.address, ...behind);
  }

  const epochBefore = await newestEpoch(workload);
  const events: OutlastEvent[] = [];
  using logs = followLabLogs(lab.pathOf(LAB_LOGS_DIRECTORY), (event) => events.push(event), clock);
  const ballast = condition === "wal" ? await processes.lastOutputOf<Ballast>(observer, "ballast") : null;
  const { beforeNs } = await lose(workload, fault, target);
  const eventsSinceFault = () => events.filter(({ at }) => BigInt(at) >= BigInt(beforeNs));
  const opened = () =>
    eventsSinceFault().find(
      ({ event, place: hostName }) => event === "fence-opened" && hostName !== target.name,
    );
  await logs.until(() => opened() !== undefined, WATCH_MS, signal);
  const next = sites.find(({ name }) => name === opened()?.place);
  let lostNext: LabChangeReport | null = null;
  if (condition === "next-lost" && next !== undefined) {
    await clock.sleep(SERVES_FOR_MS, signal);
    lostNext = await lose(workload, "lose-site", next);
  }
  await clock.sleep(linkTimeoutMs(STEADY_MS, "session", planDelay(plan)), signal);
  const promotions = (await newestEpoch(workload)) - epochBefore;
  const operations = await clients.stop();
  const served = next ?? (target === primary ? undefined : primary);
  const queriedSite = lostNext === null ? served : others.find((site) => site !== next);

  const faultAt = Number(BigInt(beforeNs) - clients.originNs);
  const storedKeys = queriedSite === undefined ? null : await workload.keysAt(queriedSite);
  const seen = seenByClients(operations, faultAt, load.deadlineMs, storedKeys);
  const nextLostAt = lostNext === null ? null : Number(BigInt(lostNext.beforeNs) - BigInt(beforeNs)) / 1e6;
  return {
    fault,
    condition,
    site: target.name,
    ...seen,
    promotions,
    unprovoked: epochBefore - epochAtFirst,
    nextLostAfterMs:
      nextLostAt === null || seen.firstAcknowledgedMs === null ? null : nextLostAt - seen.firstAcknowledgedMs,
    ballastMB: ballast === null ? null : ballast.bytes / 1e6 / ballast.seconds,
    terms: termsOf(eventsSinceFault(), beforeNs),
  };
}

function withLease(plan: Plan, lease: LeaseTimings): Plan {
  const { strategy } = plan;
  if (strategy.kind === "distributed") throw new RangeError(`${strategy.kind} has no lease`);
  return { ...plan, strategy: { ...strategy, lease, storeDisk: "own" } };
}

const lose = ({ lab }: Workload, fault: RecoveryFault, { name }: LabHost) =>
  lab.call("apply", {
    id: `loss of ${name}`,
    fault,
    target: name,
    changes: [CHANGES[fault](name)],
    deadlineMs: 3 * WATCH_MS,
  });

/** When each step was first seen after the fault. */
function termsOf(events: readonly OutlastEvent[], beforeNs: string): Record<string, number> {
  const terms: Record<string, number> = {};
  for (const event of events) {
    const name =
      event.event === "epoch-changed"
        ? event.phase
        : event.event === "member-moved"
          ? event.action
          : event.event === "fence-opened"
            ? "fence"
            : undefined;
    if (name === undefined) continue;
    const ms = Math.round(Number(BigInt(event.at) - BigInt(beforeNs)) / 1e6);
    terms[name] = Math.min(terms[name] ?? Number.POSITIVE_INFINITY, ms);
  }
  return terms;
}

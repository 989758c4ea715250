// Keeps a balancer's drain log in step with those of the other balancers, and reports changes to the routing.
//
//    every 2 s, and after a change:   digest, and the log if the peer may lack it ─►  peer merges
//                                     merge  ◄─ digest, and the log if it differs
//
// An exchange updates both sides, so a drain spreads along any path of balancers, even one that works in one direction.
// For the same reason, a balancer skips its turn if the peer has just taken one and their logs agree.
import { BALANCER_ROUTES } from "../../../core/api/balancer.ts";
import { type DrainExchange, drainExchangeSchema, type DrainStatus } from "../../../core/api/drains.ts";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { drainedSites, type DrainLog, recordsInEffect } from "../../../core/routing/drain-log.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { type BalancerLocation, callBalancer, planBalancers } from "../balancer-client.ts";
import { drainLogDigest, openDrainStore } from "./drain-store.ts";
import { linkTimeoutMs, planDelay } from "../../../core/failover/link-timings.ts";

const EXCHANGE_INTERVAL_MS = 2_000;
const EXCHANGE_TIMEOUT_MS = 2_000;
/** Shorter, because an operator is waiting and the site to be drained may be down. */
const CATCH_UP_TIMEOUT_MS = 1_000;

export interface DrainReplicaOptions {
  readonly plan: RoutingPlan;
  /** A DNS server's site, or "gateway/REGION". */
  readonly balancerName: string;
  /** The control port of the other balancers. If 0, they cannot be addressed. */
  readonly peerPort: number;
  readonly stateDirectory: string | null;
  readonly log: Log;
  readonly clock: Clock;
}

export interface DrainReplica extends AsyncDisposable {
  /** Starts the exchanges. `onChange` is called whenever a site has been drained or enabled. */
  start(onChange: () => void): void;
  records(): DrainLog;
  drained(): ReadonlySet<string>;
  /** Applies the records at once, passes them on, and resolves after the attempt to save them. */
  merge(records: DrainLog): Promise<void>;
  /** Exchanges logs with every peer that responds in time. */
  catchUp(): Promise<void>;
  /** Handles a peer's side of an exchange. */
  answer(exchange: DrainExchange): Promise<DrainExchange>;
  status(stillServes: (site: string) => readonly string[]): DrainStatus;
  metrics(): MetricSample[];
}

export async function openDrainReplica(options: DrainReplicaOptions): Promise<DrainReplica> {
  const { plan, balancerName, peerPort, log, clock } = options;
  const store = await openDrainStore({
    planName: plan.name,
    balancerName,
    directory: options.stateDirectory,
    log,
  });
  const peers = peerPort === 0 ? [] : peersOf(plan, balancerName, peerPort);
  /** Peer → the digest of its log at the last contact. */
  const digests = new Map(peers.map((peer) => [peer.name, drainLogDigest([])]));
  /** The peers whose failure has been logged. */
  const failing = new Set<string>();
  /** The peers that have begun an exchange since this balancer's last turn to begin one. */
  const callers = new Set<string>();
  const stopped = new AbortController();
  /** Aborted and replaced when the log changes, which ends the waits between exchanges. */
  let changed = new AbortController();
  let drained = drainedSites(store.records());
  let onChange: (() => void) | null = null;
  let loops: readonly Promise<void>[] = [];

  const isBehind = (peer: string) => digests.get(peer) !== store.digest();
  const message = (withRecords: boolean): DrainExchange => ({
    plan: plan.name,
    from: balancerName,
    digest: store.digest(),
    ...(withRecords ? { records: store.records() } : {}),
  });

  async function merge(records: DrainLog): Promise<void> {
    const previousRecords = recordsInEffect(store.records());
    if (records.length > 0 && store.merge(records)) {
      drained = drainedSites(store.records());
      const newRecords = recordsInEffect(store.records()).filter(
        (record) => !previousRecords.includes(record),
      );
      for (const { site, action, by, person: user, reason } of newRecords)
        log.emit({
          event: "drain-changed",
          site,
          drained: action === "drain",
          by,
          certified: user !== null,
          why: reason,
        });
      if (newRecords.length > 0) onChange?.();
      changed.abort();
      changed = new AbortController();
    }
    await store.save(); // This also retries a failed save.
  }

  async function exchange(peer: BalancerLocation, timeoutMs: number): Promise<void> {
    const call = { body: message(isBehind(peer.name)), timeoutMs, signal: stopped.signal };
    const reply = await callBalancer(peer, BALANCER_ROUTES.drainExchange.path, drainExchangeSchema, call);
    if (stopped.signal.aborted) return;
    if (reply.kind === "answered") {
      failing.delete(peer.name);
      digests.set(peer.name, reply.value.digest);
      await merge(reply.value.records ?? []);
    } else if (isBehind(peer.name) && !failing.has(peer.name)) {
      failing.add(peer.name);
      log.warning(`cannot send the drain log to ${peer.name}, and will keep trying: ${reply.reason}`);
    }
  }

  async function exchangeLoop(peer: BalancerLocation): Promise<void> {
    while (!stopped.signal.aborted) {
      const { signal } = changed; // Taken first, so that a change during the exchange is not missed.
      const hasCalled = callers.delete(peer.name);
      if (!hasCalled || isBehind(peer.name))
        await exchange(peer, linkTimeoutMs(EXCHANGE_TIMEOUT_MS, "request", planDelay(plan)));
      await clock.sleep(EXCHANGE_INTERVAL_MS, AbortSignal.any([stopped.signal, signal]));
    }
  }

  return {
    start: (listener) => {
      onChange = listener;
      loops = peers.map(exchangeLoop);
    },
    records: store.records,
    drained: () => drained,
    merge,
    catchUp: async () => {
      await Promise.all(
        peers.map((peer) => exchange(peer, linkTimeoutMs(CATCH_UP_TIMEOUT_MS, "request", planDelay(plan)))),
      );
    },
    answer: async ({ from, digest, records = [] }) => {
      if (digests.has(from)) {
        digests.set(from, digest);
        callers.add(from);
      }
      await merge(records);
      return message(digest !== store.digest());
    },
    status: (stillServes) => ({
      saved: store.isSaved(),
      sites: recordsInEffect(store.records())
        .filter(({ site }) => plan.sites.some(({ name }) => name === site))
        .map((record) => ({
          record,
          stillServes: record.action === "drain" ? stillServes(record.site) : [],
        })),
    }),
    metrics: () => [
      ...plan.sites.map(
        ({ name }): MetricSample => ({
          name: "outlast_balancer_site_drained",
          labels: { place: name },
          value: drained.has(name),
        }),
      ),
      ...peers.map(
        (peer): MetricSample => ({
          name: "outlast_balancer_drain_log_pending",
          labels: { place: peer.name },
          value: isBehind(peer.name),
        }),
      ),
      { name: "outlast_balancer_drain_log_saved", value: store.isSaved() },
    ],
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      await Promise.all(loops);
      await store.save();
    },
  };
}

/** Gateways do not contact each other, because client regions need not be connected. */
function peersOf(plan: RoutingPlan, balancerName: string, port: number): BalancerLocation[] {
  const all = planBalancers(plan, port);
  const isGateway = all.some((each) => each.name === balancerName && each.kind === "gateway");
  return all.filter((each) => each.name !== balancerName && !(isGateway && each.kind === "gateway"));
}

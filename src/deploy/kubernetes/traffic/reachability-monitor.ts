// Asks the other sites' DNS servers, every few seconds, to probe the addresses of this cluster's applications.
import { isDeepStrictEqual } from "node:util";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { OfferedApplication } from "../../../core/routing/application-offer.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { nextReachability, NOT_PROBED_YET, type ProberResponse, type Reachability } from "./reachability.ts";

/** `key` identifies the plan's resource. Never rejects. */
export type QueryApplicationProbes = (
  plan: RoutingPlan,
  sites: { readonly prober: string; readonly site: string },
  signal: AbortSignal,
  key: string,
) => Promise<ProberResponse["response"]>;

interface LocalOffer {
  readonly key: string;
  readonly plan: RoutingPlan;
  readonly site: string;
  readonly applications: readonly OfferedApplication[];
}

export interface ReachabilityMonitorOptions {
  readonly clock: Clock;
  readonly queryProbes: QueryApplicationProbes;
  readonly offers: () => readonly LocalOffer[];
  readonly onChange: () => void;
}

export interface ReachabilityMonitor extends AsyncDisposable {
  readonly reachability: (plan: string, hostname: string) => Reachability;
}

const INTERVAL_MS = 3_000;
/** Longer than a DNS server waits for a connection. */
const QUERY_TIMEOUT_MS = 4_000;

export function startReachabilityMonitor({
  clock,
  queryProbes,
  offers,
  onChange,
}: ReachabilityMonitorOptions): ReachabilityMonitor {
  const stop = new AbortController();
  let results: ReadonlyMap<string, Reachability> = new Map();
  const reachability = (plan: string, hostname: string) =>
    results.get(`${plan} ${hostname}`) ?? NOT_PROBED_YET;

  async function probe({ key, plan, site, applications }: LocalOffer) {
    const probed = applications.filter(({ probePort }) => probePort !== undefined);
    if (probed.length === 0) return [];
    const responses = await Promise.all(
      plan.sites
        .filter(({ name }) => name !== site)
        .map(async ({ name: prober }) => ({
          prober,
          response: await withTimeout(QUERY_TIMEOUT_MS, stop.signal, (signal) =>
            queryProbes(plan, { prober, site }, signal, key),
          ),
        })),
    );
    return probed.map(
      ({ hostname }) =>
        [`${key} ${hostname}`, nextReachability(reachability(key, hostname), hostname, responses)] as const,
    );
  }

  async function run(): Promise<void> {
    while (!stop.signal.aborted) {
      const previous = results;
      results = new Map((await Promise.all(offers().map(probe))).flat());
      if (!stop.signal.aborted && !isDeepStrictEqual(previous, results)) onChange();
      await clock.sleep(INTERVAL_MS, stop.signal);
    }
  }
  const running = run();
  return {
    reachability,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

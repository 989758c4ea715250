// Holds a running balancer's route: recomputes it from views, logs changes, and persists it across restarts. Only this
// file keeps the previous route.
import { firstEpochOfGeneration, generationOfEpoch } from "../../../core/failover/epoch-generations.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import type { Route } from "../../../core/routing/route.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { decideRoute } from "./decide-route.ts";
import { NO_DRAINED_SITES, withoutDrainedSites } from "./drained-sites.ts";
import type { RouteStore } from "./route-store.ts";
import { hasSinglePrimary, type RegionView, withoutStaleEpochs } from "./region-view.ts";

/**
 * A workload that is bootstrapped again restarts at epoch 1, so an epoch that no site reports is forgotten after this
 * time. Its generation is never forgotten, because the sites of an older one may return and serve at any time.
 */
const EPOCH_RETENTION_MS = 60_000;

export interface RouteTracker {
  current(): Route | null;
  /** Describes the source of the current route, for display. */
  source(): string;
  /** Recomputes the route, and returns whether a weight or the store's generation changed. Drained sites get no new clients but stay usable. */
  decide(views: readonly RegionView[], drained?: ReadonlySet<string>): boolean;
  /**
   * Returns the sites that could serve a region at the last decision, excluding stale epochs, or null if none is known.
   */
  usableSites(region: string): readonly string[] | null;
  /**
   * Returns the epoch of the primary that served a region at the last decision, or null if it is unknown or the workload
   * has no single primary.
   */
  primaryEpoch(region: string): number | null;
  /** The newest generation of the consensus store whose primary this balancer has seen. */
  storeGeneration(): number;
  /** Whether the newest epoch would now be forgotten, so that the same views could give another route. */
  hasEpochExpired(): boolean;
  /** Saves the current route for the next start. Failures are logged, never thrown, and the route stays in effect. */
  save(generation: number): Promise<void>;
}

export async function startRouteTracker(options: {
  readonly plan: RoutingPlan;
  readonly store: RouteStore | null;
  readonly log: Log;
  readonly clock: Clock;
}): Promise<RouteTracker & { readonly generation: number }> {
  const { plan, store, log, clock } = options;
  const stored = (await store?.read()) ?? { saved: null, because: "no state directory was specified" };
  let route: Route | null = stored.saved === null ? null : { ...stored.saved.route, held: true };
  let source = stored.because;
  if (route !== null)
    log.warning(`using the last known good route, serial ${route.serial}, ${stored.because}`);
  let lastViews: readonly RegionView[] = [];
  let newestEpoch: { readonly epoch: number; readonly unreportedSinceMs: number | null } | null = null;
  const hasEpochs = hasSinglePrimary(plan);
  /** Only Outlast's own agents number their epochs by generation. */
  const hasGenerations = hasEpochs && hasWorkload(plan);
  let storeGeneration = hasGenerations ? generationOfEpoch(route?.epoch ?? 0) : 1;
  const hasEpochExpired = (): boolean =>
    newestEpoch?.unreportedSinceMs != null &&
    clock.nowMs() - newestEpoch.unreportedSinceMs > EPOCH_RETENTION_MS;
  return {
    hasEpochExpired,
    generation: stored.saved?.generation ?? 0,
    current: () => route,
    source: () => source,
    storeGeneration: () => storeGeneration,
    usableSites: (region) => {
      const candidates = lastViews.find((view) => view.region === region)?.candidates ?? null;
      return candidates === null || candidates.length === 0 ? null : candidates;
    },
    primaryEpoch: (region) =>
      newestEpoch === null ? null : (lastViews.find((view) => view.region === region)?.epoch ?? null),
    decide: (observedViews, drained = NO_DRAINED_SITES) => {
      const observedEpoch = Math.max(-1, ...observedViews.map(({ epoch }) => epoch ?? -1));
      if (hasEpochExpired()) newestEpoch = null;
      if (hasEpochs && observedEpoch >= (newestEpoch?.epoch ?? 0))
        newestEpoch = { epoch: observedEpoch, unreportedSinceMs: null };
      else if (newestEpoch?.unreportedSinceMs === null)
        newestEpoch = { ...newestEpoch, unreportedSinceMs: clock.nowMs() };
      const isNewGeneration = hasGenerations && generationOfEpoch(observedEpoch) > storeGeneration;
      if (isNewGeneration) storeGeneration = generationOfEpoch(observedEpoch);
      const oldestValidEpoch =
        storeGeneration > 1
          ? Math.max(firstEpochOfGeneration(storeGeneration), newestEpoch?.epoch ?? 0)
          : (newestEpoch?.epoch ?? null);
      const newestView = isNewGeneration
        ? observedViews.find(({ epoch }) => epoch === observedEpoch)
        : undefined;
      const views = observedViews
        .map((view) => withoutStaleEpochs(view, oldestValidEpoch))
        // A region without a candidate would hold its route, which leads to the old generation.
        .map((view) =>
          newestView === undefined || (view.candidates ?? []).length > 0
            ? view
            : { ...newestView, region: view.region },
        );
      lastViews = views;
      const { route: next, changedRegions } = decideRoute(
        plan,
        views.map((view) => withoutDrainedSites(view, drained)),
        route,
      );
      // With nothing known and nothing to hold, there is no route yet.
      if (route === null && next.groups.every((group) => Object.keys(group.weights).length === 0))
        return false;
      const previous = route;
      route = next;
      if (!next.held) source = "current health checks";
      if (previous !== null && next.held !== previous.held)
        log.info(
          next.held
            ? `route held: ${next.groups.map((group) => `${group.region}: ${group.because}`).join(" | ")}`
            : "route no longer held",
        );
      if (changedRegions.length === 0) return isNewGeneration;
      log.emit({
        event: "route-changed",
        serial: next.serial,
        epoch: next.epoch,
        held: next.held,
        groups: next.groups.map(({ region, weights, because }) => ({
          region,
          sites: Object.keys(weights),
          because,
        })),
      });
      return true;
    },
    save: async (generation) => {
      if (route === null || store === null) return;
      try {
        await store.save(route, generation, clock.wall());
      } catch (cause) {
        log.error(`cannot save the route for the next start: ${errorMessage(cause)}`);
      }
    },
  };
}

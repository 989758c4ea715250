// Persists the last good route across restarts. If nothing else is known, a balancer serves this route and reports that
// it does. The file is written atomically. It stays valid while the plan has the same name and all of the route's
// sites, and its age is always shown. A site whose addresses have changed is left out, because no probe has passed them.
import { join } from "node:path";
import * as z from "zod";
import { routeSchema } from "../../../core/api/balancer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { Route } from "../../../core/routing/route.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { probedAddresses } from "../health/probe-subject.ts";

const savedRouteSchema = z.object({
  version: z.literal(1),
  plan: z.string(),
  /** Wall-clock time, used only to show the age. */
  savedAt: z.string(),
  route: routeSchema,
  /** Site → the addresses that were probed. Earlier releases did not save them. */
  addresses: z.record(z.string(), z.array(z.string())).optional(),
  /** The last generation of connection marks. A generation must never be reused. */
  generation: z.number().int().nonnegative(),
});
export type SavedRoute = z.infer<typeof savedRouteSchema>;

export interface RouteStore {
  /** `saved` is null if there is no saved route that fits this plan, and `because` gives the reason. */
  read(): Promise<{ readonly saved: SavedRoute | null; readonly because: string }>;
  save(route: Route, generation: number, savedAt: string): Promise<void>;
}

function withoutMovedSites(saved: SavedRoute, plan: RoutingPlan): SavedRoute {
  const isUnchanged = ([site]: readonly [string, number]): boolean =>
    saved.addresses === undefined || saved.addresses[site]?.join() === probedAddresses(plan, site).join();
  const groups = saved.route.groups.map((group) => ({
    ...group,
    weights: Object.fromEntries(Object.entries(group.weights).filter(isUnchanged)),
  }));
  return { ...saved, route: { ...saved.route, groups } };
}

export function routeStore(directory: string, balancerName: string, plan: RoutingPlan): RouteStore {
  const path = join(directory, `route-${balancerName.replaceAll("/", "-")}.json`);
  const sites = new Set(plan.sites.map((site) => site.name));
  const oneAtATime = serialQueue();
  return {
    read: async () => {
      const text = await readText(path);
      if (text === null) return { saved: null, because: "no saved route" };
      const parsed = savedRouteSchema.safeParse(parseJsonOrNull(text));
      if (!parsed.success) return { saved: null, because: `${path} is not a valid route file` };
      const route = parsed.data.route;
      const hasKnownSites = route.groups.every((group) =>
        Object.keys(group.weights).every((site) => sites.has(site)),
      );
      if (parsed.data.plan !== plan.name || !hasKnownSites)
        return { saved: null, because: `${path} belongs to another plan` };
      return { saved: withoutMovedSites(parsed.data, plan), because: `saved at ${parsed.data.savedAt}` };
    },
    save: (route, generation, savedAt) => {
      const content: SavedRoute = {
        version: 1,
        plan: plan.name,
        savedAt,
        generation,
        addresses: Object.fromEntries([...sites].map((site) => [site, [...probedAddresses(plan, site)]])),
        route: {
          ...route,
          groups: route.groups.map((group) => ({ ...group, weights: { ...group.weights } })),
        },
      };
      return oneAtATime(async () => {
        await makeDirectory(directory);
        await writeFileAtomic(path, `${JSON.stringify(content)}\n`);
      });
    },
  };
}

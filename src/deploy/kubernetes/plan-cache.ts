// Parses each plan once per generation. Its status changes far more often, and parsing takes milliseconds.
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { parsePlan } from "../../plan/parse.ts";
import { isBalancerOnlyResource } from "./balancer-only/detect.ts";
import { parseBalancerResource } from "./balancer-only/parse-resource.ts";
import { usesCurrentDefaults } from "./plan-defaults.ts";
import { appliedPlan } from "./site/objects.ts";
import type { KubernetesObject } from "./kubernetes-object.ts";

/** Each has the existing plans, keyed by UID. */
const caches: Map<string, unknown>[] = [];

function cachedByGeneration<T>(parse: (resource: KubernetesObject) => T): (resource: KubernetesObject) => T {
  const cache = new Map<string, { readonly version: string; readonly parsed: T }>();
  caches.push(cache);
  return (resource) => {
    const { uid, generation } = resource.metadata;
    const cached = uid === undefined ? undefined : cache.get(uid);
    const version = `${generation} ${usesCurrentDefaults(resource)}`;
    if (cached?.version === version) return cached.parsed;
    const parsed = parse(resource);
    if (uid !== undefined && generation !== undefined) cache.set(uid, { version, parsed });
    return parsed;
  };
}

/** For a plan with a workload. */
export const parsePlanResource = cachedByGeneration((resource) =>
  parsePlan(canonicalJson(appliedPlan(resource)), "plan.yaml"),
);

export const parseBalancerPlanResource = cachedByGeneration(parseBalancerResource);

/** For a plan with or without a workload. The result has no `plan` if the plan is refused. */
export const parseRoutingResource = (
  resource: KubernetesObject,
): { readonly plan: RoutingPlan } | { readonly errors: unknown } | { readonly reason: string } =>
  isBalancerOnlyResource(resource) ? parseBalancerPlanResource(resource) : parsePlanResource(resource);

/** Drops a deleted plan from the caches. */
export function evictPlanResource({ metadata }: KubernetesObject): void {
  for (const cache of caches) cache.delete(metadata.uid ?? "");
}

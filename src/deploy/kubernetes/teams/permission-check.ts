// Reads what an administrator has decided: whether teams may write plans, and what each namespace is permitted.
import * as z from "zod";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type KubernetesClient, type KubernetesResponse, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import type { ConditionState, KubernetesObject } from "../kubernetes-object.ts";
import { isConfirmedAbsent } from "./confirmed-absent.ts";
import {
  ALLOW_ANNOTATION,
  type PlanPermission,
  permittedCondition,
  type RequiredPermission,
  requiredPermissions,
  TEAM_ROLE,
  UNRESTRICTED,
  wasRefused,
} from "./permissions.ts";
import { localSitePermissions } from "./site-permissions.ts";

/** Returns the plan's `Permitted` condition. The plan may be applied only if its status is "True". */
export type PermissionCheck = (resource: KubernetesObject, signal: AbortSignal) => Promise<ConditionState>;

/** An administrator's change takes effect within this time. */
const CACHE_MS = 2_000;

export interface PermissionOptions {
  /** The permissions that the plans of all namespaces have. */
  readonly allow: readonly PlanPermission[];
  /** The operator's --site. */
  readonly site: string | null;
  readonly siteNamespace: string;
}

const loadBalancer = z.object({ spec: z.object({ type: z.literal("LoadBalancer") }) });

export function permissionCheck(
  api: Pick<KubernetesClient, "get">,
  clock: Pick<Clock, "nowMs">,
  { allow: granted, site, siteNamespace }: PermissionOptions,
): PermissionCheck {
  const cache = new Map<string, { readonly atMs: number; readonly response: KubernetesResponse }>();

  /** Callers with the same path and `scope` share a response. */
  async function read(path: string, scope: string, signal: AbortSignal): Promise<KubernetesResponse> {
    for (const [key, { atMs }] of cache) if (clock.nowMs() - atMs > CACHE_MS) cache.delete(key);
    const cached = cache.get(`${path} ${scope}`);
    if (cached !== undefined) return cached.response;
    const response = await api.get(path, signal);
    cache.set(`${path} ${scope}`, { atMs: clock.nowMs(), response });
    return response;
  }

  /** Earlier releases created load balancers without a permission. A team cannot create one in the site namespace. */
  async function withoutExistingLoadBalancers(
    required: readonly RequiredPermission[],
    signal: AbortSignal,
  ): Promise<readonly RequiredPermission[] | ConditionState> {
    const remaining: RequiredPermission[] = [];
    for (const each of required) {
      if (each.service !== undefined) {
        const response = await read(resourcePath("Service", siteNamespace, each.service), "", signal);
        if (response.status !== 200 && response.status !== 404)
          return apiErrorCondition(`Service ${each.service}`, response);
        if (loadBalancer.safeParse(response.body).success) continue;
      }
      remaining.push(each);
    }
    return remaining;
  }

  return async (resource, signal) => {
    const { namespace = "default", uid, resourceVersion } = resource.metadata;
    const required = [...requiredPermissions(resource), ...localSitePermissions(resource, site)];
    const globalCondition = permittedCondition(required, { namespace, granted, annotation: "" });
    if (globalCondition.status === "True") return globalCondition;
    // Otherwise removing the teams' role would start every plan that has been refused.
    const staysRefused = wasRefused(resource);
    if (!staysRefused) {
      // The role is read after this version of the plan was written, so its absence shows that no team wrote it.
      const role = await read(
        resourcePath("ClusterRole", null, TEAM_ROLE),
        `${uid} ${resourceVersion}`,
        signal,
      );
      if (isConfirmedAbsent(role, TEAM_ROLE)) return UNRESTRICTED;
      if (role.status !== 200) return apiErrorCondition(`ClusterRole ${TEAM_ROLE}`, role);
    }
    const response = await read(resourcePath("Namespace", null, namespace), "", signal);
    const undecided = (problem: ConditionState) =>
      staysRefused ? { ...problem, reason: globalCondition.reason } : problem;
    if (response.status !== 200) return undecided(apiErrorCondition(`Namespace ${namespace}`, response));
    const annotation = (response.body as KubernetesObject).metadata.annotations?.[ALLOW_ANNOTATION] ?? "";
    const grants = { namespace, granted, annotation };
    const condition = permittedCondition(required, grants);
    if (condition.status === "True") return condition;
    const remaining = await withoutExistingLoadBalancers(required, signal);
    return "reason" in remaining ? undecided(remaining) : permittedCondition(remaining, grants);
  };
}

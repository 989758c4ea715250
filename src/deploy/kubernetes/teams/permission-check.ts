// Reads what an administrator has decided: whether teams may write plans, and what each namespace is permitted.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type KubernetesClient, type KubernetesResponse, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import type { ConditionState, KubernetesObject } from "../kubernetes-object.ts";
import { isConfirmedAbsent } from "./confirmed-absent.ts";
import {
  isGranted,
  lastPermitted,
  type PlanPermission,
  permittedCondition,
  type RequiredPermission,
  requiredPermissions,
  TEAM_ROLE,
  UNRESTRICTED,
} from "./permissions.ts";
import { hasPriorUse, RECHECK_FAILED, wasPermitted } from "./prior-use.ts";
import { localSitePermissions } from "./site-permissions.ts";

/**
 * Returns the plan's `Permitted` condition. The plan may be applied only if its status is "True". `further` lists
 * permissions that the plan's spec does not show.
 */
export type PermissionCheck = (
  resource: KubernetesObject,
  signal: AbortSignal,
  further?: readonly RequiredPermission[],
) => Promise<ConditionState>;

/** An administrator's change takes effect within this time. */
const CACHE_MS = 2_000;

export interface PermissionOptions {
  /** The permissions that the plans of all namespaces have. */
  readonly allow: readonly PlanPermission[];
  /** The operator's --site. */
  readonly site: string | null;
  readonly siteNamespace: string;
}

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

  return async (resource, signal, further = []) => {
    const { namespace = "default", uid, resourceVersion } = resource.metadata;
    const required = [...requiredPermissions(resource), ...localSitePermissions(resource, site), ...further];
    const globalCondition = permittedCondition(required, { namespace, granted, annotations: {} });
    if (globalCondition.status === "True") return globalCondition;
    // Otherwise removing the teams' role would start every plan that has been refused.
    const staysRefused = lastPermitted(resource)?.reason === "NotPermitted";
    /** An error of the API server must not erase the last verdict from the status. */
    const undecided = (problem: ConditionState): ConditionState => ({
      ...problem,
      reason: staysRefused ? "NotPermitted" : wasPermitted(resource) ? RECHECK_FAILED : problem.reason,
    });
    if (!staysRefused) {
      // The role is read after this version of the plan was written, so its absence shows that no team wrote it.
      const role = await read(
        resourcePath("ClusterRole", null, TEAM_ROLE),
        `${uid} ${resourceVersion}`,
        signal,
      );
      if (isConfirmedAbsent(role, TEAM_ROLE)) return UNRESTRICTED;
      if (role.status !== 200) return undecided(apiErrorCondition(`ClusterRole ${TEAM_ROLE}`, role));
    }
    // A plan in a recreated namespace must not see the grants of its predecessor.
    const cachedApi = { get: (path: string) => read(path, `${uid}`, signal) };
    const response = await cachedApi.get(resourcePath("Namespace", null, namespace));
    if (response.status !== 200) return undecided(apiErrorCondition(`Namespace ${namespace}`, response));
    const { annotations = {} } = (response.body as KubernetesObject).metadata;
    const grants = { namespace, granted, annotations };
    const remaining: RequiredPermission[] = [];
    for (const each of required) {
      const isExempt =
        each.priorUse !== undefined &&
        !isGranted(each, grants) &&
        (await hasPriorUse({ api: cachedApi, siteNamespace }, resource, each.priorUse, signal));
      if (typeof isExempt !== "boolean") return undecided(isExempt);
      if (!isExempt) remaining.push(each);
    }
    return permittedCondition(remaining, grants);
  };
}

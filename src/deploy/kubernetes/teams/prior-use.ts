// Finds out whether a site already uses a setting, so that a permission which a release adds stops no running plan.
//
// Only what a team cannot write is evidence: the objects in the site namespace, and the plan's status.
import * as z from "zod";
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import type { ConditionState, KubernetesObject } from "../kubernetes-object.ts";
import { runningPlan } from "../site/observed-pod.ts";
import { checkClaimOwner } from "./claim-owner.ts";
import { lastPermitted, type PriorUse } from "./permissions.ts";
import { sitePlacement, usesPodNetwork } from "./placement.ts";

/** The reason of `Permitted` while a version of the plan that was permitted cannot be checked again. */
export const RECHECK_FAILED = "RecheckFailed";

/** Whether this version of the plan's spec has been permitted. */
export function wasPermitted(resource: KubernetesObject): boolean {
  const { status, reason, observedGeneration = -1 } = lastPermitted(resource) ?? {};
  return (
    observedGeneration === resource.metadata.generation && (status === "True" || reason === RECHECK_FAILED)
  );
}

const service = z.object({ spec: z.object({ type: z.string() }) });

/** Returns a condition if the API server does not answer the question. */
export async function hasPriorUse(
  { api, siteNamespace }: { readonly api: Pick<KubernetesClient, "get">; readonly siteNamespace: string },
  resource: KubernetesObject,
  use: PriorUse,
  signal: AbortSignal,
): Promise<boolean | ConditionState> {
  // The objects of such a plan are in the team's namespace.
  if (!usesPodNetwork(resource)) return wasPermitted(resource);
  const placement = sitePlacement(resource, siteNamespace);
  const [kind, name] =
    use.kind === "service" ? (["Service", use.name] as const) : (["StatefulSet", placement.name] as const);
  const response = await api.get(resourcePath(kind, siteNamespace, name), signal);
  if (response.status === 404) return false;
  if (response.status !== 200) return apiErrorCondition(`${kind} ${name}`, response);
  if (use.kind === "service") return service.safeParse(response.body).data?.spec.type === use.type;
  const deployed = runningPlan(response.body as KubernetesObject, undefined);
  if (deployed === null || !use.isUsedBy(deployed)) return false;
  const owner = await checkClaimOwner(api, placement, signal);
  if (!("reason" in owner)) return true;
  return owner.reason === "NamespaceRecreated" ? false : owner;
}

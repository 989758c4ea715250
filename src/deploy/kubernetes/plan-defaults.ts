// Decides whether a plan gets the defaults of a new workload, or keeps the meaning that it had in release 0.1.0. Pure.
//
// The operator never writes to a plan's spec. It marks the claim and the StatefulSet of each site that it creates with the
// new defaults, so an unmarked one belongs to an earlier workload. The claim outlives the plan, and the StatefulSet
// outlives a claim that is deleted to reseed the site. A cluster that has neither cannot know what the others run, so its
// plan is new unless it is annotated. A plan of 0.1.0 has no join token, and is refused until the user has chosen.
import { NEW_WORKLOAD_VALUES } from "../../plan/creation-defaults.ts";
import { isMap } from "../../platform/yaml/fields.ts";
import { isBalancerOnlyResource } from "./balancer-only/detect.ts";
import { type ConditionState, type KubernetesObject, OPERATOR_ANNOTATIONS } from "./kubernetes-object.ts";
import type { SiteObjectCache } from "./site/object-cache.ts";
import { BALANCER_SUFFIX, otherNetworkPlacement, placementKey, sitePlacement } from "./teams/placement.ts";

/** The values of the annotation `outlast.dev/defaults`. */
const DEFAULTS = { current: "secure", earlier: "0.1.0" } as const;

/** For a refusal that applies only to a new workload. */
export const EARLIER_WORKLOAD_REMEDY = `If this cluster instead joins a workload that release 0.1.0 created, annotate the plan with ${OPERATOR_ANNOTATIONS.defaults}=${DEFAULTS.earlier}`;

/** `resource` is a result of `resolveDefaults`. */
export const usesCurrentDefaults = (resource: KubernetesObject): boolean =>
  resource["usesCurrentDefaults"] === true;

/** The mark for the claim and the StatefulSet of this plan's site. */
export const defaultsAnnotations = (resource: KubernetesObject): Readonly<Record<string, string>> =>
  usesCurrentDefaults(resource) ? { [OPERATOR_ANNOTATIONS.defaults]: DEFAULTS.current } : {};

const hasCurrentDefaultsMark = ({ metadata }: KubernetesObject): boolean =>
  metadata.annotations?.[OPERATOR_ANNOTATIONS.defaults] === DEFAULTS.current;

/** Whether the user has written `certificates: required`, whatever the defaults are. */
export const declaresCertificates = ({ spec }: KubernetesObject): boolean =>
  isMap(spec) && spec["certificates"] === "required";

/** The spec that the site's pods get. */
export function appliedSpec(resource: KubernetesObject): Readonly<Record<string, unknown>> {
  const spec = isMap(resource["spec"]) ? resource["spec"] : {};
  if (!usesCurrentDefaults(resource)) return spec;
  const { workload } = spec;
  const { certificates, databases } = NEW_WORKLOAD_VALUES;
  const ledger = isMap(workload) && workload["databases"] === "ledger" ? { ledgerPassword: "required" } : {};
  return {
    certificates,
    ...spec,
    ...(isMap(workload) ? { workload: { databases, ...ledger, ...workload } } : {}),
  };
}

interface SiteCaches {
  readonly siteNamespace: string;
  readonly objectsIn: (namespace: string) => SiteObjectCache;
}

/** Returns the object of this cluster's site that records its defaults, or undefined if there is no site yet. */
export function existingSiteObject(
  { objectsIn, siteNamespace }: SiteCaches,
  resource: KubernetesObject,
): KubernetesObject | undefined {
  const placement = sitePlacement(resource, siteNamespace);
  const { claims, workloads } = objectsIn(placement.namespace);
  const key = placementKey(placement);
  if (isBalancerOnlyResource(resource)) return workloads.get(key + BALANCER_SUFFIX);
  const other = otherNetworkPlacement(resource, siteNamespace);
  return claims.get(key) ?? workloads.get(key) ?? objectsIn(other.namespace).claims.get(placementKey(other));
}

/** Returns the RecoveryPlan with the decision, which `appliedSpec` follows, or why it cannot be made yet. */
export function resolveDefaults(
  caches: SiteCaches,
  resource: KubernetesObject,
): { readonly resource: KubernetesObject } | ConditionState {
  const { namespace } = sitePlacement(resource, caches.siteNamespace);
  const existing = existingSiteObject(caches, resource);
  const unsyncedReason = existing === undefined ? caches.objectsIn(namespace).unsyncedReason() : null;
  if (unsyncedReason !== null) return unsyncedReason;
  const isCurrent =
    existing === undefined
      ? resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.defaults] !== DEFAULTS.earlier
      : hasCurrentDefaultsMark(existing);
  return { resource: { ...resource, usesCurrentDefaults: isCurrent } };
}

// Decides in which namespace, and under which names, the objects of a plan's site are created. Pure.
//
// A site in pod networking needs NET_ADMIN, which the Pod Security levels "baseline" and "restricted" forbid. Its
// objects are therefore in a namespace that only the operator may change. A site on the host network stays in the plan's
// namespace, where release 0.1.0 puts it.
import { createHash } from "node:crypto";
import { FIELD_MANAGER, type KubernetesObject, OPERATOR_LABELS } from "../kubernetes-object.ts";

/** The default of the operator's --site-namespace. */
export const SITE_NAMESPACE = "outlast-sites";

/** On an object in the site namespace: the namespace of its plan. */
export const PLAN_NAMESPACE_LABEL = "outlast.dev/namespace";

export interface SiteSecretNames {
  readonly certificates: string;
  readonly backup: string;
  readonly dns: string;
  readonly eastWest: string;
  readonly roles: string;
  readonly notify: string;
}

export interface SitePlacement {
  readonly namespace: string;
  /** The name of the StatefulSet and the claim, and the prefix of other objects. It has at most 43 characters. */
  readonly name: string;
  /** The labels of every object. */
  readonly labels: Readonly<Record<string, string>>;
  /** The labels that identify the plan. A selector adds `app.kubernetes.io/name`. */
  readonly selector: Readonly<Record<string, string>>;
  /** Empty in the site namespace, because an owner must be in the namespace of its dependants. */
  readonly ownerReferences: readonly object[];
  /** The Secrets that the pods mount, in `namespace`. */
  readonly secrets: SiteSecretNames;
}

/** 40 bits. Two names can collide only if their plans have the same name, and the claim's labels would show that. */
const HASH_DIGITS = 10;

const secretNames = (prefix: string): SiteSecretNames => ({
  certificates: `${prefix}-certificates`,
  backup: `${prefix}-backup`,
  dns: `${prefix}-dns`,
  eastWest: `${prefix}-east-west`,
  roles: `${prefix}-roles`,
  notify: `${prefix}-notify`,
});

/** The Secrets that a team creates in its plan's namespace. */
export const teamSecretNames = (plan: string): SiteSecretNames => secretNames(`outlast-${plan}`);

/** The name of a plan's objects in the site namespace. "NAMESPACE-PLAN" would be ambiguous, and too long. */
export const siteNamespaceName = (namespace: string, plan: string): string =>
  `${plan}-${createHash("sha256").update(`${namespace}/${plan}`).digest("hex").slice(0, HASH_DIGITS)}`;

export const usesPodNetwork = ({ spec }: KubernetesObject): boolean =>
  typeof spec === "object" && spec !== null && "eastWest" in spec;

/** For an object in the plan's namespace that is deleted with the plan. */
export const planOwnerReferences = ({ apiVersion, kind, metadata }: KubernetesObject): readonly object[] => [
  { apiVersion, kind, name: metadata.name, uid: metadata.uid ?? "" },
];

/** `resource` is the RecoveryPlan. */
export function sitePlacement(resource: KubernetesObject, siteNamespace: string): SitePlacement {
  const { name: plan, namespace = "default" } = resource.metadata;
  const isMoved = usesPodNetwork(resource);
  const name = isMoved ? siteNamespaceName(namespace, plan) : `outlast-${plan}`;
  const selector = {
    [OPERATOR_LABELS.plan]: plan,
    ...(isMoved ? { [PLAN_NAMESPACE_LABEL]: namespace } : {}),
  };
  return {
    namespace: isMoved ? siteNamespace : namespace,
    name,
    labels: {
      // Argo CD would prune objects without an owner if this were the name of one of its applications.
      [OPERATOR_LABELS.instance]: isMoved ? name : plan,
      [OPERATOR_LABELS.manager]: FIELD_MANAGER,
      ...selector,
    },
    selector,
    ownerReferences: isMoved ? [] : planOwnerReferences(resource),
    secrets: secretNames(name),
  };
}

/** Where the site would be if the plan had a tunnel and has none, or the reverse. */
export const otherNetworkPlacement = (resource: KubernetesObject, siteNamespace: string): SitePlacement =>
  sitePlacement({ ...resource, spec: usesPodNetwork(resource) ? {} : { eastWest: {} } }, siteNamespace);

export const placementKey = ({ namespace, name }: SitePlacement): string => `${namespace}/${name}`;

/** Ends the name of the StatefulSet of a plan without a workload. */
export const BALANCER_SUFFIX = "-balancer";

/** The Secret with the gateway pods' certificate (gateway-secret.ts). */
export const gatewaySecretName = ({ name }: SitePlacement): string => `${name}-gateway-certificates`;

/** Returns "namespace/name" of the plan to which a site's object belongs. */
export const planKeyOf = ({
  metadata: { namespace = "", labels = {} },
}: Pick<KubernetesObject, "metadata">): string =>
  `${labels[PLAN_NAMESPACE_LABEL] ?? namespace}/${labels[OPERATOR_LABELS.plan]}`;

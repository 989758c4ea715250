// Builds the Kubernetes objects for one site of a plan. Pure.
//
//    PersistentVolumeClaim  the site's data; it has no owner, so it outlives the plan
//    StatefulSet            one pod (pod.ts), which an update never replaces
//    Service                the site's agent
//    Service                the site's DNS server
//
// A site in pod networking also has an endpoint (endpoint-service.ts), gateways (gateways.ts) and Services for its
// clients (client-services.ts).
import { createHash } from "node:crypto";
import { canonicalJson } from "../../../core/text/canonical-json.ts";
import { type ServiceSettings, siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { type Plan, PORTS } from "../../../core/plan/plan.ts";
import { planFamily } from "../../../core/plan/site-address.ts";
import { migrateOldKeys } from "../../../plan/old-keys.ts";
import {
  OPERATOR_ANNOTATIONS,
  type KubernetesObject,
  OPERATOR_LABELS,
  FIELD_MANAGER,
  type ObjectMetadata,
  POD_ROLES,
} from "../kubernetes-object.ts";
import { appliedSpec, defaultsAnnotations } from "../plan-defaults.ts";
import type { SitePlacement } from "../teams/placement.ts";
import { buildClaim, type SiteStorage } from "./claim.ts";
import type { PodOptions } from "./containers.ts";
import { withPodPaths } from "./pod-files.ts";
import { buildSitePod } from "./pod.ts";

/** One site of an applied plan. */
export interface DeployedSite {
  readonly plan: Plan;
  /** The applied resource, which has the UID, the namespace and the storage annotations. */
  readonly resource: KubernetesObject;
  readonly site: string;
  readonly placement: SitePlacement;
  /** The operator's version. */
  readonly version: string;
}

export interface SiteObjectsOptions extends DeployedSite, Pick<PodOptions, "image" | "hasJoinToken"> {
  readonly storage: SiteStorage;
  /** The node that has the site's address, or null in pod networking. */
  readonly node: string | null;
}

export type PodRole = keyof typeof POD_ROLES;

export const siteObjectName = (plan: string): string => `outlast-${plan}`;

/** The plan as the user applied it, with its defaults, and without the fields that the cluster has added. */
export const appliedPlan = (resource: KubernetesObject): object => ({
  apiVersion: resource.apiVersion,
  kind: resource.kind,
  metadata: { name: resource.metadata.name },
  spec: appliedSpec(resource),
});

/** The plan of a site's pods. It has current keys, so that renaming the resource's old ones needs no restart. */
export const podPlanDocument = ({
  plan,
  resource,
  site,
}: Pick<DeployedSite, "plan" | "resource" | "site">): unknown =>
  withPodPaths(migrateOldKeys(appliedPlan(resource)), {
    hasGeographyClaim: siteKubernetes(plan, site).geographyClaim !== undefined,
  });

/** The plan file of the site's pod. Keys are sorted, so that equal plans are equal texts. */
export const podPlanText = (deployed: Pick<DeployedSite, "plan" | "resource" | "site">): string =>
  canonicalJson(podPlanDocument(deployed));

export const siteLabels = (plan: string, site: string): Readonly<Record<string, string>> => ({
  [OPERATOR_LABELS.name]: POD_ROLES.site,
  [OPERATOR_LABELS.instance]: plan,
  [OPERATOR_LABELS.manager]: FIELD_MANAGER,
  [OPERATOR_LABELS.plan]: plan,
  [OPERATOR_LABELS.site]: site,
});

export const podSelector = (
  { selector }: SitePlacement,
  role: PodRole,
): Readonly<Record<string, string>> => ({
  [OPERATOR_LABELS.name]: POD_ROLES[role],
  ...selector,
});

/** Deleting the plan deletes the objects that have this metadata, as 'outlast uninstall' does on a server. */
export function siteMetadata(
  { placement, site, version }: Pick<DeployedSite, "placement" | "site" | "version">,
  role: PodRole,
  suffix: string,
  annotations: Readonly<Record<string, string>> = {},
): ObjectMetadata & Required<Pick<ObjectMetadata, "namespace" | "labels">> {
  const { name, namespace, labels, ownerReferences } = placement;
  return {
    name: name + suffix,
    namespace,
    labels: { ...labels, ...podSelector(placement, role), [OPERATOR_LABELS.site]: site },
    annotations: { ...annotations, [OPERATOR_ANNOTATIONS.operator]: version },
    ...(ownerReferences.length === 0 ? {} : { ownerReferences }),
  };
}

/** Builds a Service for the site's pod, which leads there whether the pod is ready or not. */
export function buildSiteService(
  deployed: DeployedSite,
  suffix: string,
  { annotations, ...settings }: ServiceSettings,
  spec: object,
): KubernetesObject {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: siteMetadata(deployed, "site", suffix, annotations),
    spec: {
      selector: podSelector(deployed.placement, "site"),
      publishNotReadyAddresses: true,
      ...settings,
      ...spec,
    },
  };
}

export const DNS_SERVICE_SUFFIX = "-names";

function buildServices(options: SiteObjectsOptions): KubernetesObject[] {
  const { address: _published, ...settings } = siteKubernetes(options.plan, options.site).dnsService ?? {};
  // Routing and rate limits need the resolver's address. A load balancer finds the pod's node, but a node port's clients cannot.
  const dnsSettings =
    settings.type === "LoadBalancer" ? { externalTrafficPolicy: "Local", ...settings } : settings;
  // A pod serves the cluster only in the address family of its overlay network.
  const family = options.node === null ? { ipFamilies: [`IPv${planFamily(options.plan)}`] } : {};
  const port = (name: string, number: number, protocol: "UDP" | "TCP") => ({
    name,
    port: number,
    targetPort: number,
    protocol,
  });
  return [
    buildSiteService(
      options,
      "",
      {},
      { ...family, clusterIP: "None", ports: [port("agent", PORTS.agent, "TCP")] },
    ),
    buildSiteService(options, DNS_SERVICE_SUFFIX, dnsSettings, {
      ...family,
      ports: [port("dns-udp", PORTS.dns, "UDP"), port("dns-tcp", PORTS.dns, "TCP")],
    }),
  ];
}

export interface SiteObjects {
  readonly claim: KubernetesObject;
  readonly workload: KubernetesObject;
  readonly services: readonly KubernetesObject[];
  /** The value of the annotation `outlast.dev/template` on a pod that is up to date. */
  readonly templateDigest: string;
}

/** `existing` is the site's claim, if it has one. */
export function buildSiteObjects(options: SiteObjectsOptions, existing?: KubernetesObject): SiteObjects {
  const { resource, placement, storage, node } = options;
  const metadata = siteMetadata(options, "site", "", {
    ...defaultsAnnotations(resource),
    ...(node === null ? {} : { [OPERATOR_ANNOTATIONS.node]: node }),
  });
  const { name, namespace, labels } = metadata;
  const pod = buildSitePod({ ...options, planText: podPlanText(options), labels });
  const templateDigest = createHash("sha256").update(canonicalJson(pod)).digest("hex").slice(0, 16);
  const podAnnotations = { ...pod.metadata.annotations, [OPERATOR_ANNOTATIONS.template]: templateDigest };
  return {
    claim: buildClaim({ metadata: { name, namespace, labels }, resource, storage, existing }),
    workload: {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata,
      spec: {
        replicas: 1,
        serviceName: name,
        selector: { matchLabels: podSelector(placement, "site") },
        updateStrategy: { type: "OnDelete" },
        template: { ...pod, metadata: { ...pod.metadata, annotations: podAnnotations } },
      },
    },
    services: buildServices(options),
    templateDigest,
  };
}

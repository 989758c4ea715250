// Builds the objects of one site of a plan without a workload. Pure. They are in the plan's namespace, pass the
// restricted Pod Security level, and are deleted with the plan.
//
//    StatefulSet  one DNS server, with a volume for its last route, the clusters' offers and the drains
//    Service      the site's address: port 53 for resolvers, and the control port for the other sites and the operators
//
// The kubelet mounts the team's Secrets. The operator reads only the join token, to reach the DNS servers.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { planFamily } from "../../../core/plan/site-address.ts";
import { INSTALL_PATHS, installedBalancerDirectory } from "../../systemd/layout.ts";
import { type KubernetesObject, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { defaultsAnnotations } from "../plan-defaults.ts";
import type { SiteStorage } from "../site/claim.ts";
import { containerResources, POD_BALANCER, podMetadata } from "../site/containers.ts";
import { DNS_SERVICE_SUFFIX, podSelector, siteMetadata } from "../site/objects.ts";
import { PLAN_VOLUME, POD_DIRECTORIES, POD_PLAN_FILE, readOnlyMount } from "../site/pod-files.ts";
import { BALANCER_SUFFIX, type SitePlacement } from "../teams/placement.ts";
import { POD_DNS_PORT } from "./dns-server.ts";
import type { BalancerPlan } from "./parse-resource.ts";
import { RESTRICTED_POD } from "../container/restricted-pod.ts";

export interface BalancerSite extends BalancerPlan {
  /** The applied resource, which has the storage annotations. */
  readonly resource: KubernetesObject;
  readonly site: string;
  readonly placement: SitePlacement;
  readonly image: string;
  readonly storage: SiteStorage;
  /** The operator's version. */
  readonly version: string;
}

export interface BalancerObjects {
  readonly service: KubernetesObject;
  readonly workload: KubernetesObject;
}

/** The state takes a few megabytes, but most storage classes provide no less than this. */
const STATE_SIZE = "1Gi";

export const healthSecretName = ({ name }: SitePlacement): string => `${name}-health`;

/**
 * A server reports a missing password and keeps its last route, so that Secret is optional. It cannot start without any
 * other file, and the kubelet then holds the pod back and says why.
 */
function secretVolumes({ plan, planText, placement }: BalancerSite) {
  const { check } = plan.balancer;
  const hasCaFile = check.kind === "http" && check.tls?.caFile != null;
  const volume = (name: "health" | "dns" | "certificates", secretName: string, optional: boolean) => ({
    name,
    secret: { secretName, optional, defaultMode: 0o440 },
  });
  return [
    volume("health", healthSecretName(placement), !hasCaFile),
    ...(planText.includes(`"${POD_DIRECTORIES.dns}/`) ? [volume("dns", placement.secrets.dns, false)] : []),
    ...(plan.certificates !== "required"
      ? []
      : [volume("certificates", placement.secrets.certificates, false)]),
  ];
}

function podSpec(options: BalancerSite): object {
  const { plan, site, image } = options;
  const { nodeSelector, affinity, tolerations, priorityClassName, imagePullSecrets } = siteKubernetes(
    plan,
    site,
  );
  const secrets = secretVolumes(options);
  const state = installedBalancerDirectory(plan.name);
  const container = {
    name: "names",
    image,
    command: ["outlast", "balancer"],
    args: ["-f", POD_PLAN_FILE, "--site", site, "--state", state, ...POD_BALANCER.args],
    env: [{ name: "OUTLAST_CACHE", value: `${INSTALL_PATHS.state}/cache` }, ...POD_BALANCER.env],
    resources: containerResources(options, "dns"),
    readinessProbe: { tcpSocket: { port: PORTS.balancer }, periodSeconds: 2 },
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
    volumeMounts: [
      { name: "state", mountPath: INSTALL_PATHS.state },
      readOnlyMount("plan"),
      ...secrets.map(({ name }) => readOnlyMount(name)),
    ],
  };
  return {
    ...RESTRICTED_POD,
    nodeSelector,
    affinity,
    tolerations,
    priorityClassName,
    imagePullSecrets,
    containers: [container],
    volumes: [PLAN_VOLUME, ...secrets],
  };
}

/** A StatefulSet's claim templates cannot change, so an existing one keeps its own. */
function claimTemplates({ resource, storage }: BalancerSite, existing: KubernetesObject | null): unknown {
  const stored = existing?.["spec"] as
    | { readonly volumeClaimTemplates?: readonly { spec: object }[] }
    | undefined;
  const className = resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.storageClass] ?? storage.className;
  const spec = stored?.volumeClaimTemplates?.[0]?.spec ?? {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: STATE_SIZE } },
    ...(className === null ? {} : { storageClassName: className }),
  };
  return [{ metadata: { name: "state" }, spec }];
}

function buildService(options: BalancerSite): KubernetesObject {
  const { plan, site, placement } = options;
  const { address: _published, annotations, ...settings } = siteKubernetes(plan, site).dnsService ?? {};
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: siteMetadata(options, "balancer", DNS_SERVICE_SUFFIX, annotations),
    spec: {
      type: "LoadBalancer",
      // Routing and rate limits need the resolver's address.
      externalTrafficPolicy: "Local",
      ...settings,
      ipFamilies: [`IPv${planFamily(plan)}`],
      selector: podSelector(placement, "balancer"),
      ports: [
        { name: "dns-udp", port: PORTS.dns, targetPort: POD_DNS_PORT, protocol: "UDP" },
        { name: "dns-tcp", port: PORTS.dns, targetPort: POD_DNS_PORT, protocol: "TCP" },
        { name: "control", port: PORTS.balancer, targetPort: PORTS.balancer, protocol: "TCP" },
      ],
    },
  };
}

/** `existing` is the site's StatefulSet, if it has one. */
export function buildBalancerObjects(
  options: BalancerSite,
  existing: KubernetesObject | null,
): BalancerObjects {
  const service = buildService(options);
  const metadata = siteMetadata(options, "balancer", BALANCER_SUFFIX, defaultsAnnotations(options.resource));
  const workload = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: {
      replicas: 1,
      serviceName: service.metadata.name,
      // With the default policy, a pod that cannot start would block the update that corrects it.
      podManagementPolicy: "Parallel",
      persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Retain" },
      selector: { matchLabels: podSelector(options.placement, "balancer") },
      template: { metadata: podMetadata({ ...options, labels: metadata.labels }), spec: podSpec(options) },
      volumeClaimTemplates: claimTemplates(options, existing),
    },
  };
  return { service, workload };
}

// Builds the containers and settings that a site's pod and its gateway pods have in common. Pure.
//
// The image's entrypoint runs outlast with each container's arguments.
import { TUNNEL_ROUTES } from "../../../core/api/tunnel.ts";
import {
  type ContainerRole,
  type ResourceQuantities,
  siteKubernetes,
} from "../../../core/plan/kubernetes.ts";
import type { Plan, RoutingPlan } from "../../../core/plan/plan.ts";
import { planFamily } from "../../../core/plan/site-address.ts";
import { TUNNEL_STATUS_PORT } from "../../../network/east-west/member.ts";
import { INSTALL_PATHS } from "../../systemd/layout.ts";
import { type ContainerSettings, containerSettings, TUN_MOUNT } from "../container/pod-parts.ts";
import { OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import type { SitePlacement } from "../teams/placement.ts";
import { POD_PLAN_FILE, readOnlyMount, secretVolume } from "./pod-files.ts";

export interface PodOptions {
  readonly plan: Plan;
  /** The pod's plan file. */
  readonly planText: string;
  readonly site: string;
  readonly image: string;
  readonly placement: SitePlacement;
  readonly labels: Readonly<Record<string, string>>;
  /** A workload of release 0.1.0 can have a join token although its plan does not require TLS. */
  readonly hasJoinToken?: boolean;
}

/**
 * Without requests, a pod gets 1/500 of a busy node's CPU and is killed first under memory pressure. There are no
 * limits, because a limit could stall a database in the middle of a commit.
 */
const DEFAULT_RESOURCES = {
  agent: { requests: { cpu: "500m", memory: "512Mi" } }, // Includes the database and the front-end.
  // On a busy node, CPU time follows the requests. The lease and replication pass through the tunnel, so the database must not starve it.
  agentBesideTunnel: { requests: { cpu: "300m", memory: "512Mi" } },
  siteTunnel: { requests: { cpu: "250m", memory: "96Mi" } },
  other: { requests: { cpu: "50m", memory: "96Mi" } },
};

const asStrings = (quantities: ResourceQuantities = {}) =>
  Object.fromEntries(Object.entries(quantities).map(([name, value]) => [name, String(value)]));

/** Suits a plan without a workload too. */
type RoutingPodOptions = Pick<PodOptions, "site"> & { readonly plan: RoutingPlan };

export function containerResources(
  { plan, site }: RoutingPodOptions,
  role: ContainerRole,
  defaults = DEFAULT_RESOURCES.other,
): object {
  const { resources } = siteKubernetes(plan, site);
  const configured = resources?.[role];
  const sharesWithTunnel = plan.eastWest !== undefined && resources?.tunnel === undefined;
  if (configured === undefined)
    return role === "agent" ? DEFAULT_RESOURCES[sharesWithTunnel ? "agentBesideTunnel" : "agent"] : defaults;
  return Object.fromEntries(Object.entries(configured).map(([kind, each]) => [kind, asStrings(each)]));
}

export interface ContainerParts {
  readonly name: string;
  readonly role: ContainerRole;
  readonly args: readonly string[];
  readonly settings: ContainerSettings;
  readonly env?: readonly object[];
  readonly mounts?: readonly object[];
}

/** Every container has the plan, and the volume "state" at the path that servers use. */
export const buildContainer = (
  options: PodOptions,
  { name, role, args, settings, env = [], mounts = [] }: ContainerParts,
) => ({
  name,
  image: options.image,
  args,
  env: [
    { name: "OUTLAST_PLAN", value: POD_PLAN_FILE },
    { name: "OUTLAST_CACHE", value: `${INSTALL_PATHS.state}/cache` },
    ...settings.env,
    ...env,
  ],
  resources: containerResources(options, role),
  // The last log lines of a terminated container are reported in the plan's conditions.
  terminationMessagePolicy: "FallbackToLogsOnError",
  securityContext: settings.securityContext,
  volumeMounts: [{ name: "state", mountPath: INSTALL_PATHS.state }, readOnlyMount("plan"), ...mounts],
});

export const fieldVariable = (name: string, fieldPath: string): object => ({
  name,
  valueFrom: { fieldRef: { fieldPath } },
});

/** What a balancer needs to serve the cluster from a pod with its own network (../relay/pod-balancer.ts). */
export const POD_BALANCER = {
  args: ["--pod-addresses", "$(POD_IPS)"],
  env: [fieldVariable("POD_IPS", "status.podIPs")],
  mounts: [readOnlyMount("east-west")],
} as const;

const hasCredentials = ({ plan, hasJoinToken }: PodOptions): boolean =>
  plan.certificates === "required" || hasJoinToken === true;

export const certificateMounts = (options: PodOptions): readonly object[] =>
  hasCredentials(options) ? [readOnlyMount("certificates")] : [];

export const certificateVolumes = (options: PodOptions, secretName: string): readonly object[] =>
  hasCredentials(options) ? [secretVolume("certificates", secretName)] : [];

const TUNNEL_START_MAX_S = 120;

/**
 * The tunnel is a sidecar, so the other containers start once the overlay address exists, and can use it until they
 * have stopped. It has no readiness probe: a lost link must not remove the pod from a Service. It does not wait for a
 * previous pod's lock on the volume, because its start is what disconnects that pod.
 */
export function buildTunnelSidecar(options: PodOptions, member: string, env: readonly object[] = []): object {
  const directory = `${INSTALL_PATHS.state}/east-west/${options.plan.name}`;
  const anyAddress = planFamily(options.plan) === 4 ? "0.0.0.0" : "::";
  const args = ["-f", POD_PLAN_FILE, "--member", member, "--state", directory, "--status-host", anyAddress];
  return {
    ...buildContainer(options, {
      name: "tunnel",
      role: "tunnel",
      args: ["eastwest", "run", ...args],
      settings: containerSettings("network"),
      env,
      mounts: [readOnlyMount("east-west"), TUN_MOUNT],
    }),
    ...(member === options.site && {
      resources: containerResources(options, "tunnel", DEFAULT_RESOURCES.siteTunnel),
    }),
    restartPolicy: "Always",
    startupProbe: {
      httpGet: { path: TUNNEL_ROUTES.ready, port: TUNNEL_STATUS_PORT },
      periodSeconds: 1,
      failureThreshold: TUNNEL_START_MAX_S,
    },
  };
}

export interface PodMetadata {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

export function podMetadata({
  plan,
  site,
  labels,
  planText,
}: RoutingPodOptions & Pick<PodOptions, "labels" | "planText">): PodMetadata {
  const { podLabels, podAnnotations } = siteKubernetes(plan, site);
  return {
    labels: { ...podLabels, ...labels },
    annotations: { ...podAnnotations, [OPERATOR_ANNOTATIONS.plan]: planText },
  };
}

/** The fields of a pod's spec that are the same in all of a site's pods. */
export function commonPodSpec({ plan, site }: PodOptions): object {
  const { nodeSelector, priorityClassName, imagePullSecrets } = siteKubernetes(plan, site);
  return {
    dnsPolicy: "Default", // Use the node's resolver, so that recovery does not depend on cluster DNS.
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
    ...(priorityClassName === undefined ? {} : { priorityClassName }),
    ...(imagePullSecrets === undefined ? {} : { imagePullSecrets }),
  };
}

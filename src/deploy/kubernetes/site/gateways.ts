// Builds the gateway pods of a site's cluster. Each is a member of the tunnel, probes every site, and forwards the
// connections that arrive at its pod address. Pure.
//
// They are a StatefulSet, because a member's name and overlay address must belong to one pod at a time.
import * as z from "zod";
import { EAST_WEST_PORT, gatewayPodMemberName } from "../../../core/plan/east-west.ts";
import { type Plan, siteOf } from "../../../core/plan/plan.ts";
import { planFamily } from "../../../core/plan/site-address.ts";
import { canonicalJson } from "../../../core/text/canonical-json.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { installedBalancerDirectory } from "../../systemd/layout.ts";
import { containerSettings, preparePodContainer, TUN_VOLUME } from "../container/pod-parts.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { RELAY_PORT, RELAY_READY_PATH } from "../relay/protocol.ts";
import { gatewaySecretName } from "../teams/placement.ts";
import {
  buildContainer,
  buildTunnelSidecar,
  certificateMounts,
  certificateVolumes,
  commonPodSpec,
  fieldVariable,
  POD_BALANCER,
  podMetadata,
  type PodOptions,
} from "./containers.ts";
import { type DeployedSite, podPlanDocument, podSelector, siteMetadata } from "./objects.ts";
import { observePod } from "./observed-pod.ts";
import { PLAN_VOLUME, POD_PLAN_FILE, secretVolume, withSiteEndpoint } from "./pod-files.ts";
import { gatewayScheduling } from "./scheduling.ts";

export const GATEWAY_SUFFIX = "-gateway";

/** A port of the gateway pods. Services refer to it by name. */
export interface GatewayPort {
  readonly name: string;
  readonly port: number;
}

export const writerPorts = ({ balancer }: Plan): GatewayPort[] => [
  { name: "rw", port: balancer.port },
  ...(balancer.services ?? []).map(({ port }) => ({ name: `tcp-${port}`, port })),
];

export const READER_PORT_NAME = "ro";

export const readerPorts = ({ balancer: { readers } }: Plan): GatewayPort[] =>
  readers === undefined ? [] : [{ name: READER_PORT_NAME, port: readers.port }];

/** False for the ports of an injected sidecar. */
export const isClientPortName = (name: string): boolean => /^(?:rw|ro|tcp-\d+)$/.test(name);

/** A witness has no clients. */
export const gatewayCount = (plan: Plan, site: string): number =>
  siteOf(plan, site).witness === true ? 0 : (plan.eastWest?.gatewayPods ?? 0);

/** A stopping pod keeps forwarding while the operator and the nodes remove it from the Services. */
const DRAIN_S = 10;

const POD_INDEX = fieldVariable("POD_INDEX", "metadata.labels['apps.kubernetes.io/pod-index']");

function gatewayContainer(podOptions: PodOptions): object {
  const { plan, site } = podOptions;
  const state = installedBalancerDirectory(plan.name);
  const ownArgs = ["--site", site, "--gateway-pod", "$(POD_INDEX)", "--state", state];
  return {
    ...buildContainer(podOptions, {
      name: "gateway",
      role: "gateway",
      args: ["balancer", "-f", POD_PLAN_FILE, ...ownArgs, ...POD_BALANCER.args],
      settings: containerSettings("network"),
      env: [POD_INDEX, ...POD_BALANCER.env],
      mounts: [...certificateMounts(podOptions), ...POD_BALANCER.mounts],
    }),
    ports: [...writerPorts(plan), ...readerPorts(plan)].map(({ name, port }) => ({
      name,
      containerPort: port,
      protocol: "TCP",
    })),
    readinessProbe: {
      httpGet: { path: RELAY_READY_PATH, port: RELAY_PORT },
      periodSeconds: 2,
      timeoutSeconds: 2,
    },
    lifecycle: { preStop: { exec: { command: ["sleep", String(DRAIN_S)] } } },
  };
}

export interface GatewayOptions extends DeployedSite, Pick<PodOptions, "image" | "hasJoinToken"> {
  /** The cluster IP of the site's endpoint. Many load balancers are unreachable from inside their own cluster. */
  readonly endpointAddress: string;
}

export function buildGateways(options: GatewayOptions): KubernetesObject {
  const { plan, site, placement, image, endpointAddress } = options;
  const metadata = siteMetadata(options, "gateway", GATEWAY_SUFFIX);
  const selector = podSelector(placement, "gateway");
  const endpoint = hostPort(endpointAddress, siteOf(plan, site).endpoint?.port ?? EAST_WEST_PORT);
  const planText = canonicalJson(withSiteEndpoint(podPlanDocument(options), site, endpoint));
  const podOptions = { ...options, planText, labels: metadata.labels };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: {
      replicas: gatewayCount(plan, site),
      serviceName: metadata.name,
      selector: { matchLabels: selector },
      podManagementPolicy: "Parallel",
      template: {
        metadata: podMetadata(podOptions),
        spec: {
          ...commonPodSpec(podOptions),
          ...gatewayScheduling(podOptions, selector),
          initContainers: [
            preparePodContainer(image, { forwarding: planFamily(plan), tun: true }),
            buildTunnelSidecar(podOptions, gatewayPodMemberName(site, "$(POD_INDEX)"), [POD_INDEX]),
          ],
          containers: [gatewayContainer(podOptions)],
          volumes: [
            { name: "state", emptyDir: {} },
            PLAN_VOLUME,
            TUN_VOLUME,
            secretVolume("east-west", placement.secrets.eastWest),
            ...certificateVolumes(podOptions, gatewaySecretName(placement)),
          ],
        },
      },
    },
  };
}

const rollout = z.object({
  status: z.object({ observedGeneration: z.number(), updateRevision: z.string() }),
});

/**
 * A StatefulSet's update can wait forever for a pod that the previous template broke, and a team cannot delete that pod.
 * It serves no clients, so the operator does.
 */
export function blocksRollout(plan: Plan, set: KubernetesObject, pod: KubernetesObject): boolean {
  const status = rollout.safeParse(set).data?.status;
  if (status === undefined || status.observedGeneration !== set.metadata.generation) return false;
  const { isReady, areContainersReady, isTerminating } = observePod(pod, planFamily(plan));
  const revision = pod.metadata.labels?.["controller-revision-hash"] ?? status.updateRevision;
  return revision !== status.updateRevision && !isReady && !areContainersReady && !isTerminating;
}

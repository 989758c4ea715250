// Builds the UDP Service at which other sites reach this site's tunnel, and checks it against the plan. Pure.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import type { TunnelStatus } from "../../../core/api/tunnel.ts";
import { EAST_WEST_PORT, gatewayPodMemberName } from "../../../core/plan/east-west.ts";
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { dataSites, type Plan, siteOf } from "../../../core/plan/plan.ts";
import { familyOf, isHostName } from "../../../core/plan/site-address.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { canonicalAddress } from "../../../platform/protocols/ip-address.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { gatewayCount } from "./gateways.ts";
import { buildSiteService, type DeployedSite } from "./objects.ts";

/** A plan without any endpoint cannot run yet. Its Services are created, so that their addresses can be written into it. */
export const lacksEndpoints = ({ sites }: Plan): boolean =>
  sites.every(({ endpoint }) => endpoint === undefined);

export const isSameEndpoint = (site: string, one: Plan, other: Plan): boolean =>
  isDeepStrictEqual(siteOf(one, site).endpoint, siteOf(other, site).endpoint);

export const ENDPOINT_SERVICE_SUFFIX = "-endpoint";

export const endpointServiceType = (plan: Plan, site: string) =>
  siteKubernetes(plan, site).endpointService?.type ??
  (siteOf(plan, site).endpoint !== undefined || lacksEndpoints(plan) ? "LoadBalancer" : "ClusterIP");

function servicePort(plan: Plan, site: string): { readonly port: number; readonly nodePort?: number } {
  const { endpoint } = siteOf(plan, site);
  if (endpoint === undefined) return { port: EAST_WEST_PORT };
  const { port } = endpoint;
  return siteKubernetes(plan, site).endpointService?.type === "NodePort"
    ? { port, nodePort: port }
    : { port };
}

/**
 * `runningPlan` is the plan of the site's pod. If the endpoint's port has changed since, both ports lead to the one on which
 * that pod listens, because the other clusters' pods are restarted one by one.
 */
export function buildEndpointService(
  deployed: DeployedSite,
  runningPlan: Plan = deployed.plan,
): KubernetesObject {
  const { plan, site } = deployed;
  const { endpoint } = siteOf(plan, site);
  const settings = siteKubernetes(plan, site).endpointService ?? {};
  const type = endpointServiceType(plan, site);
  const [desired, current] = [servicePort(plan, site), servicePort(runningPlan, site)];
  const ports =
    desired.port === current.port
      ? [{ name: "tunnel", ...desired }]
      : [
          { name: "tunnel", ...(type === "ClusterIP" ? { port: current.port } : current) },
          { name: "next", ...desired },
        ];
  // The common settings also apply to a site without an endpoint, for which the API server would reject these.
  const {
    loadBalancerClass: _class,
    loadBalancerIP: _ip,
    loadBalancerSourceRanges: _ranges,
    ...plain
  } = settings;
  // The default traffic policy lets every node forward, so the load balancer need not notice that the pod has moved.
  return buildSiteService(deployed, ENDPOINT_SERVICE_SUFFIX, type === "LoadBalancer" ? settings : plain, {
    type,
    ...(familyOf(endpoint?.host ?? "") === 6 ? { ipFamilies: ["IPv6"] } : {}),
    ports: ports.map((each) => ({ ...each, targetPort: current.port, protocol: "UDP" })),
  });
}

const serviceSchema = z.object({
  spec: z
    .object({
      type: z.string().default("ClusterIP"),
      clusterIP: z.string().optional(),
      ports: z.array(z.object({ nodePort: z.number().optional() })).default([]),
    })
    .prefault({}),
  status: z
    .object({
      loadBalancer: z
        .object({
          ingress: z
            .array(z.object({ ip: z.string().optional(), hostname: z.string().optional() }))
            .default([]),
        })
        .prefault({}),
    })
    .prefault({}),
});

export const clusterAddressOf = (service: KubernetesObject): string | null =>
  serviceSchema.parse(service).spec.clusterIP ?? null;

/** Returns what the Service itself shows to be wrong, or null. */
function addressProblem(plan: Plan, site: string, service: KubernetesObject): ConditionState | null {
  const { endpoint } = siteOf(plan, site);
  const { spec, status } = serviceSchema.parse(service);
  const { ingress } = status.loadBalancer;
  const name = `Service ${service.metadata.name} in namespace ${service.metadata.namespace}`;
  const [host] = ingress.flatMap(({ ip, hostname }) => ip ?? hostname ?? []);
  if (spec.type === "LoadBalancer" && host === undefined)
    return falseCondition(
      "LoadBalancerPending",
      `${name} has no address yet. If this lasts, the cluster has no load balancer for UDP: set spec.kubernetes.endpointService to select one, or to use a node port`,
    );
  // The tunnel's default port is outside the range of node ports.
  const nodePort = spec.type === "NodePort" ? spec.ports[0]?.nodePort : undefined;
  const suggested = hostPort(host ?? "HOST", endpoint?.port ?? nodePort ?? EAST_WEST_PORT);
  const remedy = `set the endpoint of site ${site} to "${suggested}" in every cluster's plan`;
  if (endpoint === undefined)
    return falseCondition(
      "EndpointMissing",
      `the plan has no endpoint for ${site}, so applications in other clusters cannot reach it: ${remedy}`,
    );
  // A host name of the user's own may point to the load balancer.
  if (host === undefined || isHostName(endpoint.host)) return null;
  const addresses = ingress.flatMap(({ ip }) => (ip === undefined ? [] : [canonicalAddress(ip)]));
  if (addresses.includes(canonicalAddress(endpoint.host))) return null;
  return falseCondition(
    addresses.length === 0 ? "HostNameOnly" : "OtherAddress",
    `the plan's endpoint is ${hostPort(endpoint.host, endpoint.port)}, but ${name} has ${addresses.length === 0 ? "only the host name" : "the address"} ${host}: ${remedy}`,
  );
}

/**
 * A link between two sites proves nothing about an endpoint, because either side can open it. Gateway pods have no
 * endpoint, so a link to one in another cluster does. `tunnel` is the site's, or null if it is unknown.
 */
export function exposedCondition(
  plan: Plan,
  site: string,
  service: KubernetesObject,
  tunnel: TunnelStatus | null,
): ConditionState {
  const { endpoint, witness } = siteOf(plan, site);
  if (endpoint === undefined && witness === true && !lacksEndpoints(plan))
    return { status: "True", reason: "NotNeeded", message: `the witness ${site} opens its links itself` };
  const remoteGateways = dataSites(plan)
    .filter(({ name }) => name !== site)
    .flatMap(({ name }) =>
      Array.from({ length: gatewayCount(plan, name) }, (_, index) => gatewayPodMemberName(name, index)),
    );
  const endpointText = endpoint === undefined ? "" : hostPort(endpoint.host, endpoint.port);
  if (tunnel?.links.some(({ peer, state }) => state !== "down" && remoteGateways.includes(peer)) === true)
    return {
      status: "True",
      reason: "Reached",
      message: `another cluster reaches ${site} at ${endpointText}`,
    };
  return (
    addressProblem(plan, site, service) ?? {
      status: "Unknown",
      reason: "NotReached",
      message: `no gateway pod of another cluster is known to reach ${site} at ${endpointText}. If those pods are running, check that this address leads to Service ${service.metadata.name}, and that firewalls admit UDP`,
    }
  );
}

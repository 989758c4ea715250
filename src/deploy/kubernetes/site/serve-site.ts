// Maintains what a deployed site needs whether or not its latest plan can be applied: the clients' Services, and
// the operator's way to the other sites.
import * as z from "zod";
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { planFamily } from "../../../core/plan/site-address.ts";
import { parseTunnelSecrets } from "../../../network/east-west/secret.ts";
import type { Connector } from "../../../platform/protocols/http/client.ts";
import { resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { failingConnector, relayConnector } from "../relay/client.ts";
import { RELAY_PORT } from "../relay/protocol.ts";
import { placementKey } from "../teams/placement.ts";
import {
  belongsToPlan,
  buildClientServices,
  type ClientService,
  leftoverClientService,
  missingPortCondition,
} from "./client-services.ts";
import { dnsExposedCondition } from "./dns-exposed-condition.ts";
import { buildEndpointService, exposedCondition, isSameEndpoint } from "./endpoint-service.ts";
import { blocksRollout, GATEWAY_SUFFIX, gatewayCount } from "./gateways.ts";
import {
  connectedCondition,
  type GatewayReading,
  routedCondition,
  type TunnelReading,
} from "./link-conditions.ts";
import { buildSiteService, type DeployedSite, DNS_SERVICE_SUFFIX } from "./objects.ts";
import { type ObservedPod, observePod, podPlan } from "./observed-pod.ts";
import { baseName } from "./pod-files.ts";
import { checkPolicyEnforcement } from "./policy-enforcement.ts";
import { podProblem } from "./running-condition.ts";
import { explainWithEvents, withLatestWarning } from "./warning-events.ts";

export type Conditions = Readonly<Record<string, ConditionState>>;

interface SitePods {
  readonly site: ObservedPod | null;
  readonly gatewaySet: KubernetesObject | null;
  /** By index. A pod that does not exist is null. */
  readonly gateways: readonly { readonly name: string; readonly pod: KubernetesObject | null }[];
  readonly observedGateways: readonly ObservedPod[];
}

const replicas = z.object({ spec: z.object({ replicas: z.int() }) });

function sitePods({ cluster }: PlanTurn, { plan, site, placement }: DeployedSite): SitePods {
  const { pods, workloads } = cluster.objectsIn(placement.namespace);
  const key = placementKey(placement);
  const observe = (pod: KubernetesObject) => observePod(pod, planFamily(plan));
  const sitePod = pods.get(`${key}-0`);
  const gatewaySet = workloads.get(key + GATEWAY_SUFFIX) ?? null;
  const length = replicas.safeParse(gatewaySet).data?.spec.replicas ?? gatewayCount(plan, site);
  const gateways = Array.from({ length }, (_, index) => ({
    name: `${placement.name}${GATEWAY_SUFFIX}-${index}`,
    pod: pods.get(`${key}${GATEWAY_SUFFIX}-${index}`) ?? null,
  }));
  return {
    site: sitePod === undefined ? null : observe(sitePod),
    gatewaySet,
    gateways,
    observedGateways: gateways.flatMap(({ pod }) => (pod === null ? [] : [observe(pod)])),
  };
}

const secretData = z.object({ data: z.record(z.string(), z.string()) });

/** The site's pod is preferred, because only it has a link to every site. The gateways serve while it is being replaced. */
export async function siteConnector(turn: PlanTurn, deployed: DeployedSite): Promise<Connector> {
  const { plan, placement } = deployed;
  const { site, observedGateways } = sitePods(turn, deployed);
  const relays = [...(site === null ? [] : [site]), ...observedGateways].filter(
    ({ address, running }) => address !== null && (running.includes("names") || running.includes("gateway")),
  );
  const pod = relays.find(({ isReady, isTerminating }) => isReady && !isTerminating) ?? relays[0];
  if (pod?.address == null) return failingConnector("no pod of this cluster's site is running");
  const metadata = { name: placement.secrets.eastWest, namespace: placement.namespace };
  const lookup = await turn.writer.read({ apiVersion: "v1", kind: "Secret", metadata });
  if ("reason" in lookup) return failingConnector(lookup.message);
  const encoded = secretData.safeParse(lookup.stored).data?.data[baseName(plan.eastWest?.secretFile ?? "")];
  const secrets = parseTunnelSecrets(Buffer.from(encoded ?? "", "base64").toString());
  return typeof secrets === "string"
    ? failingConnector(`the tunnel's Secret is not usable: ${secrets}`)
    : relayConnector({ pod: pod.name, host: pod.address, port: RELAY_PORT, plan: plan.name, secrets });
}

/** Returns null once the Service leads to the gateways. A Service of the same name that is not ours is left alone. */
async function applyClientService(
  { writer }: PlanTurn,
  plan: string,
  { service, slice }: ClientService,
): Promise<ConditionState | null> {
  const lookup = await writer.read(service);
  if ("reason" in lookup) return lookup;
  if (lookup.stored === null) writer.markMissing(service);
  else if (!belongsToPlan(lookup.stored, plan))
    return falseCondition(
      "ServiceTaken",
      `Service ${service.metadata.name} exists, but was not created for this plan: delete it, or give the plan another name`,
    );
  const sliceLookup = await writer.read(slice);
  if ("reason" in sliceLookup) return sliceLookup;
  if (sliceLookup.stored === null) writer.markMissing(slice);
  return await writer.apply(service, slice);
}

async function updateLeftover(
  { writer }: PlanTurn,
  plan: string,
  leftover: ClientService | null,
): Promise<ConditionState | null> {
  if (leftover === null) return null;
  const lookup = await writer.read(leftover.slice);
  if ("reason" in lookup) return lookup;
  return lookup.stored !== null && belongsToPlan(lookup.stored, plan)
    ? await writer.apply(leftover.slice)
    : null;
}

async function replaceStuckGateway(
  { cluster, signal }: PlanTurn,
  { plan, placement }: DeployedSite,
  { gatewaySet, gateways }: SitePods,
): Promise<ConditionState | null> {
  const stuck = gateways.find(
    ({ pod }) => gatewaySet !== null && pod !== null && blocksRollout(plan, gatewaySet, pod),
  )?.pod;
  if (stuck == null) return null;
  const { name, uid = "" } = stuck.metadata;
  const response = await cluster.api.delete(resourcePath("Pod", placement.namespace, name), signal, { uid });
  // 404 and 409 mean that the pod has been replaced already.
  return response.status < 300 || [404, 409].includes(response.status)
    ? null
    : apiErrorCondition(`deleting pod ${name}`, response);
}

const queryTunnel = async (
  { cluster, signal }: PlanTurn,
  pod: ObservedPod | null | undefined,
): Promise<TunnelReading> =>
  pod?.address != null && pod.running.includes("tunnel")
    ? await cluster.queryTunnel(pod.address, signal)
    : "its tunnel container is not running";

async function routeClients(turn: PlanTurn, deployed: DeployedSite, pods: SitePods): Promise<ConditionState> {
  const { cluster, signal } = turn;
  // An empty cache would remove every gateway from the Services.
  const unsyncedReason = cluster.objectsIn(deployed.placement.namespace).unsyncedReason();
  if (unsyncedReason !== null) return unsyncedReason;
  const services = buildClientServices(deployed, pods.observedGateways);
  const refusals = await Promise.all([
    ...services.map((each) => applyClientService(turn, deployed.plan.name, each)),
    updateLeftover(turn, deployed.plan.name, leftoverClientService(deployed, pods.observedGateways)),
    replaceStuckGateway(turn, deployed, pods),
  ]);
  const refusal = refusals.find((each) => each !== null);
  if (refusal !== undefined) return refusal;
  const readings = pods.gateways.map(async ({ name, pod }): Promise<GatewayReading> => {
    const podCondition = podProblem(name, pod, cluster.image);
    const [problem, tunnel] = await Promise.all([
      podCondition === null
        ? null
        : explainWithEvents(cluster.api, podCondition, { workload: pods.gatewaySet, pod }, signal),
      queryTunnel(
        turn,
        pods.observedGateways.find((each) => each.name === name),
      ),
    ]);
    return { pod: name, problem, tunnel };
  });
  const names = services.map(({ service }) => service.metadata.name);
  const routed = routedCondition(deployed.plan, names, await Promise.all(readings));
  return routed.status === "True"
    ? (missingPortCondition(deployed, pods.observedGateways) ?? routed)
    : routed;
}

/** Returns no condition before the Service exists. */
export async function checkEndpoint(
  { cluster, writer, signal }: PlanTurn,
  deployed: DeployedSite,
  tunnel: TunnelReading,
): Promise<Conditions> {
  const lookup = await writer.read(buildEndpointService(deployed));
  if ("reason" in lookup) return { Exposed: lookup };
  if (lookup.stored === null) return {};
  const pod = cluster
    .objectsIn(deployed.placement.namespace)
    .pods.get(`${placementKey(deployed.placement)}-0`);
  // Links that were opened under an earlier plan prove nothing about a new endpoint.
  const isEvidence =
    typeof tunnel !== "string" && isSameEndpoint(deployed.site, deployed.plan, podPlan(deployed, pod));
  const condition = exposedCondition(deployed.plan, deployed.site, lookup.stored, isEvidence ? tunnel : null);
  return {
    Exposed:
      condition.reason === "LoadBalancerPending"
        ? await withLatestWarning(cluster.api, condition, lookup.stored, signal)
        : condition,
  };
}

/** Returns the condition DnsExposed if the site's DNS server has a load balancer. */
export async function checkDnsService(
  { cluster, writer, signal }: PlanTurn,
  deployed: DeployedSite,
): Promise<Conditions> {
  const { plan, site } = deployed;
  if (siteKubernetes(plan, site).dnsService?.type !== "LoadBalancer") return {};
  const service = buildSiteService(deployed, DNS_SERVICE_SUFFIX, {}, {});
  const lookup = await writer.read(service);
  if ("reason" in lookup) return { DnsExposed: lookup };
  if (lookup.stored === null) writer.markMissing(service);
  const condition = dnsExposedCondition(plan, site, lookup.stored ?? service);
  return {
    DnsExposed:
      condition.reason === "LoadBalancerPending" && lookup.stored !== null
        ? await withLatestWarning(cluster.api, condition, lookup.stored, signal)
        : condition,
  };
}

/** For a site in pod networking. Returns the conditions Connected, Exposed, Isolated and, unless it is a witness, Routed. */
export async function serveTunnelSite(turn: PlanTurn, deployed: DeployedSite): Promise<Conditions> {
  const pods = sitePods(turn, deployed);
  const [tunnel, routed, isolated] = await Promise.all([
    queryTunnel(turn, pods.site),
    pods.gateways.length === 0 ? null : routeClients(turn, deployed, pods),
    checkPolicyEnforcement(turn, deployed, pods.site, pods.observedGateways),
  ]);
  return {
    Connected: connectedCondition(deployed.plan, deployed.site, tunnel),
    ...(await checkEndpoint(turn, deployed, tunnel)),
    ...(routed === null ? {} : { Routed: routed }),
    ...(isolated === null ? {} : { Isolated: isolated }),
  };
}

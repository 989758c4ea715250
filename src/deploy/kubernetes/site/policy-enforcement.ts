// Determines the condition Isolated: whether the network plugin enforces the site's NetworkPolicies.
//
// The site's policy admits the operator to the relay's port, but not to the agent's port, so a connection to that
// port must fail. So must one to the gateways' client ports (gateway-probe.ts). That shows nothing about third
// namespaces, and an egress rule can hide an open port. So no other NetworkPolicy may open those ports, and all
// other rules need a review (plugin-policies.ts).
import * as z from "zod";
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import {
  type ConditionState,
  falseCondition,
  firstUnmet,
  POD_ROLES,
  unknownCondition,
  VERIFICATION_WAIVED,
} from "../kubernetes-object.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { RELAY_PORT } from "../relay/protocol.ts";
import { type ProbedGateway, probeGateway } from "./gateway-probe.ts";
import { GATEWAY_SUFFIX, gatewayCount, isClientPortName, readerPorts, writerPorts } from "./gateways.ts";
import { type DeployedSite, siteMetadata } from "./objects.ts";
import type { ObservedPod } from "./observed-pod.ts";
import { pluginPolicyProblem } from "./plugin-policies.ts";
import { admitsConnections, type NetworkPolicy, networkPolicySchema } from "./policy-matching.ts";

/** By reason, for the results that follow denied connections, because a network plugin may log each of those. */
const RECHECK_MS: Readonly<Record<string, number>> = {
  PolicyEnforced: 300_000,
  [VERIFICATION_WAIVED]: 300_000,
  PluginPolicyNotReviewed: 60_000,
  GatewayOpen: 60_000,
};
const PROBE_TIMEOUT_MS = 1_000;
/** One process opens both ports, the relay's last. Neither a lost packet nor that process's exit must pass for a denial. */
const PROBED_PORTS = [RELAY_PORT, PORTS.agent, PORTS.agent, RELAY_PORT];

const policyList = z.object({ items: z.array(networkPolicySchema) });
const untested = (why: string) =>
  unknownCondition("PolicyNotTested", `cannot test whether NetworkPolicies are enforced: ${why}`);

const limitsClients = ({ plan, site }: DeployedSite): boolean =>
  siteKubernetes(plan, site).clientNamespaces !== undefined;

const protectsGateways = (deployed: DeployedSite): boolean =>
  limitsClients(deployed) && gatewayCount(deployed.plan, deployed.site) > 0;

/** Returns null if only the plan's own policy admits clients to its gateways. Pure. */
function gatewayProblem(deployed: DeployedSite, policies: readonly NetworkPolicy[]): ConditionState | null {
  const { plan, site } = deployed;
  if (!protectsGateways(deployed)) return null;
  const { name, namespace, labels } = siteMetadata(deployed, "gateway", GATEWAY_SUFFIX);
  const labelsOfPods = Array.from({ length: gatewayCount(plan, site) }, (_, index) => ({
    ...siteKubernetes(plan, site).podLabels,
    ...labels,
    // The StatefulSet controller adds these.
    "statefulset.kubernetes.io/pod-name": `${name}-${index}`,
    "apps.kubernetes.io/pod-index": String(index),
  }));
  const ports = [...writerPorts(plan), ...readerPorts(plan)];
  const names = policies
    .filter((each) => labelsOfPods.some((podLabels) => admitsConnections(each, podLabels, ports)))
    .map(({ metadata }) => metadata.name);
  const other = names.find((each) => each !== name);
  if (other !== undefined)
    return falseCondition(
      "OtherPolicyAdmits",
      `NetworkPolicy ${namespace}/${other} admits connections to the gateways, regardless of clientNamespaces. Limit its podSelector or its ports, and list its clients in the plan`,
    );
  return names.length === 0 ? untested(`NetworkPolicy ${namespace}/${name} has not been applied`) : null;
}

async function testEnforcement(
  turn: PlanTurn,
  deployed: DeployedSite,
  address: string,
  gateways: readonly ProbedGateway[],
): Promise<ConditionState | null> {
  const { cluster, signal } = turn;
  const { namespace } = deployed.placement;
  const policy = `NetworkPolicy ${namespace}/${POD_ROLES.site}`;
  const listed = await cluster.api.get(resourcePath("NetworkPolicy", namespace), signal);
  if (listed.status !== 200) return untested(apiErrorCondition(policy, listed).message);
  const { items: policies } = policyList.parse(listed.body);
  const sitePolicy = policies.find(({ metadata }) => metadata.name === POD_ROLES.site);
  if (sitePolicy === undefined)
    return limitsClients(deployed)
      ? untested(`${policy} does not exist. Ask an administrator to apply deploy/network-policies.yaml`)
      : null;
  const problem = gatewayProblem(deployed, policies);
  if (problem !== null) return problem;
  if (protectsGateways(deployed) && gateways.length === 0) return untested("no gateway pod is ready");
  let deniesByReset = false;
  const probe = (port: number) =>
    withTimeout(PROBE_TIMEOUT_MS, signal, (bounded) => cluster.probePort(address, port, bounded));
  for (const port of PROBED_PORTS) {
    const result = await probe(port);
    if (result.kind === "inconclusive") return untested(result.error ?? "the probe failed");
    if (port === RELAY_PORT && result.kind === "unreachable")
      return untested(`the site's pod accepts no connection on port ${RELAY_PORT}`);
    if (result.kind === "unreachable") deniesByReset = result.isReset === true;
    if (port === PORTS.agent && result.kind !== "unreachable")
      return falseCondition(
        "PolicyNotEnforced",
        `the operator can connect to port ${PORTS.agent} of the site's pod despite ${policy}. Unless monitoringPeers or another policy admits the operator, the network plugin enforces no policies, and every pod can reach the site and its gateways. Ask an administrator to enable their enforcement`,
      );
  }
  const enforced = `the network plugin enforces ${policy}`;
  if (!protectsGateways(deployed)) return { status: "True", reason: "PolicyEnforced", message: enforced };
  const probed = await Promise.all(gateways.map((each) => probeGateway(turn, each, deniesByReset)));
  return (
    firstUnmet(probed.flatMap((each) => (typeof each === "string" ? untested(each) : (each ?? [])))) ??
    (await pluginPolicyProblem(turn, namespace, sitePolicy)) ?? {
      status: "True",
      reason: "PolicyEnforced",
      message: `${enforced}, the operator could not connect to the gateways' client ports, no other NetworkPolicy opens them, and the plugin's own rules are unchanged since their review`,
    }
  );
}

/** A gateway keeps the ports with which it was started, which may not be the plan's. */
const probedGateway = ({ name, address, ports, isReady, isTerminating }: ObservedPod): ProbedGateway[] =>
  address === null || !isReady || isTerminating
    ? []
    : [
        {
          name,
          address,
          ports: [...ports].flatMap(([portName, port]) => (isClientPortName(portName) ? port : [])),
        },
      ];

/** Returns null while the site's pod is not ready, or if no policy applies to the site. */
export async function checkPolicyEnforcement(
  turn: PlanTurn,
  deployed: DeployedSite,
  pod: ObservedPod | null,
  gatewayPods: readonly ObservedPod[],
): Promise<ConditionState | null> {
  const {
    memory,
    cluster: { clock },
  } = turn;
  if (pod?.address == null || !pod.isReady || pod.isTerminating) return null;
  const { address } = pod;
  const gateways = protectsGateways(deployed) ? gatewayPods.flatMap(probedGateway) : [];
  const subject = JSON.stringify([address, limitsClients(deployed), gateways]);
  const last = memory.enforcedPolicy;
  if (last?.subject === subject && clock.nowMs() < last.untilMs) return last.condition;
  const condition = await testEnforcement(turn, deployed, address, gateways);
  const recheckMs = RECHECK_MS[condition?.reason ?? ""] ?? 0;
  memory.enforcedPolicy =
    condition === null ? null : { subject, untilMs: clock.nowMs() + recheckMs, condition };
  return condition;
}

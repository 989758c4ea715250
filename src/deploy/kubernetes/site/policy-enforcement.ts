// Determines the condition Isolated: whether the network plugin enforces the site's NetworkPolicies.
//
// The site's policy admits the operator to the relay's port, but not to the agent's port, so a connection to that
// port must fail. The gateways' ports are not tried, because a database may block a host that connects without logging in.
import * as z from "zod";
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, POD_ROLES, unknownCondition } from "../kubernetes-object.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { RELAY_PORT } from "../relay/protocol.ts";
import type { DeployedSite } from "./objects.ts";
import type { ObservedPod } from "./observed-pod.ts";

/** A network plugin may log each connection that it denies. */
const RECHECK_MS = 300_000;
const PROBE_TIMEOUT_MS = 1_000;
/** One process opens both ports, the relay's last. Neither a lost packet nor that process's exit must pass for a denial. */
const PROBED_PORTS = [RELAY_PORT, PORTS.agent, PORTS.agent, RELAY_PORT];

const policyList = z.object({ items: z.array(z.unknown()) });
const untested = (why: string) =>
  unknownCondition("PolicyNotTested", `cannot test whether NetworkPolicies are enforced: ${why}`);

async function testEnforcement(
  { cluster, signal }: PlanTurn,
  { plan, site, placement: { namespace } }: DeployedSite,
  address: string,
): Promise<ConditionState | null> {
  const policy = `NetworkPolicy ${namespace}/${POD_ROLES.site}`;
  // The operator may list policies, but not get one.
  const selector = encodeURIComponent(`metadata.name=${POD_ROLES.site}`);
  const listed = await cluster.api.get(
    `${resourcePath("NetworkPolicy", namespace)}?fieldSelector=${selector}`,
    signal,
  );
  if (listed.status !== 200) return untested(apiErrorCondition(policy, listed).message);
  if (policyList.parse(listed.body).items.length === 0)
    return siteKubernetes(plan, site).clientNamespaces === undefined
      ? null
      : untested(`${policy} does not exist. Ask an administrator to apply deploy/network-policies.yaml`);
  const probe = (port: number) =>
    withTimeout(PROBE_TIMEOUT_MS, signal, (bounded) => cluster.probePort(address, port, bounded));
  for (const port of PROBED_PORTS) {
    const result = await probe(port);
    if (result.kind === "inconclusive") return untested(result.error ?? "the probe failed");
    if (port === RELAY_PORT && result.kind === "unreachable")
      return untested(`the site's pod accepts no connection on port ${RELAY_PORT}`);
    if (port === PORTS.agent && result.kind !== "unreachable")
      return falseCondition(
        "PolicyNotEnforced",
        `the operator can connect to port ${PORTS.agent} of the site's pod despite ${policy}. Unless monitoringPeers or another policy admits the operator, the network plugin enforces no policies, and every pod can reach the site and its gateways. Ask an administrator to enable their enforcement`,
      );
  }
  return { status: "True", reason: "PolicyEnforced", message: `the network plugin enforces ${policy}` };
}

/** Returns null while the site's pod is not ready, or if no policy applies to the site. */
export async function checkPolicyEnforcement(
  turn: PlanTurn,
  deployed: DeployedSite,
  pod: ObservedPod | null,
): Promise<ConditionState | null> {
  const {
    memory,
    cluster: { clock },
  } = turn;
  if (pod?.address == null || !pod.isReady || pod.isTerminating) return null;
  const { address } = pod;
  const last = memory.enforcedPolicy;
  if (last?.address === address && clock.nowMs() < last.untilMs) return last.condition;
  const condition = await testEnforcement(turn, deployed, address);
  memory.enforcedPolicy =
    condition?.status === "True" ? { address, untilMs: clock.nowMs() + RECHECK_MS, condition } : null;
  return condition;
}

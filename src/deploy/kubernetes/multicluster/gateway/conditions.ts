// Derives the conditions of a ClusterSet from what its gateway has verified. Pure.
import type { TunnelProblem, TunnelStatus } from "../../../../core/api/tunnel.ts";
import {
  type ConditionState,
  falseCondition,
  trueCondition,
  unknownCondition,
} from "../../kubernetes-object.ts";
import { someOf } from "../api-changes.ts";
import {
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAMESPACE,
  CLUSTER_SET_PORTS,
  type ClusterSetSpec,
  peersOf,
} from "../cluster-set.ts";
import { CLUSTER_SET_ZONE } from "../dns/zone.ts";
import type { NodeSummary } from "../network/summaries.ts";
import type { PeerState } from "../services/exchange.ts";
import type { ClusterExports } from "../services/exported-services.ts";
import type { ComponentPod } from "./component-pods.ts";

export type DataPathState =
  | { readonly kind: "starting" }
  | { readonly kind: "failed"; readonly problem: string }
  | {
      readonly kind: "running";
      readonly spec: ClusterSetSpec;
      readonly tunnel: Pick<TunnelStatus, "problem" | "links">;
    };

const describe = ({ code, what, next }: TunnelProblem): string => `${code}: ${what}; ${next}`;

const findCause = (kind: string, component: ComponentPod["component"]): string =>
  `Find the cause with 'kubectl describe ${kind}/${CLUSTER_SET_COMPONENTS[component]} --namespace ${CLUSTER_SET_NAMESPACE}' and in the events of its pods`;

/** Describes what two clusters must agree on, or else one drops the other's packets. */
function describePair(clusters: ClusterExports["clusters"], names: readonly [string, string]): string {
  const members = names.map((name) => clusters.find((each) => each.name === name));
  const [one, other] = members.map((each) => each?.routingDomain);
  const ranges = names.map(
    (name, at) => `${name} (${members[at]?.podRanges.toSorted().join(", ") ?? "missing"})`,
  );
  return `${ranges.join(" and ")} ${one !== undefined && one === other ? "in one" : "without a common"} routingDomain`;
}

export function connectedCondition(
  spec: ClusterSetSpec,
  dataPath: DataPathState,
  peers: readonly PeerState[],
): ConditionState {
  if (dataPath.kind === "starting") return unknownCondition("Starting", "the tunnel is starting");
  if (dataPath.kind === "failed") return falseCondition("TunnelFailed", dataPath.problem);
  const { problem, links } = dataPath.tunnel;
  if (problem !== null) return falseCondition("TunnelFailed", describe(problem));
  const problems = peersOf(spec).flatMap(({ name }) => {
    const link = links.find(({ peer }) => peer === name);
    const peer = peers.find(({ cluster }) => cluster === name);
    const expiry = peer?.isExpired === true ? ", and its endpoints have expired" : "";
    if (link?.state !== "up") {
      const state = link?.state ?? "down";
      const cause = link?.problem ? `: ${describe(link.problem)}` : "";
      return [
        falseCondition(
          state === "down" ? "LinkDown" : "LinkDegraded",
          `the link to ${name} is ${state}${expiry}${cause}`,
        ),
      ];
    }
    if (peer?.problem !== null)
      return [
        falseCondition(
          "ExportsUnavailable",
          `cannot fetch the exports of ${name}${expiry}: ${peer?.problem ?? "no response yet"}`,
        ),
      ];
    const [localView, peerView] = [spec.clusters, peer.clusters ?? []].map((clusters) =>
      describePair(clusters, [spec.localCluster, name]),
    );
    if (localView !== peerView)
      return [
        falseCondition(
          "ConfigurationDiffers",
          `the ClusterSet of ${name} has ${peerView}, but this one has ${localView}. Apply the same spec.clusters everywhere`,
        ),
      ];
    return peer.routeProblem === null
      ? []
      : [
          falseCondition(
            "DirectRouteDown",
            `the gateway pod of ${name} cannot be reached without the tunnel${expiry}: ${peer.routeProblem}. Route the pod ranges between the two clusters and allow TCP port ${CLUSTER_SET_PORTS.exchange}, or remove their routingDomain`,
          ),
        ];
  });
  const [first] = problems;
  return first === undefined
    ? trueCondition(
        "Connected",
        `exchanging exports with ${someOf(peers.map(({ cluster }) => cluster)) || "no other cluster"}`,
      )
    : falseCondition(first.reason, problems.map(({ message }) => message).join(". "));
}

/** Names a likely cause of a link that is down. A cluster without an endpoint opens its links itself, and needs no load balancer. */
export function withPendingLoadBalancer(
  connected: ConditionState,
  { clusters, localCluster }: ClusterSetSpec,
  isPending: boolean,
): ConditionState {
  const endpoint = clusters.find(({ name }) => name === localCluster)?.endpoint;
  if (connected.reason !== "LinkDown" || endpoint === undefined || !isPending) return connected;
  const service = `${CLUSTER_SET_COMPONENTS.gateway} --namespace ${CLUSTER_SET_NAMESPACE}`;
  return {
    ...connected,
    message: `${connected.message}. This cluster's own load balancer has no address, so ${endpoint} may lead nowhere. Find the cause with 'kubectl describe service ${service}', and select a load balancer for UDP or the type NodePort`,
  };
}

/** Nodes that are not ready are left out, because their pods are not in use either. */
export function nodesCondition(
  nodes: readonly NodeSummary[],
  agents: readonly Pick<ComponentPod, "node">[],
  hasProbed: (address: string) => boolean,
): ConditionState {
  const ready = nodes.filter(({ isReady }) => isReady);
  const withAgent = new Set(agents.map(({ node }) => node));
  const withoutAgent = ready.map(({ name }) => name).filter((name) => !withAgent.has(name));
  if (withoutAgent.length > 0)
    return falseCondition(
      "NodeAgentMissing",
      `these nodes have no ready node agent, so nothing maintains their routes to the other clusters: ${someOf(withoutAgent.toSorted())}. ${findCause("daemonset", "node")}`,
    );
  const silentNodes = ready.filter(({ address }) => !hasProbed(address)).map(({ name }) => name);
  return silentNodes.length === 0
    ? trueCondition("NodesConnected", `all ${ready.length} ready nodes reach the gateway`)
    : falseCondition(
        "NodesSilent",
        `these nodes do not reach the gateway, so their pods are partitioned from the other clusters: ${someOf(silentNodes.toSorted())}. Check the log of their pods of DaemonSet ${CLUSTER_SET_NAMESPACE}/${CLUSTER_SET_COMPONENTS.node}, and allow UDP port ${CLUSTER_SET_PORTS.vxlan} between the nodes and the gateway pod`,
      );
}

/**
 * `problem` is why the gateway's own query for the zone failed, and undefined before the first. `address` is the DNS
 * Service's cluster IP. Cluster DNS may answer from its cache, so the query does not show that a DNS pod is ready.
 */
export function dnsCondition(
  problem: string | null | undefined,
  address: string | null,
  readyPodCount: number,
): ConditionState {
  if (readyPodCount === 0)
    return falseCondition(
      "DnsPodsMissing",
      `no DNS pod is ready, so the names in ${CLUSTER_SET_ZONE} do not resolve. ${findCause("deployment", "dns")}`,
    );
  if (problem === undefined) return unknownCondition("Starting", "cluster DNS has not responded yet");
  if (problem === null) return trueCondition("Forwarded", `cluster DNS resolves ${CLUSTER_SET_ZONE}`);
  return address === null
    ? falseCondition(
        "ServiceMissing",
        `Service ${CLUSTER_SET_NAMESPACE}/${CLUSTER_SET_COMPONENTS.dns} does not exist. Restore it: kubectl apply -f deploy/cluster-set.yaml`,
      )
    : falseCondition(
        "NotForwarded",
        `cluster DNS does not resolve ${CLUSTER_SET_ZONE} (${problem}). Forward the zone to ${address}; for CoreDNS, add this server block:\n${CLUSTER_SET_ZONE}:53 {\n  forward . ${address}\n}`,
      );
}

/** `failure` affects all Services. `refusals` are the API server's refusals in the latest pass, by Service. */
export function syncedCondition(
  failure: ConditionState | null,
  refusals: ReadonlyMap<string, ConditionState>,
): ConditionState {
  const [first] = refusals.values();
  if (failure !== null) return failure;
  return first === undefined
    ? trueCondition("Synced", "the imports match the known exports")
    : falseCondition(first.reason, `cannot update ${someOf([...refusals.keys()])}: ${first.message}`);
}

/** `conflicts` are the Services whose exports differ, as "namespace/name", or null if the exports have not been compared. */
export function exportsCondition(conflicts: readonly string[] | null): ConditionState {
  if (conflicts === null) return unknownCondition("Starting", "the exports have not been compared yet");
  return conflicts.length === 0
    ? trueCondition("NoConflicts", "the known exports of each Service agree")
    : falseCondition(
        "ExportConflict",
        `the clusters export different Services as ${someOf(conflicts)}, so clients may miss a port or a cluster. Make the Services equal; the condition Conflict of each ServiceExport shows the difference`,
      );
}

/** Adds `Ready`, which repeats the first condition that is not true. */
export function withReadyCondition(
  conditions: Readonly<Record<string, ConditionState>>,
): Readonly<Record<string, ConditionState>> {
  const entries = Object.entries(conditions);
  const [type, first] =
    entries.find(([, { status }]) => status === "False") ??
    entries.find(([, { status }]) => status !== "True") ??
    [];
  const ready =
    first === undefined
      ? trueCondition("Ready", "pods reach the other clusters, DNS works, and the exports agree")
      : { ...first, message: `${type}: ${first.message}` };
  return { ...conditions, Ready: ready };
}

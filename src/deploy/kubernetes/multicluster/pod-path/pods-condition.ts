// Derives the condition PodsConnected: whether ordinary pods of this cluster reach those of every other cluster. Pure.
import {
  type ConditionState,
  falseCondition,
  firstUnmet,
  trueCondition,
  unknownCondition,
} from "../../kubernetes-object.ts";
import { someOf } from "../api-changes.ts";
import { CLUSTER_SET_COMPONENTS, CLUSTER_SET_NAMESPACE, CLUSTER_SET_PORTS } from "../cluster-set.ts";

export type ProbeOutcome =
  | { readonly kind: "reached" }
  /** "untested": the local pod did not carry out the probe. */
  | { readonly kind: "unreachable" | "untested"; readonly problem: string };

/** A probe from a pod of this cluster to a DNS pod of another, by their addresses. */
export type PodProbe = ProbeOutcome & { readonly from: string; readonly to: string };

export interface ProbedPeer {
  readonly cluster: string;
  /** The addresses of its ready DNS pods. Null if its gateway has not reported them. */
  readonly probeAddresses: readonly string[] | null;
}

export interface ProbingPod {
  readonly name: string;
  readonly address: string;
  readonly node: string;
}

export interface ProbeSources {
  /** The ready DNS and probe pods. */
  readonly pods: readonly ProbingPod[];
  /** The names of the ready nodes. */
  readonly nodes: readonly string[];
}

const DEPLOYMENT = `Deployment ${CLUSTER_SET_NAMESPACE}/${CLUSTER_SET_COMPONENTS.dns}`;
const ALLOW_PORT = `allow TCP port ${CLUSTER_SET_PORTS.exchange} to the DNS and probe pods`;

/** Returns null if a pod of every node has reached the peer, and no probe has failed. A node may drop packets in only one direction. */
function peerProblem(
  { cluster, probeAddresses }: ProbedPeer,
  { pods, nodes }: ProbeSources,
  probes: readonly PodProbe[],
): ConditionState | null {
  if (probeAddresses === null)
    return unknownCondition(
      "NotProbed",
      `${cluster} has not named a pod to probe. See the condition Connected`,
    );
  if (probeAddresses.length === 0)
    return unknownCondition(
      "NotProbed",
      `${cluster} has no ready DNS pod to probe. See the conditions of its ClusterSet`,
    );
  const bySource = Map.groupBy(probes, ({ from }) => from);
  const results = pods.flatMap((pod) =>
    (bySource.get(pod.address) ?? [])
      .filter(({ to }) => probeAddresses.includes(to))
      .map((probe) => ({ ...probe, pod: pod.name, node: pod.node })),
  );
  for (const result of results)
    if (result.kind === "unreachable")
      return falseCondition(
        "PodsUnreachable",
        `pod ${result.pod} on node ${result.node} cannot reach the pod at ${result.to} in ${cluster} (${result.problem}). In both clusters, the network plugin must send pods' packets through the node's routing table, which OVN-Kubernetes (OpenShift) and Cilium's eBPF host routing do not by default. Also ${ALLOW_PORT}, and check that spec.mtu is at least 60 less than the pods' MTU`,
      );
  const verified = new Set(results.flatMap(({ kind, node }) => (kind === "reached" ? node : [])));
  if (verified.size > 0) {
    const others = nodes.filter((node) => !verified.has(node)).toSorted();
    return others.length === 0
      ? null
      : unknownCondition(
          "NotProbed",
          `no pod on these nodes has probed ${cluster}: ${someOf(others)}. If this lasts, check their pods of DaemonSet ${CLUSTER_SET_NAMESPACE}/${CLUSTER_SET_COMPONENTS.probe}, which deploy/cluster-set.yaml creates, and allow TCP port ${CLUSTER_SET_PORTS.exchange} to them`,
        );
  }
  const [first] = results;
  return unknownCondition(
    "NotProbed",
    first?.kind === "untested"
      ? `pod ${first.pod} did not probe ${cluster} (${first.problem}). Run the gateway's image in ${DEPLOYMENT}, and ${ALLOW_PORT}`
      : `no ready pod of ${DEPLOYMENT} has probed ${cluster} yet`,
  );
}

/** Probes from or to a pod that has gone do not count. */
export function podsCondition(
  peers: readonly ProbedPeer[],
  sources: ProbeSources,
  probes: readonly PodProbe[],
): ConditionState {
  const problems = peers.flatMap((peer) => peerProblem(peer, sources, probes) ?? []);
  const clusters = someOf(peers.map(({ cluster }) => cluster));
  return (
    firstUnmet(problems) ??
    trueCondition(
      "PodsConnected",
      peers.length === 0 ? "there is no other cluster" : `ordinary pods reach those of ${clusters}`,
    )
  );
}

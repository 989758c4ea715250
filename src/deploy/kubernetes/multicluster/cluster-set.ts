// Defines the ClusterSet resource, with which an administrator lists the clusters, and checks it. Pure.
import * as z from "zod";
import { parseDurationMs, POSITIVE_DURATION_PATTERN } from "../../../core/text/units.ts";
import { deriveOverlayAddress } from "../../../network/east-west/plan/overlay-address.ts";
import { formatPrefix, parsePrefix } from "../../../platform/protocols/ip-address.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { rangesOverlap } from "./address-ranges.ts";
import { DNS_LABEL, describeIssue } from "./services/exported-services.ts";
import type { StoredCondition } from "./services/summaries.ts";

export const CLUSTER_SET_API_VERSION = "outlast.dev/v1alpha1";
/** A cluster belongs to at most one cluster set, so the resource has a fixed name. */
export const CLUSTER_SET_NAME = "default";
export const CLUSTER_SET_NAMESPACE = "outlast-clusterset";
/** The values of app.kubernetes.io/name. */
export const CLUSTER_SET_COMPONENTS = {
  gateway: "outlast-clusterset-gateway",
  node: "outlast-clusterset-node",
  dns: "outlast-clusterset-dns",
  probe: "outlast-clusterset-probe",
} as const;

export const CLUSTER_SET_PORTS = {
  /** UDP, between clusters. It differs from a plan's default, so that both can share a load balancer's address. */
  tunnel: 7430,
  /** TCP, on the DNS and probe pods, on a gateway's overlay address and, within a routing domain, on its pod's address. */
  exchange: 7431,
  /** UDP, between the nodes and the gateway of one cluster. */
  vxlan: 7432,
  dns: 5353,
} as const;

/** How often the gateway renews `status.lastHeartbeatTime`. */
export const GATEWAY_HEARTBEAT_MS = 60_000;

const EXPIRY_MIN_MS = 5_000;
const ROTATION_MIN_MS = 60_000;
const NETWORK_LENGTH_MAX = 24;
const ENDPOINT = /^([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?):([1-9][0-9]{0,4})$/;

const name = z.string().regex(DNS_LABEL);
const range = z
  .string()
  .regex(/^[0-9]{1,3}(\.[0-9]{1,3}){3}\/[1-9][0-9]?$/)
  .refine(
    (text) => {
      const prefix = parsePrefix(text);
      return prefix !== null && formatPrefix(prefix) === text;
    },
    { error: "expected an IPv4 range without host bits, such as 10.1.0.0/16" },
  );
const duration = (minimumMs: number) =>
  z
    .string()
    .regex(POSITIVE_DURATION_PATTERN)
    .refine((text) => (parseDurationMs(text) ?? 0) >= minimumMs, {
      error: `expected at least ${minimumMs / 1_000}s`,
    });

export const clusterSetSpecSchema = z.object({
  localCluster: name.describe(
    "The name of this cluster. It is the only field that differs between the clusters.",
  ),
  clusters: z
    .array(
      z.object({
        name: name.describe("The cluster's ID, which appears in the DNS names of its pods."),
        podRanges: z
          .array(range)
          .min(1)
          .max(64)
          .describe("The IPv4 ranges of the cluster's pods. They must not overlap those of another cluster."),
        endpoint: z
          .string()
          .max(260)
          .regex(ENDPOINT)
          .refine((text) => Number(ENDPOINT.exec(text)?.[3]) <= 65_535, {
            error: "expected a port up to 65535",
          })
          .optional()
          .describe(
            "The UDP address of the cluster's gateway Service, as HOST:PORT. A host name is resolved again when the link is silent. One cluster may omit it, if it can reach all the others.",
          ),
        routingDomain: name
          .optional()
          .describe(
            "Clusters with the same value have routable pod networks, and their pods reach each other without the tunnel. The gateway pods probe that route on TCP port 7431.",
          ),
      }),
    )
    .min(1)
    .max(32)
    .describe("All clusters of the set, including this one."),
  network: range
    .refine((text) => (parsePrefix(text)?.length ?? 0) <= NETWORK_LENGTH_MAX, {
      error: `expected a /${NETWORK_LENGTH_MAX} or a larger range`,
    })
    .default("198.18.0.0/16")
    .describe("An unused IPv4 range for the gateways' addresses inside the tunnel."),
  mtu: z
    .int()
    .min(1_000)
    .max(8_900)
    .default(1_280)
    .describe(
      "The tunnel's MTU. It must be at least 60 less than that of the pods and of the path between the clusters.",
    ),
  expireAfter: duration(EXPIRY_MIN_MS)
    .default("30s")
    .describe("How long a cluster may be silent before its endpoints are removed. At least 5s."),
  rotateKeysEvery: duration(ROTATION_MIN_MS)
    .default("24h")
    .describe("How often each gateway replaces its WireGuard key. At least 1m."),
});

export type ClusterSetSpec = z.output<typeof clusterSetSpecSchema>;
export type ClusterSetMember = ClusterSetSpec["clusters"][number];

/** Where the cluster's gateway pod runs. */
export interface GatewayLocation {
  readonly pod: string;
  readonly address: string;
  readonly nodeAddress: string;
}

export interface ClusterSetObject extends KubernetesObject {
  readonly spec?: unknown;
  readonly status?: {
    /** The latest accepted spec, which stays in effect while a newer one is refused. */
    readonly active?: unknown;
    readonly gateway?: GatewayLocation;
    readonly lastHeartbeatTime?: string;
    readonly conditions?: readonly StoredCondition[];
  };
}

export const localPodRanges = ({ clusters, localCluster }: ClusterSetSpec): readonly string[] =>
  clusters.find((each) => each.name === localCluster)?.podRanges ?? [];

export const peersOf = ({ clusters, localCluster }: ClusterSetSpec): readonly ClusterSetMember[] =>
  clusters.filter((each) => each.name !== localCluster);

/** Whether this cluster's pods reach the peer's through the tunnel. */
export const isTunnelled = (
  { clusters, localCluster }: ClusterSetSpec,
  { routingDomain }: ClusterSetMember,
): boolean =>
  routingDomain === undefined ||
  routingDomain !== clusters.find((each) => each.name === localCluster)?.routingDomain;

export const tunnelledRanges = (spec: ClusterSetSpec): readonly string[] =>
  peersOf(spec).flatMap((peer) => (isTunnelled(spec, peer) ? peer.podRanges : []));

export const gatewayOverlayAddress = ({ network }: ClusterSetSpec, cluster: string): string =>
  deriveOverlayAddress(network, "clusterset", cluster);

export function endpointOf({
  endpoint = "",
}: ClusterSetMember): { readonly host: string; readonly port: number } | null {
  const [, host, , port] = ENDPOINT.exec(endpoint) ?? [];
  return host === undefined ? null : { host, port: Number(port) };
}

/** The schema has checked the durations. */
export const durationMs = (spec: ClusterSetSpec, field: "expireAfter" | "rotateKeysEvery"): number =>
  parseDurationMs(spec[field]) ?? 0;

export type ClusterSetCheck = { readonly spec: ClusterSetSpec } | { readonly refusal: ConditionState };

/** Checks what can be known from the spec alone. */
export function parseClusterSetSpec(value: unknown): ClusterSetCheck {
  const parsed = clusterSetSpecSchema.safeParse(value);
  if (!parsed.success) return { refusal: falseCondition("Invalid", `spec.${describeIssue(parsed.error)}`) };
  const refusal = findContradiction(parsed.data);
  return refusal === null ? { spec: parsed.data } : { refusal };
}

const pairsOf = <T>(items: readonly T[]): (readonly [T, T])[] =>
  items.flatMap((one, at) => items.slice(at + 1).map((other) => [one, other] as const));

function findContradiction(spec: ClusterSetSpec): ConditionState | null {
  const { clusters, localCluster, network } = spec;
  if (!clusters.some((each) => each.name === localCluster))
    return falseCondition(
      "NotAMember",
      `spec.localCluster is "${localCluster}", which is not in spec.clusters. Set it to one of ${clusters.map((each) => each.name).join(", ")}`,
    );
  const ranges = clusters.flatMap((each) =>
    each.podRanges.map((text) => ({ text, owner: `cluster ${each.name}` })),
  );
  for (const [one, other] of pairsOf([...ranges, { text: network, owner: "spec.network" }]))
    if (rangesOverlap(one.text, other.text))
      return falseCondition(
        "OverlappingRanges",
        `${one.text} of ${one.owner} overlaps ${other.text} of ${other.owner}. Outlast does not translate addresses, so give each of them a range of its own`,
      );
  for (const [one, other] of pairsOf(clusters)) {
    const pairName = `the clusters ${one.name} and ${other.name}`;
    if (one.name === other.name) return falseCondition("Invalid", `spec.clusters lists ${one.name} twice`);
    if (one.endpoint === undefined && other.endpoint === undefined)
      return falseCondition(
        "EndpointMissing",
        `${pairName} cannot reach each other, because neither has an endpoint. Give one of them the address of its gateway Service`,
      );
    if (one.endpoint === other.endpoint)
      return falseCondition(
        "Invalid",
        `${pairName} have the same endpoint ${one.endpoint}. Give each the address of its own gateway Service`,
      );
    if (gatewayOverlayAddress(spec, one.name) === gatewayOverlayAddress(spec, other.name))
      return falseCondition(
        "Invalid",
        `${pairName} would get the same address in ${network}. Rename one, or use a larger spec.network`,
      );
  }
  for (const peer of peersOf(spec)) {
    const host = endpointOf(peer)?.host ?? "";
    const capturingRange = [...tunnelledRanges(spec), network].find((text) => rangesOverlap(text, host));
    if (capturingRange !== undefined)
      return falseCondition(
        "OverlappingRanges",
        `the endpoint ${host} of cluster ${peer.name} is in ${capturingRange}, which is routed through the tunnel itself. Use an endpoint outside that range, or set routingDomain if the pod networks are routable`,
      );
  }
  return null;
}

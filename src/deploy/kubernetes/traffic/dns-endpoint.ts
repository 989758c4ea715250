// Builds a plan's DNSEndpoint (externaldns.k8s.io/v1alpha1) for external-dns. Pure.
//
//    delegation   the zone's DNS servers, which are the same in every cluster whichever site is serving
//    answers      each name's current addresses. A name that may be about to change is omitted, and external-dns keeps
//                 its records (--policy=upsert-only), so an isolated site cannot overwrite the others' newer answers
import { dnsServerName, dnsZoneOf } from "../../../core/routing/application-offer.ts";
import {
  DELEGATION_TTL_SECONDS,
  targetRecordSets,
  type TargetRecordType,
} from "../../../core/routing/dns-records.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { publishedNameServers } from "../../../core/plan/name-servers.ts";
import { isAddressIn } from "../../../platform/protocols/ip-address.ts";
import { siteLabels, siteObjectName } from "../site/objects.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";

export const DNS_PUBLISH_MODES = ["answers", "delegation"] as const;

/** A DNS server's current answer for a name, per region. */
export interface AnsweredName {
  readonly hostname: string;
  readonly regions: readonly {
    readonly addresses: readonly string[];
    readonly targets?: readonly string[] | undefined;
    readonly passing: boolean;
  }[];
}

interface Endpoint {
  readonly dnsName: string;
  readonly recordType: TargetRecordType | "NS";
  readonly recordTTL: number;
  readonly targets: readonly string[];
}

/** Returns why the parent zone must not delegate to the plan's DNS servers, or null. */
export function delegationRefusal(plan: RoutingPlan): ConditionState | null {
  const network = plan.eastWest?.network;
  if (network === undefined) return null;
  const sites = publishedNameServers(plan)
    .filter(({ addresses }) => addresses.some((address) => isAddressIn(network, address)))
    .map(({ site }) => site);
  return sites.length === 0
    ? null
    : falseCondition(
        "OverlayAddresses",
        `the zone is not delegated, because resolvers cannot reach the DNS servers of ${sites.join(", ")} in the overlay network ${network}. Set spec.kubernetes.dnsService.type to LoadBalancer, and list the load balancers' addresses in spec.balancer.dns.nameServers. An existing DNSEndpoint is left unchanged`,
      );
}

export function delegationEndpoints(plan: RoutingPlan): readonly Endpoint[] {
  const zone = dnsZoneOf(plan.balancer);
  const servers = publishedNameServers(plan).map(({ site, addresses }) => ({
    name: dnsServerName(site, zone),
    addresses,
  }));
  const recordTTL = DELEGATION_TTL_SECONDS;
  return [
    { dnsName: zone, recordType: "NS", recordTTL, targets: servers.map(({ name }) => name) },
    ...servers.flatMap(({ name, addresses }) => targetEndpoints(name, recordTTL, addresses)),
  ];
}

export const answerEndpoints = (
  { balancer }: RoutingPlan,
  names: readonly AnsweredName[],
): readonly Endpoint[] =>
  names.flatMap(({ hostname, regions }) => {
    const stableTargets = regions
      .filter(({ passing }) => !passing)
      .flatMap(({ addresses, targets }) => targetRecordSets(targets ?? addresses))
      .flatMap(({ values }) => values);
    // Sorted, so that every cluster publishes the same CNAME if the regions' answers differ.
    return targetEndpoints(hostname, balancer.dnsTtlSeconds, stableTargets.toSorted());
  });

const targetEndpoints = (
  dnsName: string,
  recordTTL: number,
  targets: readonly string[],
): readonly Endpoint[] =>
  targetRecordSets(targets).map(({ type, values }) => ({
    dnsName,
    recordType: type,
    recordTTL,
    targets: values,
  }));

export function buildDnsEndpoint(
  { apiVersion, kind, metadata }: KubernetesObject,
  site: string,
  endpoints: readonly Endpoint[],
): KubernetesObject {
  const { name, namespace = "default", uid = "" } = metadata;
  return {
    apiVersion: "externaldns.k8s.io/v1alpha1",
    kind: "DNSEndpoint",
    metadata: {
      name: siteObjectName(name),
      namespace,
      labels: siteLabels(name, site),
      ownerReferences: [{ apiVersion, kind, name, uid }],
    },
    spec: { endpoints },
  };
}

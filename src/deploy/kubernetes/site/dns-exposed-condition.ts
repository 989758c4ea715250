// Computes the condition DnsExposed: whether the load balancer of a site's DNS server exists, and has the address that
// the zone publishes. Pure.
import * as z from "zod";
import { configuredNameServerAddresses } from "../../../core/plan/name-servers.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { siteAddress } from "../../../core/plan/site-address.ts";
import { canonicalAddress, isPrivateAddress } from "../../../platform/protocols/ip-address.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  unknownCondition,
} from "../kubernetes-object.ts";

const portStatus = z.object({ protocol: z.string(), error: z.string().optional() });
const ingressPoint = z.object({
  ip: z.string().optional(),
  hostname: z.string().optional(),
  ports: z.array(portStatus).default([]),
});
const serviceSchema = z.object({
  status: z
    .object({ loadBalancer: z.object({ ingress: z.array(ingressPoint).default([]) }).prefault({}) })
    .prefault({}),
});

export function dnsExposedCondition(
  plan: RoutingPlan,
  site: string,
  service: KubernetesObject,
): ConditionState {
  const { ingress } = serviceSchema.parse(service).status.loadBalancer;
  const name = `Service ${service.metadata.name} in namespace ${service.metadata.namespace}`;
  const failedPorts = ingress
    .flatMap(({ ports }) => ports)
    .flatMap(({ protocol, error }) => (error === undefined ? [] : `${protocol}: ${error}`));
  if (failedPorts.length > 0)
    return falseCondition(
      "PortFailed",
      `the load balancer of ${name} does not serve port 53 (${[...new Set(failedPorts)].join(", ")}): set spec.kubernetes.dnsService to select one that serves UDP and TCP on one port`,
    );
  const addresses = ingress.flatMap(({ ip }) => (ip === undefined ? [] : canonicalAddress(ip)));
  const hosts = addresses.length > 0 ? addresses : ingress.flatMap(({ hostname }) => hostname ?? []);
  if (hosts.length === 0)
    return falseCondition(
      "LoadBalancerPending",
      `${name} has no address yet. If this lasts, the cluster has no load balancer that serves UDP and TCP on one port: set spec.kubernetes.dnsService to select one`,
    );
  const actual = `${name} has the address ${hosts.join(", ")}`;
  const configured = configuredNameServerAddresses(plan, site);
  // Without a workload, the load balancer has the site's own address.
  const own = hasWorkload(plan) ? [] : [siteAddress(plan, site)];
  const published = [...new Set([...own, ...configured])];
  const remedy = own.every((address) => addresses.includes(address))
    ? `set spec.balancer.dns.nameServers.${site} to ${addresses.length > 0 ? `[${addresses.join(", ")}]` : "the load balancer's static IP addresses"} in every cluster's plan`
    : `set the address of ${site} in spec.sites to ${addresses[0]} in every cluster's plan`;
  // Resolvers that are configured to forward the zone to the load balancer do not need its NS records.
  if (published.length === 0 && plan.eastWest !== undefined)
    return unknownCondition(
      "NotInZone",
      `${actual}, but the zone does not publish it. To delegate the zone, ${remedy}`,
    );
  const others = published.filter((address) => !addresses.includes(address));
  if (others.length === 0) return { status: "True", reason: "Assigned", message: actual };
  const difference = `the zone publishes ${others.join(", ")} for ${site}, but ${actual}`;
  const mayBeTranslated = addresses.every(isPrivateAddress) && !others.some(isPrivateAddress);
  return addresses.length === 0 || mayBeTranslated
    ? unknownCondition(
        "NotCompared",
        `${difference}. Check that the former leads to the latter: dig @${others[0]} ${plan.balancer.hostname}`,
      )
    : falseCondition("OtherAddress", `${difference}: ${remedy}`);
}

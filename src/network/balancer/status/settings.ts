// Detects a balancer that runs another version of the plan. Pure.
import { createHash } from "node:crypto";
import type { Problem } from "../../../core/problem.ts";
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import { planDelay } from "../../../core/failover/link-timings.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { canonicalJson } from "../../../core/text/canonical-json.ts";

export const settingDigest = (value: unknown): string =>
  createHash("sha256").update(canonicalJson(value)).digest("hex").slice(0, 16);

/** Returns a digest for each plan key that determines answers. If a value's representation changes, rename its key. */
export function settingDigests(plan: RoutingPlan): Readonly<Record<string, string>> {
  const { sites, regions, links, balancer } = plan;
  const settings = {
    sites: sites.map(({ name, region, address }) => [name, region, address]),
    // Only the prefixes, because a gateway pod adds its own region and address to the plan.
    regions: regions.flatMap(({ name, prefixes }) => prefixes.map((prefix) => `${name} ${prefix}`)).sort(),
    links: links.map(({ between, roundTripMs }) => `${between.toSorted().join(" ")} ${roundTripMs}`).sort(),
    "balancer.hostname": balancer.hostname,
    "balancer.port": balancer.port,
    "balancer.policy": balancer.policy,
    "balancer.targets": balancer.targets,
    // Between distant sites, release 0.1.0 has other default timings for the same plan.
    ...(planDelay(plan).excessRoundTripMs === undefined
      ? { "balancer.health": [balancer.check, balancer.timing] }
      : { "balancer.health.http": balancer.check, "balancer.health.timeout": balancer.timing }),
    "balancer.health.commit": balancer.commitCheck,
    "balancer.readers": [balancer.readHostname, balancer.readers],
    "balancer.services": balancer.services,
    "balancer.measuredLatency": balancer.measuredLatency,
    "balancer.geography": balancer.geography,
    "balancer.capacity": balancer.capacity,
    "balancer.gradualReturn": balancer.gradualReturn,
    "balancer.dns": [balancer.dnsTtlSeconds, balancer.dnsZone, balancer.dnsRecords],
    "balancer.dns.nameServers": balancer.dnsNameServers,
    "balancer.dns.clientSubnet": balancer.dnsServer?.clientSubnet,
  };
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [key, settingDigest(value)]));
}

/** Compares only the keys that the balancer reports, because it may run release 0.1.0. */
export function planDifference(plan: RoutingPlan, { settings }: BalancerStatus): Problem | null {
  const differing = Object.entries(settingDigests(plan))
    .filter(([key, expected]) => (settings[key] ?? expected) !== expected)
    .map(([key]) => `spec.${key}`);
  if (differing.length === 0) return null;
  return {
    code: "BALANCER_PLAN_DIFFERS",
    what: `the balancer runs a plan that differs from this file in ${differing.join(", ")}`,
    next: "install the current plan there, and restart outlast-balancer.service",
  };
}

// Explains a DNS answer: how the client was located, which rules chose the sites, and from which facts. Pure.
//
// The records come from the code that answers queries, and the reasons from the route that it answers from, so an
// explanation cannot differ from what clients get.
import type { ExplainQuery, RouteExplanation, SiteFacts } from "../../../core/api/route-explanation.ts";
import { dnsProviderName } from "../../../core/plan/dns-provider.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { normaliseDnsName } from "../../../core/routing/application-offer.ts";
import { type DrainLog, recordsInEffect } from "../../../core/routing/drain-log.ts";
import type { SiteHealth } from "../../../core/routing/health.ts";
import { DNS_CLASS, DNS_TYPE } from "../../../platform/protocols/dns/query.ts";
import {
  clientNetwork,
  formatAddress,
  formatPrefix,
  type IpAddress,
  parseAddress,
  parsePrefix,
} from "../../../platform/protocols/ip-address.ts";
import { locateClient } from "../clients/client-map.ts";
import { answerDnsQuery } from "../dns/answer-query.ts";
import { classifyDnsClient, type DnsClientClass } from "../dns/client-class.ts";
import { type DnsZone, routedNames } from "../dns/zone.ts";
import { describeDrain } from "../drains/format-drains.ts";
import { eligibleSites, roundTripsOf } from "../routing/policy.ts";
import { type ReceivedHealthReport, type RegionView, regionView } from "../routing/region-view.ts";

/** A DNS server's state at one time. */
export interface RoutingFacts {
  readonly plan: RoutingPlan;
  readonly site: string;
  readonly zone: DnsZone;
  readonly reports: ReadonlyMap<string, ReceivedHealthReport>;
  readonly drains: DrainLog;
  /** Whether the server lets a query's client subnet locate the client. */
  readonly usesSubnets: boolean;
}

/** Returns a message instead if the query is not valid, or its name is not routed. */
export function explainAnswer(facts: RoutingFacts, query: ExplainQuery): RouteExplanation | string {
  const { plan, site: ownSite, zone, reports, usesSubnets } = facts;
  const name = normaliseDnsName(query.name);
  const source = parseAddress(query.source);
  const querySubnet = query.subnet === undefined ? null : parsePrefix(query.subnet);
  if (source === null) return `${query.source} is not an IP address`;
  if (querySubnet === null && query.subnet !== undefined) return `${query.subnet} is not a prefix`;
  if (!routedNames(zone).includes(name) && !zone.applications.has(name))
    return `${name} is not a routed name, such as ${routedNames(zone).join(", ")}`;
  const subnet = usesSubnets ? querySubnet : null;
  const { address, region, because } = locateClient(zone.clients, source, subnet);
  const client = classifyDnsClient(zone, query.source, subnet);
  const view = regionView(plan, region, reports, eligibleSites(plan));
  const regionReport = view.basis === "" ? reports.get(region) : undefined;
  const health = regionReport?.row.sites ?? [];
  const unusedSubnet = usesSubnets ? "the client subnet has no known location" : "dns.clientSubnet is off";
  return {
    place: ownSite,
    name,
    records: recordsFor(zone, name, client),
    client:
      address === subnet
        ? { address: formatPrefix(subnet), region, because }
        : {
            address: formatAddress(source),
            region,
            because: querySubnet === null ? because : `${because} (${unusedSubnet})`,
          },
    rules: [
      ...rulesFor(zone, name, client, health, subnet === null || subnet.length === 0 ? source : subnet),
      ...(zone.applications.has(name) ? [] : providerRules(plan)),
    ],
    basis:
      regionReport === undefined
        ? view.basis
        : `the health checks for ${region}, ${Math.round(regionReport.ageMs)} ms old`,
    sites: siteFacts(facts, name, view, health),
  };
}

function recordsFor(zone: DnsZone, name: string, client: DnsClientClass): RouteExplanation["records"] {
  const answersTo = (type: number) =>
    answerDnsQuery(zone, { name, type, class: DNS_CLASS.IN }, client).answers;
  // A CNAME answers both queries.
  return [
    ...answersTo(DNS_TYPE.A),
    ...answersTo(DNS_TYPE.AAAA).filter(({ type }) => type === "AAAA"),
  ].flatMap((record) =>
    record.type === "A" || record.type === "AAAA" || record.type === "CNAME"
      ? [{ type: record.type, ttl: record.ttl ?? 0, value: record.data }]
      : [],
  );
}

/** Clients that resolve through a provider never get this server's answer. */
const providerRules = ({ balancer, regions }: RoutingPlan): string[] =>
  (balancer.dnsProviders ?? []).map(
    (spec) =>
      `through the DNS provider ${dnsProviderName(spec)}, every client gets the route of ${spec.clientRegion ?? regions[0]?.name} instead ('outlast route' shows whether it is published)`,
  );

const UNCACHED = "the TTL is 0, because the answer may be about to change";

function rulesFor(
  zone: DnsZone,
  name: string,
  { region, targets }: DnsClientClass,
  health: readonly SiteHealth[],
  hashedAddress: IpAddress,
): string[] {
  const application = zone.applications.get(name)?.regions.get(region);
  if (application !== undefined)
    return [
      "an application goes to its best sites: able to commit, then reachable, then ready, then not drained",
      application.because,
      ...(application.isUncacheable ? [UNCACHED] : []),
    ];
  const reader = name === zone.readHostname ? zone.readers.get(region) : undefined;
  if (reader === null) return ["no standby accepts read-only clients, and readers.otherwise is nobody"];
  if (reader !== undefined)
    return [
      health.some(({ site, ableToCommit }) => site === reader && ableToCommit)
        ? `no standby is available for read-only clients, so they go to ${reader}`
        : `${reader} is the nearest site that is available for read-only clients, standbys first`,
      ...(zone.uncacheable.readers.has(region) ? [UNCACHED] : []),
    ];
  const group = zone.groups.get(region);
  if (group === undefined) return ["no route is known yet"];
  const total = group.targets.reduce((sum, { weight }) => sum + weight, 0);
  const shares = group.targets.map(({ site, weight }) => `${site} ${Math.round((100 * weight) / total)}%`);
  const order = targets.map(({ site }) => site).join(", then ");
  return [
    ...(name === zone.readHostname
      ? ["no site is known to accept read-only clients, so they follow the writers"]
      : []),
    group.because,
    ...(shares.length < 2
      ? []
      : [
          `of ${shares.join(", ")}, the hash of ${formatPrefix(clientNetwork(hashedAddress))} selects ${order}`,
        ]),
    ...(zone.uncacheable.writers.has(region) ? [UNCACHED] : []),
  ];
}

function siteFacts(
  { plan, zone, drains }: RoutingFacts,
  name: string,
  view: RegionView,
  health: readonly SiteHealth[],
): SiteFacts[] {
  const drained = recordsInEffect(drains).filter(({ action }) => action === "drain");
  const offered = zone.applications.get(name)?.offered;
  return roundTripsOf(plan, view).map(({ site, ms, measured }): SiteFacts => {
    const reported = health.find((each) => each.site === site);
    const drain = drained.find((record) => record.site === site);
    const share = view.returnShares?.[site];
    const ready = offered?.get(site)?.ready;
    const application =
      ready === undefined
        ? "does not run the application"
        : `the application is ${ready ? "ready" : "not ready"}`;
    const reads =
      reported?.ableToRead === true ? "accepts read-only clients" : "does not accept read-only clients";
    return {
      site,
      healthy: view.candidates?.includes(site) ?? null,
      because:
        view.refusalReasons[site] ??
        reported?.because ??
        (view.candidates === null ? "no current health report" : "as other regions report"),
      drained: drain === undefined ? null : describeDrain(drain),
      roundTrip: plan.balancer.policy.kind === "latency" ? { ms, measured } : null,
      notes: [
        ...(share === undefined || drain !== undefined
          ? []
          : [`in a gradual return, at ${Math.round(100 * share)}% of its share`]),
        ...(reported?.failedAddresses ?? []).map((address) => `${address} fails its health check`),
        ...(offered === undefined ? [] : [application]),
        ...(name === zone.readHostname && reported !== undefined ? [reads] : []),
      ],
    };
  });
}

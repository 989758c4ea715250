// Answers a query from the zone. Pure.
//
// The TTL and the negative caching time come from the plan. They are 0 for a region whose answer may be about to change
// (./uncacheable-regions.ts), because a cached answer would keep sending clients to a failed site. Without a site to
// route to, the answer is SERVFAIL: a resolver then asks the zone's other servers, whereas it believes an empty answer.
//
// A CNAME is not followed, even within the zone. The resolver does that, and caches each link with its own TTL and
// client subnet.
import type { Answer as DnsRecord } from "dns-packet";
import { targetRecordType } from "../../../core/routing/dns-records.ts";
import {
  DNS_CLASS,
  type DnsQuestion,
  RCODE,
  type Rcode,
  DNS_TYPE,
} from "../../../platform/protocols/dns/query.ts";
import {
  emptyDnsAnswer,
  type ExtendedDnsError,
  type DnsAnswer,
} from "../../../platform/protocols/dns/response.ts";
import type { RoutedApplication } from "../routing/applications.ts";
import type { DnsClientClass } from "./client-class.ts";
import { targetRecords, withNegativeTtl } from "./records.ts";
import { type DnsZone, routedNames } from "./zone.ts";

/** The query types that have an answer of their own for at least one name. All other types get the same answer. */
export const ANSWERED_TYPES: readonly number[] = (
  ["A", "AAAA", "NS", "SOA", "CNAME", "TXT", "MX", "SRV", "CAA", "ANY", "AXFR", "IXFR"] as const
).map((type) => DNS_TYPE[type]);

/** It has no text, which would make the response to a forged query larger. */
const NOT_AUTHORITATIVE: ExtendedDnsError = { code: 20, text: "" };

export function answerDnsQuery(zone: DnsZone, query: DnsQuestion, client: DnsClientClass): DnsAnswer {
  const { name, type } = query;
  const respond = (rcode: Rcode, part: Partial<DnsAnswer> = {}): DnsAnswer => ({
    ...emptyDnsAnswer(rcode),
    ...part,
  });
  if (query.class !== DNS_CLASS.IN && query.class !== DNS_CLASS.ANY) return respond(RCODE.REFUSED);
  if (name !== zone.apex && !name.endsWith(`.${zone.apex}`))
    return respond(RCODE.REFUSED, { extendedError: NOT_AUTHORITATIVE });
  // The records depend on the client, so there is no zone to transfer.
  if (type === DNS_TYPE.AXFR || type === DNS_TYPE.IXFR) return respond(RCODE.REFUSED);
  const result = lookUp(zone, name, client);
  if (result === null && zone.awaitsApplications === true) return respond(RCODE.SERVFAIL);
  if (result === null) return respond(RCODE.NXDOMAIN, { authoritative: true, authorities: [zone.soa] });
  const { records, extendedError, soa, unknownTypes } = result;
  if (unknownTypes === "all" || unknownTypes.includes(type))
    return respond(RCODE.SERVFAIL, { extendedError });
  const answers = records.filter(
    (record) => type === DNS_TYPE.ANY || record.type === "CNAME" || DNS_TYPE[record.type as "A"] === type,
  );
  if (answers.length === 0)
    return respond(RCODE.NOERROR, { authoritative: true, authorities: [soa], extendedError });
  const additionals = answers.flatMap((record) =>
    record.type === "NS" ? (zone.fixedRecords.get(record.data) ?? []) : [],
  );
  return respond(RCODE.NOERROR, { authoritative: true, answers, additionals, extendedError });
}

interface LookupResult {
  readonly records: readonly DnsRecord[];
  readonly extendedError: ExtendedDnsError | null;
  /** Sets the negative caching time of an answer without records. */
  readonly soa: DnsRecord;
  /** The query types that cannot be answered without a route. A CNAME would answer all of them. */
  readonly unknownTypes: readonly number[] | "all";
}

const ADDRESS_TYPES: readonly number[] = [DNS_TYPE.A, DNS_TYPE.AAAA, DNS_TYPE.ANY];

/** Where a routed name leads one class of client. */
interface RoutedAnswer {
  readonly targets: readonly string[];
  /** The targets of every site that the name could lead to. */
  readonly alternatives: Iterable<readonly string[]>;
  /** The answer may be about to change. */
  readonly isUncacheable: boolean;
  readonly extendedError: ExtendedDnsError | null;
}

function lookUp(zone: DnsZone, name: string, client: DnsClientClass): LookupResult | null {
  const fixed = zone.fixedRecords.get(name);
  const application = zone.applications.get(name);
  if (application === undefined && !routedNames(zone).includes(name))
    return fixed === undefined
      ? null
      : { records: fixed, extendedError: null, soa: zone.soa, unknownTypes: [] };
  const routed =
    application === undefined ? routeWorkload(zone, name, client) : routeApplication(application, client);
  const records = targetRecords(name, routed.isUncacheable ? 0 : zone.ttl, routed.targets);
  // A cached NODATA would hide the next site if that site has a type of record which this answer lacks. It
  // would also hide the sites of other subnets, because resolvers share it among all clients (RFC 7871 §7.4).
  const possibleTypes = [...routed.alternatives].flat().map(targetRecordType);
  const mayGainType = possibleTypes.some((possible) => !records.some(({ type }) => type === possible));
  const hasAnswer = records.length > 0 || routed.extendedError === NO_READERS;
  return {
    unknownTypes: hasAnswer ? [] : possibleTypes.includes("CNAME") ? "all" : ADDRESS_TYPES,
    records: [...(fixed ?? []), ...records],
    extendedError: routed.extendedError,
    soa: (routed.isUncacheable || zone.usesSubnets) && mayGainType ? withNegativeTtl(zone.soa, 0) : zone.soa,
  };
}

const NO_ROUTE: ExtendedDnsError = { code: 22, text: "no site has passed a health check yet" };
const NO_READERS: ExtendedDnsError = { code: 22, text: "no standby accepts read-only clients" };

function routeWorkload(zone: DnsZone, name: string, { region, targets }: DnsClientClass): RoutedAnswer {
  const alternatives = zone.siteTargets.values();
  const targetsOf = (site: string) => zone.siteTargets.get(site) ?? [];
  const reader = name === zone.readHostname ? zone.readers.get(region) : undefined;
  if (reader === null) return { targets: [], alternatives, isUncacheable: true, extendedError: NO_READERS };
  if (reader !== undefined)
    return {
      targets: targetsOf(reader),
      alternatives,
      isUncacheable: zone.uncacheable.readers.has(region),
      extendedError: null,
    };
  return {
    targets: targets.flatMap(({ site }) => targetsOf(site)),
    alternatives,
    isUncacheable: zone.uncacheable.writers.has(region),
    extendedError: zone.groups.has(region) ? (zone.groups.get(region)?.extendedError ?? null) : NO_ROUTE,
  };
}

/** Multiple sites are ordered like the workload's sites for this client. */
function routeApplication(
  { offered, regions }: RoutedApplication,
  { region, targets }: DnsClientClass,
): RoutedAnswer {
  const regionRoute = regions.get(region);
  const order = (site: string) => {
    const at = targets.findIndex((target) => target.site === site);
    return at === -1 ? targets.length : at;
  };
  const ordered = Object.keys(regionRoute?.weights ?? {}).toSorted((a, b) => order(a) - order(b));
  const sites = regionRoute?.split === true ? ordered.slice(0, 1) : ordered;
  const isUncacheable = regionRoute?.isUncacheable ?? true;
  return {
    targets: sites.flatMap((site) => offered.get(site)?.addresses ?? []),
    alternatives: [...offered.values()].map(({ addresses }) => addresses),
    isUncacheable,
    extendedError: isUncacheable
      ? {
          code: regionRoute !== undefined && sites.length === 0 ? 22 : 3,
          text: regionRoute?.because ?? "no health data for this region",
        }
      : null,
  };
}

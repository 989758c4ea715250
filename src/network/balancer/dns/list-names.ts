// Lists every routed name of a DNS server with its answer for each region, so that it can be published elsewhere. Pure.
import type { DnsNamesResponse } from "../../../core/api/balancer.ts";
import { targetRecordType } from "../../../core/routing/dns-records.ts";
import type { DnsZone } from "./zone.ts";

type RegionAnswer = DnsNamesResponse["names"][number]["regions"][number];

export function listRoutedNames(zone: DnsZone): DnsNamesResponse {
  const targetsOf = (site: string) => zone.siteTargets.get(site) ?? [];
  const writers = [...zone.groups].map(([region, { targets, because }]): RegionAnswer => {
    const sites = targets.map(({ site }) => site);
    return {
      region,
      sites,
      ...addressFields(sites.flatMap(targetsOf)),
      because,
      passing: zone.uncacheable.writers.has(region),
    };
  });
  const readers = writers.map((writerAnswer): RegionAnswer => {
    const { region } = writerAnswer;
    const site = zone.readers.get(region);
    if (site === undefined) return writerAnswer;
    const isUncacheable = zone.uncacheable.readers.has(region);
    return {
      region,
      sites: [],
      ...addressFields(site === null ? [] : targetsOf(site)),
      because: "",
      passing: isUncacheable,
    };
  });
  return {
    names: [
      ...[zone.hostname, ...zone.otherHostnames].map((hostname) => ({ hostname, regions: writers })),
      ...(zone.readHostname === null ? [] : [{ hostname: zone.readHostname, regions: readers }]),
      ...[...zone.applications.values()].map(({ hostname, offered, regions }) => ({
        hostname,
        regions: [...regions].map(
          ([region, { weights, because, isUncacheable }]): RegionAnswer => ({
            region,
            sites: Object.keys(weights),
            ...addressFields(Object.keys(weights).flatMap((site) => offered.get(site)?.addresses ?? [])),
            because,
            passing: isUncacheable,
          }),
        ),
      })),
    ],
  };
}

/** As in release 0.1.0, `addresses` has only IPv4 addresses. */
function addressFields(targets: readonly string[]): Pick<RegionAnswer, "addresses" | "targets"> {
  const addresses = targets.filter((target) => targetRecordType(target) === "A");
  return addresses.length === targets.length ? { addresses } : { addresses, targets: [...targets] };
}

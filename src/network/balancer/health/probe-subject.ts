// Ties a health result to the addresses and the check that it is about. Pure.
//
// Balancers read their plan when they start, so while a change is rolled out, they probe different things under one
// site's name. A result counts only at a balancer whose plan gives the site the same subject.
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { siteTargets } from "../../../core/plan/site-address.ts";
import type { ProbeSubject, ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import { settingDigest } from "../status/settings.ts";

/** A workload's sites are probed at their own addresses, whatever their targets are. */
export function probedAddresses(plan: RoutingPlan, site: string): readonly string[] {
  if (!hasWorkload(plan)) return siteTargets(plan, site).toSorted();
  return plan.sites.flatMap(({ name, address }) => (name === site && address !== null ? [address] : []));
}

/** The digest must stay the same across releases. It leaves out the timing, and the CA file's path. */
function checkDigest({ balancer: { check, port, hostname } }: RoutingPlan): string {
  if (check.kind === "tcp") return settingDigest(["tcp", port]);
  const { path, host = hostname, statuses = [], contains = "", tls } = check;
  const scheme = tls === undefined ? "http" : tls.verify ? "https" : "https unverified";
  return settingDigest([scheme, host, port, path, statuses.toSorted((a, b) => a - b), contains]);
}

export type ProbeSubjects = ReadonlyMap<string, ProbeSubject>;

export function probeSubjects(plan: RoutingPlan): ProbeSubjects {
  const check = checkDigest(plan);
  const checkOf = (site: string): string => {
    const url = plan.balancer.commitCheck?.urls[site];
    return url === undefined ? check : settingDigest([check, url]);
  };
  return new Map(
    plan.sites.map(({ name }) => [name, { addresses: probedAddresses(plan, name), check: checkOf(name) }]),
  );
}

/** Removes the results that are about something else. The subject is optional in the API. */
export function applicableResults(
  subjects: ProbeSubjects,
  rows: readonly ReachabilityRow[],
): ReachabilityRow[] {
  const applies = ({ site, probed }: SiteHealth): boolean =>
    probed === undefined ||
    (probed.check === subjects.get(site)?.check &&
      probed.addresses.join() === subjects.get(site)?.addresses.join());
  return rows.map((row) => ({ ...row, sites: row.sites.filter(applies) }));
}

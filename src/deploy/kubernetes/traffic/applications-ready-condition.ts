// Computes a plan's `ApplicationsReady` condition: whether the applications' names lead to clusters in which the
// applications are ready. Pure.
import type { DnsNamesResponse } from "../../../core/api/balancer.ts";
import type { OfferedApplication } from "../../../core/routing/application-offer.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../kubernetes-object.ts";
import type { AnnotatedObject } from "./object-summaries.ts";
import { describeAnnotatedObject } from "./offers.ts";

export interface DnsServerAnswers {
  readonly site: string;
  /** The server's answers, or why it could not be queried. */
  readonly names: DnsNamesResponse["names"] | string;
}

export interface LocalApplications {
  /** This cluster's site. */
  readonly site: string;
  readonly applications: readonly OfferedApplication[];
  readonly objects: readonly AnnotatedObject[];
}

/** The explanation that the DNS servers of every release add to an answer whose sites all report the application as not ready. */
const NOT_READY_CAVEAT = "the application is not ready";
const SHOWN_MAX = 5;

const listed = (items: readonly string[], separator: string): string =>
  items.slice(0, SHOWN_MAX).join(separator) +
  (items.length > SHOWN_MAX ? `${separator}and ${items.length - SHOWN_MAX} more` : "");

/** Returns host name → the sites to which any server sends any region's clients, although the application is not ready there. */
function unreadyDestinations(
  { site: localSite, applications }: LocalApplications,
  answers: DnsNamesResponse["names"],
): ReadonlyMap<string, ReadonlySet<string>> {
  // This cluster knows its own pods better than a server that has missed an offer.
  const localReadiness = new Map(applications.map(({ hostname, ready }) => [hostname, ready]));
  const destinations = new Map<string, Set<string>>();
  for (const { hostname, regions } of answers)
    for (const { sites, because } of regions)
      for (const site of sites) {
        const isReady =
          (site === localSite ? localReadiness.get(hostname) : undefined) ??
          !because.includes(NOT_READY_CAVEAT);
        if (!isReady) destinations.set(hostname, (destinations.get(hostname) ?? new Set<string>()).add(site));
      }
  return destinations;
}

export function applicationsReadyCondition(
  local: LocalApplications,
  servers: readonly DnsServerAnswers[],
): ConditionState {
  const errors = servers.flatMap(({ site, names }) => (typeof names === "string" ? `${site}: ${names}` : []));
  if (errors.length === servers.length)
    return unknownCondition(
      "NameServersSilent",
      `it is unknown where the applications' names lead, because no DNS server responds (${errors.join("; ")}). Read the log of the container 'names' in the sites' pods`,
    );
  const answers = servers.flatMap(({ names }) => (typeof names === "string" ? [] : names));
  const unready = [...unreadyDestinations(local, answers)].toSorted(([a], [b]) => (a < b ? -1 : 1));
  if (unready.length > 0) {
    const objects = new Map(local.objects.flatMap((each) => each.hostnames.map((name) => [name, each])));
    const problems = unready.map(([hostname, sites]) => {
      const object = objects.get(hostname);
      const application = object === undefined ? "the application" : describeAnnotatedObject(object);
      return `${hostname} leads to ${[...sites].toSorted().join(" and ")}, where ${application} is not ready`;
    });
    return falseCondition(
      "ApplicationNotReady",
      `${listed(problems, "; ")}. Start or repair the application's pods in that cluster, for each of its Services, and check those Services' targetPort and the condition Offered there. To move its clients instead, switch over to a site where it is ready`,
    );
  }
  const offered = new Set(local.applications.map(({ hostname }) => hostname));
  const unrouted = answers
    .filter(
      ({ hostname, regions }) => offered.has(hostname) && regions.some(({ sites }) => sites.length === 0),
    )
    .map(({ hostname }) => hostname);
  if (unrouted.length > 0)
    return falseCondition(
      "NoSiteCommits",
      `a DNS server has no answer for ${listed([...new Set(unrouted)].toSorted(), ", ")}, because it knows no site that runs the application and can commit. See the condition Committing`,
    );
  const served = new Set([...offered, ...answers.map(({ hostname }) => hostname)]);
  const unserved = local.objects.flatMap(({ hostnames }) => hostnames).filter((name) => !served.has(name));
  if (unserved.length > 0)
    return falseCondition(
      "NameNotServed",
      `no cluster advertises ${listed([...new Set(unserved)].toSorted(), ", ")}, so clients get no address. See the condition Offered`,
    );
  // A standby cluster may run no pods on purpose, so this is no failure.
  const idle = local.applications.flatMap(({ hostname, ready }) => (ready ? [] : hostname)).toSorted();
  return {
    status: "True",
    reason: "ApplicationsReady",
    message: [
      "no name leads to a cluster where its application is not ready",
      ...(idle.length === 0 ? [] : [`not ready for a failover to this cluster: ${listed(idle, ", ")}`]),
    ].join("; "),
  };
}

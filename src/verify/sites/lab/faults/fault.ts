// Defines a fault as data that maps a target to changes in the lab. The lab supervisor applies and reverts them.
import { dataSites, isPromotable, type SiteLayout } from "../../../../core/plan/plan.ts";
import type { LabChange } from "../../../lab/changes.ts";
import { labHostOf, type LabTopology } from "../../../lab/topology.ts";
import type { FaultEffect } from "../../../../strategies/contract.ts";

export interface FaultTarget {
  /** The site the fault hits. */
  readonly site: string;
  /** The other site of a fault between two sites. If null, one is chosen. */
  readonly peer: string | null;
  /** The process that a fault of the site's member hits. */
  readonly process: string;
  /** The sites that run that process, for a fault of a shard. By default, all. */
  readonly replicas?: readonly string[];
}

export interface LabFault {
  readonly kind: string;
  readonly summary: string;
  readonly changes: (target: FaultTarget, topology: LabTopology) => readonly LabChange[];
  /** Changes that are in force for `ms` before the fault, as its first symptoms. */
  readonly prelude?: { readonly ms: number; readonly changes: LabFault["changes"] };
  /** Set if the fault hits all sites in the region of its target. The plan's objectives for a region then apply. */
  readonly domain?: "region";
  /** Set if the fault hits all sites but one. No objective of a plan covers that, and an operator must force a recovery. */
  readonly sparesOneSite?: true;
  /** Set if the fault affects the link between two sites, so that a peer may be named. */
  readonly takesPeer?: true;
  /** Set if the fault requires this kind of disk. */
  readonly disks?: "loop";
  /** Set if recovery needs backups, or if the sites must be Kubernetes clusters, run agents or hold shards. */
  readonly needs?: "backups" | "clusters" | "agents" | "shards";
  /** Set if the fault moves the site's pod, which needs pod networking. */
  readonly movesPod?: true;
  /** Set if the fault hits the target's process, so that another one may be named. */
  readonly takesProcess?: true;
  readonly effect: FaultEffect;
  /** Whether the fault lasts until it is healed. A kill, for example, is over at once. */
  readonly lastsUntilHeal: boolean;
}

/** Whether the fault affects all sites, in which case the RTO objective for one site does not apply. */
export const affectsAllSites = ({ effect }: Pick<LabFault, "effect">): boolean =>
  effect === "workload-gone" || effect === "data-gone";

export const labSiteNames = (topology: LabTopology): string[] =>
  topology.hosts.filter((host) => host.kind === "site").map((host) => host.name);

/** The site that takes over from `lostSite` if an operator chooses it. */
export function survivingSite(plan: SiteLayout, lostSite: string): string {
  const survivor = dataSites(plan).find((site) => site.name !== lostSite && isPromotable(site));
  if (survivor === undefined) throw new RangeError(`there is no site to promote besides ${lostSite}`);
  return survivor.name;
}

/** The sites that a fault of one or several whole sites hits. */
export function sitesHit(
  { domain, sparesOneSite }: Pick<LabFault, "domain" | "sparesOneSite">,
  { site }: FaultTarget,
  topology: LabTopology,
): string[] {
  const sites = labSiteNames(topology);
  if (sparesOneSite === true) return sites.filter((name) => name !== survivingSite(topology.plan, site));
  if (domain === undefined) return [site];
  return sites.filter((name) => labHostOf(topology, name).region === labHostOf(topology, site).region);
}

export const otherLabSites = (target: FaultTarget, topology: LabTopology): string[] =>
  labSiteNames(topology).filter((site) => site !== target.site);

/** If the site chosen for the drill turns out to be the named peer, another peer is used. */
export const faultPeerOf = (target: FaultTarget, topology: LabTopology): string => {
  const [first] = otherLabSites(target, topology);
  const peer = target.peer === target.site ? first : (target.peer ?? first);
  if (peer === undefined) throw new RangeError("this fault needs two sites");
  return peer;
};

/** Both directions between a site and each of the others. */
export const linksBetween = (site: string, others: readonly string[]) =>
  others.flatMap((other) => [
    { from: site, to: other },
    { from: other, to: site },
  ]);

/** Changes all links between the target site and its peers. */
export const setPeerLinks =
  (set: Extract<LabChange, { kind: "links" }>["set"]): LabFault["changes"] =>
  (target, topology) => [
    { kind: "links", ends: linksBetween(target.site, otherLabSites(target, topology)), set },
  ];

// Computes the connection marks and the nftables table for all ports of the virtual IP. Pure.
//
//    read-write port, services ─► marks 1 … n           the site that the route selects
//    read-only port            ─► marks n + 1 … 2n      a standby, or the same site as writers
//
// A site's readers have separate marks, so that a promotion can reset them while the site starts to accept writers.
import { addressedSites, requireAddress } from "../../../core/plan/site-address.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { DesiredPaths } from "../data-plane.ts";
import {
  adoptConntrackMarks,
  type ConntrackMarks,
  newConntrackMarks,
  type ConntrackMarksUpdate,
  nextConntrackMarks,
} from "./conntrack-marks.ts";
import type { VipTable } from "./ruleset.ts";

export interface PortMarks {
  readonly writers: ConntrackMarks;
  readonly readers: ConntrackMarks;
}

/** `existingMarks` holds the marks of connections left by a previous run of this balancer. */
export function newPortMarks(
  plan: RoutingPlan,
  generation: number,
  existingMarks: readonly number[],
): PortMarks {
  const sites = plan.sites.map(({ name }) => name);
  const nonZeroMarks = existingMarks.filter((mark) => mark !== 0);
  return {
    writers: adoptConntrackMarks(newConntrackMarks(sites, generation), nonZeroMarks),
    readers: adoptConntrackMarks(
      newConntrackMarks(plan.balancer.readers === undefined ? [] : sites, generation, sites.length + 1),
      nonZeroMarks,
    ),
  };
}

/** Numbers the sites of another plan. Every connection keeps its mark, and no later mark equals an earlier one. */
export function withPlanSites(previous: PortMarks, plan: RoutingPlan): PortMarks {
  const next = newPortMarks(plan, lastMarkGeneration(previous), []);
  const carried = (side: keyof PortMarks): ConntrackMarks => ({
    ...next[side],
    liveMarks: previous[side].liveMarks,
    dead: previous[side].dead,
  });
  return { writers: carried("writers"), readers: carried("readers") };
}

export interface PortMarksUpdate {
  readonly marks: PortMarks;
  readonly table: VipTable;
  /** The marks that this change made dead. */
  readonly killed: readonly (ConntrackMarksUpdate["killed"][number] & { readonly readers?: true })[];
}

export function nextPortMarks(
  previous: PortMarks,
  desired: DesiredPaths,
  name: string,
  plan: RoutingPlan,
): PortMarksUpdate {
  const writers = nextConntrackMarks(previous.writers, desired);
  const { to, usable } = desired.readers ?? { to: null, usable: null };
  const readers = nextConntrackMarks(previous.readers, {
    weights: Object.fromEntries((to ?? []).map((site) => [site, 1])),
    usable,
  });
  const marks = { writers: writers.marks, readers: readers.marks };
  return {
    marks,
    table: buildVipTable(marks, name, plan, writers.shares, to === null ? null : readers.shares),
    killed: [...writers.killed, ...readers.killed.map((each) => ({ ...each, readers: true as const }))],
  };
}

export function buildVipTable(
  { writers, readers }: PortMarks,
  table: string,
  plan: RoutingPlan,
  shares: VipTable["shares"],
  readerShares: VipTable["shares"] | null,
): VipTable {
  const { virtualAddress, port, readers: readersSpec, services = [] } = plan.balancer;
  const targets = [writers, readers].flatMap(({ liveMarks }) =>
    plan.sites.flatMap(({ name, address }) =>
      (liveMarks[name] ?? []).map((mark) => ({ mark, address: requireAddress(address, `site ${name}`) })),
    ),
  );
  return {
    table,
    virtualAddress,
    port,
    otherPorts: services.map((service) => service.port),
    shares,
    ...(readersSpec === undefined ? {} : { readers: { port: readersSpec.port, shares: readerShares } }),
    targets,
    ...(plan.eastWest === undefined
      ? {}
      : { tunnelledSites: addressedSites(plan.sites).map(({ address }) => address) }),
    dead: [...writers.dead, ...readers.dead],
  };
}

/** Returns the last generation used. */
export const lastMarkGeneration = ({ writers, readers }: PortMarks): number =>
  Math.max(writers.generation, readers.generation);

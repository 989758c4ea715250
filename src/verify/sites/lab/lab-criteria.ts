// Derives a lab drill's criteria from those of the plan's objectives that apply to the fault. Pure.
import type { TimelineEvent } from "../../../core/results/drill-result.ts";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import { CONVERGENCE } from "../../../checkers/eventual/convergence.ts";
import { EPOCHS } from "../../../checkers/epochs.ts";
import type { DrillObjectives, DrillCriteria } from "../contract.ts";
import { type LabFault, type FaultTarget, affectsAllSites } from "./faults/fault.ts";
import { isolateSite, partitionOneWay } from "./faults/partitions.ts";
import type { LabDrillRequest } from "./request.ts";
import type { DrillRules } from "../../../strategies/contract.ts";
import type { PredictedClients } from "../../../strategies/estimate.ts";
import { strategyOf } from "../../../strategies/table.ts";

/**
 * Client profiles that look up the address again only after an error, or never. They are reported, but count towards no
 * objective (docs/how-to/drills.md).
 */
const NEVER_RESOLVES_AGAIN = ["pinned", "keep-alive", "dns-floor"] as const;

const GUARANTEES = {
  strong: { name: "strong consistency", models: "all" },
  "single-primary": { name: "one primary at a time", models: [EPOCHS] },
  eventual: { name: "eventual consistency", models: [CONVERGENCE] },
} as const satisfies Record<DrillRules["guarantee"], DrillObjectives["consistency"]>;

/** Clients of a Service run in the site's cluster, so a partition of the site cuts them off as well. */
const losesOwnClients = ({ kind, effect }: LabFault, { profiles }: LabDrillRequest["load"]): boolean =>
  effect === "site-unreachable" ||
  (profiles.includes("service") && [isolateSite.kind, partitionOneWay.kind].includes(kind));

/** If there is no other region, these are the only clients that can show a recovery, unless they are lost with the site's cluster. */
const countsOwnRegion = ({ regions }: Plan, { profiles }: LabDrillRequest["load"]): boolean =>
  regions.length === 1 && !profiles.includes("service");

export function labDrillCriteria(
  plan: Plan,
  { fault, load }: Pick<LabDrillRequest, "fault" | "load">,
  target: FaultTarget,
): DrillCriteria {
  const targetRegion = plan.sites.find((site) => site.name === target.site)?.region;
  const excludesRegion = losesOwnClients(fault, load) && !countsOwnRegion(plan, load);
  return {
    load,
    objectives: objectivesFor(plan, fault),
    targetSite: target.site,
    requiredReplicas: dataSites(plan).map((site) => site.name),
    separateReplicas: [],
    // The headline figure is the worst among regions whose site survives, and clients that repeat their lookups.
    excludedFromRto: {
      regions: excludesRegion && targetRegion !== undefined ? [targetRegion] : [],
      profiles: NEVER_RESOLVES_AGAIN,
    },
    ...strategyOf(plan).drillRules.criteria,
    // After a momentary fault, or one that hits every site, recovery means restarting, not working around the fault.
    faultLastsUntilHeal: fault.lastsUntilHeal && !affectsAllSites(fault),
    faultMayBeUnmarked: false,
    locationsWithoutHistory: [],
    reportNotes: [],
    failoverLossEstimateMs: (timeline, faultAtMs) => estimatedLossMs(timeline, faultAtMs, target.site),
  };
}

/** The clients that are expected to determine the drill's RTO. Only those of the virtual IP can wait for a new route. */
export const worstCountedClients = (
  plan: Plan,
  { load }: Pick<LabDrillRequest, "load">,
): PredictedClients => ({
  path: load.profiles.includes("dns") ? "dns" : "virtual-ip",
  timeoutMs: load.profiles.includes("direct") ? 0 : load.deadlineMs,
  regions: countsOwnRegion(plan, load) ? "all" : "surviving",
});

export const objectivesFor = (
  plan: Plan,
  fault: Pick<LabFault, "effect" | "domain" | "sparesOneSite">,
): DrillObjectives => ({
  ...siteObjectives(plan, fault),
  // A forced recovery may lose writes, which strong consistency forbids.
  consistency:
    GUARANTEES[fault.sparesOneSite === true ? "single-primary" : strategyOf(plan).drillRules.guarantee],
});

/** Returns the plan's RTO and RPO objectives for the loss of a site or a region, as far as they apply to the fault. */
export function siteObjectives(
  plan: Pick<Plan, "objectives">,
  fault: Pick<LabFault, "effect" | "domain" | "sparesOneSite">,
): Omit<DrillObjectives, "consistency"> {
  if (fault.sparesOneSite === true) return { recoveryTimeMs: null, loss: null };
  const applicable = plan.objectives.filter(({ survive }) => survive === (fault.domain ?? "site"));
  const strictest = (key: "recoveryTimeMs" | "recoveryPointMs"): number | null =>
    applicable.length === 0 ? null : Math.min(...applicable.map((objective) => objective[key]));
  const rpoMs = strictest("recoveryPointMs");
  return {
    // The RTO objective covers the loss of one site. Durability must hold even if all sites fail at once.
    recoveryTimeMs: affectsAllSites(fault) ? null : strictest("recoveryTimeMs"),
    loss: rpoMs === null ? null : rpoMs === 0 ? { unit: "writes", most: 0 } : { unit: "ms", most: rpoMs },
  };
}

/** Returns the largest data loss estimated for this drill's failovers, ignoring estimates of zero. */
function estimatedLossMs(timeline: readonly TimelineEvent[], faultAtMs: number, site: string): number | null {
  const estimatesMs = timeline.flatMap((event) =>
    event.event === "loss-judged" &&
    event.from === site &&
    event.atMs >= faultAtMs &&
    event.ms !== null &&
    event.ms > 0
      ? [event.ms]
      : [],
  );
  return estimatesMs.length === 0 ? null : Math.max(...estimatesMs);
}

// Computes how many more failures a workload tolerates: the largest n such that, after losing any n units of a failure
// domain, the remaining sites hold every acknowledged write, have a quorum and can commit. Sites are few, so every
// combination is checked. Each site has one member, so losing a node or zone counts as losing its site.
import type { FailureDomain } from "../../core/plan/plan.ts";
import { sealsNeeded } from "../state-machine/quorum.ts";
import { availableVoterCount, type EnforcedRegions } from "../state-machine/regions.ts";
import type { Certainty, FaultTolerance } from "./workload-status.ts";

export interface SiteRedundancy {
  readonly site: string;
  readonly region: string;
  readonly data: Certainty;
  readonly vote: Certainty;
}

/** Returns the named requirements that the survivors of `siteCount` sites must meet. */
export type QuorumRule = (
  siteCount: number,
  assumption: UnknownSiteAssumption,
) => readonly (readonly [RequirementName, Requirement])[];

/** Each acknowledged write is on k voters (src/failover/state-machine/quorum.ts), and the agents need the store. */
export interface PrimaryQuorum {
  readonly primary: string | null;
  /** Null if no agent reports them. */
  readonly voters: readonly string[] | null;
  readonly acknowledgements: number;
  /** Only one store member votes, and an operator replaces it if it fails, so any surviving site can continue. */
  readonly isSingleVoter?: boolean;
  /** The number of standbys needed to commit. The default is `acknowledgements`. */
  readonly standbysNeeded?: number;
  readonly regions?: EnforcedRegions;
}

type Requirement = (survivors: readonly SiteRedundancy[]) => boolean;
type RequirementName = FaultTolerance["limitedBy"];

/** "pessimistic" treats sites in an unknown state as failed, and "optimistic" treats them as healthy. */
type UnknownSiteAssumption = "pessimistic" | "optimistic";
const counts = (certainty: Certainty, assumption: UnknownSiteAssumption): boolean =>
  certainty === "yes" || (certainty === "unknown" && assumption === "optimistic");

export const votesNeeded = (
  siteCount: number,
  { isSingleVoter }: Pick<PrimaryQuorum, "isSingleVoter"> = {},
): number => (isSingleVoter === true ? 1 : Math.floor(siteCount / 2) + 1);

const hasVotes =
  (needed: number, assumption: UnknownSiteAssumption): Requirement =>
  (survivors) =>
    survivors.filter(({ vote }) => counts(vote, assumption)).length >= needed;

/** Every site commits locally, so any one site that has its peers' writes is enough. */
export const anySiteRule: QuorumRule = (_all, assumption) => [
  ["acknowledged writes", (survivors) => survivors.some(({ data }) => counts(data, assumption))],
];

/** The engine has its own consensus, which needs a majority of all members. */
export const majorityRule: QuorumRule = (siteCount, assumption) => [
  ["majority", hasVotes(votesNeeded(siteCount), assumption)],
];

export const primaryRule =
  (quorum: PrimaryQuorum): QuorumRule =>
  (siteCount, assumption) => {
    const { primary, voters, acknowledgements, standbysNeeded = acknowledgements, regions } = quorum;
    const sitesWithData = (survivors: readonly SiteRedundancy[]) =>
      survivors.filter((each) => counts(each.data, assumption));
    const holdsAllWrites: Requirement = (survivors) => {
      const survivingSites = sitesWithData(survivors).map(({ site }) => site);
      if (primary !== null && survivingSites.includes(primary)) return true;
      if (voters === null) return assumption === "optimistic" && survivingSites.length > 0;
      if (acknowledgements === 0) return survivingSites.length > 0;
      const sealCount = voters.filter((site) => survivingSites.includes(site)).length;
      return sealCount > 0 && sealCount >= sealsNeeded({ voters, acknowledgements });
    };
    const canCommit: Requirement = (survivors) => {
      const sites = sitesWithData(survivors).map(({ site }) => site);
      return sites.length > 0 && availableVoterCount(regions, primary, sites) >= standbysNeeded;
    };
    return [
      ["acknowledged writes", holdsAllWrites],
      ["store majority", hasVotes(votesNeeded(siteCount, quorum), assumption)],
      ["standbys to commit with", canCommit],
    ];
  };

/** Groups the sites that fail together. */
function failureUnits(
  redundancy: readonly SiteRedundancy[],
  domain: FailureDomain,
): readonly (readonly string[])[] {
  if (domain !== "region") return redundancy.map(({ site }) => [site]);
  const regions = [...new Set(redundancy.map(({ region }) => region))];
  return regions.map((name) => redundancy.filter(({ region }) => region === name).map(({ site }) => site));
}

function* combinations<T>(items: readonly T[], count: number, from = 0): Generator<readonly T[]> {
  if (count === 0) yield [];
  else
    for (let index = from; index <= items.length - count; index += 1)
      for (const rest of combinations(items, count - 1, index + 1)) yield [items[index] as T, ...rest];
}

/** Returns the largest n such that `test` holds after losing any n units. Also returns 0 if it already fails. */
function failuresTolerated(
  redundancy: readonly SiteRedundancy[],
  units: readonly (readonly string[])[],
  test: Requirement,
): number {
  for (let lostCount = 1; lostCount <= units.length; lostCount += 1)
    for (const lostUnits of combinations(units, lostCount)) {
      const lostSites = new Set(lostUnits.flat());
      if (!test(redundancy.filter(({ site }) => !lostSites.has(site)))) return lostCount - 1;
    }
  return units.length;
}

export function faultToleranceOf(
  domain: FailureDomain,
  required: number,
  redundancy: readonly SiteRedundancy[],
  rule: QuorumRule,
): FaultTolerance {
  const units = failureUnits(redundancy, domain);
  const tolerancesAssuming = (assumption: UnknownSiteAssumption) =>
    rule(redundancy.length, assumption).map(
      ([requirement, test]) => [requirement, failuresTolerated(redundancy, units, test)] as const,
    );
  const pessimistic = tolerancesAssuming("pessimistic");
  const optimistic = tolerancesAssuming("optimistic");
  const minimumOf = (tolerances: typeof pessimistic) => Math.min(...tolerances.map(([, count]) => count));
  const toleranceOf = (tolerances: typeof pessimistic, names: readonly RequirementName[]) =>
    tolerances.find(([requirement]) => names.includes(requirement))?.[1] ?? 0;
  const certainCount = minimumOf(pessimistic);
  const dataRequirements = ["acknowledged writes", "majority"] as const;
  return {
    domain,
    promised: required,
    now: certainCount,
    atMost: minimumOf(optimistic),
    limitedBy: pessimistic.find(([, count]) => count === certainCount)?.[0] ?? "majority",
    data: toleranceOf(pessimistic, dataRequirements),
    dataAtMost: toleranceOf(optimistic, dataRequirements),
    store: toleranceOf(pessimistic, ["store majority", "majority"]),
  };
}

/** Whether the other sites meet every requirement without this one. */
export function survivesWithout(
  site: string | null,
  redundancy: readonly SiteRedundancy[],
  rule: QuorumRule,
): Certainty {
  const survivors = redundancy.filter((each) => each.site !== site);
  const meetsAll = (assumption: UnknownSiteAssumption) =>
    rule(redundancy.length, assumption).every(([, test]) => test(survivors));
  return meetsAll("pessimistic") ? "yes" : meetsAll("optimistic") ? "unknown" : "no";
}

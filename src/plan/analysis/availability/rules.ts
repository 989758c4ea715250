// The rules of `outlast check` for failure domains, quorums and network partitions. Pure.
import { dataSites, type FailureDomain, type Plan } from "../../../core/plan/plan.ts";
import { formatDurationMs as show } from "../../../core/text/units.ts";
import { allowedLossMs } from "../../../failover/state-machine/data-loss/loss-budget.ts";
import { availableVoterCount, enforcedRegionsOf } from "../../../failover/state-machine/regions.ts";
import type { AvailabilityLimit, GroupCapability } from "../../../strategies/availability.ts";
import { strategyOf } from "../../../strategies/table.ts";
import type { Rule, RuleMatch } from "../rule.ts";
import type { AvailabilityAnalysis } from "./analyse.ts";
import { capabilityAfter, failureUnits, possiblePrimaries, type SiteLayout, siteLayoutOf } from "./layout.ts";
import { describeLimit, shortList } from "./text.ts";
import { failuresTolerated } from "./tolerance.ts";

type AvailabilityRule = Rule<{ readonly plan: Plan; readonly availability: AvailabilityAnalysis }>;

/** The largest value that the plan's schema accepts. */
const ACKNOWLEDGEMENTS_MAX = 8;

interface Counterexample extends GroupCapability {
  /** For example, "if region eu-west fails while paris is the primary". */
  readonly condition: string;
}

/** Finds a single failure of this level with a bad outcome, trying the preferred primary first. */
function findFailure(
  layout: SiteLayout,
  level: FailureDomain,
  isBad: (capability: GroupCapability) => boolean,
): Counterexample | null {
  const units = failureUnits(layout, level);
  for (const primary of possiblePrimaries(layout))
    for (const unit of units) {
      const capability = capabilityAfter(layout, [unit], primary);
      if (!isBad(capability)) continue;
      const name =
        level === "node" || level === "zone" ? `the ${level} of ${unit.name}` : `${level} ${unit.name}`;
      const subject = level === "site" && unit.name === primary ? "it" : primary;
      return {
        ...capability,
        condition: `if ${name} fails${subject === null ? "" : ` while ${subject} is the primary`}`,
      };
    }
  return null;
}

/** Calls `describe` for each objective that a single failure of its level violates. */
function objectiveMatches(
  plan: Plan,
  isBad: (capability: GroupCapability) => boolean,
  describe: (
    failure: Counterexample,
    objective: Plan["objectives"][number],
    index: number,
  ) => RuleMatch | null,
): RuleMatch[] {
  const layout = siteLayoutOf(plan);
  const levels = new Set(plan.objectives.map(({ survive }) => survive));
  const failures = new Map([...levels].map((level) => [level, findFailure(layout, level, isBad)]));
  return plan.objectives.flatMap((objective, index) => {
    const failure = failures.get(objective.survive) ?? null;
    return (failure === null ? null : describe(failure, objective, index)) ?? [];
  });
}

const ACKNOWLEDGE_FROM_OTHER_REGIONS =
  "set spec.strategy.acknowledgeFrom: other-regions, or keep only one promotable site in each region";

function remedyFor(limit: AvailabilityLimit, { strategy, objectives }: Plan): string {
  switch (limit) {
    case "too-few-standbys":
      return strategy.whenBehind === undefined
        ? "add a data site in another failure domain, or set whenReplicaLost: continue"
        : "add a data site in another failure domain, or remove spec.strategy.whenBehind";
    case "no-backups":
      return "move the backup repository out of this failure domain, and set spec.backup.location";
    case "too-few-seals":
      return ACKNOWLEDGE_FROM_OTHER_REGIONS;
    case "loss-above-objective":
      return objectives.some(({ survive }) => survive === "site")
        ? "raise the rpo of the objective with survive: site, or use mode: synchronous"
        : "add an objective with survive: site; only its rpo permits an automatic failover to lose data";
    default:
      return "add a site in another failure domain";
  }
}

const objectiveNotSurvived: AvailabilityRule = {
  id: "objective-not-survived",
  severity: "warning",
  summary: "A failure that an objective names stops writes until the failed sites return.",
  check: ({ plan }) =>
    objectiveMatches(
      plan,
      ({ writes }) => writes === "none",
      ({ condition, limit }, _objective, index) =>
        limit === null
          ? null
          : {
              path: ["spec", "objectives", index, "survive"],
              reason: `${condition}, writes stop and no failover can restore them: ${describeLimit(limit)}`,
              remedy: remedyFor(limit, plan),
            },
    ),
};

const objectiveLosesData: AvailabilityRule = {
  id: "objective-loses-data",
  severity: "warning",
  summary: "An objective has an RPO of zero, but the failure that it names can lose acknowledged writes.",
  check: ({ plan }) =>
    objectiveMatches(
      plan,
      ({ dataLoss }) => dataLoss !== "none",
      ({ condition }, { recoveryPointMs }, index) =>
        recoveryPointMs > 0
          ? null
          : {
              path: ["spec", "objectives", index, "rpo"],
              reason: `${condition}, every site that has acknowledged a commit may fail with it, so an RPO of 0s is not guaranteed`,
              remedy: ACKNOWLEDGE_FROM_OTHER_REGIONS,
            },
    ),
};

const objectiveNeedsOperator: AvailabilityRule = {
  id: "objective-needs-operator",
  severity: "warning",
  summary:
    "Failover is automatic, but a failure that an objective names needs an operator to accept data loss.",
  check: ({ plan }) =>
    objectiveMatches(
      plan,
      ({ limit }) => limit === "too-few-seals" || limit === "loss-above-objective",
      ({ condition, limit }, { recoveryTimeMs }, index) =>
        limit === null
          ? null
          : {
              path: ["spec", "objectives", index, "rto"],
              reason: `${condition}, the failover waits for an operator (${describeLimit(limit)}), and the RTO of ${show(recoveryTimeMs)} has to include that wait`,
              remedy: remedyFor(limit, plan),
            },
    ),
};

const rpoNotEnforced: AvailabilityRule = {
  id: "rpo-not-enforced",
  severity: "warning",
  summary:
    "An objective for a node, zone or region has a stricter RPO than the site's, which is the one that agents enforce.",
  check({ plan }) {
    const enforcedMs = allowedLossMs(plan.objectives);
    return objectiveMatches(
      plan,
      ({ writes, dataLoss }) => (writes === "failover" || writes === "operator") && dataLoss !== "none",
      ({ condition }, { recoveryPointMs }, index) =>
        recoveryPointMs >= enforcedMs
          ? null
          : {
              path: ["spec", "objectives", index, "rpo"],
              reason: `the RPO of ${show(recoveryPointMs)} is not enforced: ${condition}, the agents accept a data loss of up to ${show(enforcedMs)}, the RPO of the objective with survive: site`,
              remedy: `lower the rpo of the objective with survive: site to ${show(recoveryPointMs)}, or raise this one to ${show(enforcedMs)}`,
            },
    );
  },
};

const witnessInFailureDomain: AvailabilityRule = {
  id: "witness-in-failure-domain",
  severity: "warning",
  summary: "A witness shares a region with a data site, and the loss of that region leaves no majority.",
  check({ plan }) {
    const layout = siteLayoutOf(plan);
    const majority = layout.strategy.quorums.find(({ purpose }) => purpose === "store")?.needed ?? 0;
    return failureUnits(layout, "region").flatMap((region): RuleMatch[] => {
      const remainingVotes = layout.total.siteCount - region.siteCount;
      const witnesses = region.siteCount - region.dataSiteCount;
      const hasSuccessor = layout.total.promotableCount > region.promotableCount;
      if (
        region.dataSiteCount === 0 ||
        !hasSuccessor ||
        remainingVotes >= majority ||
        remainingVotes + witnesses < majority
      )
        return [];
      const index = plan.sites.findIndex((site) => site.witness === true && site.region === region.name);
      return [
        {
          path: ["spec", "sites", index, "region"],
          reason: `region ${region.name} has both a witness and data (${shortList(region.members)}): its failure leaves ${remainingVotes} of ${layout.total.siteCount} votes, and the consensus store needs ${majority}`,
          remedy: "move the witness to a region that has no data site",
        },
      ];
    });
  },
};

const repositoryInFailureDomain: AvailabilityRule = {
  id: "repository-in-failure-domain",
  severity: "warning",
  summary: "The backup repository can fail together with the data that it protects.",
  check({ plan, availability: { repository, primary } }) {
    if (repository === null) return [];
    const holders = dataSites(plan);
    const isPrimaryIn = (sites: typeof holders) =>
      primary === null ? sites.length === holders.length : sites.some(({ name }) => name === primary);
    const regions = new Set(plan.sites.map(({ region }) => region));
    // A plan with a single region has accepted the loss of that region.
    const sharesRegion =
      regions.size > 1 && isPrimaryIn(holders.filter(({ region }) => region === repository.region));
    const sharesSite = holders.some(({ name }) => name === repository.site && (primary ?? name) === name);
    if (!sharesSite && !sharesRegion) return [];
    const domain = sharesSite ? `at site ${repository.site}` : `in region ${repository.region}`;
    const data = primary === null ? "a replica" : `the primary (${primary})`;
    const isLocal = repository.basis === "local-directory";
    return [
      {
        path: ["spec", "backup", repository.basis === "location" ? "location" : "repository"],
        reason: `the backup repository is ${isLocal ? "a local directory " : ""}${domain}, so one failure can destroy both ${data} and the backups`,
        remedy: `move the repository to another ${sharesSite ? "site or region" : "region"}${isLocal ? "; if the directory is a network mount, set spec.backup.location" : ""}`,
      },
    ];
  },
};

const acknowledgementsLimitTolerance: AvailabilityRule = {
  id: "acknowledgements-limit-tolerance",
  severity: "note",
  summary:
    "With another number of synchronous acknowledgements, the same sites would tolerate more failures.",
  check({ plan }) {
    const { strategy } = plan;
    const { engineFacts } = strategyOf(plan);
    if (!strategy.acknowledgements || !("acknowledgementsMax" in engineFacts)) return [];
    const toleratedWith = (acknowledgements: number): number => {
      const layout = siteLayoutOf({ ...plan, strategy: { ...strategy, acknowledgements } });
      const { automatically, withoutDataLoss } = failuresTolerated(layout, failureUnits(layout, "site"));
      return Math.min(automatically, withoutDataLoss);
    };
    const maxAcknowledgements = Math.min(
      engineFacts.acknowledgementsMax ?? ACKNOWLEDGEMENTS_MAX,
      availableVoterCount(enforcedRegionsOf(plan), null, strategy.candidates),
    );
    const choices = Array.from({ length: maxAcknowledgements }, (_, index) => toleratedWith(index + 1));
    const [current, best] = [toleratedWith(strategy.acknowledgements), Math.max(...choices)];
    if (best <= current) return [];
    const bestAcknowledgements = choices.indexOf(best) + 1;
    return [
      {
        path: ["spec", "strategy", "acknowledgements"],
        reason: `with acknowledgements: ${strategy.acknowledgements}, the plan tolerates ${current} simultaneous site ${current === 1 ? "failure" : "failures"} without an operator or data loss; with ${bestAcknowledgements} it would tolerate ${best}`,
        remedy: `set acknowledgements: ${bestAcknowledgements}${bestAcknowledgements > strategy.acknowledgements ? " if commits can wait for more distant standbys" : ""}`,
      },
    ];
  },
};

const twoSitesRiskSplitBrain: AvailabilityRule = {
  id: "two-sites-risk-split-brain",
  severity: "note",
  summary: "With two sites, a manual failover during a network partition creates a second primary.",
  check: ({ availability }) =>
    availability.partitions.rows
      .filter(({ risksSplitBrain }) => risksSplitBrain)
      .map(({ sides: [first, second] }) => ({
        path: ["spec", "sites"],
        reason: `${second.sites.join()} cannot tell a failure of ${first.sites.join()} from a network partition, in which ${first.sites.join()} keeps writing`,
        remedy:
          "make sure that the primary is down before you run 'outlast failover --lost', or add a witness",
      })),
};

const evenSplitStopsWrites: AvailabilityRule = {
  id: "even-split-stops-writes",
  severity: "note",
  summary: "The number of sites is even, so a partition into two halves leaves neither with a majority.",
  check: ({ plan: { sites }, availability: { quorums } }) =>
    sites.length % 2 === 0 && (quorums[0]?.needed ?? 0) > sites.length / 2
      ? [
          {
            path: ["spec", "sites"],
            reason: `if the ${sites.length} sites are partitioned into halves, neither has the ${sites.length / 2 + 1} that writes need`,
            remedy: "use an odd number of sites",
          },
        ]
      : [],
};

const zonesAddNoRedundancy: AvailabilityRule = {
  id: "zones-add-no-redundancy",
  severity: "note",
  summary: "A site lists several zones or nodes, but Outlast runs only one member there.",
  check({ plan }) {
    const multiZoneSites = plan.sites.filter(
      ({ zones }) => zones.length > 1 || zones.some(({ nodes }) => nodes.length > 1),
    );
    if (multiZoneSites[0] === undefined) return [];
    return [
      {
        path: ["spec", "sites", plan.sites.indexOf(multiZoneSites[0]), "zones"],
        reason: `each site runs one member, on the machine with its address: if that node or its zone fails, the whole site fails (${shortList(multiZoneSites.map(({ name }) => name))})`,
        remedy: "list each zone that should hold a replica as a site of its own, in the same region",
      },
    ];
  },
};

export const AVAILABILITY_RULES: readonly AvailabilityRule[] = [
  objectiveNotSurvived,
  objectiveLosesData,
  objectiveNeedsOperator,
  rpoNotEnforced,
  witnessInFailureDomain,
  repositoryInFailureDomain,
  acknowledgementsLimitTolerance,
  twoSitesRiskSplitBrain,
  evenSplitStopsWrites,
  zonesAddNoRedundancy,
];

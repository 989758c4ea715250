// Computes the three status conditions, each with its reason and age, from the strategy's assessment.
//
//   Available   some site can commit now
//   Protected   writes acknowledged now survive the failures that the plan names
//   PeerReady   another site can take over now, automatically if the plan says so (distributed: another site also serves)
import type { Plan } from "../../core/plan/plan.ts";
import type { CurrentEpoch } from "./current-epoch.ts";
import { describeFailoverWait } from "./failover-wait.ts";
import type { SiteRedundancy, QuorumRule } from "./fault-tolerance.ts";
import { agentStatusOf, siteReportOf, type SiteResponse } from "./site-response.ts";
import type {
  Certainty,
  WorkloadPhase,
  WorkloadStatus,
  StatusCondition,
  FaultTolerance,
  CurrentRpo,
} from "./workload-status.ts";

export type ConditionVerdict = Omit<StatusCondition, "type" | "lastTransitionTime">;
export type RpoEstimate = Omit<CurrentRpo, "objectiveMs">;

/** What the plan's strategy concludes from the agents' responses (src/strategies/). */
export interface StatusAssessment {
  /** Null if no agent has read an epoch from the store. */
  readonly currentEpoch: CurrentEpoch | null;
  readonly phase: WorkloadPhase;
  readonly redundancy: readonly SiteRedundancy[];
  readonly quorumRule: QuorumRule;
  /** How many standbys a new primary needs in order to commit. Absent if the strategy has no primary. */
  readonly standbysNeeded?: number | undefined;
  readonly disagreements: readonly string[];
  /** The condition Available, if the phase is "serving". */
  readonly serving: ConditionVerdict;
  /** The condition Protected, if it is known whether the data survives the failures that the plan names. */
  protection(isProtected: boolean): ConditionVerdict;
  readonly peerReady: ConditionVerdict;
  readonly rpo: RpoEstimate;
  /** A remark on a site whose agent reports none. */
  remark(site: string): string | null;
  /** Adapts the finished status to the strategy's terms. */
  amend(status: WorkloadStatus): WorkloadStatus;
}

/** The reason of the condition Protected while some writes are neither protected nor expendable. */
export const RPO_UNKNOWN = "RpoUnknown";

export const unknownRpo = (basis: string): RpoEstimate => ({ ms: null, basis });

const STATUS = { yes: "True", no: "False", unknown: "Unknown" } as const satisfies Record<Certainty, string>;
export const conditionVerdict = (
  certainty: Certainty,
  reason: string,
  message: string,
  ageMs: number | null = null,
): ConditionVerdict => ({
  status: STATUS[certainty],
  reason,
  message,
  ageMs,
});

export const heldForMs = (
  responses: readonly SiteResponse[],
  site: string | null,
  fact: string,
): number | null => agentStatusOf(responses, site)?.heldForMs?.[fact] ?? null;

/** The age of a condition that needs all of these facts. */
export const youngestAge = (ages: readonly (number | null)[]): number | null =>
  ages.length === 0 || ages.includes(null) ? null : Math.min(...ages.map(Number));
/** The age of a condition that any one of these facts causes. */
export const oldestAge = (ages: readonly (number | null)[]): number | null => {
  const knownAges = ages.filter((age) => age !== null);
  return knownAges.length === 0 ? null : Math.max(...knownAges);
};

export const listSites = (names: readonly string[]): string =>
  names.length === 0 ? "no site" : names.join(", ");

export function unknownVerdict(responses: readonly SiteResponse[]): ConditionVerdict {
  const unresponsiveSites = responses.flatMap(({ site, status }) =>
    status.kind === "unknown" ? [site] : [],
  );
  return conditionVerdict(
    "unknown",
    "NotKnown",
    unresponsiveSites.length === 0
      ? "the agents do not have enough information yet"
      : `no answer from ${listSites(unresponsiveSites)}, and the other agents do not have enough information`,
  );
}

export function availableCondition(
  plan: Plan,
  responses: readonly SiteResponse[],
  { currentEpoch, phase, serving }: StatusAssessment,
): ConditionVerdict {
  const primary = currentEpoch?.record.primary ?? null;
  switch (phase) {
    case "serving":
      return serving;
    case "taking-over": {
      if (currentEpoch === null) return unknownVerdict(responses);
      const { record } = currentEpoch;
      return conditionVerdict(
        "no",
        "TakingOver",
        `${record.epoch === 1 ? "bootstrap" : "failover"} in progress: epoch ${record.epoch} is in phase '${record.phase}', coordinated by ${record.coordinator}; ${describeFailoverWait(plan, responses, record)}`,
      );
    }
    case "beginning":
      return conditionVerdict(
        "no",
        "NobodyServedYet",
        "the cluster is being bootstrapped and has no primary yet",
      );
    case "stopped":
      return conditionVerdict(
        "no",
        primary === null ? "NobodyCanCommit" : "PrimaryCannotCommit",
        primary === null
          ? plan.sites
              .map(({ name }) => `${name}: ${siteReportOf(responses, name)?.because ?? "does not answer"}`)
              .join("; ")
          : `${primary}: ${siteReportOf(responses, primary)?.because ?? "no report from its agent"}`,
        heldForMs(responses, primary, "able-to-commit"),
      );
    case "unknown":
      return unknownVerdict(responses);
    default:
      return phase satisfies never;
  }
}

/** Returns the tolerance for the failure domains that the objectives name, or for "site" if there are none. */
export function objectiveTolerances(
  { objectives }: Plan,
  tolerances: readonly FaultTolerance[],
): FaultTolerance[] {
  const domains = objectives.length > 0 ? objectives.map(({ survive }) => survive) : ["site"];
  return tolerances.filter(({ domain }) => domains.includes(domain));
}

export function protectedCondition(
  requiredTolerances: readonly FaultTolerance[],
  responses: readonly SiteResponse[],
  assessment: StatusAssessment,
): ConditionVerdict {
  if (requiredTolerances.every(({ data }) => data >= 1)) return assessment.protection(true);
  return requiredTolerances.every(({ dataAtMost }) => dataAtMost >= 1)
    ? unknownVerdict(responses)
    : assessment.protection(false);
}

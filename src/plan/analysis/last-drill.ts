// Decides whether past drills still show that a plan recovers from the failure of a site. Pure.
import type { Plan } from "../../core/plan/plan.ts";
import { formatPlural } from "../../core/text/quantities.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import { strategyOf } from "../../strategies/table.ts";
import { parsePlan } from "../parse.ts";
import type { DamagedEvidence, DrillEvidence, DrillRecord } from "./drill-record.ts";
import { formatTime } from "./figures.ts";
import { type PlanChange, planChanges } from "./plan-changes.ts";
import type { Rule } from "./rule.ts";

const DAY_MS = 86_400_000;
/** Recovery is commonly rehearsed once a quarter. */
const DRILL_AGE_MAX_DAYS = 90;
/** Evidence may come from a machine whose clock is ahead. */
const DRILL_AHEAD_MAX_MS = 3_600_000;
const LISTED_MAX = 5;

export interface ReviewedDrill
  extends Pick<
    DrillRecord,
    "id" | "start" | "scenario" | "site" | "process" | "inLab" | "rtoMs" | "lostWrites"
  > {
  readonly ageDays: number;
  /** What has changed in the plan since the drill. */
  readonly changes: readonly PlanChange[];
  /** Whether the fault hit the leader of a recipe's product. Absent for other plans. */
  readonly hitLeader?: boolean;
}

export interface DrillReview {
  readonly directory: string;
  /** The newest passing drill of a site failure with the unchanged plan, or else with an earlier version. */
  readonly lastPassed: ReviewedDrill | null;
  /** Drills of the unchanged plan that missed the objectives, with no later pass of the same fault. Newest first. */
  readonly failed: readonly ReviewedDrill[];
  /** Whether `lastPassed` is recent, the plan is unchanged, no drill has failed, no evidence is damaged, and no site or region is untested. */
  readonly applies: boolean;
  /** Present if `lastPassed` would apply, but these sites need a passing drill of their own and have no recent one. */
  readonly untestedSites?: readonly string[];
  /** Set if `lastPassed` would apply, but the objective for a region of several sites has no recent passing drill. */
  readonly isRegionUntested?: true;
  /** If `applies`, the longest recovery time of the recent passing drills. */
  readonly measuredRtoMs: number | null;
  /** The plans whose drills were ignored. */
  readonly otherPlans: readonly string[];
  /** Of this plan, or of an unknown one. */
  readonly damaged: readonly DamagedEvidence[];
}

export interface DrilledPlan {
  readonly changes: readonly PlanChange[];
  /** The sites that accepted writes when the drill began, unless the primary had moved. */
  readonly writable: readonly string[];
}

/** Returns how the drilled plan relates to `plan`, or why it cannot be trusted. */
function drilledPlanOf(plan: Plan, { planText, inLab }: DrillRecord): DrilledPlan | string {
  const parsed = parsePlan(planText, "plan.yaml");
  if (!("plan" in parsed)) return "its plan.yaml is not a valid plan";
  const drilled = parsed.plan;
  if (drilled.name !== plan.name) return `its plan.yaml describes ${drilled.name}`;
  return {
    changes: planChanges(drilled, plan, inLab),
    writable: strategyOf(drilled).drillRules.writableSites(drilled.strategy.candidates?.[0] ?? null),
  };
}

/**
 * A change of the plan does not make up for a failure, because nothing shows that it helped.
 * A pass in a lab does not make up for a failure on servers. A recipe's product chooses its leader, so a fault of the
 * leader is repeated wherever the leader then is.
 */
const supersedes = (pass: ReviewedDrill, failure: ReviewedDrill): boolean =>
  (pass.changes.length === 0 || failure.changes.length > 0) &&
  pass.scenario === failure.scenario &&
  (failure.hitLeader === true
    ? pass.hitLeader === true
    : pass.site === failure.site && pass.process === failure.process) &&
  (failure.inLab || !pass.inLab);

/** The loss of a site shows nothing about a region that has several. A backup is in no region of the plan. */
const needsRegionDrill = (plan: Plan): boolean =>
  plan.objectives.some(({ survive }) => survive === "region") &&
  new Set(plan.sites.map(({ region }) => region)).size < plan.sites.length &&
  strategyOf(plan).drillRules.regionLossObstacle === null;

export const reviewDrills = (plan: Plan, evidence: DrillEvidence): DrillReview =>
  reviewDrillsWith(
    plan,
    { ...evidence, drills: evidence.drills.filter(({ recipe }) => recipe === undefined) },
    (record) => drilledPlanOf(plan, record),
    [],
    needsRegionDrill(plan),
  );

/**
 * `relate` returns how a drill's plan relates to `plan`, or why it cannot be trusted. Each of `requiredSites` needs a
 * passing drill of its own.
 */
export function reviewDrillsWith(
  plan: Pick<Plan, "name">,
  { directory, readAt, drills, ...evidence }: DrillEvidence,
  relate: (record: DrillRecord) => DrilledPlan | string,
  requiredSites: readonly string[] = [],
  requiresRegion = false,
): DrillReview {
  const damaged = evidence.damaged.filter(({ planName = plan.name }) => planName === plan.name);
  const laterPasses: { readonly drill: ReviewedDrill; readonly series: string | undefined }[] = [];
  const passed: ReviewedDrill[] = [];
  const failed: ReviewedDrill[] = [];
  const regionPasses: ReviewedDrill[] = [];
  // Scheduled drills leave many copies of the same plan.
  const drilledPlans = new Map<string, DrilledPlan | string>();
  for (const record of drills) {
    if (record.planName !== plan.name || record.passed === null) continue;
    const { id, start, scenario, site, process, inLab, rtoMs, lostWrites, recipe, series } = record;
    const key = JSON.stringify([inLab, record.planText, recipe]);
    const drilled = drilledPlans.get(key) ?? relate(record);
    drilledPlans.set(key, drilled);
    const ageMs = Date.parse(readAt) - Date.parse(start);
    if (typeof drilled === "string" || !(ageMs >= -DRILL_AHEAD_MAX_MS)) {
      damaged.push({
        id,
        because: typeof drilled === "string" ? drilled : "its start time is invalid or in the future",
      });
      continue;
    }
    const { changes, writable } = drilled;
    const ageDays = Math.max(0, Math.floor(ageMs / DAY_MS));
    const drill = {
      id,
      start,
      scenario,
      site,
      inLab,
      rtoMs,
      ageDays,
      changes,
      ...(process === undefined ? {} : { process }),
      ...(lostWrites === undefined ? {} : { lostWrites }),
      ...(recipe === undefined ? {} : { hitLeader: recipe.hitLeader }),
    };
    // Nothing is corrected between the runs of a series, so one run does not make up for another.
    const isSuperseded = () =>
      laterPasses.some(
        (pass) => (series === undefined || pass.series !== series) && supersedes(pass.drill, drill),
      );
    if (record.passed) {
      laterPasses.push({ drill, series });
      // Surviving the failure of a standby, or a slow link, shows nothing about recovery from a disaster.
      const hitWriter = site !== null && (record.promoted || writable.includes(site));
      if (hitWriter && record.failsSite) passed.push(drill);
      if (hitWriter && record.failsRegion === true) regionPasses.push(drill);
    } else if (!isSuperseded()) failed.push(drill);
  }
  const unchanged = passed.filter(({ changes }) => changes.length === 0);
  const recent = unchanged.filter(({ ageDays }) => ageDays <= DRILL_AGE_MAX_DAYS);
  const isCurrent = recent.length > 0 && failed.length === 0 && damaged.length === 0;
  const untestedSites = isCurrent
    ? requiredSites.filter((name) => !recent.some(({ site }) => site === name))
    : [];
  const isRegionUntested =
    isCurrent &&
    requiresRegion &&
    !regionPasses.some(({ changes, ageDays }) => changes.length === 0 && ageDays <= DRILL_AGE_MAX_DAYS);
  const applies = isCurrent && untestedSites.length === 0 && !isRegionUntested;
  const times = applies ? recent.flatMap(({ rtoMs }) => rtoMs ?? []) : [];
  return {
    directory,
    lastPassed: unchanged[0] ?? passed[0] ?? null,
    failed,
    applies,
    ...(untestedSites.length === 0 ? {} : { untestedSites }),
    ...(isRegionUntested ? { isRegionUntested } : {}),
    measuredRtoMs: times.length === 0 ? null : Math.max(...times),
    otherPlans: [...new Set(drills.map(({ planName }) => planName))].filter((name) => name !== plan.name),
    damaged,
  };
}

const listed = (items: readonly string[]): string =>
  [
    ...items.slice(0, LISTED_MAX),
    ...(items.length > LISTED_MAX ? [`and ${items.length - LISTED_MAX} more`] : []),
  ].join("; ");

export const describeDrill = ({ scenario, site, process, inLab }: ReviewedDrill): string =>
  `${scenario}${site === null ? "" : ` of ${site}`}${process === undefined ? "" : ` (process ${process})`} ${inLab ? "in a lab" : "on servers"}`;

/** ", 3 acknowledged writes lost", or nothing. */
export const lostWritesClause = ({ lostWrites }: ReviewedDrill): string =>
  lostWrites === undefined ? "" : `, ${formatPlural(lostWrites, "acknowledged write")} lost`;

const PLAN_NAME = ["metadata", "name"];
const RUN_A_DRILL = "run 'outlast drill run lose-site -f PLAN'";

/** `drills` is null if no evidence was read. */
export const DRILL_RULES: readonly Rule<{
  readonly plan: Pick<Plan, "name" | "objectives">;
  readonly drills: DrillReview | null;
}>[] = [
  {
    id: "no-drill",
    severity: "note",
    summary:
      "No drill has shown that the plan recovers from the failure of a site that accepts writes, or of its region if that is an objective.",
    check({ plan, drills }) {
      if (drills?.untestedSites !== undefined)
        return [
          {
            path: PLAN_NAME,
            reason: `${drills.directory} has no passing drill in which ${drills.untestedSites.join(" or ")} failed; the recipe names no leader, so any site may be the one that the product depends on`,
            remedy: `${RUN_A_DRILL} with --site for each of them, or add 'leader' to the recipe`,
          },
        ];
      if (drills?.isRegionUntested === true)
        return [
          {
            path: ["spec", "objectives"],
            reason: `${drills.directory} has no recent passing drill in which a region that accepts writes failed, and the loss of one site does not show that the plan survives a region`,
            remedy: "run 'outlast drill run lose-region -f PLAN'",
          },
        ];
      if (drills === null || drills.lastPassed !== null) return [];
      const { directory, otherPlans } = drills;
      const others =
        otherPlans.length === 0 ? "" : `; the drills of other plans (${listed(otherPlans)}) do not count`;
      const reason = `${directory} has no passing drill in which a site of ${plan.name} that accepts writes failed${others}`;
      return [
        { path: PLAN_NAME, reason, remedy: `${RUN_A_DRILL}, or name the evidence directory with --evidence` },
      ];
    },
  },
  {
    id: "drill-too-old",
    severity: "warning",
    summary: `The last passing drill is more than ${DRILL_AGE_MAX_DAYS} days old.`,
    check({ drills }) {
      const last = drills?.lastPassed;
      if (last == null || last.ageDays <= DRILL_AGE_MAX_DAYS) return [];
      const reason = `the last passing drill (${last.id}) is ${formatPlural(last.ageDays, "day")} old, and a drill applies for ${DRILL_AGE_MAX_DAYS} days`;
      return [{ path: PLAN_NAME, reason, remedy: RUN_A_DRILL }];
    },
  },
  {
    id: "plan-changed-since-drill",
    severity: "warning",
    summary: "A setting that can affect recovery has changed since the last passing drill.",
    check({ drills }) {
      const last = drills?.lastPassed;
      const first = last?.changes[0];
      if (last == null || first === undefined) return [];
      const reason = `the last passing drill (${last.id}) tested a different plan: ${listed(last.changes.map(({ description }) => description))}`;
      return [{ path: first.path, reason, remedy: RUN_A_DRILL }];
    },
  },
  {
    id: "drill-failed",
    severity: "warning",
    summary:
      "A drill of this plan missed the objectives, and the same drill has not passed since. A later run of the same series does not count.",
    check({ drills }) {
      const last = drills?.failed[0];
      if (last === undefined) return [];
      return [
        {
          path: ["spec", "objectives"],
          reason: `${describeDrill(last)} missed the objectives on ${last.start.slice(0, 10)}${lostWritesClause(last)}, and has not passed since`,
          remedy: `find the cause with 'outlast drill show ${last.id}', then repeat the drill`,
        },
      ];
    },
  },
  {
    id: "measured-rto-exceeded",
    severity: "warning",
    summary:
      "A passing drill took longer than the RTO of a node, zone or region, which a drill of one site does not enforce.",
    check({ plan, drills }) {
      const measuredMs = drills?.measuredRtoMs ?? 0;
      return plan.objectives.flatMap(({ survive, recoveryTimeMs }, index) =>
        survive === "site" || measuredMs <= recoveryTimeMs
          ? []
          : [
              {
                path: ["spec", "objectives", index, "rto"],
                reason: `a drill measured an RTO of ${formatTime(measuredMs)} for the failure of a site, and a ${survive} failure takes out a site too, but its RTO objective is ${formatDurationMs(recoveryTimeMs)}`,
                remedy: "raise rto, or shorten the recovery and repeat the drill",
              },
            ],
      );
    },
  },
  {
    id: "evidence-damaged",
    severity: "warning",
    summary:
      "Evidence that may be of this plan is unreadable or inconsistent, and could hide a failed drill.",
    check({ drills }) {
      if (drills === null || drills.damaged.length === 0) return [];
      return [
        {
          path: PLAN_NAME,
          reason: `damaged evidence in ${drills.directory} could hide a failed drill: ${listed(drills.damaged.map(({ id, because: reason }) => `${id} (${reason})`))}`,
          remedy: "restore the original files, or move the damaged ones out of the evidence directory",
        },
      ];
    },
  },
];

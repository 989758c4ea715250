// Explains a plan and applies the rules to it. The result depends only on the arguments.
import type { Plan, RoutingPlan } from "../../core/plan/plan.ts";
import type { YamlFinding } from "../../platform/yaml/finding.ts";
import type { RecoveryEstimate } from "../../strategies/estimate.ts";
import { strategyOf } from "../../strategies/table.ts";
import type { ResolvedHost } from "../hosts/host-names.ts";
import type { PlanSource } from "../parse.ts";
import { analyseAvailability, type AvailabilityAnalysis } from "./availability/analyse.ts";
import { type YearlyDowntime, yearlyDowntime } from "./downtime.ts";
import type { DrillEvidence } from "./drill-record.ts";
import { type DrillReview, reviewDrills } from "./last-drill.ts";
import type { Finding, RuleDescription, RuleMatch } from "./rule.ts";
import { INVALID_PLAN, LINK_TOO_LONG, RULES, UNUSABLE_HOST_NAME } from "./rules.ts";
import type { Problem } from "../../core/problem.ts";
import { linkProblems } from "../../core/failover/link-problems.ts";

export interface PlanExplanation {
  readonly estimate: RecoveryEstimate;
  readonly availability: AvailabilityAnalysis;
  /** Null if the plan states no MTBF. */
  readonly downtime: YearlyDowntime | null;
  /** Null if no evidence was read. */
  readonly drills: DrillReview | null;
}

export type PlanAnalysis = {
  readonly file: string;
  /** Errors first, then warnings, then notes; each in file order. */
  readonly findings: readonly Finding[];
} & (
  | { readonly plan: Plan; readonly explanation: PlanExplanation }
  | { readonly plan: null; readonly explanation: null }
);

/** What the caller has found out about the plan's surroundings. Without one of these, its rules report nothing. */
export interface PlanSurroundings {
  readonly evidence?: DrillEvidence;
  readonly hosts?: readonly ResolvedHost[];
  readonly proofProblems?: readonly Problem[];
}

const SEVERITIES = ["error", "warning", "note"] as const;
export const compareFindings = (a: Finding, b: Finding): number =>
  SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) || a.line - b.line || a.column - b.column;

export const invalidPlanFinding = ({ line, column, path, message }: YamlFinding): Finding => ({
  rule: INVALID_PLAN.id,
  severity: INVALID_PLAN.severity,
  line,
  column,
  path,
  reason: message,
  remedy: "correct this error; docs/reference/plan.md describes every key",
});

export async function analysePlan(
  { parsed, document, remarks, locate }: PlanSource,
  file: string,
  { evidence, hosts = [], proofProblems = [] }: PlanSurroundings = {},
): Promise<PlanAnalysis> {
  if (!("plan" in parsed))
    return { file, plan: null, explanation: null, findings: parsed.errors.map(invalidPlanFinding) };
  if (document === null) throw new TypeError("a valid plan has no document");
  const { plan } = parsed;
  const strategy = strategyOf(plan);
  const estimate = await strategy.loadEstimate();
  const drills = evidence === undefined ? null : reviewDrills(plan, evidence);
  const explanation = {
    estimate,
    availability: analyseAvailability(plan),
    downtime: yearlyDowntime({
      plan,
      estimate,
      measuredRtoMs: drills?.measuredRtoMs ?? null,
    }),
    drills,
  };
  const input = {
    ...explanation,
    plan,
    document,
    proofProblems,
    remarks: [...remarks, ...strategy.planRemarks()],
  };
  const located = ({ id, severity }: RuleDescription, { path, reason, remedy }: RuleMatch): Finding => ({
    rule: id,
    severity,
    ...locate(path),
    reason,
    remedy,
  });
  const findings = [
    ...unusableHosts(plan, hosts).map((match) => located(UNUSABLE_HOST_NAME, match)),
    ...linkProblems(plan).map((match) => located(LINK_TOO_LONG, match)),
    ...RULES.flatMap((rule) => rule.check(input).map((match) => located(rule, match))),
  ];
  return { file, plan, explanation, findings: findings.toSorted(compareFindings) };
}

export const unusableHosts = ({ sites }: RoutingPlan, hosts: readonly ResolvedHost[]): RuleMatch[] =>
  hosts.flatMap(({ site, address, problem }) =>
    address !== null || problem === null
      ? []
      : [
          {
            path: ["spec", "sites", sites.findIndex(({ name }) => name === site), "address"],
            reason: problem.what,
            remedy: problem.next,
          },
        ],
  );

/** Errors always fail a check, warnings only a strict one, and notes never. */
export const passesCheck = ({ findings }: Pick<PlanAnalysis, "findings">, strict: boolean): boolean =>
  findings.every(({ severity }) => severity === "note" || (severity === "warning" && !strict));

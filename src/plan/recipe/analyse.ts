// Validates and explains a plan that names a recipe, for `outlast check`. Nothing is estimated: only a drill shows how
// the product recovers.
import type { OutlastError } from "../../core/outcome.ts";
import type { RecipePlan } from "../../core/plan/recipe-plan.ts";
import { REMARK_RULES } from "../../core/plan/remarks.ts";
import { describeRecipe } from "../../core/text/describe-recipe.ts";
import { formatDurationMs, formatMegabytes } from "../../core/text/units.ts";
import { guaranteeFor } from "../../engines/recipe/settings.ts";
import { compareFindings, invalidPlanFinding } from "../analysis/analyse.ts";
import type { DrillEvidence } from "../analysis/drill-record.ts";
import { DRILL_RULES, type DrillReview } from "../analysis/last-drill.ts";
import type { CheckedFile } from "../analysis/output/documents.ts";
import { drillLines } from "../analysis/output/text.ts";
import type { Finding } from "../analysis/rule.ts";
import { INVALID_PLAN } from "../analysis/rules.ts";
import { recipeProofSubject, reviewRecipeDrills } from "./last-drill.ts";
import { parseRecipePlan, readRecipePlanYaml } from "./parse.ts";
import type { Problem } from "../../core/problem.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import { PROOF_RULES } from "../analysis/proof.ts";

/** The only warning that applies to sites and regions. */
const WARNING = "region-without-site";

function drillFindings(
  plan: RecipePlan,
  file: string,
  drills: DrillReview | null,
  proofProblems: readonly Problem[],
): Finding[] {
  const { locate } = readRecipePlanYaml(plan.text, file);
  return [...DRILL_RULES, ...PROOF_RULES].flatMap((rule) =>
    rule.check({ plan, drills, proofProblems }).map(({ path, reason, remedy }) => ({
      rule: rule.id,
      severity: rule.severity,
      ...locate(path),
      reason,
      remedy,
    })),
  );
}

/** Reports an error of `analyseRecipePlan` as a finding at the key that names the recipe. */
export function unusableRecipeAnalysis(text: string, file: string, { failure }: OutlastError): CheckedFile {
  const position = readRecipePlanYaml(text, file).locate(["spec", "workload", "recipe"]);
  const { id: rule, severity } = INVALID_PLAN;
  const findings = [{ rule, severity, ...position, reason: failure.what, remedy: failure.next }];
  return { file, plan: null, explanation: null, findings };
}

/** Throws RECIPE_NOT_FOUND or RECIPE_INVALID (exit 2). */
export async function analyseRecipePlan(
  text: string,
  file: string,
  evidence: DrillEvidence,
  readProofProblems: (subject: ProofSubject | null) => Promise<readonly Problem[]>,
) {
  const { plan, findings } = await parseRecipePlan(text, file);
  const { severity, remedy } = REMARK_RULES[WARNING];
  const drills = plan === null ? null : reviewRecipeDrills(plan, evidence);
  return {
    file,
    plan,
    errors: findings.filter(({ level }) => level === "error"),
    explanation: plan === null ? null : { ...explainRecipePlan(plan), drills },
    findings: [
      ...findings.map(
        (finding): Finding => ({
          ...invalidPlanFinding(finding),
          ...(finding.level === "error" ? {} : { rule: WARNING, severity, remedy }),
        }),
      ),
      ...(plan === null
        ? []
        : drillFindings(plan, file, drills, await readProofProblems(recipeProofSubject(plan)))),
    ].toSorted(compareFindings),
  };
}

function explainRecipePlan({ recipe, preset, settings, sites, failoverTimeoutMs }: RecipePlan) {
  const guarantee = guaranteeFor(recipe, settings);
  const { name, title, version, file } = recipe;
  return {
    recipe: { name, title, version, file, preset, settings },
    processes: recipe.processes.map((process) => process.name),
    memoryBytes: recipe.memoryBytes * sites.length,
    failoverTimeoutMs,
    hasLeader: recipe.leader !== null,
    guarantee: guarantee?.name ?? null,
    linearizable: guarantee?.consistency === "linearizable",
    partitionTable: (guarantee?.partition ?? null) !== null,
  };
}

export function recipeExplanationLines(plan: RecipePlan, file: string, drills: DrillReview | null): string[] {
  const {
    recipe,
    processes,
    memoryBytes,
    failoverTimeoutMs,
    hasLeader,
    guarantee,
    linearizable,
    partitionTable,
  } = explainRecipePlan(plan);
  const checks = ["lost writes", ...(linearizable ? ["consistency"] : []), "the objectives"];
  return [
    `Product     ${[recipe.title, recipe.version ?? []].flat().join(" ")} (${recipe.file})`,
    `Recipe      ${describeRecipe(recipe)}`,
    `Processes   ${processes.join(", ")}; ${formatMegabytes(memoryBytes)} of memory for all sites`,
    `Guarantee   ${guarantee ?? "none stated for these settings"}; drills check ${checks.join(", ")}`,
    `Faults      hit ${hasLeader ? "the leader's site" : "the first site, because the recipe names no leader"}, and last until it has recovered, at most ${formatDurationMs(failoverTimeoutMs)}`,
    `Partitions  ${partitionTable ? "'outlast drill partition-table' compares them with the documented behaviour" : "the recipe states no documented behaviour to compare with"}`,
    "",
    `RTO and RPO are not estimated for a recipe. Measure them: outlast drill run lose-site -f ${file}`,
    ...drillLines(drills),
  ];
}

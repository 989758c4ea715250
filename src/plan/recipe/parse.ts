// Parses a plan that names a recipe, loads the recipe, and checks that the two fit together.
import { dirname } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import type { SiteLayout } from "../../core/plan/plan.ts";
import type { RecipePlan } from "../../core/plan/recipe-plan.ts";
import type { RecipePreset, RecipeSettings } from "../../core/plan/recipe.ts";
import { type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import { loadRecipe } from "../../engines/recipe/load.ts";
import { absentSiteProblems, resolveSettings, siteCountProblem } from "../../engines/recipe/settings.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";
import type { YamlFinding } from "../../platform/yaml/finding.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import { readApplicationFile } from "../application/read-file.ts";
import { findPlan } from "../find-plan.ts";
import { unusedEndpointRules } from "../rules/east-west.ts";
import { nameRules } from "../rules/names.ts";
import { validatedDurationMs } from "../schema/validated.ts";
import { toObjectives, toSiteLayout } from "../to-plan.ts";
import { type RecipePlanDocument, recipePlanSchema } from "./schema.ts";
import { toProofSpec } from "../schema/proof.ts";

/** With their default settings, products take up to a minute to fail over. */
const FAILOVER_TIMEOUT_MS = 90_000;
const FAILOVER_TIMEOUT_MAX_MS = 3_600_000;

/** Take precedence over the plan's preset and settings. */
export interface RecipeOverrides {
  readonly preset?: RecipePreset | undefined;
  readonly settings?: RecipeSettings | undefined;
}

export interface ParsedRecipePlan {
  /** Null if there is an error among the findings. */
  readonly plan: RecipePlan | null;
  readonly findings: readonly YamlFinding[];
}

const inWorkload = (...keys: readonly string[]) => ["spec", "workload", ...keys];

function layoutRules({ spec }: RecipePlanDocument): RuleViolation[] {
  const { failoverTimeout } = spec.workload;
  const isTooLong =
    failoverTimeout !== undefined && validatedDurationMs(failoverTimeout) > FAILOVER_TIMEOUT_MAX_MS;
  return [
    ...spec.sites.flatMap((site, index) =>
      (["witness", "promote", "applyDelay"] as const)
        .filter((key) => Boolean(site[key]))
        .map((key) =>
          ruleError(["spec", "sites", index, key], "the recipe decides what each site runs: remove this key"),
        ),
    ),
    ...spec.objectives.flatMap(({ survive }, index) =>
      survive === "site"
        ? []
        : [
            ruleError(
              ["spec", "objectives", index, "survive"],
              'a recipe runs one member per site, so only "site" can be tested',
            ),
          ],
    ),
    ...(isTooLong ? [ruleError(inWorkload("failoverTimeout"), "expected at most 1h")] : []),
  ];
}

/** What a plan states without its recipe. */
export type RecipeLayout = SiteLayout & Pick<RecipePlan, "objectives" | "failoverTimeoutMs">;

export function toRecipeLayout({ metadata, spec }: RecipePlanDocument): RecipeLayout {
  const { workload } = spec;
  const objectives = toObjectives(spec);
  // A recovery that meets the objective must not be cut short by the heal.
  const longEnoughMs = Math.max(
    FAILOVER_TIMEOUT_MS,
    ...objectives.map(({ recoveryTimeMs }) => 2 * recoveryTimeMs),
  );
  return {
    ...toSiteLayout(metadata.name, spec),
    objectives,
    failoverTimeoutMs:
      workload.failoverTimeout === undefined
        ? Math.min(longEnoughMs, FAILOVER_TIMEOUT_MAX_MS)
        : validatedDurationMs(workload.failoverTimeout),
  };
}

export const readRecipePlanYaml = (text: string, file: string) =>
  readYaml(text, file, "a plan", recipePlanSchema, { find: findPlan });

function toRecipePlan(
  document: RecipePlanDocument,
  sources: Pick<RecipePlan, "text" | "recipe" | "recipeText" | "applicationText">,
  overrides: RecipeOverrides,
): RecipePlan | RuleViolation[] {
  const { spec } = document;
  const { workload } = spec;
  const { recipe } = sources;
  const preset = overrides.preset ?? workload.preset;
  const resolved = resolveSettings(recipe, preset, { ...workload.settings, ...overrides.settings });
  const count = siteCountProblem(recipe, spec.sites.length);
  const violations = [
    ...(count === null ? [] : [ruleError(["spec", "sites"], count)]),
    ...(count === null ? absentSiteProblems(recipe, spec.sites.length) : []).map((problem) =>
      ruleError(inWorkload("recipe"), problem),
    ),
    ...("problems" in resolved ? resolved.problems : []).map(({ name, message }) =>
      ruleError(inWorkload("settings", name), message),
    ),
  ];
  if ("problems" in resolved || violations.length > 0) return violations;
  const proof = spec.proof === undefined ? {} : { proof: toProofSpec(spec.proof) };
  return { ...toRecipeLayout(document), ...sources, ...proof, preset, settings: resolved.settings };
}

/** A recipe's path is relative to `file`. Throws RECIPE_NOT_FOUND or RECIPE_INVALID (exit 2). */
export async function parseRecipePlan(
  text: string,
  file: string,
  overrides: RecipeOverrides = {},
): Promise<ParsedRecipePlan> {
  const yaml = readRecipePlanYaml(text, file);
  const { raw, value: document } = yaml;
  const report = (violations: readonly RuleViolation[]) => {
    for (const { level, path, message } of violations) yaml.add(level, path, message);
  };
  report(nameRules(raw));
  if (document === null) return { plan: null, findings: yaml.findings() };
  report([...layoutRules(document), ...unusedEndpointRules(toRecipeLayout(document))]);
  const recipe = await loadRecipe(document.spec.workload.recipe, dirname(file)).catch((cause: unknown) => {
    if (!(cause instanceof OutlastError) || cause.failure.code !== "RECIPE_NOT_FOUND") throw cause;
    const { line, column, path } = yaml.locate(inWorkload("recipe"));
    throw new OutlastError({ ...cause.failure, where: `${file}:${line}:${column} ${path}` }, cause.exitCode);
  });
  const recipeText = await readUserText(recipe.file);
  const applicationText = await readApplicationFile(recipe.client.application ?? undefined);
  const plan = toRecipePlan(document, { text, recipe, recipeText, applicationText }, overrides);
  if (Array.isArray(plan)) report(plan);
  const findings = yaml.findings();
  return {
    plan: Array.isArray(plan) || findings.some(({ level }) => level === "error") ? null : plan,
    findings,
  };
}

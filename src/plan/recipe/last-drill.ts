// Decides whether past drills still apply to a plan that names a recipe. Pure.
import { createHash } from "node:crypto";
import * as z from "zod";
import type { RecipePlan } from "../../core/plan/recipe-plan.ts";
import type { RecipeSettings } from "../../core/plan/recipe.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import { isMap } from "../../platform/yaml/fields.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import type { DrillEvidence, DrillRecord, RecipeRecord } from "../analysis/drill-record.ts";
import { type DrilledPlan, type DrillReview, reviewDrillsWith } from "../analysis/last-drill.ts";
import { changedSettings, type PlanChange, withLinksLike } from "../analysis/plan-changes.ts";
import { layoutDocument, objectivesDocument } from "../format.ts";
import { readRecipePlanYaml, type RecipeLayout, toRecipeLayout } from "./parse.ts";
import { drillProofSubject, type ProofSubject } from "../../storage/proof/subject.ts";

const RECIPE_KEY = ["spec", "workload", "recipe"];

/** A preset matters only through the settings that it yields. */
function settingsOf(layout: RecipeLayout, settings: RecipeSettings): unknown {
  const workload = { settings, failoverTimeout: formatDurationMs(layout.failoverTimeoutMs) };
  return { spec: { ...layoutDocument(layout), workload, objectives: objectivesDocument(layout) } };
}

/** Evidence keeps only the digest of an application file, because the file may hold credentials. */
export const applicationDigestOf = ({ applicationText }: RecipePlan): string | null =>
  applicationText === null ? null : `sha256:${createHash("sha256").update(applicationText).digest("hex")}`;

/** Comments, layout, the title and descriptions make no difference, so that editing them cannot hide a failed drill. */
function contentOf(recipeText: string): string {
  const { raw } = readYaml(recipeText, "", "a recipe", z.unknown(), { keepNumberSpelling: true });
  if (!isMap(raw)) return recipeText;
  const { title: _title, description: _description, settings, ...rest } = raw;
  const undescribed = JSON.stringify(settings, (key, value: unknown) =>
    key === "description" && typeof value === "string" ? undefined : value,
  );
  return JSON.stringify([rest, undescribed]);
}

/** Returns null if the plan keeps no records. */
export const recipeProofSubject = (plan: RecipePlan): ProofSubject | null =>
  plan.proof === undefined
    ? null
    : drillProofSubject(plan, plan.proof, [
        settingsOf(plan, plan.settings),
        contentOf(plan.recipeText),
        applicationDigestOf(plan),
      ]);

const recipeChanges = (plan: RecipePlan, drilled: RecipeRecord): PlanChange[] =>
  [
    ...(contentOf(drilled.text) === contentOf(plan.recipeText) ? [] : ["the recipe"]),
    ...(drilled.applicationDigest === applicationDigestOf(plan) ? [] : ["the recipe's application file"]),
  ].map((what) => ({ path: RECIPE_KEY, description: `${what} was changed` }));

function drilledPlanOf(plan: RecipePlan, { planText, recipe }: DrillRecord): DrilledPlan | string {
  const document = readRecipePlanYaml(planText, "plan.yaml").value;
  if (document === null || recipe === undefined) return "its plan.yaml is not a valid plan";
  const drilled = withLinksLike(toRecipeLayout(document), plan);
  if (drilled.name !== plan.name) return `its plan.yaml describes ${drilled.name}`;
  const acceptedWrites = plan.recipe.leader === null || recipe.hitLeader;
  return {
    changes: [
      ...recipeChanges(plan, recipe),
      ...changedSettings(settingsOf(drilled, recipe.settings), settingsOf(plan, plan.settings), true),
    ],
    writable: acceptedWrites ? drilled.sites.map(({ name }) => name) : [],
  };
}

export const reviewRecipeDrills = (plan: RecipePlan, evidence: DrillEvidence): DrillReview =>
  reviewDrillsWith(
    plan,
    { ...evidence, drills: evidence.drills.filter(({ recipe }) => recipe !== undefined) },
    (record) => drilledPlanOf(plan, record),
    // The product may have a leader that the recipe does not name, and the loss of a replica shows no failover.
    plan.recipe.leader === null ? plan.sites.map(({ name }) => name) : [],
  );

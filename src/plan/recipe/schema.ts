// Defines the schema of a plan that names a recipe. Sites, regions, links and objectives are as in other plans.
import * as z from "zod";
import { RECIPE_PRESETS } from "../../core/plan/recipe.ts";
import { planDocumentSchema } from "../schema/document.ts";
import { positiveDuration } from "../schema/scalars.ts";
import { oneOf } from "../../platform/yaml/scalars.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { recipeProofSchema } from "../schema/proof.ts";

const RECIPE = expected('the name of a built-in recipe, or a path such as "./my-recipe.yaml"');

const workload = z.strictObject({
  engine: z.literal("recipe").describe("Runs a product that manages its own failover, in a lab only."),
  recipe: z
    .string(RECIPE)
    .min(1, RECIPE)
    .describe("The name of a built-in recipe, or a path relative to the plan."),
  preset: oneOf(RECIPE_PRESETS)
    .default("default")
    .describe("Chooses the default or the tuned value of every setting."),
  settings: z
    .record(
      z.string(),
      z.union([z.string(), z.number(), z.boolean()], expected("a string, a number, true or false")),
    )
    .default({})
    .describe("Values for the recipe's settings, which override the preset."),
  failoverTimeout: positiveDuration("90s")
    .optional()
    .describe("How long a drill waits for a failover. Default: 90s, or twice the RTO objective if longer."),
});

const { sites, regions, links, clientRoundTrip, objectives, ...otherKeys } =
  planDocumentSchema.shape.spec.shape;

const unused = z
  .never({ error: "this key does not apply to a recipe, whose product manages its own failover: remove it" })
  .optional();

export const recipePlanSchema = planDocumentSchema.extend({
  spec: z.strictObject({
    ...Object.fromEntries(Object.keys(otherKeys).map((key) => [key, unused])),
    sites,
    regions,
    links,
    clientRoundTrip,
    workload,
    objectives,
    proof: recipeProofSchema.optional(),
  }),
});

export type RecipePlanDocument = z.output<typeof recipePlanSchema>;

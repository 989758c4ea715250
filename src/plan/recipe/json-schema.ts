// The JSON Schema for editors, which also accepts plans that name a recipe. The CRD does not, because they run only in a lab.
// docs/plan.schema.json is its output (npm run docs; a test compares them).
import * as z from "zod";
import { annotated, planJsonSchema, type SchemaNode } from "../schema/json-schema.ts";
import { recipePlanSchema } from "./schema.ts";

const having = (key: string, value: object) => ({
  type: "object",
  properties: { [key]: value },
  required: [key],
});

export function editorPlanSchema(): Record<string, unknown> {
  const schema = planJsonSchema();
  const { properties = {} } = schema as SchemaNode;
  const { description, ...managed } = properties["spec"] ?? {};
  const recipe = z.toJSONSchema(recipePlanSchema.shape.spec, { io: "input", target: "draft-2020-12" });
  const { $schema: _, ...ofRecipe } = annotated(recipe as SchemaNode, "spec");
  // Unlike anyOf, a condition makes an editor report the errors of only the kind of plan that is meant.
  const namesRecipe = having("workload", having("engine", { const: "recipe" }));
  // oxlint-disable-next-line unicorn/no-thenable -- a keyword of JSON Schema
  const spec = { description, if: namesRecipe, then: ofRecipe, else: managed };
  return { ...schema, properties: { ...properties, spec } };
}

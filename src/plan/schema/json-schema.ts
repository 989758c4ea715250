// The JSON Schema of the plan file, with descriptions. Editors, the CRD and the plan reference are all made from it.
// ../recipe/json-schema.ts adds the plans that name a recipe, for docs/plan.schema.json.
import * as z from "zod";
import { describeKey } from "../descriptions/table.ts";
import { documentedPlanSchema } from "../balancer-only/schema.ts";

export interface SchemaNode {
  readonly type?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly required?: readonly string[];
  readonly items?: SchemaNode;
  readonly oneOf?: readonly SchemaNode[];
  readonly anyOf?: readonly SchemaNode[];
  readonly [keyword: string]: unknown;
}

/** The schema without descriptions. */
export const plainPlanSchema = (schema: z.ZodType = documentedPlanSchema): SchemaNode =>
  z.toJSONSchema(schema, { io: "input", target: "draft-2020-12" }) as SchemaNode;

function descriptionOf(path: string): string {
  const entry = describeKey(path);
  return entry.default === undefined ? entry.text : `${entry.text} Default: ${entry.default}.`;
}

/** A key that has a description of its own keeps it. */
export function annotated(node: SchemaNode, path: string): SchemaNode {
  const { properties, items, oneOf, anyOf } = node;
  const keys = Object.entries(properties ?? {}).map(([key, value]): [string, SchemaNode] => {
    const inner = path === "" ? key : `${path}.${key}`;
    return [key, { description: value.description ?? descriptionOf(inner), ...annotated(value, inner) }];
  });
  return {
    ...node,
    ...(properties === undefined ? {} : { properties: Object.fromEntries(keys) }),
    ...(items === undefined ? {} : { items: annotated(items, `${path}[]`) }),
    ...(oneOf === undefined ? {} : { oneOf: oneOf.map((branch) => annotated(branch, path)) }),
    ...(anyOf === undefined ? {} : { anyOf: anyOf.map((branch) => annotated(branch, path)) }),
  };
}

function titled(schema: z.ZodType): SchemaNode {
  return {
    ...annotated(plainPlanSchema(schema), ""),
    title: "Outlast recovery plan",
    description:
      "A RecoveryPlan describes a workload, its sites, its replication strategy and its RTO and RPO objectives. See docs/reference/plan.md",
  };
}

const WORKLOAD_KEYS = ["workload", "strategy", "objectives"];

/** For the CRD, which cannot express that a plan has all of `WORKLOAD_KEYS` or none, except by a rule. */
export function resourcePlanJsonSchema(): SchemaNode {
  const schema = titled(documentedPlanSchema);
  const spec = schema.properties?.["spec"];
  const required = (spec?.required ?? []).filter((key) => !WORKLOAD_KEYS.includes(key));
  return { ...schema, properties: { ...schema.properties, spec: { ...spec, required } } };
}

/** For editors. A plan has all of `WORKLOAD_KEYS`, or none. */
export function planJsonSchema(): Record<string, unknown> {
  const schema = resourcePlanJsonSchema();
  const others = (key: string): string[] => WORKLOAD_KEYS.filter((other) => other !== key);
  const dependentRequired = Object.fromEntries(WORKLOAD_KEYS.map((key) => [key, others(key)]));
  return {
    ...schema,
    properties: { ...schema.properties, spec: { ...schema.properties?.["spec"], dependentRequired } },
  };
}

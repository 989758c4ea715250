// Tests the CRD's schema against the plan's with a small evaluator. test/deploy/kubernetes/slow/api-plans.test.ts uses a real API
// server.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { runInThisContext } from "node:vm";
import fc from "fast-check";
import { parse, stringify } from "yaml";
import { parsePlan } from "../../../plan/parse.ts";
import { planDocumentSchema } from "../../../plan/schema/document.ts";
import { planStructuralSchema } from "./crd.ts";
import { type CelRule, type StructuralSchema, toStructuralSchema } from "./structural-schema.ts";

type Value = string | number | boolean | null | readonly Value[] | { readonly [key: string]: Value };
type Fields = { readonly [key: string]: Value };
const isMap = (value: Value | undefined): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Translates the subset of CEL that the rules use into JavaScript. */
const asJavaScript = (rule: string): string =>
  rule
    .replaceAll(/has\(([\w.]+)\)/g, "($1 !== undefined)")
    .replaceAll(/([\w.]+) in (\[[^\]]*\])/g, "$2.includes($1)")
    .replaceAll(/\.all\((\w+), /g, ".every(($1) => ")
    .replaceAll(/\.exists\((\w+), /g, ".some(($1) => ");
const compiled = new Map<string, (self: Value) => boolean>();
function holds({ rule }: CelRule, self: Value): boolean {
  const judge =
    compiled.get(rule) ??
    (runInThisContext(`(self, oldSelf = self) => ${asJavaScript(rule)}`) as (self: Value) => boolean);
  compiled.set(rule, judge);
  return judge(self);
}

const TYPES: Readonly<Record<string, (value: Value) => boolean>> = {
  object: isMap,
  array: Array.isArray,
  string: (value) => typeof value === "string",
  boolean: (value) => typeof value === "boolean",
  number: (value) => typeof value === "number",
  integer: Number.isInteger,
};

/**
 * Validates like a strict API server: unknown keys are rejected, and a type's constraints apply only to values of that
 * type.
 */
function accepts(schema: StructuralSchema, value: Value, isStrict = true): boolean {
  const within = (least: string, most: string, size: number) =>
    size >= Number(schema[least] ?? -Infinity) && size <= Number(schema[most] ?? Infinity);
  const { type, properties = {}, additionalProperties, items } = schema;
  const nested = (each: StructuralSchema) => accepts(each, value, false);
  if (type !== undefined && TYPES[type]?.(value) !== true) return false;
  if (schema.enum !== undefined && !schema.enum.includes(value)) return false;
  if (schema.allOf?.every(nested) === false || schema.anyOf?.some(nested) === false) return false;
  if (schema.not !== undefined && nested(schema.not)) return false;
  if (typeof value === "string" && schema.pattern !== undefined && !new RegExp(schema.pattern).test(value))
    return false;
  if (typeof value === "string" && !within("minLength", "maxLength", value.length)) return false;
  if (typeof value === "number" && !within("minimum", "maximum", value)) return false;
  if (Array.isArray(value)) {
    const keys = schema["x-kubernetes-list-map-keys"] as string[] | undefined;
    const names = value.map((each: Value) => (isMap(each) ? each[keys?.[0] ?? ""] : null));
    if (keys !== undefined && new Set(names).size < names.length) return false;
    if (!within("minItems", "maxItems", value.length)) return false;
    if (items !== undefined && !value.every((each: Value) => accepts(items, each, isStrict))) return false;
  }
  if (isMap(value)) {
    if (schema.required?.some((key) => !(key in value)) === true) return false;
    if (!within("minProperties", "maxProperties", Object.keys(value).length)) return false;
    for (const [key, each] of Object.entries(value)) {
      const keySchema = Object.hasOwn(properties, key) ? properties[key] : additionalProperties;
      if (keySchema !== undefined && !accepts(keySchema, each, isStrict)) return false;
      if (keySchema === undefined && isStrict && schema["x-kubernetes-preserve-unknown-fields"] !== true)
        return false;
    }
  }
  return (schema["x-kubernetes-validations"] ?? []).every((rule) => holds(rule, value));
}

const structure = planStructuralSchema();
const files = globSync("examples/*.yaml").sort();
const examples = files.map((file) => parse(readFileSync(file, "utf8")) as Fields);

test("every example is accepted", () => {
  assert.ok(files.length >= 9);
  for (const [index, example] of examples.entries()) assert.ok(accepts(structure, example), files[index]);
});

test("either spelling of a key is accepted, but not both, and a required key needs one", () => {
  const text = readFileSync("examples/backup.yaml", "utf8");
  const accepted = (from: string, to: string): boolean => {
    assert.ok(text.includes(from), from);
    return accepts(structure, parse(text.replace(from, to)) as Fields);
  };
  assert.ok(accepted("rto: 5s, rpo: 0s", "recoveryTime: 5s, recoveryPoint: 0s"));
  assert.ok(accepted("restoreTest: { every: 7d, queries:", "proof: { every: 7d, ask:"));
  assert.ok(!accepted("rto: 5s", "rto: 5s, recoveryTime: 5s"));
  assert.ok(!accepted("rto: 5s, ", ""));
  assert.ok(!accepted("restoreTest: {", "proof: { ask: [],"));
});

interface Change {
  readonly at: number;
  readonly how: "leave out" | "replace" | "add a key" | "say twice";
  readonly value: Value;
}

/** Returns every path in the value, parents first. */
const pathsOf = (value: Value, path: readonly (string | number)[] = []): (string | number)[][] => [
  [...path],
  ...(Array.isArray(value)
    ? value.flatMap((each: Value, index) => pathsOf(each, [...path, index]))
    : isMap(value)
      ? Object.entries(value).flatMap(([key, each]) => pathsOf(each, [...path, key]))
      : []),
];

function changed(plan: Fields, { at, how, value }: Change): { plan: Value; path: string } {
  const copy = structuredClone(plan) as Record<string, Value>;
  const all = pathsOf(copy["spec"] ?? null, ["spec"]).slice(1);
  const path = all[at % all.length] ?? [];
  const parent = path.slice(0, -1).reduce<Value>((node, key) => (node as Fields)[key] as Value, copy);
  const key = path.at(-1) ?? "";
  const list = parent as Value[];
  const map = parent as Record<string, Value>;
  if (how === "replace") map[key] = value;
  else if (Array.isArray(parent)) {
    if (how === "leave out") list.splice(Number(key), 1);
    else list.push(how === "say twice" ? (list[Number(key)] as Value) : value);
  } else if (how === "leave out") delete map[key];
  else map[how === "say twice" ? `${key}s` : "unheard"] = value;
  return { plan: copy, path: path.join(".") };
}

const odd = fc.oneof(
  fc.constantFrom<Value>(
    "",
    "latency",
    "primary",
    "0s",
    "0%",
    "250%",
    "10ms",
    "1 h 5 min",
    "1.2.3.4",
    "1.2.3.400",
    "paris",
    "etcd",
  ),
  fc.constantFrom<Value>(
    "distributed",
    "backup-restore",
    "/etc/password",
    "postgres://a:b@c/d",
    "a.example.test",
    "UPPER.test",
  ),
  fc.constantFrom<Value>(
    { weighted: { paris: 1 } },
    { primarySecondary: ["paris"] },
    { weighted: {}, primarySecondary: [] },
    {},
  ),
  fc.constantFrom<Value>([], ["paris"], ["paris", "paris"], true, false, 0, 1, 2.5, -1, 70_000),
  fc.string({ maxLength: 40 }),
);
const change = fc.record({
  at: fc.nat(),
  how: fc.constantFrom<Change["how"]>("leave out", "replace", "add a key", "say twice"),
  value: odd,
});

/** Patterns cannot fully validate repositories, schedules, time zones, minimum durations or servers, so the operator does. */
const REPORTED_BY_OPERATOR = /^spec\.(backup\b|balancer\.dns\.providers\.\d+\.rfc2136\.server$)/;

test("the CRD accepts a modified plan that 'outlast check' accepts, and rejects one of the wrong shape", () => {
  const count = { taken: 0, refused: 0 };
  fc.assert(
    fc.property(fc.constantFrom(...examples), change, (example, how) => {
      const { plan, path } = changed(example, how);
      const accepted = accepts(structure, plan);
      if (!planDocumentSchema.safeParse(plan).success) {
        if (REPORTED_BY_OPERATOR.test(path)) return;
        count.refused += 1;
        assert.ok(!accepted, `${path}: 'outlast check' refuses it`);
      } else if ("plan" in parsePlan(stringify(plan), "plan.yaml")) {
        count.taken += 1;
        assert.ok(accepted, `${path}: 'outlast check' takes it`);
      }
    }),
    { numRuns: 1_000 },
  );
  assert.ok(count.taken > 30 && count.refused > 300, JSON.stringify(count));
});

test("a keyword that a structural schema cannot express fails the conversion", () => {
  assert.throws(
    () => toStructuralSchema({ type: "string", format: "ipv4" }),
    /cannot convert format to a structural schema/,
  );
  assert.throws(() => toStructuralSchema({ type: "string", pattern: "a(?!b)" }), /lookahead/);
  const either = [{ type: "string" }, { type: "object", properties: { a: { type: "string" } } }];
  assert.throws(() => toStructuralSchema({ anyOf: either }), RangeError);
  assert.deepEqual(toStructuralSchema({ type: "string", pattern: "^(?=.{3}$)(?=[(]a)b" }), {
    type: "string",
    pattern: "^b",
    allOf: [{ pattern: "^(?:.{3}$)" }, { pattern: "^(?:[(]a)" }],
  });
});

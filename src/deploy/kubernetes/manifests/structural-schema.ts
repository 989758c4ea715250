// Converts a JSON Schema into the structural schema that Kubernetes requires of a CRD. Pure.
//
//    unsupported             replacement
//    const, propertyNames    a one-value enum; omitted
//    default                 omitted: the plan's reader fills it in, and the cluster stores the plan as written
//    unknown keys            omitted: kubectl requests their rejection, and server-side apply always rejects them
//    lookaheads in patterns  several patterns that must all match
//    a key and its alias     rules that not both are set, and that a required one is
//    types in oneOf, anyOf   one object with the keys of all branches, and rules for the valid combinations
//
//  Any other unsupported keyword throws a RangeError, so that no constraint is silently dropped.
import { isDeepStrictEqual } from "node:util";

export interface JsonSchema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: JsonSchema | boolean;
  readonly propertyNames?: JsonSchema;
  readonly items?: JsonSchema;
  readonly oneOf?: readonly JsonSchema[];
  readonly anyOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly const?: unknown;
  readonly pattern?: string;
  readonly not?: { readonly pattern?: string; readonly required?: readonly string[] };
  readonly default?: unknown;
  readonly [more: string]: unknown;
}

/** A CEL rule about the value that it is attached to (`self`). */
export interface CelRule {
  readonly rule: string;
  readonly message: string;
  readonly reason?: "FieldValueInvalid" | "FieldValueForbidden" | "FieldValueRequired";
}

export interface StructuralSchema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, StructuralSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: StructuralSchema;
  readonly items?: StructuralSchema;
  readonly allOf?: readonly StructuralSchema[];
  readonly anyOf?: readonly StructuralSchema[];
  readonly not?: StructuralSchema;
  readonly pattern?: string;
  readonly enum?: readonly unknown[];
  readonly "x-kubernetes-preserve-unknown-fields"?: true;
  readonly "x-kubernetes-validations"?: readonly CelRule[];
  readonly [more: string]: unknown;
}

/** Keywords that are copied unchanged. */
const COPIED_KEYWORDS = [
  "type",
  "description",
  "enum",
  "minimum",
  "maximum",
  "minLength",
  "maxLength",
  "minItems",
  "maxItems",
];
const CONVERTED_KEYWORDS = [
  "properties",
  "required",
  "additionalProperties",
  "propertyNames",
  "items",
  "const",
  "pattern",
  "not",
  "allOf",
];
const OMITTED_KEYWORDS = ["default", "title"];
const KNOWN_KEYWORDS = new Set([...COPIED_KEYWORDS, ...CONVERTED_KEYWORDS, ...OMITTED_KEYWORDS]);

/** `more` adds constraints by path: "spec.sites", "spec.links[]" (each item), "spec.labels{}" (each value). */
export function toStructuralSchema(
  schema: JsonSchema,
  constraints: Readonly<Record<string, StructuralSchema>> = {},
  path = "",
): StructuralSchema {
  const ownConstraints = constraints[path] ?? {};
  const branches = schema.oneOf ?? schema.anyOf;
  const described = "description" in schema ? { description: schema["description"] } : {};
  if (branches !== undefined)
    return { ...described, ...mergeBranches(branches, constraints, path), ...ownConstraints };
  const unknown = Object.keys(schema).filter((key) => !KNOWN_KEYWORDS.has(key));
  if (unknown.length > 0)
    throw new RangeError(
      `${path}: cannot convert ${unknown.join(", ")} to a structural schema: add a conversion`,
    );
  if (schema.type === undefined && schema.const === undefined)
    return { "x-kubernetes-preserve-unknown-fields": true, ...ownConstraints };
  const { properties = {}, required, additionalProperties, items, pattern, not, allOf } = schema;
  const keys = Object.entries(properties).map(([key, value]) => [
    key,
    toStructuralSchema(value, constraints, path === "" ? key : `${path}.${key}`),
  ]);
  return {
    ...Object.fromEntries(COPIED_KEYWORDS.filter((key) => key in schema).map((key) => [key, schema[key]])),
    ...("const" in schema ? { enum: [schema.const] } : {}),
    ...(pattern === undefined ? {} : patterns(pattern)),
    ...(not?.pattern === undefined ? {} : { not: patterns(not.pattern) }),
    ...(items === undefined ? {} : { items: toStructuralSchema(items, constraints, `${path}[]`) }),
    ...(keys.length === 0
      ? {}
      : { properties: Object.fromEntries(keys) as Record<string, StructuralSchema> }),
    ...(required === undefined ? {} : { required }),
    ...(typeof additionalProperties === "object"
      ? { additionalProperties: toStructuralSchema(additionalProperties, constraints, `${path}{}`) }
      : {}),
    ...(allOf === undefined
      ? {}
      : { "x-kubernetes-validations": allOf.map((each) => aliasRule(each, path)) }),
    ...ownConstraints,
  };
}

/** Translates the constraints that old-plan-keys.ts writes for a key and its alias. */
function aliasRule({ not, anyOf }: JsonSchema, path: string): CelRule {
  const [key, alias] = not?.required ?? anyOf?.flatMap(({ required = [] }) => required) ?? [];
  if (key === undefined || alias === undefined)
    throw new RangeError(`${path}: allOf is supported only for a key and its alias`);
  return not === undefined
    ? {
        rule: `has(self.${key}) || has(self.${alias})`,
        message: `"${key}" is missing`,
        reason: "FieldValueRequired",
      }
    : {
        rule: `!(has(self.${key}) && has(self.${alias}))`,
        message: `"${alias}" is the old name of "${key}", and both are set: remove "${alias}"`,
      };
}

/** Go's regular expressions have no lookahead, so ^(?=A)B becomes both ^(?:A) and ^B. */
function patterns(pattern: string): StructuralSchema {
  const lookaheads: string[] = [];
  let rest = pattern;
  while (rest.startsWith("^(?=")) {
    const end = endOfGroup(rest, 1);
    lookaheads.push(`^(?:${rest.slice("^(?=".length, end)})`);
    rest = `^${rest.slice(end + 1)}`;
  }
  if (/\(\?(?:[=!]|<[=!])/.test(rest))
    throw new RangeError(`${pattern}: a lookahead is supported only at the start of a pattern`);
  return lookaheads.length === 0
    ? { pattern }
    : { pattern: rest, allOf: lookaheads.map((each) => ({ pattern: each })) };
}

/** Index of the bracket that closes the one at `from`. */
function endOfGroup(pattern: string, from: number): number {
  let depth = 0;
  let isClass = false;
  for (let index = from; index < pattern.length; index += 1) {
    const letter = pattern[index];
    if (letter === "\\") index += 1;
    else if (isClass) isClass = letter !== "]";
    else if (letter === "[") isClass = true;
    else if (letter === "(") depth += 1;
    else if (letter === ")") {
      depth -= 1;
      if (depth === 0) return index;
    }
  }
  throw new RangeError(`${pattern}: unclosed parenthesis`);
}

interface Branch extends JsonSchema {
  readonly properties: Readonly<Record<string, JsonSchema>>;
}

/** Merges the keys of all branches. A shared key must be identical in each, except for the discriminator. */
function mergeBranches(
  branches: readonly JsonSchema[],
  constraints: Readonly<Record<string, StructuralSchema>>,
  path: string,
): StructuralSchema {
  const objectBranches = branches.filter((branch): branch is Branch => branch.properties !== undefined);
  const stringBranches = branches.filter((branch) => branch.properties === undefined);
  const names = [...new Set(objectBranches.flatMap(({ properties }) => Object.keys(properties)))];
  const discriminator = names.find((name) =>
    objectBranches.every(({ properties }) => properties[name]?.const !== undefined),
  );
  const properties = Object.fromEntries(
    names.map((name) => {
      const each = objectBranches
        .map(({ properties }) => properties[name])
        .filter((one) => one !== undefined);
      const [first = {}, ...others] = each;
      if (name === discriminator) return [name, { type: "string", enum: each.map((one) => one.const) }];
      if (others.some((other) => !isDeepStrictEqual(other, first)))
        throw new RangeError(`${path}.${name}: differs between the branches`);
      return [name, toStructuralSchema(first, constraints, `${path}.${name}`)];
    }),
  ) as Record<string, StructuralSchema>;
  if (stringBranches.length === 0 && discriminator !== undefined)
    return {
      type: "object",
      properties,
      required: names.filter((name) => objectBranches.every(({ required = [] }) => required.includes(name))),
      "x-kubernetes-validations": objectBranches.flatMap((map) => branchRules(map, discriminator, names)),
    };
  return stringOrMap(stringBranches, objectBranches, properties, path);
}

function branchRules(
  { properties, required = [] }: Branch,
  discriminator: string,
  names: readonly string[],
): CelRule[] {
  const discriminatorValue = String(properties[discriminator]?.const);
  const otherBranch = `self.${discriminator} != ${JSON.stringify(discriminatorValue)}`;
  const foreignKeys = names.filter((name) => !(name in properties));
  const branchKeys = Object.keys(properties).filter((name) => name !== discriminator);
  return [
    ...required
      .filter((name) => name !== discriminator)
      .map(
        (name): CelRule => ({
          rule: `${otherBranch} || has(self.${name})`,
          message: `${discriminator} "${discriminatorValue}" requires ${name}`,
          reason: "FieldValueRequired",
        }),
      ),
    ...(foreignKeys.length === 0
      ? []
      : [
          {
            rule: `${otherBranch} || !(${foreignKeys.map((name) => `has(self.${name})`).join(" || ")})`,
            message: `${discriminator} "${discriminatorValue}" allows only ${branchKeys.join(", ")}`,
            reason: "FieldValueForbidden" as const,
          },
        ]),
  ];
}

/**
 * Converts a union of strings and objects into an untyped field, in which each constraint applies only to values of its
 * own type. Other types are excluded by contradictory bounds.
 */
function stringOrMap(
  stringBranches: readonly JsonSchema[],
  objectBranches: readonly Branch[],
  properties: Record<string, StructuralSchema>,
  path: string,
): StructuralSchema {
  const constants = stringBranches.map(({ const: constant }) => constant);
  if (
    constants.length === 0 ||
    !constants.every((constant) => typeof constant === "string" && /^[\w-]+$/.test(constant))
  )
    throw new RangeError(
      `${path}: a union must consist of objects with a discriminator, or of string constants and objects`,
    );
  if (objectBranches.some((map) => Object.keys(map.properties).length !== 1 || map.required?.length !== 1))
    throw new RangeError(`${path}: in a union with string constants, each object must have exactly one key`);
  return {
    "x-kubernetes-preserve-unknown-fields": true,
    properties,
    pattern: `^(?:${constants.join("|")})$`,
    minItems: 1,
    maxItems: 0,
    minimum: 1,
    maximum: 0,
    not: { enum: [true, false] },
    minProperties: 1,
    maxProperties: 1,
    anyOf: Object.keys(properties).map((name) => ({ required: [name] })),
  };
}

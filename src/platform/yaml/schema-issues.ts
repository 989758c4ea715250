// Converts zod issues into readable messages with paths. Unknown keys get a suggestion, and for a union only the
// closest branch is reported.
import * as z from "zod";
import { didYouMean } from "../../core/text/suggest.ts";
import type { YamlPath } from "./finding.ts";

export interface SchemaIssue {
  readonly path: YamlPath;
  readonly message: string;
  /** Whether to report the position of the key instead of its value. */
  readonly atKey: boolean;
}

const pathOf = (path: readonly PropertyKey[]): YamlPath =>
  path.map((part) => (typeof part === "number" ? part : String(part)));

type JsonSchema = {
  properties?: Record<string, JsonSchema>;
  items?: JsonSchema;
  anyOf?: JsonSchema[];
  oneOf?: JsonSchema[];
  additionalProperties?: JsonSchema | boolean;
};

/** Returns the keys that are allowed in the map at `path`. */
function knownKeys(schema: z.ZodType, path: YamlPath): string[] {
  let schemas = [z.toJSONSchema(schema, { io: "input" }) as JsonSchema];
  const branches = (schema: JsonSchema): JsonSchema[] => [
    schema,
    ...[...(schema.anyOf ?? []), ...(schema.oneOf ?? [])].flatMap(branches),
  ];
  for (const part of path)
    schemas = schemas.flatMap(branches).flatMap((schema) => {
      const next =
        typeof part === "number" ? schema.items : (schema.properties?.[part] ?? schema.additionalProperties);
      return typeof next === "object" ? [next] : [];
    });
  return schemas.flatMap(branches).flatMap((schema) => Object.keys(schema.properties ?? {}));
}

const ARTICLES: Record<string, string> = {
  object: "a map",
  record: "a map",
  array: "a list",
  string: "a string",
};

function describe(issue: z.core.$ZodIssue): string {
  if (issue.code !== "invalid_type" || !issue.message.startsWith("Invalid input")) return issue.message;
  const expected = ARTICLES[issue.expected] ?? issue.expected;
  const input = issue.input;
  const kind = Array.isArray(input)
    ? "a list"
    : input === null
      ? "nothing"
      : (ARTICLES[typeof input] ?? JSON.stringify(input));
  return `expected ${expected}, got ${input === undefined ? "nothing" : kind}`;
}

export function describeSchemaIssues(
  schema: z.ZodType,
  issues: readonly z.core.$ZodIssue[],
  base: YamlPath = [],
): SchemaIssue[] {
  return issues.flatMap((issue): SchemaIssue[] => {
    const path = [...base, ...pathOf(issue.path)];
    if (issue.code === "unrecognized_keys") {
      const known = knownKeys(schema, path);
      return issue.keys.map((key) => ({
        path: [...path, key],
        // The key belongs to another variant of a union, such as another strategy.
        message: known.includes(key)
          ? "this key does not apply to this kind: remove it"
          : `unknown key${didYouMean(key, known)}`,
        atKey: true,
      }));
    }
    if (issue.code === "invalid_union") {
      // A branch that matches at its root, and fails only deeper down, is the one that the user meant.
      const closestBranch = issue.errors.find((branch) => branch.every((inner) => inner.path.length > 0));
      const lacksRequiredKey = closestBranch?.some(
        (inner) => inner.code === "invalid_type" && inner.input === undefined,
      );
      if (closestBranch !== undefined && lacksRequiredKey !== true)
        return describeSchemaIssues(schema, closestBranch, path);
      return [{ path, message: issue.message, atKey: false }];
    }
    if (issue.code === "invalid_type" && issue.input === undefined && path.length > 0) {
      const key = path.at(-1);
      const what = describe(issue).replace(/, got nothing$/, "");
      return [{ path: path.slice(0, -1), message: `"${key}" is missing: ${what}`, atKey: false }];
    }
    return [{ path, message: describe(issue), atKey: false }];
  });
}

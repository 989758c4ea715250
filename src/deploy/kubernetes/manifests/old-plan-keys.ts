// Adds the plan's old keys to the CRD. Stored resources may still have them, and the API server prunes unknown fields.
import { OLD_KEYS } from "../../../plan/old-keys.ts";
import type { SchemaNode } from "../../../plan/schema/json-schema.ts";

/** Also adds the constraints that a key and its old name are not both set, and that a required key has one of them. */
function withOwnOldKeys(node: SchemaNode, path: string): SchemaNode {
  const { properties = {}, required = [], ...rest } = node;
  const pairs = [...(OLD_KEYS.get(path) ?? [])].filter(([, key]) => key in properties);
  if (pairs.length === 0) return node;
  const stillRequired = required.filter((name) => !pairs.some(([, key]) => key === name));
  const added = pairs.map(([old, key]): [string, SchemaNode] => [
    old,
    { ...properties[key], description: `Deprecated: use \`${key}\`.` },
  ]);
  return {
    ...rest,
    properties: { ...properties, ...Object.fromEntries(added) },
    ...(stillRequired.length === 0 ? {} : { required: stillRequired }),
    allOf: pairs.flatMap(([old, key]) => [
      { not: { required: [key, old] } },
      ...(required.includes(key) ? [{ anyOf: [{ required: [key] }, { required: [old] }] }] : []),
    ]),
  };
}

export function withOldKeys(node: SchemaNode, path = ""): SchemaNode {
  const { properties, items } = node;
  const keys = Object.entries(properties ?? {}).map(([key, inner]): [string, SchemaNode] => [
    key,
    withOldKeys(inner, path === "" ? key : `${path}.${key}`),
  ]);
  return withOwnOldKeys(
    {
      ...node,
      ...(properties === undefined ? {} : { properties: Object.fromEntries(keys) }),
      ...(items === undefined ? {} : { items: withOldKeys(items, `${path}[]`) }),
    },
    path,
  );
}

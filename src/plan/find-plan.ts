// Locates the plan in a document, which is either the plan itself or a list written by `kubectl get`, and migrates its
// old keys. Pure.
import type { LocatedDocument } from "../platform/yaml/read-yaml.ts";
import { isMap } from "../platform/yaml/fields.ts";
import { migrateOldKeys } from "./old-keys.ts";

const KIND = "RecoveryPlan";
const GROUP = "outlast.dev/";

const isPlan = (value: unknown): boolean => isMap(value) && value["kind"] === KIND;

function inList(items: readonly unknown[]): LocatedDocument {
  const indexes = items.flatMap((item, index) => (isPlan(item) ? [index] : []));
  const [only] = indexes;
  if (only !== undefined && indexes.length === 1)
    return { at: ["items", only], value: migrateOldKeys(items[only]) };
  const count = indexes.length === 0 ? "no plan" : `${indexes.length} plans`;
  return {
    problem: `the file is a list that contains ${count}: export exactly one with kubectl get ... NAME -o yaml`,
  };
}

/** An object of another kind yields a single error, not one for each of its keys. */
export function findPlan(raw: unknown): LocatedDocument {
  if (!isMap(raw)) return { at: [], value: raw };
  const { apiVersion, kind, items } = raw;
  if (kind === "List" && Array.isArray(items)) return inList(items);
  if (typeof kind === "string" && typeof apiVersion === "string")
    if (kind !== KIND && !apiVersion.startsWith(GROUP))
      return { problem: `this is a ${kind} (${apiVersion}), not a plan: expected kind ${KIND}` };
  return { at: [], value: migrateOldKeys(raw) };
}

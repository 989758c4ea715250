// Writes down the keys whose default applies only to a new workload (ADR 88). A running workload cannot change them, so
// its installed plan states them, and a plan that omits them takes them from there. Pure.
import { parseAllDocuments } from "yaml";
import { normalisedYaml } from "../platform/yaml/read-yaml.ts";
import { findPlan } from "./find-plan.ts";

const PATHS = {
  databases: ["spec", "workload", "databases"],
  ledgerPassword: ["spec", "workload", "ledgerPassword"],
  certificates: ["spec", "certificates"],
} as const;
type Key = keyof typeof PATHS;
const KEYS = Object.keys(PATHS) as Key[];

export type CreationValues = Readonly<Partial<Record<Key, string | undefined>>>;

export const NEW_WORKLOAD_VALUES = { databases: "yours", certificates: "required" } as const;

export const creationKeyName = (key: Key): string => PATHS[key].join(".");

/** Returns null if the text has no plan, or is not valid YAML. */
function locatePlan(text: string) {
  const document = parseAllDocuments(normalisedYaml(text), { merge: true }).find(
    (each) => each.errors.length === 0 && each.toJS() !== null,
  );
  const located = document === undefined ? null : findPlan(document.toJS());
  if (document === undefined || located === null || "problem" in located) return null;
  const valueAt = (path: readonly string[]): unknown =>
    path.reduce((value, key) => (value as Record<string, unknown> | null)?.[key], located.value);
  return { document, at: located.at, valueAt };
}

/** Returns the plan as it is written, without defaults, or undefined if the text has none. */
export const planValueOf = (text: string): unknown => locatePlan(text)?.valueAt([]);

/** Returns the plan's name, and those of the keys that it states. */
export function statedValues(text: string): CreationValues & { readonly name?: unknown } {
  const plan = locatePlan(text);
  if (plan === null) return {};
  const stated = KEYS.map((key) => [key, plan.valueAt(PATHS[key])]).filter(([, value]) => value != null);
  return { name: plan.valueAt(["metadata", "name"]), ...Object.fromEntries(stated) };
}

/** Adds the values that the plan does not state, and keeps its comments. If there are none, the text is unchanged. */
export function withCreationValues(text: string, values: CreationValues): string {
  const plan = locatePlan(text);
  if (plan === null) return text;
  const omitted = KEYS.filter(
    (key) =>
      values[key] !== undefined &&
      plan.valueAt(PATHS[key]) == null &&
      plan.valueAt(PATHS[key].slice(0, -1)) != null,
  );
  for (const key of omitted) plan.document.setIn([...plan.at, ...PATHS[key]], values[key]);
  return omitted.length === 0 ? text : plan.document.toString({ lineWidth: 0 });
}

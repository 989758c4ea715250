// Migrates the keys that plans had up to 0.1.0, which stored plans, evidence and Kubernetes resources still contain. Pure.
import { isMap } from "../platform/yaml/fields.ts";

/** The path of a map, in current keys and with "[]" for each item of a list → old key → current key. */
export const OLD_KEYS: ReadonlyMap<string, ReadonlyMap<string, string>> = new Map(
  Object.entries({
    "spec.objectives[]": { recoveryTime: "rto", recoveryPoint: "rpo" },
    "spec.backup": { recoveryPoint: "rpo", proof: "restoreTest" },
    "spec.backup.restoreTest": { ask: "queries" },
    "spec.backup.with[]": { recoveryPoint: "rpo", ask: "queries" },
  }).map(([path, keys]) => [path, new Map(Object.entries(keys))]),
);

/** Returns a copy of a plan with current keys. An old key beside its successor stays, so that the schema refuses it. */
export function migrateOldKeys(value: unknown, path = ""): unknown {
  if (Array.isArray(value)) return value.map((item: unknown) => migrateOldKeys(item, `${path}[]`));
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([written, inner]) => {
      const current = OLD_KEYS.get(path)?.get(written) ?? written;
      const key = Object.hasOwn(value, current) ? written : current;
      return [key, migrateOldKeys(inner, path === "" ? key : `${path}.${key}`)];
    }),
  );
}

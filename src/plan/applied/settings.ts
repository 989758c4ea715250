// Separates the keys of a plan that `outlast apply` may change from those that only a local `install` may, and compares
// plans. Pure. A machine takes nothing but the listed keys from another, so none of them may name a program, a path, a secret
// or a port.
import type { PlanSettings } from "../../core/api/applied-plan.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { isMap } from "../../platform/yaml/fields.ts";
import { planValueOf } from "../creation-defaults.ts";

const under = (parent: string, keys: string): string[] => keys.split(" ").map((key) => `${parent}.${key}`);

/** Paths under `spec`. */
export const APPLIED_KEYS: readonly string[] = [
  ..."sites regions links clientRoundTrip objectives mtbf drills probeFromSites".split(" "),
  ...under("workload", "replicas expendable dataSize changeRate"),
  ...under("strategy", "mode acknowledgements acknowledgeFrom candidates trigger whenReplicaLost whenBehind"),
  ...under("strategy", "tolerance readOnlyWithoutQuorum reseed lease storeDisk"),
  ...under("balancer", "policy measuredLatency capacity gradualReturn targets readers.maximumLag"),
  ...under("balancer.health", "interval timeout fall rise"),
  ...under("balancer.dns", "ttl records nameServers"),
];

/** The maps that may be created for a key in them. `balancer.readers` may not, because its presence opens a port. */
const NEUTRAL_MAPS = ["dns", "health"];

export const isSameValue = (a: unknown, b: unknown): boolean =>
  canonicalJson(a ?? null) === canonicalJson(b ?? null);

export const settingsFrom = (valueOf: (key: string) => unknown): PlanSettings =>
  Object.fromEntries(APPLIED_KEYS.map((key) => [key, valueOf(key)]).filter(([, value]) => value != null));

export function planSettingsOf(text: string): PlanSettings {
  const plan = planValueOf(text);
  return settingsFrom((key) =>
    ["spec", ...key.split(".")].reduce((value, name) => (isMap(value) ? value[name] : undefined), plan),
  );
}

function withValue(map: unknown, [name = "", ...rest]: readonly string[], value: unknown): unknown {
  if (!isMap(map)) return map;
  if (rest.length === 0) return { ...map, [name]: value };
  const child = map[name] ?? (value !== undefined && NEUTRAL_MAPS.includes(name) ? {} : undefined);
  return { ...map, [name]: withValue(child, rest, value) };
}

/** Returns the plan's text with these settings in place of its own. Any other key of `settings` is ignored. */
export function withPlanSettings(text: string, settings: PlanSettings): string {
  if (isSameValue(planSettingsOf(text), settings)) return text;
  const plan = APPLIED_KEYS.reduce(
    (value, key) => withValue(value, ["spec", ...key.split(".")], settings[key]),
    planValueOf(text),
  );
  return `${JSON.stringify(plan, null, 2)}\n`;
}

/** The keys in which two sets of settings differ. */
export const differingKeys = (a: PlanSettings, b: PlanSettings): string[] =>
  APPLIED_KEYS.filter((key) => !isSameValue(a[key], b[key]));

/**
 * The later change of each key wins: the installed file's value if it is no longer the one that the file had when
 * `applied` was recorded, and otherwise the applied value.
 */
export function mergeSettings(
  installed: PlanSettings,
  installedBefore: PlanSettings,
  applied: PlanSettings,
): PlanSettings {
  const edited = differingKeys(installed, installedBefore);
  return settingsFrom((key) => (edited.includes(key) ? installed : applied)[key]);
}

export interface ValueChange {
  /** For example "spec.sites[paris].address". */
  readonly key: string;
  readonly before: unknown;
  readonly after: unknown;
}

/** Identifies the items of a list of sites, regions, links, objectives or records. Null for any other value. */
function itemsByName(list: unknown): Map<string, unknown> | null {
  if (!Array.isArray(list) || !list.every(isMap)) return null;
  const nameOf = ({ name, type, between, survive }: Readonly<Record<string, unknown>>) =>
    [name ?? between ?? survive, type ?? []].flat().join(", ");
  const items = new Map(list.map((item) => [nameOf(item), item]));
  return items.size === list.length ? items : null;
}

export function valueChanges(key: string, before: unknown, after: unknown): ValueChange[] {
  if (isSameValue(before, after)) return [];
  const [itemsBefore, itemsAfter] = [itemsByName(before ?? []), itemsByName(after ?? [])];
  const parts =
    isMap(before) && isMap(after)
      ? Object.keys({ ...before, ...after }).flatMap((name) =>
          valueChanges(`${key}.${name}`, before[name], after[name]),
        )
      : itemsBefore !== null && itemsAfter !== null
        ? [...new Set([...itemsBefore.keys(), ...itemsAfter.keys()])].flatMap((name) =>
            valueChanges(`${key}[${name}]`, itemsBefore.get(name), itemsAfter.get(name)),
          )
        : [];
  return parts.length > 0 ? parts : [{ key, before, after }];
}

function show(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (!isMap(value)) return String(value);
  const entries = Object.entries(value).map(([name, each]) => `${name}: ${show(each)}`);
  return `{ ${entries.join(", ")} }`;
}

export const describeSettingsChange = (current: PlanSettings, target: PlanSettings): string[] =>
  APPLIED_KEYS.flatMap((key) => valueChanges(`spec.${key}`, current[key], target[key])).map(
    ({ key, before, after }) =>
      before === undefined
        ? `+ ${key}: ${show(after)}`
        : after === undefined
          ? `- ${key}: ${show(before)}`
          : `~ ${key}: ${show(before)} → ${show(after)}`,
  );

// Lists the settings in which two plans differ. Comments, layout, aliases, units and explicit defaults make no
// difference, because both plans are compared in their parsed form. Pure.
import { parse } from "yaml";
import type { Plan, SiteLayout } from "../../core/plan/plan.ts";
import type { PlanPath } from "../../core/plan/violation.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { formatYamlPath } from "../../platform/yaml/finding.ts";
import { formatPlan } from "../format.ts";
import { isMap } from "../../platform/yaml/fields.ts";

export interface PlanChange {
  readonly path: PlanPath;
  /** For example, "spec.links[0].roundTrip: 10ms → 80ms". */
  readonly description: string;
}

/** Keys that cannot affect a drill's result. A hook can neither delay nor veto a failover. */
const WITHOUT_EFFECT =
  /^spec\.(?:mtbf|drills|hooks|workload\.(?:dataSize|changeRate|ledgerPassword)|backup\.(?:external|verifyData|location|bandwidth|passwordFile|credentialsFile))$/;
const REPLACED_IN_LAB =
  /^spec\.(?:sites\[\d+\]\.address|regions\[\d+\]\.(?:gateway|prefixes)|(?:sites|regions)\[\d+\]\.endpoint|eastWest\.(?:network|secretFile|hosts))$/;
/** Values that may hold credentials, which evidence does not keep and findings do not show. */
const BACKUP_SOURCE = /^spec\.backup\.(?:with\[\d+\]\.)?source$/;
const NOT_SHOWN = /^spec\.(?:workload\.program|backup\.(?:repository|with|source))\b/;

/** A link has no direction, and the order of links has no meaning. */
export function withLinksLike<Layout extends SiteLayout>(plan: Layout, model: SiteLayout): Layout {
  const keyOf = ({ between }: Plan["links"][number]) => between.toSorted().join();
  const links = model.links.flatMap((modelLink) =>
    plan.links
      .filter((link) => keyOf(link) === keyOf(modelLink))
      .map((link) => ({ ...link, between: modelLink.between })),
  );
  return links.length === plan.links.length ? { ...plan, links } : plan;
}

const settingsOf = (plan: Plan): unknown => parse(formatPlan(plan));

const isScalar = (value: unknown): boolean => typeof value !== "object";
const isShown = (value: unknown): boolean =>
  isScalar(value) || (Array.isArray(value) && value.every(isScalar));
const show = (value: unknown): string =>
  Array.isArray(value) ? `[${value.join(", ")}]` : typeof value === "string" ? value : JSON.stringify(value);

function describe(key: string, before: unknown, after: unknown): string {
  if (before === undefined) return `${key} was added`;
  if (after === undefined) return `${key} was removed`;
  return isShown(before) && isShown(after) && !NOT_SHOWN.test(key)
    ? `${key}: ${show(before)} → ${show(after)}`
    : `${key} was changed`;
}

/** Compares two plans in their written shape. `inLab` says that `before` ran in a lab, so that its addresses were never tested. */
export function changedSettings(before: unknown, after: unknown, inLab: boolean): PlanChange[] {
  function compare(previous: unknown, current: unknown, path: PlanPath): PlanChange[] {
    const key = formatYamlPath(path);
    if (WITHOUT_EFFECT.test(key) || (inLab && REPLACED_IN_LAB.test(key))) return [];
    if (isMap(previous) && isMap(current))
      return [...new Set([...Object.keys(current), ...Object.keys(previous)])].flatMap((name) =>
        compare(previous[name], current[name], [...path, name]),
      );
    if (
      Array.isArray(previous) &&
      Array.isArray(current) &&
      previous.length === current.length &&
      !isShown(current)
    )
      return current.flatMap((item: unknown, index) => compare(previous[index], item, [...path, index]));
    const text = (value: unknown) =>
      BACKUP_SOURCE.test(key) ? maskPasswords(String(value)) : JSON.stringify(value);
    return text(previous) === text(current) ? [] : [{ path, description: describe(key, previous, current) }];
  }
  return compare(before, after, []);
}

export const planChanges = (before: Plan, after: Plan, inLab: boolean): PlanChange[] =>
  changedSettings(settingsOf(withLinksLike(before, after)), settingsOf(after), inLab);

/** The settings that can affect a drill wherever it runs. Addresses are left out, because only some commands resolve host names. */
export function effectiveSettings(plan: Plan): unknown {
  function keep(value: unknown, path: PlanPath): unknown {
    if (Array.isArray(value)) return value.map((item: unknown, index) => keep(item, [...path, index]));
    if (!isMap(value)) return value;
    const kept = Object.entries(value).filter(([name]) => {
      const key = formatYamlPath([...path, name]);
      return !WITHOUT_EFFECT.test(key) && !REPLACED_IN_LAB.test(key);
    });
    return Object.fromEntries(kept.map(([name, item]) => [name, keep(item, [...path, name])]));
  }
  return keep(settingsOf(plan), []);
}

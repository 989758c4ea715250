// Reports user-managed settings that differ between sites and would change after a failover, or that prevent a
// promotion. Each finding includes its remedy.
import type { AgentStatus } from "../../../core/api/agent.ts";
import { requiredLimits, type ServerLimits } from "../../state-machine/operations/server-limits.ts";

type Observed = Extract<AgentStatus["member"]["observed"], { kind: "known" }>["value"];

interface Site {
  readonly site: string;
  readonly isPrimary: boolean;
  /** Commits wait for all standbys, so none restarts before the primary moves. */
  readonly hasNoSpareStandby: boolean;
  readonly settings: NonNullable<Observed["settings"]>;
}

/** Further differences are only counted. */
const LISTED_MAX = 8;
const DEFAULT = "the default";

export function settingDifferenceAdvice(statuses: readonly AgentStatus[]): string[] {
  const sites = statuses.flatMap(({ site, member: { observed }, recovery }): Site[] => {
    const settings = observed.kind === "known" ? observed.value.settings : undefined;
    if (settings === undefined) return [];
    const hasNoSpareStandby = recovery?.spareStandbys === 0;
    return [{ site, isPrimary: recovery?.role === "primary", hasNoSpareStandby, settings }];
  });
  return [...pausedReplayAdvice(statuses), ...limitAdvice(sites), ...differences(sites)];
}

/**
 * Reports paused WAL replay, even if the settings are not user-managed. A standby that paused because its limits are
 * too low is skipped, because its agent restarts it automatically.
 */
function pausedReplayAdvice(statuses: readonly AgentStatus[]): string[] {
  const limitsOf = ({ member: { observed } }: AgentStatus): ServerLimits =>
    observed.kind === "known" ? (observed.value.settings?.room ?? {}) : {};
  const primary = statuses.find(({ recovery }) => recovery?.role === "primary");
  const primaryLimits = primary === undefined ? [] : Object.entries(limitsOf(primary));
  return statuses
    .filter(
      ({ member: { observed } }) =>
        observed.kind === "known" && observed.value.alarms.includes("REPLAY_PAUSED"),
    )
    .filter((status) =>
      primaryLimits.every(([name, { has: running }]) => (limitsOf(status)[name]?.has ?? running) >= running),
    )
    .map(
      ({ site }) =>
        `run 'SELECT pg_wal_replay_resume()' on ${site}: WAL replay is paused, so this standby cannot be promoted`,
    );
}

/** Suggests a switchover if only the primary still runs with outdated limits. */
function limitAdvice(sites: readonly Site[]): string[] {
  const primary = sites.find(({ isPrimary }) => isPrimary);
  const siteLimits = sites.map(({ site, settings: { room: limits } }) => ({ site, limits }));
  const minimumLimits = requiredLimits(siteLimits, null) ?? {};
  const areStandbysReady = (name: string, required: number) =>
    sites.every(
      ({ isPrimary, hasNoSpareStandby, settings: { room: limits } }) =>
        isPrimary || hasNoSpareStandby || (limits[name]?.has ?? 0) >= required,
    );
  const outdatedLimits = Object.entries(primary?.settings.room ?? {}).flatMap(([name, { has: running }]) => {
    const required = minimumLimits[name] ?? running;
    return required === running || !areStandbysReady(name, required)
      ? []
      : [`${name} ${required} instead of ${running}`];
  });
  return primary === undefined || outdatedLimits.length === 0
    ? []
    : [
        `run 'outlast switchover' when the load is low: the next primary will run with ${outdatedLimits.join(", ")}, as configured, while ${primary.site} keeps the values that it was started with`,
      ];
}

function differences(sites: readonly Site[]): string[] {
  const valuesOf = ({ settings: { set, room: limits } }: Site) => ({ ...set, ...configuredLimits(limits) });
  const values = sites.map((each) => ({ site: each.site, set: valuesOf(each) }));
  const names = [...new Set(values.flatMap(({ set }) => Object.keys(set)))].toSorted((a, b) =>
    a.localeCompare(b),
  );
  const differing = names.flatMap((name) => {
    const sitesByValue = Map.groupBy(values, ({ set }) => set[name] ?? DEFAULT);
    if (sitesByValue.size < 2) return [];
    const descriptions = [...sitesByValue].map(
      ([value, group]) => `${value} at ${group.map(({ site }) => site).join(", ")}`,
    );
    return [`${name} (${descriptions.join("; ")})`];
  });
  if (differing.length === 0) return [];
  const omittedNote = differing.length > LISTED_MAX ? ` and ${differing.length - LISTED_MAX} more` : "";
  return [
    `use the same settings on all sites, or they will change after a failover: ${differing.slice(0, LISTED_MAX).join(", ")}${omittedNote}`,
  ];
}

const configuredLimits = (limits: ServerLimits): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(limits).map(([name, { wants: configured }]) => [name, String(configured)]),
  );

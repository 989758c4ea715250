// Reports differences between sites that would matter after a failover: the PostgreSQL major version, collation
// providers and user-managed settings. Each finding includes its remedy.
import type { AgentStatus } from "../../../core/api/agent.ts";
import { settingDifferenceAdvice } from "./setting-differences.ts";
import type { SiteResponse } from "../site-response.ts";

const statuses = (responses: readonly SiteResponse[]): readonly AgentStatus[] =>
  responses.flatMap(({ status }) => (status.kind === "known" ? [status.value] : []));

export const siteDifferenceAdvice = (responses: readonly SiteResponse[]): string[] => [
  ...majorVersionAdvice(statuses(responses)),
  ...statuses(responses).flatMap(collationAdvice),
  ...settingDifferenceAdvice(statuses(responses)),
];

/** PostgreSQL's WAL and base backups are usable only by the same major version. */
function majorVersionAdvice(agentStatuses: readonly AgentStatus[]): string[] {
  const sites = agentStatuses
    .filter(({ engine, recovery }) => engine.kind === "postgresql" && recovery?.role !== "witness")
    .map(({ site, engine }) => ({ site, major: engine.version.split(".")[0] ?? engine.version }));
  const majorVersions = [...new Set(sites.map(({ major }) => major))].toSorted((a, b) => a.localeCompare(b));
  if (majorVersions.length < 2) return [];
  const sitesWith = (major: string) => sites.filter((each) => each.major === major).map(({ site }) => site);
  const summary = majorVersions.map((major) => `${major} at ${sitesWith(major).join(", ")}`).join("; ");
  return [
    `install the same major version of PostgreSQL on all sites and set it in the plan (workload.version): a standby cannot replicate or be cloned from another major version (${summary})`,
  ];
}

/** A different version is the problem COLLATION_VERSION_DIFFERS, which a database that refuses connections cannot report. */
function collationAdvice({ site, member }: AgentStatus): string[] {
  const collations = member.observed.kind === "known" ? (member.observed.value.textOrder ?? []) : [];
  const missing = collations.filter(({ here: localVersion }) => localVersion === null);
  if (missing[0] === undefined) return [];
  return [
    `install a PostgreSQL build with ${missing[0].provider} support on ${site}: the installed build lacks it and refuses connections to ${missing.map(({ database }) => database).join(", ")}`,
  ];
}

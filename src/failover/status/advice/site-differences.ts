// Reports differences between sites that would matter after a failover: the PostgreSQL major version, collation
// versions and user-managed settings. Each finding includes its remedy.
import type { AgentStatus } from "../../../core/api/agent.ts";
import { settingDifferenceAdvice } from "./setting-differences.ts";
import type { SiteResponse } from "../site-response.ts";

type Observed = Extract<AgentStatus["member"]["observed"], { kind: "known" }>["value"];
type TextOrder = NonNullable<Observed["textOrder"]>[number];

const statuses = (answers: readonly SiteResponse[]): readonly AgentStatus[] =>
  answers.flatMap(({ status }) => (status.kind === "known" ? [status.value] : []));

export const siteDifferenceAdvice = (answers: readonly SiteResponse[]): string[] => [
  ...majorVersionAdvice(statuses(answers)),
  ...statuses(answers).flatMap(collationAdvice),
  ...settingDifferenceAdvice(statuses(answers)),
];

/** PostgreSQL's WAL and base backups are usable only by the same major version. */
function majorVersionAdvice(all: readonly AgentStatus[]): string[] {
  const sites = all
    .filter(({ engine, recovery }) => engine.kind === "postgresql" && recovery?.role !== "witness")
    .map(({ site, engine }) => ({ site, major: engine.version.split(".")[0] ?? engine.version }));
  const found = [...new Set(sites.map(({ major }) => major))].toSorted((a, b) => a.localeCompare(b));
  if (found.length < 2) return [];
  const of = (major: string) => sites.filter((each) => each.major === major).map(({ site }) => site);
  const told = found.map((major) => `${major} at ${of(major).join(", ")}`).join("; ");
  return [
    `install the same major version of PostgreSQL on all sites and set it in the plan (workload.version): a standby cannot replicate or be cloned from another major version (${told})`,
  ];
}

function collationAdvice({ site, member, recovery }: AgentStatus): string[] {
  const told = member.observed.kind === "known" ? (member.observed.value.textOrder ?? []) : [];
  const names = (of: readonly TextOrder[]) => of.map(({ database }) => database).join(", ");
  const unable = told.filter(({ here }) => here === null);
  // An agent of an earlier release does not report the problem, which names the indexes.
  const isReported =
    recovery?.readiness?.problems.some(({ code }) => code === "COLLATION_VERSION_DIFFERS") === true;
  const other = isReported ? [] : told.filter(({ here }) => here !== null);
  const steps: string[] = [];
  if (unable[0] !== undefined)
    steps.push(
      `install a PostgreSQL build with ${unable[0].provider} support on ${site}: the installed build lacks it and refuses connections to ${names(unable)}`,
    );
  if (other[0] !== undefined) {
    const { provider, written, here } = other[0];
    const reindex = `'REINDEX DATABASE' and 'ALTER DATABASE … REFRESH COLLATION VERSION' for ${names(other)}`;
    steps.push(
      `${recovery?.role === "primary" ? `run ${reindex} now` : `install the same version of ${provider} on ${site} as on the other sites, or plan to run ${reindex} when it becomes the primary`}: the collation version is ${here}, but the indexes were built with version ${written}, so queries on ${site} can miss rows`,
    );
  }
  return steps;
}

// Formats drain records for the route's status and for the history. Pure.
import type { LocatedProblem } from "../../../core/problem.ts";
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";
import type { DrainStatus } from "../../../core/api/drains.ts";
import type { DrainRecord } from "../../../core/routing/drain-log.ts";

/** "certified" is a prefix, so that a typed name cannot fake it. */
export const describeDrain = ({ action, at, by, person: user, reason }: DrainRecord): string =>
  `${action === "drain" ? "drained" : "enabled"} at ${at} ${user === null ? "" : "certified "}by ${by}${reason === null ? "" : `: ${reason}`}`;

export const formatDrains = (drains: DrainStatus): string[] =>
  drains.sites
    .filter(({ record }) => record.action === "drain")
    .flatMap(({ record, stillServes }) => [
      `  ${record.site}: ${describeDrain(record)}`,
      ...stillServes.map(
        (clients) => `    still serves ${clients}, because no other site is known to be able to`,
      ),
    ]);

/** Returns the sites that any of these balancers knows to be drained. */
export const sitesReportedDrained = (balancers: readonly { readonly drains?: DrainStatus }[]): string[] => [
  ...new Set(
    balancers
      .flatMap(({ drains }) => drains?.sites ?? [])
      .flatMap(({ record }) => (record.action === "drain" ? [record.site] : [])),
  ),
];

export const drainProblem = (site: string): LocatedProblem => ({
  code: "SITE_DRAINED",
  what: "the site is drained",
  where: site,
  next: `when it may serve again, run 'outlast route enable ${site} -f plan.yaml'`,
});

/** A drain moves clients from its site, and enabling moves them to it. */
export function drainHistoryEntry(record: DrainRecord): AgentHistoryEntry {
  const { at, action, site, by, person: user, reason, objection, refused } = record;
  return {
    at,
    kind: action,
    by,
    person: user,
    why: reason,
    from: action === "drain" ? site : null,
    to: action === "enable" ? site : null,
    epoch: null,
    outcome: refused ? "refused" : "done",
    because: objection === null || refused ? objection : `forced, although ${objection}`,
    predictedLoss: null,
    reallyLost: null,
    steps: [],
  };
}

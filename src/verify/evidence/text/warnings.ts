// Lists the problems of a run that no objective covers. A result with a warning is never shown in green. Pure.
import { isPooledClient } from "../../../core/results/client-impact.ts";
import type { DrillResult, FailedCommand } from "../../../core/results/drill-result.ts";
import { describeClients } from "./clients.ts";
import { describeJournalAnomalies } from "./consistency.ts";
import { lostWritesOf, type RunFigures, objectiveOf, runFigures } from "../run-figures.ts";

/** Without any fault, this many requests in a row may be reads. */
const READS_IN_A_ROW = 5;

/** "pool clients did not recover"; null if no client was failing at the end. */
export const describeNotRecovered = ({ failingClients, clients }: RunFigures): string | null =>
  failingClients.length === 0 ? null : `${describeClients(failingClients, clients)} did not recover`;

export const describeFailedCommand = ({ command, exitCode }: FailedCommand): string =>
  `the --${command} command ${exitCode === null ? "was terminated by a signal" : `failed with exit code ${exitCode}`}`;

/** Times that exceed the RTO objective, which does not count them. */
function overLimit({ spec, status }: DrillResult, { clients, writeGapMs }: RunFigures): string[] {
  const limitMs = objectiveOf(status, "recovery time")?.asked;
  if (typeof limitMs !== "number") return [];
  const hasPoolObjective = status.objectives.some(({ name }) => name === "pool recovery time");
  const pools = clients.filter(
    (client) => isPooledClient(client) && !hasPoolObjective && (client.rtoMs ?? 0) > limitMs,
  );
  const gapTooLong = (writeGapMs ?? 0) > limitMs + (READS_IN_A_ROW * 1000) / spec.load.ratePerSecond;
  return [
    ...(gapTooLong ? ["the write gap exceeds the RTO objective"] : []),
    ...(pools.length === 0
      ? []
      : [`the outage of ${describeClients(pools, clients)} exceeds the RTO objective`]),
  ];
}

function redundancyWarnings({ spec, status }: DrillResult): string[] {
  // A measurement sees only the clients.
  if (status.timeToFullRedundancyMs !== null || spec.scenario === "measure") return [];
  // After a restore, redundancy means that new writes reach the repository again. Earlier releases let such a drill pass.
  return [status.restoredStateAgeMs === null ? "redundancy was not restored" : "backups did not resume"];
}

export const UNNOTICED_FAILURES = {
  none: "no request failed",
  stray: "only isolated requests failed",
} as const;

/** Among the reasons of a measurement whose fault should have interrupted the service. */
export const unnoticedReason = (failures: string): string => `${failures}; check that the fault took effect`;

/** A fault that had no effect looks the same as one that the workload masked. A result without objectives claims nothing. */
const unnoticedFaultWarnings = ({ status }: DrillResult): string[] =>
  Object.values(UNNOTICED_FAILURES)
    .filter((failures) => status.reasons.includes(unnoticedReason(failures)) && status.objectives.length > 0)
    .map((failures) => `${failures}, so no recovery was measured`);

/** Returns the warnings, most severe first. */
export function drillWarnings(result: DrillResult): string[] {
  const { phase, partitions, objectives, verdicts, askedAfterMs } = result.status;
  if (phase !== "complete" || partitions !== undefined) return [];
  const [figures, lost] = [runFigures(result.status), lostWritesOf(result.status)];
  const unconfirmed = figures.clients.filter(({ state }) => state === "unknown");
  const hasLossObjective =
    askedAfterMs !== undefined || objectiveOf(result.status, "recovery point") !== undefined;
  const violations = verdicts.filter(
    (one) =>
      one.verdict === "invalid" && (one.model !== "journal" || describeJournalAnomalies(one).length > 0),
  );
  const hasConsistencyObjective = objectives.some(({ unit }) => unit === "verdict");
  return [
    ...[describeNotRecovered(figures) ?? []].flat(),
    ...(hasLossObjective || lost === 0 ? [] : [lost === null ? "the RPO is unknown" : "writes were lost"]),
    ...(hasConsistencyObjective || violations.length === 0 ? [] : ["consistency was violated"]),
    ...(unconfirmed.length === 0
      ? []
      : [`${describeClients(unconfirmed, figures.clients)} may not have recovered`]),
    ...redundancyWarnings(result),
    ...overLimit(result, figures),
    ...(result.status.failedCommands ?? []).map(describeFailedCommand),
    ...unnoticedFaultWarnings(result),
  ];
}

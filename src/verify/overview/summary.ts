// Summarises each name's proof records in one row, with the worst row first. Pure.
import {
  describeTest,
  hasRun,
  isDatedInFuture,
  isTest,
  type ProofRecord,
  type Proofs,
  type RecordsLocation,
  testKey,
} from "../../core/api/proof-record.ts";
import {
  type Problem,
  PROBLEM_SEVERITIES,
  type ProblemSeverity,
  severityOf,
  worstFirst,
} from "../../core/problem.ts";
import { assessProofs } from "../../storage/proof/assess.ts";
import { scheduleTerms } from "../../storage/proof/due-periods.ts";
import { outstandingSinceMs } from "../../storage/proof/schedule-problems.ts";
import { activeWatchers } from "../../storage/proof/watch-problems.ts";
import { RECORDS_KEPT } from "./read.ts";

export interface Figure {
  /** Null if the latest run did not measure it. */
  readonly ms: number | null;
  readonly objectiveMs: number | null;
  /** Null if it has no objective, or was not judged. */
  readonly met: boolean | null;
  /** The same test's earlier figures and this one, oldest first. */
  readonly trendMs: readonly (number | null)[];
}

export interface OverviewRow {
  readonly name: string;
  readonly state: ProblemSeverity | "healthy";
  readonly lastTest: {
    readonly test: string;
    readonly outcome: ProofRecord["result"]["outcome"];
    readonly at: string;
  } | null;
  readonly rto: Figure;
  /** For a test of a backup, the age of its data. */
  readonly rpo: Figure;
  /** The earliest scheduled test that has not run. It may be in the past. */
  readonly nextDue: string | null;
  /** Outages and failovers in the last `INCIDENT_DAYS`. At most `RECORDS_KEPT` of each kind are counted. */
  readonly incidents: number;
  /** The share of the observed time of those days in which writes succeeded. Null if nothing is watched. */
  readonly availability: number | null;
  readonly problems: readonly Problem[];
}

export const INCIDENT_DAYS = 30;
const STATES = [...PROBLEM_SEVERITIES, "healthy"] as const;
const OBJECTIVE_NAMES = {
  rtoMs: /^(?:RTO|recovery time)$/i,
  rpoMs: /^(?:RPO|recovery point|data loss)/i,
} as const;

/** `series` has the runs of one test, or the incidents of one watcher. */
function figureOf(series: readonly ProofRecord[], field: keyof typeof OBJECTIVE_NAMES): Figure {
  const latest = series.at(-1);
  const objective = latest?.objectives.find(({ name }) => OBJECTIVE_NAMES[field].test(name));
  const limit = objective?.unit === "ms" || objective?.limit === 0 ? objective.limit : null;
  return {
    ms: latest?.result[field] ?? null,
    objectiveMs: typeof limit === "number" ? limit : null,
    met: objective?.met ?? null,
    trendMs: series.slice(-RECORDS_KEPT).map(({ result }) => result[field]),
  };
}

function overviewRow(name: string, location: RecordsLocation, proofs: Proofs, nowMs: number): OverviewRow {
  const subject = {
    name,
    location,
    type: "drill",
    configuration: null,
    scheduled: [],
    isOnlyEvidence: true,
  } as const;
  const assessed = assessProofs(subject, proofs, null, nowMs).problems;
  const problems = worstFirst(assessed.toSorted((a, b) => (a.where ?? "").localeCompare(b.where ?? "")));
  const records = proofs.records.filter(
    (record) => record.placeholder === undefined && !isDatedInFuture(record, nowMs),
  );
  const last = records.findLast(isTest);
  const measured = records.findLast(({ result }) => result.rtoMs !== null) ?? last;
  const series = records.filter(
    (record) =>
      measured !== undefined &&
      testKey(record) === testKey(measured) &&
      (hasRun(record) || record.result.outcome === "completed"),
  );
  const dueMs = scheduleTerms(proofs.schedules)
    .filter(({ untilMs }) => untilMs === Number.POSITIVE_INFINITY)
    .map((term) =>
      outstandingSinceMs(
        term,
        records.filter((record) => testKey(record) === testKey(term.entry)),
      ),
    )
    .filter(Number.isFinite);
  const recent = records.filter(({ start }) => nowMs - Date.parse(start) < INCIDENT_DAYS * 86_400_000);
  const sum = (field: "availableMs" | "unavailableMs") =>
    recent.reduce((total, { observed }) => total + (observed?.[field] ?? 0), 0);
  const observedMs = sum("availableMs") + sum("unavailableMs");
  return {
    name,
    state: problems[0] === undefined ? "healthy" : severityOf(problems[0]),
    lastTest:
      last === undefined ? null : { test: describeTest(last), outcome: last.result.outcome, at: last.start },
    rto: figureOf(series, "rtoMs"),
    rpo: figureOf(series, "rpoMs"),
    nextDue: dueMs.length === 0 ? null : new Date(Math.min(...dueMs)).toISOString(),
    incidents: recent.filter(({ type }) => type === "incident" || type === "failover").length,
    availability: observedMs === 0 ? null : sum("availableMs") / observedMs,
    problems,
  };
}

/** A name that was only watched is left out once the watch is removed. */
export const overviewRows = (
  location: RecordsLocation,
  names: ReadonlyMap<string, Proofs>,
  nowMs: number,
): OverviewRow[] =>
  [...names]
    .filter(
      ([, { records, schedules, damaged }]) =>
        schedules.length + damaged.length + activeWatchers(records).length > 0 ||
        records.some(({ type }) => type !== "watch" && type !== "incident"),
    )
    .map(([name, proofs]) => overviewRow(name, location, proofs, nowMs))
    .toSorted((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state) || a.name.localeCompare(b.name));

/** Each problem's place begins with the name that has it. */
export const overviewProblems = (rows: readonly OverviewRow[]): Problem[] =>
  rows.flatMap(({ name, problems }) =>
    problems.map((problem) => ({
      ...problem,
      where:
        problem.where?.includes(name) === true
          ? problem.where
          : [name, problem.where ?? []].flat().join(": "),
    })),
  );

export function describeStates(rows: readonly OverviewRow[]): string {
  const counts = Object.groupBy(rows, ({ state }) => state);
  return STATES.flatMap((state) =>
    counts[state] === undefined
      ? []
      : `${counts[state].length} ${state === "warning" ? "with a warning" : state}`,
  ).join(", ");
}

// The sentences and labels that the terminal and the page of an audit report share. None of them is a verdict. Pure.
import { describeTest, type ProofRecord, type ProofSchedule } from "../../core/api/proof-record.ts";
import { formatCount, formatLongDuration, formatPlural } from "../../core/text/quantities.ts";
import { type AuditReport, recordOf, type RunCounts } from "./report.ts";

const NAMES_MAX = 5;

/** "2026-03-01 03:00", in UTC. */
export const formatMinute = (time: string): string => time.slice(0, 16).replace("T", " ");

export const describeSchedule = (schedule: ProofSchedule | null): string =>
  schedule === null
    ? "no schedule, so nothing was due"
    : `${
        schedule.timing.kind === "every"
          ? `every ${formatLongDuration(schedule.timing.ms)}`
          : `cron schedule "${schedule.timing.pattern}" (${schedule.timing.timeZone})`
      }, late after ${formatLongDuration(schedule.graceMs)}${schedule.needsUserData ? ", with your own data" : ""}`;

export function describeObjective({
  name,
  unit,
  limit,
  measured,
  met,
}: ProofRecord["objectives"][number]): string {
  const format = (value: number | string) => {
    if (typeof value === "string") return value;
    return unit === "ms"
      ? formatLongDuration(value)
      : unit === "writes"
        ? formatPlural(value, "write")
        : String(value);
  };
  const verdict = met === null ? "not judged" : met ? "met" : "missed";
  return `${name} ${measured === null ? "not measured" : format(measured)}, objective ${format(limit)}: ${verdict}`;
}

/** The figures that no objective has stated already. */
export function otherFigures({ type, result, objectives }: ProofRecord): string[] {
  const { rtoMs, rpoMs, lostWrites } = result;
  const bound = type === "failover" && lostWrites !== 0 ? "at least " : "";
  const isStated = (name: string) =>
    objectives.some(
      (each) => each.name.toUpperCase() === name && each.unit === "ms" && each.measured !== null,
    );
  return [
    ...(rtoMs === null || isStated("RTO") ? [] : [`RTO ${formatLongDuration(rtoMs)}`]),
    ...(rpoMs === null || isStated("RPO") ? [] : [`RPO ${formatLongDuration(rpoMs)}`]),
    ...(lostWrites === null ? [] : [`${bound}${formatPlural(lostWrites, "write")} lost`]),
  ];
}

const listCounts = (counts: readonly (readonly [number, string])[]): string =>
  counts.flatMap(([count, label]) => (count === 0 ? [] : `${formatCount(count)} ${label}`)).join(", ") ||
  "none";

export const totalOf = (counts: RunCounts | AuditReport["summary"]["due"]): number =>
  Object.values(counts).reduce((sum: number, count: number) => sum + count, 0);

export const describeRuns = ({
  passed,
  failed,
  inconclusive,
  measured,
  untested,
  unfinished,
}: RunCounts): string =>
  listCounts([
    [passed, "passed"],
    [failed, "failed"],
    [inconclusive, "inconclusive"],
    [measured, "measured without objectives"],
    [untested, "could not be tested"],
    [unfinished, "did not finish"],
  ]);

export const describeDue = (due: AuditReport["summary"]["due"]): string =>
  listCounts([
    [due["on-time"], "ran on time"],
    [due.late, "ran late"],
    [due.missed + due.overdue, "did not run"],
    [due.pending, "still within the deadline"],
    [due.cancelled, "cancelled by a change of schedule"],
  ]);

export const describeIncidents = (report: AuditReport): string =>
  listCounts(
    [
      ...Map.groupBy(report.incidents, (file) => {
        const { type, scope } = recordOf(report, file);
        return type === "incident" ? "outage" : (scope.subject ?? "failover");
      }),
    ].map(([kind, { length }]) => [length, length === 1 ? kind : `${kind.replace(/y$/, "ie")}s`]),
  );

function listNames(repeated: readonly string[]): string {
  const names = [...Map.groupBy(repeated, (name) => name)].map(([name, { length }]) =>
    length === 1 ? name : `${name} (${formatCount(length)} times)`,
  );
  return (
    names.slice(0, NAMES_MAX).join("; ") +
    (names.length > NAMES_MAX ? `; and ${names.length - NAMES_MAX} more` : "")
  );
}

export interface Finding {
  /** False for a limit of the evidence, rather than something that went wrong. */
  readonly isSerious: boolean;
  readonly text: string;
}

/** What a reader must know before trusting the counts, the most serious first. */
export function findings(report: AuditReport): Finding[] {
  const { summary, tests, failures, damaged, metadata } = report;
  const notRun = tests.flatMap((test) =>
    test.due
      .filter(({ status }) => status === "missed" || status === "overdue")
      .map(({ due }) => `${describeTest(test)}, due ${due.slice(0, 10)}`),
  );
  const unresolved = failures
    .filter(({ passedRetest }) => passedRetest === null)
    .map(({ record }) => recordOf(report, record))
    .map((record) => `${describeTest(record)} on ${record.start.slice(0, 10)}`);
  const unscheduled = tests.filter(({ schedules }) => schedules.some(({ schedule }) => schedule === null));
  const passed = Object.values(report.records).filter(
    ({ result, start }) =>
      result.outcome === "passed" && metadata.from <= start.slice(0, 10) && start.slice(0, 10) <= metadata.to,
  );
  const proven = new Set(passed.filter(({ scope }) => scope.data === "user").map(({ scope }) => scope.name));
  const unproven = [...new Set(tests.map(({ scope }) => scope.name))].filter((name) => !proven.has(name));
  const changed = failures.filter(({ isConfigurationChanged }) => isConfigurationChanged);
  const cleared = failures.filter(({ isClearedByOperator }) => isClearedByOperator);
  const unfinished = report.incidents
    .map((file) => recordOf(report, file))
    .filter(({ result }) => result.outcome !== "completed")
    .map((record) => `${describeTest(record)} on ${record.start.slice(0, 10)}`);
  const missed = report.incidents
    .map((file) => recordOf(report, file))
    .filter(({ type, objectives }) => type === "incident" && objectives.some(({ met }) => met === false))
    .map((record) => `${describeTest(record)} on ${record.start.slice(0, 10)}`);
  const candidates: readonly (readonly [applies: boolean, isSerious: boolean, text: string])[] = [
    [
      damaged.length > 0,
      true,
      `This report is incomplete: ${formatPlural(damaged.length, "file")} cannot be used. Each may have recorded a failed test, an incident or a schedule.`,
    ],
    [
      summary.isTruncated,
      true,
      "This report is incomplete: a schedule has too many due dates, and its later ones are missing.",
    ],
    [missed.length > 0, true, `These real incidents missed an objective: ${listNames(missed)}.`],
    [tests.length === 0, true, "No test was scheduled or recorded in this period."],
    [notRun.length > 0, true, `${formatPlural(notRun.length, "test")} did not run: ${listNames(notRun)}.`],
    [unresolved.length > 0, true, `No retest has passed after the ${listNames(unresolved)}.`],
    [unfinished.length > 0, true, `These real incidents did not complete: ${listNames(unfinished)}.`],
    [
      unproven.length > 0,
      true,
      `No test with your own data passed in this period for: ${listNames(unproven)}.`,
    ],
    [
      cleared.length > 0,
      true,
      `An operator cleared ${formatPlural(cleared.length, "failure")} with a drill that was easier or hit another site.`,
    ],
    [
      changed.length > 0,
      false,
      `After ${formatPlural(changed.length, "failure")}, the retest passed with changed settings, which may include its checks and objectives.`,
    ],
    [
      summary.due.cancelled > 0,
      false,
      `${formatPlural(summary.due.cancelled, "test")} became due, but did not run before the schedule was changed or removed.`,
    ],
    [
      unscheduled.length > 0,
      false,
      `These tests had no schedule for all or part of the period, and could not be missed then: ${listNames(unscheduled.map(describeTest))}.`,
    ],
    [
      !summary.hasEnded,
      false,
      `The period has not ended. The report covers it up to ${formatMinute(metadata.generated)} UTC.`,
    ],
  ];
  return candidates.flatMap(([applies, isSerious, text]) => (applies ? [{ isSerious, text }] : []));
}

export function describeFailures({ failures }: AuditReport): string {
  const open = failures.filter(({ passedRetest }) => passedRetest === null).length;
  return listCounts([
    [failures.length - open, "passed a retest"],
    [open, "without a passed retest"],
  ]);
}

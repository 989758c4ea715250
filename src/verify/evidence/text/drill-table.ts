// Formats drill results as text: one drill in full, or a table of runs with the median and worst of all that were
// started. Pure.
import type { DrillResult, DrillResultList, ReplicaReadBack } from "../../../core/results/drill-result.ts";
import { profileLabel } from "../../../core/results/profile-label.ts";
import { describeOtherOutage, rtoTimeline } from "../rto-timeline.ts";
import { explainVerdict, verdictLabel } from "./consistency.ts";
import { describeDivergence } from "./divergence.ts";
import {
  capitalise,
  describeFindings,
  drillHeadline,
  inconclusiveSentence,
  isMeasurement,
  drillOutcome,
  describeDrillOutcome,
  describeRpo,
  describeRto,
} from "./headline.ts";
import { clientTable, type IncidentTable, incidentTables } from "./incident-tables.ts";
import {
  formatObjectiveLimit,
  formatObjectiveMeasurement,
  describeMissedObjective,
  objectiveName,
  objectiveOutcome,
} from "./objectives.ts";
import { describeDifferences, partitionTableText } from "./partitions.ts";
import { shardTable } from "./shards.ts";
import { formatCount, formatDuration, formatPlural, formatRpo } from "../../../core/text/quantities.ts";
import { lostWritesOf, rpoMsOf, runFigures, notableWorstCaseMs } from "../run-figures.ts";
import { worstOf } from "../summary.ts";
import { describeRecipe } from "../../../core/text/describe-recipe.ts";
import { textTable } from "../../../core/text/text-table.ts";
import { applicationTable, describeUserData } from "./application.ts";

/** The HTML report shows more rows. */
const ROWS_MAX = 20;

const consistency = ({ status }: DrillResult): string =>
  status.verdicts.length === 0 ? "no verdict" : status.verdicts.map(verdictLabel).join(", ");

/** The first `uppercaseCount` column titles are upper-cased. The others are client profile names. */
function tableText({ columns, rows, footnote }: IncidentTable, uppercaseCount: number): string {
  const titles = columns.map((column, at) =>
    at < uppercaseCount ? { ...column, title: column.title.toUpperCase() } : column,
  );
  return `${textTable(titles, rows)}${footnote === null ? "" : `${footnote}.\n`}\n`;
}

function objectiveTable({ status }: DrillResult): string {
  if (status.objectives.length === 0) return "";
  const table = textTable(
    [
      { title: "OBJECTIVE" },
      { title: "LIMIT", align: "right" },
      { title: "MEASURED", align: "right" },
      { title: "RESULT" },
    ],
    status.objectives.map((objective) => [
      objectiveName(objective),
      formatObjectiveLimit(objective),
      formatObjectiveMeasurement(objective, status),
      objectiveOutcome(objective, status),
    ]),
  );
  return `${table}\n`;
}

/**
 * The headline shows the worst client's write gap. This line shows the gap over all clients, which reflects the
 * database.
 */
function writeGapLine({ status: { writeGapMs, clients = [] } }: DrillResult): string {
  if (writeGapMs?.allClients == null || clients.length < 2) return "";
  return `Write gap   ${formatDuration(writeGapMs.allClients)} without an acknowledged write for any client\n`;
}

function breakdownLine({ status }: DrillResult): string {
  const timeline = rtoTimeline(status);
  if (timeline === null) return "";
  const parts = timeline.parts.map(({ name, lengthMs }) => `${name} ${formatDuration(lengthMs)}`);
  const remark = describeOtherOutage(timeline);
  return `Breakdown   ${parts.join(" + ")} = ${formatDuration(timeline.totalMs)}\n${remark === null ? "" : `            ${remark}\n`}`;
}

/**
 * One line per violation, and one that points to the counterexample. Undecided verdicts appear in the result's reasons.
 */
function violationLines({ status }: DrillResult): string {
  const violations = status.verdicts.filter(({ verdict }) => verdict === "invalid");
  if (violations.length === 0) return "";
  const list = violations.some(({ model }) => model === "journal")
    ? "; writes.csv lists the affected writes"
    : "";
  const lines = violations.map(
    (verdict) => `Violation   ${verdictLabel(verdict)}: ${explainVerdict(verdict)}.\n`,
  );
  return `${lines.join("")}            The counterexample is in report.html${list}.\n`;
}

function replicaLine({ name, caughtUp, missing }: ReplicaReadBack): string {
  const state =
    missing === null
      ? "could not be read"
      : missing === 0
        ? "has every write"
        : `lacks ${formatPlural(missing, "write")}`;
  return `Replica     ${name} ${state}${caughtUp ? "" : "; it had not caught up"}\n`;
}

/**
 * For a drill with an operator. The operator delay is shown separately, because the simulated operator is faster than a real
 * one.
 */
function restoredLine({ status }: DrillResult): string {
  const { askedAfterMs, backAfterMs, restoredStateAgeMs, predicted } = status;
  if (askedAfterMs === undefined) return "";
  const predictedRpoMs = predicted?.recoveryPointMs;
  const predictionNote =
    predictedRpoMs === undefined ? "" : ` (predicted: ${formatDuration(predictedRpoMs)} at most)`;
  const availabilityNote =
    backAfterMs === undefined ? "" : `, data available ${formatDuration(backAfterMs)} after the fault`;
  const requested = `Requested   ${formatDuration(askedAfterMs)} after the fault by a simulated operator; substitute your team's response time\n`;
  if (restoredStateAgeMs === null && backAfterMs === undefined) return requested;
  return `${requested}Restored    to ${formatDuration(restoredStateAgeMs)} before the fault${predictionNote}${availabilityNote}\n`;
}

/** A recipe's probes need not show that a replica has caught up. */
function redundancyLine({ spec, status: { timeToFullRedundancyMs: afterMs } }: DrillResult): string {
  if (afterMs === null) return "";
  return spec.recipe === undefined
    ? `Redundancy  restored after ${formatDuration(afterMs)}\n`
    : `Members     all passed the recipe's ready probes after ${formatDuration(afterMs)}; replicas may need longer to catch up\n`;
}

/** The divergence of an eventually consistent workload. */
function divergenceLines({ status: { divergence, marks } }: DrillResult): string {
  if (divergence === undefined) return "";
  const healAtMs = marks.findLast(({ mark }) => mark === "heal")?.atMs ?? null;
  return `${describeDivergence(divergence, healAtMs).join("\n")}\n\n`;
}

/** One drill, for `drill show` and the end of `drill run`. */
export function drillText(result: DrillResult): string {
  const { spec, status } = result;
  const { predicted, partitions } = status;
  if (partitions !== undefined)
    return [
      drillHeadline(result),
      "\n\n",
      partitionTableText(partitions, status.environment?.generatorLatenessMs ?? null),
      describeDifferences(partitions),
      "\n",
      originLine(result),
    ].join("");
  const { ratePerSecond, deadlineMs, profiles } = spec.load;
  const clients = clientTable(status);
  const worstCaseMs = notableWorstCaseMs(status);
  const workloadTables = [shardTable(status) ?? [], applicationTable(status) ?? []].flat();
  const inTable = new Set(status.objectives.map((objective) => describeMissedObjective(objective, status)));
  return [
    `${[describeFindings(result), inconclusiveSentence(result) ?? []].flat().join("\n")}\n\n`,
    divergenceLines(result),
    objectiveTable(result),
    ...workloadTables.map((table) => tableText(table, table.columns.length)),
    clients === null ? "" : tableText(clients, 1),
    ...incidentTables(result, ROWS_MAX).map((table) => tableText(table, table.columns.length)),
    violationLines(result),
    writeGapLine(result),
    status.marginOfErrorMs === undefined || status.marginOfErrorMs === 0
      ? ""
      : `Margin      ±${formatDuration(status.marginOfErrorMs)} on the RTO and the write gap, from delays in the measurement\n`,
    worstCaseMs === null
      ? ""
      : `Worst case  ${formatDuration(worstCaseMs)}, counting requests that waited instead of failing, and the time between requests\n`,
    predicted === null || (predicted.recoveryTimeMs === null && predictedLossLine(result) === "")
      ? ""
      : `Predicted   RTO ${formatDuration(predicted.recoveryTimeMs)}${predictedLossLine(result)} (recorded before the fault)\n`,
    restoredLine(result),
    breakdownLine(result),
    redundancyLine(result),
    `Load        ${formatCount(ratePerSecond)} requests/s per client profile (${profiles.map(profileLabel).join(", ")}), deadline ${formatDuration(deadlineMs)}\n`,
    spec.durability === undefined ? "" : `Durability  ${spec.durability}\n`,
    ...describeUserData(result).map((line) => `Data        ${line}\n`),
    ...(spec.userData?.limitations ?? []).map((line) => `Limit       ${line}\n`),
    ...(status.replicas ?? []).map(replicaLine),
    // An inconclusive run prints its reasons in the second line.
    ...(status.conclusive ? status.reasons : [])
      .filter((reason) => !inTable.has(reason))
      .map((reason) => `Note        ${reason}\n`),
    `Result      ${capitalise(describeDrillOutcome(result))}\n`,
    originLine(result),
  ].join("");
}

/** For a restore drill, `restoredLine` shows the prediction instead. */
const predictedLossLine = ({ status: { predicted, askedAfterMs } }: DrillResult): string =>
  askedAfterMs !== undefined || predicted?.recoveryPointMs === undefined
    ? ""
    : `, RPO at most ${formatDuration(predicted.recoveryPointMs)}`;

function originLine(result: DrillResult): string {
  const { metadata, spec } = result;
  const subjectKind = isMeasurement(result) ? "target" : "plan";
  const recipe = spec.recipe === undefined ? "" : `Recipe      ${describeRecipe(spec.recipe)}\n`;
  return `${recipe}Drill       ${metadata.id}, ${subjectKind} ${metadata.planName}, seed ${spec.seed}\n`;
}

/** Formats a list of runs, usually of one scenario, with one row per run. */
export function runsTable(list: DrillResultList): string {
  const hasOperatorDelay = list.items.some(({ status }) => status.askedAfterMs !== undefined);
  const hasDivergence = list.items.some(({ status }) => status.divergence !== undefined);
  const rows = list.items.map((result) => {
    const { metadata, spec, status } = result;
    const figures = runFigures(status);
    return [
      metadata.id,
      spec.scenario,
      spec.site ?? "-",
      figures.rtoMs === null ? describeRto(figures) : formatDuration(figures.rtoMs),
      figures.writeGapMs === null ? "-" : formatDuration(figures.writeGapMs),
      ...(hasOperatorDelay
        ? [status.askedAfterMs === undefined ? "-" : formatDuration(status.askedAfterMs)]
        : []),
      status.predicted === null ? "-" : formatDuration(status.predicted.recoveryTimeMs),
      formatDuration(status.failedMs),
      describeRpo(status),
      formatCount(lostWritesOf(status)),
      ...(hasDivergence
        ? [status.divergence === undefined ? "-" : formatCount(status.divergence.overwritten)]
        : []),
      consistency(result),
      describeDrillOutcome(result),
    ];
  });
  return textTable(
    [
      { title: "DRILL" },
      { title: "SCENARIO" },
      { title: "SITE" },
      { title: "RTO", align: "right" },
      { title: "WRITE GAP", align: "right" },
      ...(hasOperatorDelay ? [{ title: "OPERATOR DELAY", align: "right" as const }] : []),
      { title: "PREDICTED", align: "right" },
      { title: "DOWNTIME", align: "right" },
      { title: "RPO", align: "right" },
      { title: "LOST", align: "right" },
      ...(hasDivergence ? [{ title: "OVERWRITTEN", align: "right" as const }] : []),
      { title: "CONSISTENCY" },
      { title: "OBJECTIVE" },
    ],
    rows,
  );
}

/** The lines under the table of several runs of one scenario. */
export function runsSummary({ items, summary }: DrillResultList): string {
  const countOf = (outcome: string) => items.filter((item) => drillOutcome(item) === outcome).length;
  const outcomes = ["met", "missed", "measured", "inconclusive", "aborted", "running"]
    .filter((outcome) => countOf(outcome) > 0)
    .map((outcome) => `${countOf(outcome)} ${outcome}`);
  const spread = (ms: typeof summary.rtoMs) =>
    `median ${formatDuration(ms.median)}, worst ${formatDuration(ms.worst)}`;
  const warnedCount = items.filter((item) => describeDrillOutcome(item) !== drillOutcome(item)).length;
  const rpoMs = worstOf(items.map(({ status }) => rpoMsOf(status)));
  const knownLostWrites = items.reduce((sum, { status }) => sum + (lostWritesOf(status) ?? 0), 0);
  const lost =
    summary.lostAcknowledgedWrites === null
      ? `unknown${knownLostWrites > 0 ? `, at least ${formatCount(knownLostWrites)}` : ""}`
      : formatCount(knownLostWrites);
  return [
    `Runs        ${summary.runs}, all counted: ${outcomes.join(", ")}${warnedCount === 0 ? "" : `; ${warnedCount} with a warning`}\n`,
    `RTO         ${spread(summary.rtoMs)}\n`,
    `Write gap   ${spread(summary.writeGapMs)}\n`,
    `RPO         worst ${rpoMs === null ? "unknown" : formatRpo(rpoMs, knownLostWrites)}; acknowledged writes lost over all runs: ${lost}\n`,
  ].join("");
}

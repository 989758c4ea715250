// Formats the overview for a terminal. Pure.
import { problemLines } from "../../core/problem.ts";
import { formatAvailability, formatLongDuration } from "../../core/text/quantities.ts";
import { textTable } from "../../core/text/text-table.ts";
import { formatMinute } from "../audit/wording.ts";
import { describeStates, type Figure, INCIDENT_DAYS, type OverviewRow, overviewProblems } from "./summary.ts";

const BARS = "▁▂▃▄▅▆▇█";
const TREND_MAX = 8;

export const describeFigure = ({ ms, objectiveMs, met }: Figure): string =>
  `${ms === null ? "-" : formatLongDuration(ms)}${objectiveMs === null ? "" : ` of ${formatLongDuration(objectiveMs)}`}${met === false ? ", missed" : ""}`;

function withTrend(figure: Figure): string {
  const trend = figure.trendMs.slice(-TREND_MAX);
  const topMs = Math.max(1, ...trend.map((ms) => ms ?? 0));
  const bars = trend
    .map((ms) => (ms === null ? " " : BARS[Math.round((ms / topMs) * (BARS.length - 1))]))
    .join("");
  return `${describeFigure(figure)} ${trend.length > 1 ? bars : ""}`.trim();
}

export function overviewText(rows: readonly OverviewRow[]): string {
  const titles = [
    "NAME",
    "STATE",
    "LAST TEST (UTC)",
    "RTO",
    "RPO OR DATA AGE",
    "NEXT DUE",
    `INCIDENTS IN ${INCIDENT_DAYS} DAYS`,
  ];
  const cells = rows.map(({ name, state, lastTest, rto, rpo, nextDue, incidents, availability }) => [
    name,
    state,
    lastTest === null ? "-" : `${formatMinute(lastTest.at)} ${lastTest.outcome}`,
    withTrend(rto),
    withTrend(rpo),
    nextDue === null ? "-" : formatMinute(nextDue),
    `${incidents}${availability === null ? "" : ` (${formatAvailability(availability)} available)`}`,
  ]);
  const table = textTable(
    titles.map((title) => ({ title })),
    cells.map((row) => row.map((cell) => cell.replaceAll(/\p{Cc}/gu, " "))),
  );
  const lines = overviewProblems(rows)
    .flatMap(problemLines)
    .map((line) => line.replaceAll(/\p{Cc}/gu, " "));
  return [table, ...lines, ...(lines.length === 0 ? [] : [""]), describeStates(rows)].join("\n");
}

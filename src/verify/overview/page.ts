// Renders the overview, and one name's history, as status pages. Pure.
import { describeTest, type ProofRecord } from "../../core/api/proof-record.ts";
import { type Problem, severityOf, worstFirst } from "../../core/problem.ts";
import { type Html, html } from "../../core/text/html.ts";
import { htmlSection, htmlTable } from "../../core/text/html-blocks.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { formatAvailability, formatLongDuration, formatPlural } from "../../core/text/quantities.ts";
import { type PageFinding, renderPageFrame } from "../../failover/status/page/frame.ts";
import { describeObjective, formatMinute, otherFigures } from "../audit/wording.ts";
import { describeStates, type Figure, INCIDENT_DAYS, type OverviewRow } from "./summary.ts";
import { describeFigure } from "./text.ts";

const STATES = {
  failing: ["missed", "✕ Failing"],
  unknown: ["open", "? Unknown"],
  warning: ["open", "! Warning"],
  healthy: ["met", "✓ Healthy"],
} as const;
const CHART = { width: 90, height: 22 };
const HISTORY_MAX = 500;

/** One bar for each run, from zero, under a line at the objective. */
function chart({ trendMs, objectiveMs }: Figure): Html | null {
  if (trendMs.filter((ms) => ms !== null).length < 2) return null;
  const topMs = Math.max(1, objectiveMs ?? 0, ...trendMs.map((ms) => ms ?? 0));
  const y = (ms: number) => (CHART.height - 1 - ((CHART.height - 2) * ms) / topMs).toFixed(1);
  const step = Math.min(6, CHART.width / trendMs.length);
  const bars = (isMissed: boolean) =>
    trendMs
      .map((ms, at) =>
        ms === null || ms > (objectiveMs ?? ms) !== isMissed
          ? ""
          : `M${((at + 0.5) * step).toFixed(1)} ${CHART.height}V${y(ms)}`,
      )
      .join("");
  return html`<svg width="${CHART.width}" height="${CHART.height}" style="display:block" role="img" aria-label="the last ${trendMs.length} runs"><g stroke-width="${(0.7 * step).toFixed(1)}"><path d="${bars(false)}" stroke="var(--accent)"/><path d="${bars(true)}" stroke="var(--bad)"/></g>${objectiveMs === null ? null : html`<path d="M0 ${y(objectiveMs)}H${CHART.width}" stroke="var(--muted)" stroke-dasharray="3 2"/>`}</svg>`;
}

const figureCell = (title: string, figure: Figure): Html =>
  html`<td data-name="${title}" class="${figure.met === false ? "bad" : ""}">${describeFigure(figure)}${chart(figure)}</td>`;

function rowCells({
  name,
  state,
  lastTest,
  rto,
  rpo,
  nextDue,
  incidents,
  availability,
  problems,
}: OverviewRow): Html {
  const [tone, label] = STATES[state];
  return html`<th scope="row"><a href="?name=${encodeURIComponent(name)}">${name}</a></th><td><span class="badge ${tone}">${label}</span>${problems[0] === undefined ? null : html`<div class="note">${problems[0].what}</div>`}</td><td data-name="Last test">${lastTest === null ? "-" : `${formatMinute(lastTest.at)}, ${lastTest.outcome}`}</td>${figureCell("RTO", rto)}${figureCell("RPO or data age", rpo)}<td data-name="Next due">${nextDue === null ? "-" : formatMinute(nextDue)}</td><td data-name="Incidents">${incidents}${availability === null ? null : ` (${formatAvailability(availability)} available)`}</td>`;
}

const TITLES = ["Name", "State", "Last test", "RTO", "RPO or data age", "Next due", "Incidents"];
const NOTE = `Times are UTC. A chart shows the latest runs, with the objective as a dashed line. Incidents and availability are those of the last ${INCIDENT_DAYS} days.`;

const findingOf = (problem: Problem): PageFinding => ({
  severity: severityOf(problem),
  title: problem.where ?? problem.code,
  detail: problem.what,
  remedy: problem.next,
});

export interface OverviewView {
  readonly location: string;
  /** When the records were read. */
  readonly at: string;
  readonly rows: readonly OverviewRow[];
  /** Those of the reading itself, and of its notifications. */
  readonly problems: readonly Problem[];
}

export function overviewPage({ location, at, rows, problems }: OverviewView): string {
  const troubled = rows.filter(({ state }) => state !== "healthy");
  const [worst] = troubled;
  const title = `${troubled.length} of ${formatPlural(rows.length, "name")} ${troubled.length === 1 ? "needs" : "need"} attention`;
  const findings =
    worst === undefined || worst.state === "healthy"
      ? []
      : [{ severity: worst.state, title, detail: `${describeStates(rows)}.` }];
  return renderPageFrame({
    name: location,
    at,
    ageMs: 0,
    findings: worstFirst([...findings, ...problems.map(findingOf)]),
    healthy: `The records of ${formatPlural(rows.length, "name")} show no problem.`,
    facts: null,
    main: htmlSection("All names", NOTE, htmlTable("All names", TITLES, rows.map(rowCells))),
  });
}

function historyCells(record: ProofRecord): Html {
  const { start, result, objectives, observed, limitations = [] } = record;
  const observedMs = observed === undefined ? 0 : observed.availableMs + observed.unavailableMs;
  const details =
    observed === undefined
      ? [
          ...objectives.map(describeObjective),
          ...otherFigures(record),
          ...result.reasons.map(({ message }) => maskPasswords(message)),
          ...limitations,
        ]
      : [
          observedMs === 0
            ? "nothing observed"
            : `${formatAvailability(observed.availableMs / observedMs)} available in ${formatLongDuration(observedMs)}`,
        ];
  const tone = result.outcome === "failed" ? "bad" : result.outcome === "passed" ? "good" : "";
  return html`<th scope="row" class="nowrap">${formatMinute(start)}</th><td>${describeTest(record)}</td><td class="${tone}">${result.outcome}</td><td>${details.map((line) => html`<div>${line}</div>`)}</td>`;
}

/** `records` are ordered by their start. */
export function historyPage(row: OverviewRow, at: string, records: readonly ProofRecord[]): string {
  const shown = records.slice(-HISTORY_MAX).toReversed();
  const note =
    shown.length < records.length
      ? `The latest ${HISTORY_MAX} records. 'outlast report' covers any period.`
      : null;
  return renderPageFrame({
    name: row.name,
    at,
    ageMs: 0,
    findings: row.problems.map(findingOf),
    healthy: `The records of ${row.name} show no problem.`,
    facts: html`<p><a href=".">All names</a></p>`,
    main: html`${htmlSection("Now", NOTE, htmlTable("Now", TITLES, [rowCells(row)]))}${htmlSection("History", note, htmlTable("History", ["Began", "What", "Outcome", "Details"], shown.map(historyCells)))}`,
  });
}

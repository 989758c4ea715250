// Renders the result of a rehearsal as a self-contained HTML page without scripts. Pure.
import { type Html, html, pageHead, reportPolicy } from "../../../core/text/html.ts";
import { htmlFact, htmlSection, htmlTable, type Tone } from "../../../core/text/html-blocks.ts";
import { BASE_STYLE } from "../../../core/text/html-style.ts";
import { formatCount, formatLongDuration } from "../../../core/text/quantities.ts";
import { describeTotals, largestFirst, totalRows } from "../inventory/compare.ts";
import { PHASES, type RehearsalResult, type SourceResult } from "../result.ts";
import {
  ADDITIONS_TITLE,
  additionsOf,
  checkDetail,
  checkLabel,
  describeFileCount,
  describeObjective,
  formatTime,
  headline,
  HIDDEN_PATHS_REMEDY,
  identitiesOf,
  LIMITATIONS_TITLE,
  OUTCOME_LABELS,
  PHASE_MEANINGS,
  SOURCE_COLUMNS,
  sourceCells,
  UNRESOLVED_MEANING,
} from "./wording.ts";
import { problemFromJson } from "../../../core/problem.ts";

type Status = RehearsalResult["status"];

/** Causes and outputs quote log lines, whose line breaks matter. */
const STYLE = `${BASE_STYLE}li,h1{overflow-wrap:anywhere}.reasons,td.mono{white-space:pre-wrap}td.mono{min-width:9rem}h2+.scroll{margin-top:10px}.gantt tbody th{font-weight:400}
@media (max-width:640px){.gantt td:last-child,.gantt th:last-child{width:25%}.bar{min-width:50px}}[aria-label=Backups] td:nth-child(3){overflow-wrap:anywhere;min-width:6rem}`;

const TABLES_MAX = 1_000;

const BADGES = {
  passed: html`<span class="badge met">✓ Passed</span>`,
  failed: html`<span class="badge missed">✕ Failed</span>`,
  untested: html`<span class="badge open">? Not tested</span>`,
  inconclusive: html`<span class="badge open">? Inconclusive</span>`,
};

const toneOf = (isGood: boolean | null): Tone => (isGood === null ? "open" : isGood ? "good" : "bad");

const listSection = (title: string, note: string, items: readonly string[]): Html | null =>
  items.length === 0
    ? null
    : htmlSection(title, note, html`<ul>${items.map((item) => html`<li><code>${item}</code></li>`)}</ul>`);

const fact = (title: string, figure: string, objective: Status["objectives"][number] | undefined): Html =>
  htmlFact(title, figure, describeObjective(objective), objective === undefined ? "" : toneOf(objective.met));

function phasesSection({ phasesMs, verificationMs }: Status): Html | null {
  const phases = PHASES.filter((phase) => phasesMs[phase] > 0);
  const sumMs = (count: number) => phases.slice(0, count).reduce((sum, phase) => sum + phasesMs[phase], 0);
  const percent = (ms: number) => ((100 * ms) / sumMs(phases.length)).toFixed(1);
  const rows = phases.map(
    (phase, index) =>
      html`<th scope="row">${PHASE_MEANINGS[phase]}</th><td class="nowrap">${formatLongDuration(phasesMs[phase])}</td><td><div class="bar"><i style="left:${percent(sumMs(index))}%;width:${percent(phasesMs[phase])}%"></i></div></td>`,
  );
  const note = `The time to notice a disaster, to decide, to provide a machine and to redirect clients comes on top. Verifying the copy took another ${formatLongDuration(verificationMs)}, which a recovery does not need.`;
  return rows.length === 0
    ? null
    : htmlSection(
        "Where the time went",
        note,
        html`<div class="gantt">${htmlTable("Phases", ["Phase", "Time", "Share"], rows)}</div>`,
      );
}

function checksSection({ checks }: Status): Html | null {
  const rows = checks.map(
    (check) =>
      html`<th scope="row">${check.name}</th><td>${check.kind}</td><td class="nowrap ${toneOf(check.passed)}">${checkLabel(check)}</td><td class="mono">${checkDetail(check)}</td>`,
  );
  return rows.length === 0
    ? null
    : htmlSection("Checks", null, htmlTable("Checks", ["Check", "Kind", "Result", "Detail"], rows));
}

const sentences = (items: readonly string[]): Html =>
  html`<ul>${items.map((each) => html`<li>${each}</li>`)}</ul>`;

const sentenceSection = (title: string, items: readonly string[]): Html | null =>
  items.length === 0 ? null : htmlSection(title, null, sentences(items));

function tablesSection({ name, inventory, comparedWith }: SourceResult): Html | null {
  if (inventory === null) return null;
  const { tables } = inventory;
  const rows = largestFirst(tables)
    .slice(0, TABLES_MAX)
    .map(
      ({ database, table, rows: count }) =>
        html`<td>${database}</td><td>${table}</td><td class="nowrap">${formatCount(count)}</td>`,
    );
  const note = [
    `${describeTotals(tables.length, totalRows(tables))}.`,
    comparedWith === null ? null : `They were compared with those of the rehearsal ${comparedWith}.`,
    tables.length > TABLES_MAX ? "These are the largest, and result.json has all." : null,
  ];
  const title = `Tables of ${name}`;
  return htmlSection(
    title,
    note.filter(Boolean).join(" "),
    htmlTable(title, ["Database", "Table", "Rows"], rows),
  );
}

function servicesSection({ services }: Status): Html | null {
  const rows = services.map(
    ({ name, readyAfterMs }) =>
      html`<th scope="row">${name}</th><td class="${readyAfterMs === null ? "bad" : ""}">${readyAfterMs === null ? "not ready" : formatLongDuration(readyAfterMs)}</td>`,
  );
  return rows.length === 0
    ? null
    : htmlSection("Application", null, htmlTable("Services", ["Service", "Ready after"], rows));
}

export function rehearsalPage(result: RehearsalResult): string {
  const { metadata, status } = result;
  const objective = (name: string) => status.objectives.find((each) => each.name === name);
  const problems = status.problems
    .map(problemFromJson)
    .map(
      ({ code, severity = "failing", where, what, next }) =>
        html`<li class="reasons${severity === "failing" ? " missed" : ""}">${where === undefined ? null : html`<b>${where}:</b> `}${what} <code>${code}</code><br>Remedy: ${next}</li>`,
    );
  const sources = status.sources.map(
    (source) => html`${sourceCells(source).map((cell) => html`<td>${cell}</td>`)}`,
  );
  const page = html`${pageHead(`Rehearsal ${metadata.name}: ${OUTCOME_LABELS[status.outcome]}`, STYLE, reportPolicy())}
<body>
<header class="top"><div class="kicker"><b>Outlast rehearsal</b><span>${formatTime(metadata.start)}</span><span>${metadata.user} on ${metadata.host}</span><span class="mono">${metadata.id}</span></div>
<div class="verdict"><h1>${metadata.name}</h1>${BADGES[status.outcome]}</div>
<p class="lead">${headline(result)}</p>
${problems.length === 0 ? null : html`<ul style="padding:0">${problems}</ul>`}
<dl class="facts">${fact("Recovery time (RTO)", formatLongDuration(status.rtoMs), objective("rto"))}${fact("Age of the restored data (RPO)", formatLongDuration(status.rpoMs), objective("rpo"))}</dl></header>
<main>
${checksSection(status)}
${sentenceSection(ADDITIONS_TITLE, additionsOf(status.sources))}
${sentenceSection(LIMITATIONS_TITLE, status.limitations)}
${htmlSection("Backups", null, html`${htmlTable("Backups", SOURCE_COLUMNS, sources)}${sentences(identitiesOf(status.sources))}`)}
${servicesSection(status)}
${phasesSection(status)}
${listSection("Unresolved names", UNRESOLVED_MEANING, status.unresolvedNames)}
${listSection("Hidden files", HIDDEN_PATHS_REMEDY, status.hiddenPaths.map(describeFileCount))}
${status.sources.map(tablesSection)}
</main>
<footer><p>Written by outlast ${metadata.outlastVersion}. The rehearsal ran on a copy in an isolated environment, and shows only what its checks test.</p></footer>
</body></html>
`;
  return page.html;
}

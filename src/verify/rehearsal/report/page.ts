// Renders the result of a rehearsal as a self-contained HTML page without scripts. Pure.
import { type Html, html, pageHead, reportPolicy } from "../../../core/text/html.ts";
import { BASE_STYLE } from "../../../core/text/html-style.ts";
import { formatShortDuration } from "../../../core/text/quantities.ts";
import { PHASES, type RehearsalResult } from "../result.ts";
import {
  checkDetail,
  checkLabel,
  describeObjective,
  formatDataAge,
  headline,
  HOST_PATHS_MEANING,
  PHASE_MEANINGS,
  SOURCE_COLUMNS,
  sourceCells,
  UNRESOLVED_MEANING,
} from "./wording.ts";

type Status = RehearsalResult["status"];

const BADGES = {
  passed: html`<span class="badge met">✓ Passed</span>`,
  failed: html`<span class="badge missed">✕ Failed</span>`,
  inconclusive: html`<span class="badge open">? Inconclusive</span>`,
};

const toneOf = (isGood: boolean | null): string => (isGood === null ? "open" : isGood ? "good" : "bad");

const section = (title: string, note: string | null, body: Html): Html =>
  html`<section class="long"><h2>${title}</h2>${note === null ? null : html`<p class="note">${note}</p>`}${body}</section>`;

const table = (label: string, titles: readonly string[], rows: readonly Html[]): Html =>
  html`<div class="scroll" tabindex="0" role="region" aria-label="${label}"><table><thead><tr>${titles.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead><tbody>${rows.map((row) => html`<tr>${row}</tr>`)}</tbody></table></div>`;

const listSection = (title: string, note: string, items: readonly string[]): Html | null =>
  items.length === 0
    ? null
    : section(title, note, html`<ul>${items.map((item) => html`<li><code>${item}</code></li>`)}</ul>`);

function fact(title: string, figure: string, objective: Status["objectives"][number] | undefined): Html {
  return html`<div class="fact ${objective === undefined ? "" : toneOf(objective.met)}"><dt>${title}</dt><dd class="figure">${figure}</dd><dd class="small">${describeObjective(objective)}</dd></div>`;
}

function phasesSection({ phasesMs }: Status): Html | null {
  const phases = PHASES.filter((phase) => phasesMs[phase] > 0);
  const sumMs = (count: number) => phases.slice(0, count).reduce((sum, phase) => sum + phasesMs[phase], 0);
  const percent = (ms: number) => ((100 * ms) / sumMs(phases.length)).toFixed(1);
  const rows = phases.map(
    (phase, index) =>
      html`<th scope="row">${PHASE_MEANINGS[phase]}</th><td class="nowrap">${formatShortDuration(phasesMs[phase])}</td><td><div class="bar"><i style="left:${percent(sumMs(index))}%;width:${percent(phasesMs[phase])}%"></i></div></td>`,
  );
  const note =
    "The time to notice a disaster, to decide, to provide a machine and to redirect clients comes on top.";
  return rows.length === 0
    ? null
    : section(
        "Where the time went",
        note,
        html`<div class="gantt">${table("Phases", ["Phase", "Time", "Share"], rows)}</div>`,
      );
}

function checksSection({ checks }: Status): Html | null {
  const rows = checks.map(
    (check) =>
      html`<th scope="row">${check.name}</th><td>${check.kind}</td><td class="nowrap ${toneOf(check.passed)}">${checkLabel(check)}</td><td class="mono">${checkDetail(check)}</td>`,
  );
  return rows.length === 0
    ? null
    : section("Checks", null, table("Checks", ["Check", "Kind", "Result", "Detail"], rows));
}

function servicesSection({ services }: Status): Html | null {
  const rows = services.map(
    ({ name, readyAfterMs }) =>
      html`<th scope="row">${name}</th><td>${readyAfterMs === null ? "not ready" : formatShortDuration(readyAfterMs)}</td>`,
  );
  return rows.length === 0
    ? null
    : section("Application", null, table("Services", ["Service", "Ready after"], rows));
}

export function rehearsalPage(result: RehearsalResult): string {
  const { metadata, status } = result;
  const objective = (name: string) => status.objectives.find((each) => each.name === name);
  const problems = status.problems.map(
    ({ code, severity, place, cause, remedy }) =>
      html`<li class="reasons${severity === "failing" ? " missed" : ""}">${place === null ? null : html`<b>${place}:</b> `}${cause} <code>${code}</code><br>Remedy: ${remedy}</li>`,
  );
  const sources = status.sources.map(
    (source) => html`${sourceCells(source).map((cell) => html`<td>${cell}</td>`)}`,
  );
  const page = html`${pageHead(`Rehearsal ${metadata.name}: ${status.outcome}`, `${BASE_STYLE}li{overflow-wrap:anywhere}`, reportPolicy())}
<body>
<header class="top"><div class="kicker"><b>Outlast rehearsal</b><span>${metadata.start}</span><span class="mono">${metadata.id}</span></div>
<div class="verdict"><h1>${metadata.name}</h1>${BADGES[status.outcome]}</div>
<p class="lead">${headline(result)}</p>
${problems.length === 0 ? null : html`<ul style="padding:0">${problems}</ul>`}
<dl class="facts">${fact("Recovery time (RTO)", formatShortDuration(status.rtoMs), objective("rto"))}${fact("Age of the restored data (RPO)", formatDataAge(status.rpoMs), objective("rpo"))}</dl></header>
<main>
${checksSection(status)}
${section("Backups", null, table("Backups", SOURCE_COLUMNS, sources))}
${servicesSection(status)}
${phasesSection(status)}
${listSection("Unresolved names", UNRESOLVED_MEANING, status.unresolvedNames)}
${listSection("Not from a backup", HOST_PATHS_MEANING, status.hostPaths)}
</main>
<footer><p>Written by outlast ${metadata.outlastVersion}. The rehearsal ran on a copy in an isolated environment, and shows only what its checks test.</p></footer>
</body></html>
`;
  return page.html;
}

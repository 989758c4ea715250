// Renders a comparison as one self-contained HTML page, without scripts or network requests. Pure.
import { BASE_STYLE } from "../../../core/text/html-style.ts";
import { type Html, html, pageHead, reportPolicy } from "../../../core/text/html.ts";
import { EVIDENCE_FILES } from "../../evidence/write-evidence.ts";
import type { ComparedVariant, Comparison } from "../comparison.ts";
import { COMPARISON_FILES } from "../directory.ts";
import { chartLegend, latencyChart, recoveryChart } from "./charts.ts";
import {
  COLUMN_TITLES,
  COLUMNS,
  type ComparisonTable,
  comparisonTables,
  describeMethod,
  describeRestores,
  engineLabel,
  type TableCell,
  verdictLabel,
} from "./table.ts";

const STYLE = `${BASE_STYLE}
.v0{--v:var(--p0)}.v1{--v:var(--p1)}.v2{--v:var(--p2)}.v3{--v:var(--p3)}.v4{--v:var(--p4)}.v5{--v:var(--p5)}.v6{--v:var(--muted)}
.key{display:inline-block;width:18px;line-height:18px;margin-right:6px;border-radius:50%;text-align:center;font-size:.75rem;background:var(--v);color:var(--card)}
figure{margin:0}figcaption{font-weight:620}
.chart{width:100%;height:auto;font-size:12px;fill:var(--muted)}
.chart .grid{stroke:var(--line)}.chart .allowed{fill:var(--good);fill-opacity:.13;stroke:var(--good);stroke-dasharray:4 3}
.series,.leader{fill:none;stroke:var(--v);stroke-width:1.6}
.marker circle{stroke:var(--v);stroke-width:1.6;fill:var(--v)}.marker text{fill:var(--card);font-weight:700;font-size:11px}
.marker .missed{fill:none;stroke:var(--bad);stroke-dasharray:3 2}
.hollow circle{fill:var(--card)}.hollow text{fill:var(--v)}
td small,th small{display:block;color:var(--muted);font-weight:400}
.figures th,.figures td{padding:7px 9px}.figures tbody th{min-width:9rem}td.good,td.bad,td.open{min-width:11rem}
td.failed{color:var(--bad-ink)}td.inconclusive,td.estimated{color:var(--warn)}td.not-run{color:var(--muted)}
tr.recommended{background:var(--good-bg)}ol.note{margin:10px 0 0;max-width:none}`;

const TONES: Readonly<Record<string, string>> = { met: "good", missed: "bad", unknown: "open" };

const unitsUnbroken = (text: string): string => text.replaceAll(/(?<=\d) (?!\/)/g, "\u00a0");

const cellHtml = ({ text, status, note, predicted, paper, drills }: TableCell): Html =>
  html`<td class="${status}" title="${drills.join(", ")}">${unitsUnbroken(text)}${note !== null && html` <sup>(${note})</sup>`}${predicted !== null && html`<small>predicted: ${unitsUnbroken(predicted)}</small>`}${paper !== null && html`<small>paper: ${paper}</small>`}</td>`;

const rowHead = (item: ComparedVariant): Html =>
  html`<th scope="row">${item.title}<small>${engineLabel(item)}</small></th>`;

const scrollingTable = (label: string, titles: readonly string[], rows: readonly Html[]): Html =>
  html`<div class="scroll" tabindex="0" role="region" aria-label="${label}"><table class="figures"><thead><tr>${titles.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead><tbody>${rows}</tbody></table></div>`;

function tableSection({ title, rows, notes }: ComparisonTable, { recommendation }: Comparison): Html {
  const body = rows.map(({ item, cells }) => {
    const isRecommended = item.roundTripMs === null && item.variant === recommendation.variant;
    const verdict = verdictLabel(item);
    const reasons =
      item.verdict.meets === null && cells.rto.status !== "measured" ? [] : item.verdict.reasons;
    return html`<tr class="${isRecommended ? "recommended" : ""}">${rowHead(item)}${COLUMNS.map((column) => cellHtml(cells[column]))}<td class="${TONES[verdict] ?? ""}">${verdict}${reasons.map((reason) => html`<small>${reason}</small>`)}</td></tr>`;
  });
  return html`<section class="long"><h2>${title}</h2>
${scrollingTable(title, ["Strategy", ...COLUMNS.map((column) => COLUMN_TITLES[column]), "Objectives"], body)}
${notes.length > 0 && html`<ol class="note">${notes.map((note) => html`<li>${note}</li>`)}</ol>`}</section>`;
}

function requirementsSection({ items }: Comparison): Html {
  const rows = items.flatMap((item) => {
    const { paper, changes, roundTripMs } = item;
    if (paper === null || roundTripMs !== null) return [];
    const texts = [
      paper.standby,
      paper.style,
      paper.owner,
      paper.capabilities.join("; "),
      changes.join("; "),
    ];
    return [html`<tr>${rowHead(item)}${texts.map((text) => html`<td>${text}</td>`)}</tr>`];
  });
  const titles = [
    "Strategy",
    "Standby site",
    "Style (paper)",
    "Owner (paper)",
    "Capabilities (paper)",
    "Unlike the plan",
  ];
  return html`<section class="long"><h2>What each strategy needs</h2>${scrollingTable("Requirements", titles, rows)}</section>`;
}

function evidenceSection(comparison: Comparison): Html {
  const link = (id: string) =>
    html`<a href="${COMPARISON_FILES.evidence}/${encodeURIComponent(id)}/${EVIDENCE_FILES.report}"><code>${id}</code></a> `;
  const rows = comparison.items.flatMap(({ title, roundTripMs, cells, restore }) => {
    const restores = roundTripMs === null ? (restore?.points ?? []).map(({ drill }) => drill) : [];
    const drills = [...new Set([...cells.rpo.drills, ...restores])];
    return drills.length === 0
      ? []
      : [
          html`<dt>${title}${roundTripMs !== null && ` at ${roundTripMs} ms`}</dt><dd>${drills.map(link)}</dd>`,
        ];
  });
  return html`<section class="long"><h2>Method and evidence</h2>
${[describeMethod(comparison), ...describeRestores(comparison)].map((text) => html`<p class="note">${text}</p>`)}
<dl class="pairs">${rows}</dl></section>`;
}

export function comparisonPage(comparison: Comparison): string {
  const { metadata, recommendation, drills } = comparison;
  const { objectiveMet, summary, details } = recommendation;
  const [tone, badge] =
    objectiveMet === null
      ? ["open", "Undecided"]
      : objectiveMet
        ? ["met", "Objectives met"]
        : ["missed", "Objectives missed"];
  return html`${pageHead(`Strategies for ${metadata.planName} – Outlast comparison`, STYLE, reportPolicy())}
<body>
<header class="top"><div class="kicker"><b>Outlast comparison</b><span>${drills.finished} of ${drills.planned} drills finished</span></div>
<div class="verdict"><h1>Strategies for ${metadata.planName}</h1><span class="badge ${tone}">${badge}</span></div>
<p class="lead">${summary}</p>${details.map((detail) => html`<p class="note">${detail}</p>`)}</header>
<main>
<section><h2>Recovery and its cost</h2>
<p class="note">The shaded area is within the plan's objectives. A hollow marker is estimated, inconclusive or failed. A red ring marks a variant that misses the objectives, in a drill or in its worst case. Markers that would overlap are moved sideways.</p>
${chartLegend(comparison)}<div class="columns">${recoveryChart(comparison)}${latencyChart(comparison)}</div></section>
${comparisonTables(comparison).map((table) => tableSection(table, comparison))}
${requirementsSection(comparison)}
${evidenceSection(comparison)}
</main>
</body></html>
`.html;
}

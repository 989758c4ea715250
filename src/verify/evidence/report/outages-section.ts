// Renders the outages with their causes, the client errors, the brown-outs, and the latency around the fault. Pure.
import {
  type DrillResult,
  FIRST_FAILURE_MARK,
  type Percentiles,
} from "../../../core/results/drill-result.ts";
import { applicationTable } from "../text/application.ts";
import { describeTimeOrigin } from "../text/clients.ts";
import { clientTable, type IncidentTable, incidentTables } from "../text/incident-tables.ts";
import { shardTable } from "../text/shards.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { type Html, html } from "../../../core/text/html.ts";

const ROWS_MAX = 300;
/** Times and error codes stay on one line. */
const UNWRAPPED_MAX = 22;

function table({ caption, columns, rows, footnote }: IncidentTable): Html {
  const classOf = (column: number) => (columns[column]?.align === "right" ? "number" : "");
  const cell = (text: string, column: number) =>
    html`<td class="${classOf(column)}${text.length <= UNWRAPPED_MAX ? " nowrap" : ""}${text === "did not recover" ? " bad" : ""}">${text}</td>`;
  return html`<div class="scroll tall" style="margin-top:20px" tabindex="0" role="region" aria-label="${caption}"><table><caption>${caption}</caption><thead><tr>${columns.map(
    ({ title }, column) => html`<th scope="col" class="${classOf(column)}">${title}</th>`,
  )}</tr></thead><tbody>${rows.map((row) => html`<tr>${row.map(cell)}</tr>`)}</tbody></table></div>${
    footnote === null ? null : html`<p class="note">${footnote}.</p>`
  }`;
}

/** Only the phases that the run had. */
function latencyTable({ status }: DrillResult): IncidentTable {
  const { before, during, after } = status.latencyMs;
  // The phases are split at the point from which the first recovery time is measured.
  const firstFailureMark = status.marks.find(({ name }) => name === FIRST_FAILURE_MARK);
  const fault = firstFailureMark ?? status.marks.find(({ mark }) => mark === "fault");
  const hadFault = fault !== undefined;
  const wasHealed = hadFault && status.marks.some(({ mark, atMs }) => mark === "heal" && atMs >= fault.atMs);
  const originLabel =
    firstFailureMark === undefined ? describeTimeOrigin(status) : "the start of the longest outage";
  const phases: readonly (readonly [boolean, string, Percentiles | null])[] = [
    [true, hadFault ? `before ${originLabel}` : "the whole run", before],
    [hadFault, wasHealed ? `from ${originLabel} until healed` : `after ${originLabel}`, during],
    [wasHealed, "after healing", after],
  ];
  return {
    caption: "Latency of successful requests",
    columns: [
      { title: "When" },
      ...["Median", "99th percentile", "Maximum"].map((title) => ({ title, align: "right" as const })),
    ],
    rows: phases
      .filter(([happened]) => happened)
      .map(([, name, percentiles]) => [
        name,
        ...(percentiles === null
          ? ["none succeeded", "", ""]
          : [percentiles.p50, percentiles.p99, percentiles.max].map(formatDuration)),
      ]),
    footnote: null,
  };
}

export function outagesSection(result: DrillResult): Html {
  const { status } = result;
  const incidents = incidentTables(result, ROWS_MAX);
  const clock = status.origin === undefined ? "Times count" : "Times are UTC; offsets in brackets count";
  const note = incidents.length === 0 ? "No request failed." : `${clock} from ${describeTimeOrigin(status)}.`;
  return html`<section class="long" aria-labelledby="outages"><h2 id="outages">Outages and errors</h2>
<p class="note">${note}</p>
${[applicationTable(status) ?? [], shardTable(status) ?? [], clientTable(status) ?? [], incidents, latencyTable(result)].flat().map(table)}${(result.spec.userData?.limitations ?? []).map((line) => html`<p class="note">${line}</p>`)}
</section>`;
}

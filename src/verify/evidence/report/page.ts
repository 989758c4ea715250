// Renders the HTML report of one drill as a self-contained file. Its content security policy forbids network requests,
// and the essential content needs no scripts. Pure.
import { createHash } from "node:crypto";
import type { DrillResult, DrillResultList, TimelineEvent } from "../../../core/results/drill-result.ts";
import { profileLabel } from "../../../core/results/profile-label.ts";
import { timeOriginMs, describeTimeOrigin } from "../text/clients.ts";
import { isMeasurement, drillTitle } from "../text/headline.ts";
import type { TimeSeriesSet } from "../series.ts";
import { clientsSection } from "./clients-section.ts";
import { environmentSection } from "./environment-section.ts";
import { divergenceSection } from "./divergence-section.ts";
import { definitionsSection } from "./definitions-section.ts";
import { type Html, html, safeJson, trustedHtml, pageHead, reportPolicy } from "../../../core/text/html.ts";
import { outagesSection } from "./outages-section.ts";
import { recoverySection } from "./recovery-section.ts";
import { runsSection } from "./runs-section.ts";
import { REPORT_SCRIPT } from "./script.ts";
import { BASE_STYLE } from "../../../core/text/html-style.ts";
import { summarySection } from "./summary-section.ts";
import type { TimeAxis } from "./time-axis.ts";
import { timelineSection } from "./timeline-section.ts";
import { verdictsSection } from "./verdicts-section.ts";
import { partitionTableText } from "../text/partitions.ts";

export interface ReportInput {
  readonly result: DrillResult;
  readonly series: TimeSeriesSet;
  /** The whole timeline or, if that is unavailable, the result's key events. */
  readonly events: readonly TimelineEvent[];
  readonly brokenEventLines: number;
  /** All runs of the same drill, including this one. */
  readonly runs: DrillResultList;
  readonly planText: string | null;
}

const hashOf = (text: string): string => createHash("sha256").update(text).digest("base64");

/** From just before the fault until a little after the counted clients had recovered. */
function zoomOf(axis: TimeAxis, { status }: DrillResult): TimeAxis | null {
  if (!axis.marks.some(({ mark }) => mark === "fault")) return null;
  const afterMs = Math.min(10_000, Math.max(1_500, 1.5 * (status.recoveryTimeMs.worst ?? 2_000)));
  const zoom = { ...axis, fromMs: axis.zeroMs - afterMs / 10, toMs: axis.zeroMs + afterMs };
  return zoom.toMs - zoom.fromMs < (axis.toMs - axis.fromMs) * 0.7 ? zoom : null;
}

/** Renders the availability of each side of a network partition, with the same table as the terminal. */
const partitionsSection = ({ status: { partitions, environment } }: DrillResult): Html | null =>
  partitions === undefined
    ? null
    : html`<section class="long" aria-labelledby="partitions"><h2 id="partitions">Availability during network partitions</h2>
<pre>${partitionTableText(partitions, environment?.generatorLatenessMs ?? null)}</pre></section>`;

const dataBlock = (id: string, value: unknown): Html =>
  html`<script type="application/json" id="${id}">${trustedHtml(safeJson(value))}</script>`;

export function reportPage(input: ReportInput): string {
  const { result, series } = input;
  const { marks } = result.status;
  const axis: TimeAxis = {
    fromMs: series.fromMs,
    toMs: series.fromMs + series.buckets * series.bucketMs, // must match the width of the plots, or the marks would be misaligned
    zeroMs: timeOriginMs(result.status),
    zeroLabel: describeTimeOrigin(result.status),
    marks,
  };
  const complete = result.status.phase === "complete";
  const measured = complete && result.status.partitions === undefined;
  // A measurement has no events from the database, only those of its own clients.
  const hasTimeline = !isMeasurement(result) && (complete || input.events.length > 0);
  const { events: _inTheList, ...status } = result.status;
  const page = html`${pageHead(`${drillTitle(result)} – Outlast drill ${result.metadata.id}`, BASE_STYLE, reportPolicy(hashOf(REPORT_SCRIPT)))}
<body>
${summarySection(result)}
<main>
${partitionsSection(result)}
${series.series.length === 0 && !complete ? null : clientsSection(result, axis, series)}
${measured ? outagesSection(result) : null}
${measured && !isMeasurement(result) ? recoverySection(result, input.events) : null}
${divergenceSection(result, axis)}
${complete ? verdictsSection(result) : null}
${hasTimeline ? timelineSection(axis, zoomOf(axis, result), input.events, input.brokenEventLines) : null}
${runsSection(result, input.runs)}
${environmentSection(result, input.planText)}
</main>
${definitionsSection(result)}
<div id="tip" role="presentation"></div>
${dataBlock("data", { zeroMs: axis.zeroMs, ...series, series: series.series.map((one) => ({ ...one, profile: profileLabel(one.profile) })) })}
${dataBlock("result", { ...result, status })}
<script>${trustedHtml(REPORT_SCRIPT)}</script>
</body></html>
`;
  return page.html;
}

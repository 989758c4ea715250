// Renders the RTO breakdown: objective, prediction and measurement side by side, and the timeline of the outage. Pure.
import type { DrillResult, TimelineEvent } from "../../../core/results/drill-result.ts";
import { breakdownByRegion } from "../breakdown.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { describeOtherOutage, milestonesOf, rtoTimeline, type TimelinePartName } from "../rto-timeline.ts";
import { objectiveOf, runFigures } from "../run-figures.ts";
import { type Html, html } from "../../../core/text/html.ts";

/** What ends each part of the timeline. */
const PART_DESCRIPTIONS = {
  "in flight": "until the fault, which also failed requests that were already under way",
  detect: "until the gateway's health check marked the site as down",
  decide: "until an agent began the failover",
  fence: "until the standbys had fenced off the old primary and a new primary was chosen",
  promote: "until the new primary was promoted and accepted clients",
  route: "until the gateway changed its route",
  heal: "until the fault was healed",
  recover: "until the clients' requests succeeded again",
  "not recovered": "until the end of the run, when requests were still failing",
} as const satisfies Record<TimelinePartName, string>;

/** Display names of predicted phases. The stored names are covered by the prediction's digest and cannot change. */
const PHASE_NAMES: ReadonlyMap<string, string> = new Map([
  ["take over", "failover"],
  ["by name", "DNS"],
  ["begin", "bootstrap"],
  ["keep", "archive"],
  ["find", "find recovery target"],
  ["move", "switchover"],
]);

const bar = (share: number, className: string, from = 0): Html =>
  html`<div class="bar" aria-hidden="true"><i class="${className}" style="left:${Math.round(from * 1000) / 10}%;width:${Math.round(share * 1000) / 10}%"></i></div>`;

function comparison({ status }: DrillResult): Html {
  const objectiveLimit = objectiveOf(status, "recovery time")?.asked;
  const { askedAfterMs } = status;
  const { rtoMs: measuredRtoMs, writeGapMs } = runFigures(status);
  const rows = [
    ...(typeof objectiveLimit === "number"
      ? [{ name: "RTO objective", ms: objectiveLimit, className: "limit" }]
      : []),
    ...(status.predicted === null
      ? []
      : [{ name: "Predicted RTO", ms: status.predicted.recoveryTimeMs, className: "predicted" }]),
    { name: "Measured RTO", ms: measuredRtoMs, className: "" },
    ...(askedAfterMs === undefined
      ? []
      : [
          { name: "of which operator delay", ms: askedAfterMs, className: "" },
          {
            name: "of which recovery",
            ms: measuredRtoMs === null ? null : measuredRtoMs - askedAfterMs,
            className: "",
          },
        ]),
    ...(writeGapMs === null ? [] : [{ name: "Write gap", ms: writeGapMs, className: "" }]),
  ];
  const scaleMaxMs = Math.max(1, ...rows.map(({ ms }) => ms ?? 0));
  return html`<table class="gantt wide"><caption>Recovery time (RTO)</caption><thead><tr><th scope="col">Figure</th><th scope="col" class="number">Time</th><th scope="col"><span class="note">scale 0 – ${formatDuration(scaleMaxMs)}</span></th></tr></thead><tbody>${rows.map(
    ({ name, ms, className }) =>
      html`<tr><th scope="row">${name}</th><td class="number">${formatDuration(ms)}</td><td>${ms === null ? null : bar(ms / scaleMaxMs, className)}</td></tr>`,
  )}</tbody></table>`;
}

function predictedTerms({ status }: DrillResult): Html {
  const { predicted } = status;
  if (predicted === null) return html`<p class="note">No prediction was recorded before the fault.</p>`;
  const scaleMaxMs = Math.max(1, ...predicted.terms.map(({ ms }) => ms ?? 0));
  return html`<div><table class="gantt"><caption>Predicted before the fault</caption><thead><tr><th scope="col">Phase</th><th scope="col" class="number">Time</th><th scope="col">Basis</th></tr></thead><tbody>${predicted.terms.map(
    ({ name, ms, because }) =>
      html`<tr><th scope="row">${PHASE_NAMES.get(name) ?? name}</th><td class="number">${ms === null ? "unbounded" : formatDuration(ms)}</td><td>${bar(Math.max(0, ms ?? scaleMaxMs) / scaleMaxMs, "predicted")}<span class="note">${because}</span></td></tr>`,
  )}</tbody></table><p class="note">Recorded at ${predicted.writtenAt}, digest <code>${predicted.digest}</code>. Phases may overlap, so they need not add up to the total.</p></div>`;
}

/** Renders the outage as one timeline; null if no phase was recorded. */
function measuredTimeline({ status }: DrillResult): Html | null {
  const timeline = rtoTimeline(status);
  if (timeline === null) return null;
  const { parts, totalMs } = timeline;
  const rows = parts.map(
    ({ name, fromMs, lengthMs }) =>
      html`<tr><th scope="row">${name}</th><td class="number">${formatDuration(lengthMs)}</td><td>${bar(lengthMs / totalMs, "", fromMs / totalMs)}<span class="note">${PART_DESCRIPTIONS[name]}</span></td></tr>`,
  );
  const { worstAt } = status.recoveryTimeMs;
  const notes = [
    "Each part begins where the previous one ends.",
    worstAt === null ? [] : `The gateway is that of ${worstAt.region}.`,
    describeOtherOutage(timeline) ?? [],
  ].flat();
  return html`<div><table class="gantt"><caption>Measured, from recorded events</caption><thead><tr><th scope="col">Phase</th><th scope="col" class="number">Time</th><th scope="col">Interval</th></tr></thead><tbody>${rows}<tr><th scope="row">total</th><td class="number">${formatDuration(totalMs)}</td><td>${bar(1, "")}</td></tr></tbody></table><p class="note">${notes.join(" ")}</p></div>`;
}

const GATEWAY_COLUMNS = [
  { milestone: "detect", title: "Site marked as down" },
  { milestone: "route", title: "Route changed" },
] as const;

/** When each region's gateway reacted. */
function gatewayTable({ spec, status }: DrillResult, events: readonly TimelineEvent[]): Html | null {
  if (spec.site === null) return null;
  const regions = Object.keys(status.recoveryTimeMs.byRegion);
  const rows = Object.entries(breakdownByRegion(events, regions, spec.site, status.marks)).map(
    ([region, phases]) => ({
      region,
      times: new Map(
        milestonesOf(phases).map(({ name, sinceFaultMs }) => [name, formatDuration(sinceFaultMs)]),
      ),
    }),
  );
  const columns = GATEWAY_COLUMNS.filter(({ milestone }) => rows.some(({ times }) => times.has(milestone)));
  if (columns.length === 0) return null;
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Gateways"><table><caption>Each region's gateway, in time since the fault</caption><thead><tr><th scope="col">Region</th>${columns.map(
    ({ title }) => html`<th scope="col" class="number">${title}</th>`,
  )}</tr></thead><tbody>${rows.map(
    ({ region, times }) =>
      html`<tr><th scope="row">${region}</th>${columns.map(({ milestone }) => html`<td class="number">${times.get(milestone) ?? "—"}</td>`)}</tr>`,
  )}</tbody></table></div>`;
}

export const recoverySection = (result: DrillResult, events: readonly TimelineEvent[]): Html =>
  html`<section class="long" aria-labelledby="recovery"><h2 id="recovery">RTO breakdown</h2>
${comparison(result)}
<div class="columns" style="margin-top:20px">${measuredTimeline(result)}${predictedTerms(result)}</div>
<div class="columns" style="margin-top:20px">${gatewayTable(result, events)}</div>
</section>`;

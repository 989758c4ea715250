// Renders the test environment and the accuracy of the test harness. Pure.
import type {
  DrillEnvironment,
  DrillResult,
  SchedulingLateness,
} from "../../../core/results/drill-result.ts";
import { isMeasurement } from "../text/headline.ts";
import { describeRecipe } from "../../../core/text/describe-recipe.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { type Html, html } from "../../../core/text/html.ts";

function schedulingDelayRow(name: string, delay: SchedulingLateness | null): Html {
  return html`<tr><th scope="row">${name}</th>${
    delay === null
      ? html`<td colspan="4">not measured</td>`
      : [delay.p50, delay.p99, delay.p999, delay.max].map(
          (ms) => html`<td class="number">${formatDuration(ms)}</td>`,
        )
  }</tr>`;
}

function links({ links: measuredLinks }: DrillEnvironment): Html | null {
  if (measuredLinks.length === 0) return null;
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Links"><table><caption>Links: planned and measured round trips</caption><thead><tr><th scope="col">Between</th><th scope="col" class="number">Planned</th><th scope="col" class="number">Measured</th><th scope="col" class="number">Deviation</th></tr></thead><tbody>${measuredLinks.map(
    ({ between, plannedRoundTripMs: planned, medianRoundTripMs: measured }) => {
      const deviationPercent =
        measured === null || planned === 0 ? null : ((measured - planned) / planned) * 100;
      return html`<tr><th scope="row">${between.join(" – ")}</th><td class="number">${planned} ms</td><td class="number">${measured === null ? "unknown" : `${measured.toFixed(1)} ms`}</td><td class="number${deviationPercent !== null && Math.abs(deviationPercent) > 10 ? " bad" : ""}">${deviationPercent === null ? "unknown" : `${deviationPercent >= 0 ? "+" : "−"}${Math.abs(deviationPercent).toFixed(1)} %`}</td></tr>`;
    },
  )}</tbody></table></div>`;
}

export function environmentSection(result: DrillResult, planText: string | null): Html {
  const { metadata, spec, status } = result;
  const environment = status.environment;
  const pair = (name: string, value: Html | string) => html`<dt>${name}</dt><dd>${value}</dd>`;
  return html`<section aria-labelledby="environment"><h2 id="environment">Versions and environment</h2>
<p class="note">A run is inconclusive if scheduling delays in the load generator or the link emulation were large enough to distort the result.</p>
<div class="columns"><dl class="pairs">
${pair("Drill", html`<code>${metadata.id}</code>`)}
${isMeasurement(result) ? null : pair("Plan digest", html`<code>${metadata.planDigest}</code>`)}
${spec.recipe === undefined ? null : pair("Recipe", describeRecipe(spec.recipe))}
${pair("Seed", String(spec.seed))}
${
  environment === null
    ? pair("Environment", "not recorded")
    : html`${Object.entries(environment.versions).map(([name, version]) => pair(name, version))}
${environment.engineSource === null ? null : pair("Engine source", environment.engineSource)}
${pair("Host", `${environment.kernel}, ${environment.cores} cores`)}
${environment.cpuBusyRatio === undefined ? null : pair("CPU use after the fault", `${Math.round(environment.cpuBusyRatio * 100)}%`)}
${environment.linkDriver === null ? null : pair("Link emulation", environment.linkDriver)}
${environment.disks.length === 0 ? null : pair("Database disks", environment.disks.join("; "))}`
}</dl>
${
  environment === null
    ? null
    : html`<div>${links(environment)}<div class="scroll" style="margin-top:14px" tabindex="0" role="region" aria-label="Scheduling delay"><table><caption>Scheduling delay of the test harness</caption><thead><tr><th scope="col">Component</th><th scope="col" class="number">median</th><th scope="col" class="number">p99</th><th scope="col" class="number">p99.9</th><th scope="col" class="number">max</th></tr></thead><tbody>${environment.linkDriver === null ? null : schedulingDelayRow("links (relay)", environment.relayLatenessMs)}${schedulingDelayRow("load generator", environment.generatorLatenessMs)}</tbody></table></div></div>`
}</div>
${planText === null ? null : html`<details style="margin-top:16px"><summary>${isMeasurement(result) ? "Settings" : "Plan"}</summary><pre tabindex="0">${planText}</pre></details>`}
</section>`;
}

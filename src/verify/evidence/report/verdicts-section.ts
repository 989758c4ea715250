// Renders the objectives with their results, and the consistency verdicts with their counterexamples. Pure.
import type { DrillResult, DrillStatus, ObjectiveResult } from "../../../core/results/drill-result.ts";
import type { Verdict } from "../../../core/results/verdict.ts";
import { explainVerdict, verdictLabel } from "../text/consistency.ts";
import { capitalise, isMeasurement } from "../text/headline.ts";
import {
  formatObjectiveLimit,
  formatObjectiveMeasurement,
  objectiveName,
  objectiveOutcome,
} from "../text/objectives.ts";
import { operationSentence } from "../text/operations.ts";
import { formatCount, roundTimesInText } from "../../../core/text/quantities.ts";
import { type Html, html } from "../../../core/text/html.ts";

const WITNESS_MAX = 25;

function objectiveRow(objective: ObjectiveResult, status: DrillStatus): Html {
  const outcome = objectiveOutcome(objective, status);
  const [className, symbol] =
    outcome === "met" ? ["good", "✓"] : outcome === "missed" ? ["bad", "✕"] : ["open", "?"];
  return html`<tr><th scope="row">${objectiveName(objective)}</th><td class="number">${formatObjectiveLimit(objective)}</td><td class="number">${formatObjectiveMeasurement(objective, status)}</td><td class="${className} nowrap">${symbol} ${outcome}</td></tr>`;
}

function counterexample({ model, reason, witness }: Verdict): Html {
  const omittedCount = witness.length - WITNESS_MAX;
  return html`<p><b>Counterexample</b> <span class="note">(times since the start of the run)</span></p>${model === "journal" ? null : html`<p>${roundTimesInText(reason)}</p>`}<ol class="witness">${witness
    .slice(0, WITNESS_MAX)
    .map(
      (operation) => html`<li>${operationSentence(operation)}</li>`,
    )}</ol>${omittedCount > 0 ? html`<p class="note">and ${omittedCount} more</p>` : null}`;
}

function verdictBlock(verdict: Verdict): Html {
  const className = verdict.verdict === "unknown" ? "open" : verdict.verdict;
  return html`<div class="judgement"><p><span class="badge ${className}">${capitalise(verdictLabel(verdict))}</span><code>${verdict.model}</code></p>
<p>${capitalise(explainVerdict(verdict))}.</p>${verdict.verdict === "invalid" ? counterexample(verdict) : null}</div>`;
}

/** The list is a separate file, because it may be long. */
function writesList({ status }: DrillResult): Html | null {
  const { lostAcknowledgedWrites: lost } = status;
  if (lost === null || lost === 0) return null;
  return html`<p><a href="writes.csv">writes.csv</a>, stored with this report, lists each lost write with its time.</p>`;
}

function replicaTable({ status: { replicas = [] } }: DrillResult): Html | null {
  if (replicas.length === 0) return null;
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Replicas"><table><caption>Read-back from each replica</caption><thead><tr><th scope="col">Replica</th><th scope="col" class="number">Missing writes</th><th scope="col">Caught up at read-back</th></tr></thead><tbody>${replicas.map(
    ({ name, missing, caughtUp }) =>
      html`<tr><th scope="row">${name}</th><td class="number">${formatCount(missing)}</td><td>${caughtUp ? "yes" : "no"}</td></tr>`,
  )}</tbody></table></div>`;
}

export function verdictsSection(result: DrillResult): Html {
  const { status } = result;
  return html`<section aria-labelledby="verdicts"><h2 id="verdicts">Objectives and verdicts</h2>
<p class="note">Verdicts are based on the client history and the final read-back, not on what the system reports about itself.</p>
${
  status.objectives.length === 0
    ? html`<p>${isMeasurement(result) ? "No objective was given." : "The plan has no objective that applies to this drill."}</p>`
    : html`<div class="scroll" tabindex="0" role="region" aria-label="Objectives"><table><caption>Objectives</caption><thead><tr><th scope="col">Objective</th><th scope="col" class="number">Limit</th><th scope="col" class="number">Measured</th><th scope="col">Result</th></tr></thead><tbody>${status.objectives.map((objective) => objectiveRow(objective, status))}</tbody></table></div>`
}
${writesList(result)}${replicaTable(result)}
${status.verdicts.length === 0 ? html`<p>No consistency check was run.</p>` : status.verdicts.map(verdictBlock)}
</section>`;
}

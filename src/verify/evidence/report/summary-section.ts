// Renders the top of the report: a summary of the run and its key figures. Pure.
import { htmlFact } from "../../../core/text/html-blocks.ts";
import type { DrillResult } from "../../../core/results/drill-result.ts";
import { describeClients } from "../text/clients.ts";
import { explainVerdict, verdictLabel } from "../text/consistency.ts";
import {
  capitalise,
  describeFindings,
  isMeasurement,
  describeLostWrites,
  drillOutcome,
  describeDrillOutcome,
  describeRpo,
  describeRto,
  drillTitle,
} from "../text/headline.ts";
import { formatDuration, formatSeconds, formatShortDuration } from "../../../core/text/quantities.ts";
import {
  lostWritesOf,
  type RunFigures,
  objectiveOf,
  runFigures,
  notableWorstCaseMs,
} from "../run-figures.ts";
import { type Html, html } from "../../../core/text/html.ts";

const BADGES: Readonly<Record<string, { className: string; text: string }>> = {
  met: { className: "met", text: "✓ Objective met" },
  missed: { className: "missed", text: "✕ Objective missed" },
  inconclusive: { className: "open", text: "? Inconclusive" },
  aborted: { className: "open", text: "■ Aborted" },
  measured: { className: "plain", text: "Measured, no objective" },
  running: { className: "open", text: "… Running" },
};

function badge(result: DrillResult): Html {
  const outcome = drillOutcome(result);
  const description = describeDrillOutcome(result);
  if (description !== outcome)
    return html`<span class="badge open warning">! ${outcome === "met" ? `Objective ${description}` : capitalise(description)}</span>`;
  const { className, text } = BADGES[outcome] ?? { className: "open", text: outcome };
  return html`<span class="badge ${className}">${text}</span>`;
}

type Tone = "good" | "bad" | "open" | "";

const toneOf = (met: boolean | null | undefined): Tone =>
  met === undefined ? "" : met === null ? "open" : met ? "good" : "bad";

function rtoFact({ status }: DrillResult, figures: RunFigures): Html {
  const { clients, longestCountedOutage, failingClients, rtoMs } = figures;
  const objective = objectiveOf(status, "recovery time");
  const worst = clients.filter(
    ({ outages }) => longestCountedOutage !== null && outages.includes(longestCountedOutage),
  );
  const worstCaseMs = notableWorstCaseMs(status);
  const caption = [
    ...(worst.length === 0 ? [] : [`longest outage of ${describeClients(worst, clients)}`]),
    ...(status.marginOfErrorMs === undefined
      ? []
      : [`margin of error ±${formatDuration(status.marginOfErrorMs)}`]),
    ...(worstCaseMs === null ? [] : [`worst case ${formatDuration(worstCaseMs)}`]),
    ...(typeof objective?.asked === "number" ? [`objective ${formatDuration(objective.asked)}`] : []),
  ];
  const failed = failingClients.some(({ counted }) => counted) || objective?.met === false;
  const isUncertain = failingClients.length > 0 || rtoMs === null || !status.conclusive;
  return htmlFact(
    "Recovery time (RTO)",
    describeRto(figures),
    caption.join(" · "),
    failed ? "bad" : isUncertain ? "open" : toneOf(objective?.met),
  );
}

function writeGapFact({ status: { writeGapMs, clients = [] } }: DrillResult): Html | null {
  if (writeGapMs?.worst == null) return null;
  const { worst, allClients } = writeGapMs;
  const allClientsNote =
    allClients === null || clients.length < 2
      ? ""
      : ` · ${formatSeconds(allClients)} for all clients together`;
  return htmlFact("Write gap", formatSeconds(worst), `without an acknowledged write${allClientsNote}`, "");
}

function rpoFact({ status }: DrillResult): Html {
  const lost = lostWritesOf(status);
  return htmlFact(
    "Recovery point (RPO)",
    describeRpo(status),
    describeLostWrites(status),
    lost === null ? "open" : lost === 0 ? "good" : "bad",
  );
}

function notRecoveredFact({ failingClients, clients }: RunFigures): Html | null {
  if (failingClients.length === 0) return null;
  return htmlFact(
    "Still failing at the end",
    "Did not recover",
    describeClients(failingClients, clients),
    "bad",
  );
}

function consistencyFact({ status }: DrillResult): Html {
  const worstVerdict =
    status.verdicts.find(({ verdict }) => verdict === "invalid") ??
    status.verdicts.find(({ verdict }) => verdict === "unknown") ??
    status.verdicts[0];
  if (worstVerdict === undefined) return htmlFact("Consistency", "no verdict", "nothing was checked", "open");
  const tone = toneOf(worstVerdict.verdict === "unknown" ? null : worstVerdict.verdict === "valid");
  return htmlFact(
    "Consistency",
    capitalise(verdictLabel(worstVerdict)),
    worstVerdict.verdict === "valid" ? "" : explainVerdict(worstVerdict),
    tone,
  );
}

/** The additional figures of a restore drill. */
function restoredFacts({ status }: DrillResult): Html | null {
  const { askedAfterMs, restoredStateAgeMs: age, predicted } = status;
  if (askedAfterMs === undefined) return null;
  const predictedRpoMs = predicted?.recoveryPointMs;
  const tone = predictedRpoMs === undefined ? "" : toneOf(age === null ? null : age <= predictedRpoMs);
  const caption =
    predictedRpoMs === undefined
      ? "at the time of the fault"
      : `at the time of the fault · predicted RPO ≤ ${formatDuration(predictedRpoMs)}`;
  return html`${htmlFact("Operator delay", formatShortDuration(askedAfterMs), "simulated, and included in the RTO; a real operator takes longer", "")}
${htmlFact("Age of the restored data", formatShortDuration(age), caption, tone)}`;
}

export function summarySection(result: DrillResult): Html {
  const { metadata, spec, status } = result;
  const name = drillTitle(result);
  const site = spec.site === null ? "" : ` The target site was ${spec.site}.`;
  const lead =
    status.phase === "complete"
      ? describeFindings(result).replace(`${name}.`, "").trim()
      : `The drill has not completed, so this report contains no results.${site}`;
  const run = metadata.series === null ? null : `run ${metadata.series.run} of ${metadata.series.of}`;
  return html`<header class="top">
<div class="kicker"><b>Outlast drill report</b><span>${isMeasurement(result) ? "" : "plan "}${metadata.planName}</span><span>scenario ${spec.scenario}</span>${
    run === null ? null : html`<span>${run}</span>`
  }<span><time datetime="${metadata.start}">${metadata.start
    .replace("T", " ")
    .replace(/\.\d+Z$/, "Z")
    .replace("Z", " UTC")}</time></span></div>
<div class="verdict"><h1>${name}</h1>${badge(result)}</div>
<p class="lead">${lead}</p>${spec.durability === undefined ? null : html`<p class="note"><b>Durability:</b> ${spec.durability}</p>`}
${
  status.reasons.length === 0
    ? null
    : html`<ul class="reasons${status.objectiveMet === false ? " missed" : ""}" aria-label="Reasons">${status.reasons.map(
        (reason) => html`<li>${reason}</li>`,
      )}</ul>`
}
${status.partitions === undefined && status.phase === "complete" ? factsOf(result) : null}
</header>`;
}

/** A recipe's probes need not show that a replica has caught up. */
function redundancyFact({ spec, status: { timeToFullRedundancyMs: afterMs } }: DrillResult): Html {
  const [name, caption] =
    spec.recipe === undefined
      ? ["Full redundancy restored", "after the fault"]
      : ["All members ready", "after the fault; replicas may need longer to catch up"];
  return afterMs === null
    ? htmlFact(name, "no", "not before the drill ended", "open")
    : htmlFact(name, formatShortDuration(afterMs), caption, "");
}

function factsOf(result: DrillResult): Html {
  const { failedMs } = result.status;
  const figures = runFigures(result.status);
  const hasSeveralOutages = figures.clients.some(({ counted, outageCount }) => counted && outageCount > 1);
  return html`<dl class="facts">
${notRecoveredFact(figures)}
${rtoFact(result, figures)}
${writeGapFact(result)}
${rpoFact(result)}
${consistencyFact(result)}
${restoredFacts(result)}
${hasSeveralOutages ? htmlFact("Total downtime", formatShortDuration(failedMs), "sum of all outages", "") : null}
${isMeasurement(result) ? null : redundancyFact(result)}
</dl>`;
}

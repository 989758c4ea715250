// Summarises a run in a few sentences, for the terminal, JUnit and the top of the HTML report. Pure.
//  "Paris lost. RTO 0.9 s, write gap 1.2 s. RPO 0 s: 0 of 4 812 acknowledged writes lost. Linearizable."
import { longestOutage } from "../../../core/results/client-impact.ts";
import type { DrillResult, DrillStatus } from "../../../core/results/drill-result.ts";
import { applicationSentence } from "./application.ts";
import { describeClients } from "./clients.ts";
import { describeJournalAnomalies, verdictLabel } from "./consistency.ts";
import { partitionHeadline } from "./partitions.ts";
import { blockedSentence } from "./shards.ts";
import {
  formatCount,
  formatDuration,
  formatPlural,
  formatRpo,
  formatSeconds,
} from "../../../core/text/quantities.ts";
import {
  lostWritesOf,
  notableMarginMs,
  notableWorstCaseMs,
  recoveredOnlyAfterHeal,
  type RunFigures,
  rpoMsOf,
  runFigures,
} from "../run-figures.ts";
import { describeNotRecovered, drillWarnings } from "./warnings.ts";

type DescribedFault = Pick<DrillResult["spec"], "scenario" | "site" | "peer" | "process">;

const processName = ({ process }: DescribedFault): string =>
  process === undefined ? "database process" : `process ${process}`;

/** Describes each scenario's fault. Unknown scenarios are shown by name. */
const FAULT_DESCRIPTIONS: Readonly<Record<string, (site: string, fault: DescribedFault) => string>> = {
  "lose-site": (site) => `${site} lost`,
  "lose-site-with-disks": (site) => `${site} lost with its disks`,
  "lose-region": (site) => `region of ${site} lost`,
  "lose-majority": () => "all sites but one lost",
  "lose-everything": () => "all sites lost with their disks",
  "isolate-site": (site) => `${site} partitioned from the other sites`,
  "cut-pair": (site, { peer }) =>
    `network partition between ${site} and ${peer === undefined ? "one other site" : capitalise(peer)}`,
  "cut-one-way": (site) => `one-way network partition of ${site}`,
  "slow-link": (site) => `high latency on the links of ${site}`,
  "slow-client-link": (site) => `high latency between ${site} and its clients`,
  "lossy-link": (site) => `packet loss on the links of ${site}`,
  "kill-member": (site, fault) => `${processName(fault)} in ${site} killed`,
  "freeze-member": (site, fault) => `${processName(fault)} in ${site} frozen`,
  "lose-shard": () => "majority of one shard frozen",
  "kill-agent": (site) => `agent in ${site} killed`,
  "freeze-agent": (site) => `agent in ${site} frozen`,
  "disk-full": (site) => `disk full in ${site}`,
  "power-loss": (site) => `power lost in ${site}`,
  "power-loss-all": () => "power lost in all sites at once",
  "delete-everything": () => "all rows deleted by mistake",
  "overwrite-everything": () => "all rows overwritten by mistake",
  "delete-backups": () => "all backups deleted, and then all data",
  "corrupt-page": (site) => `data page corrupted in ${site}`,
  "delete-cluster": (site) => `Kubernetes cluster of ${site} deleted with its disks`,
  "freeze-api-server": (site) => `Kubernetes API server of ${site} frozen`,
  "replace-node": (site) => `Kubernetes node of ${site} drained and replaced`,
  "force-delete-pod": (site) => `pod of ${site} force-deleted while it kept running`,
  "partition-table": () => "network partition table",
  measure: () => "recovery measured",
};

export const capitalise = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export function describeFault(fault: DescribedFault): string {
  const { scenario, site } = fault;
  const describe = FAULT_DESCRIPTIONS[scenario];
  if (describe === undefined) return site === null ? scenario : `${scenario} at ${capitalise(site)}`;
  return capitalise(describe(site === null ? "a site" : capitalise(site), fault));
}

export function describeRto({ rtoMs, hadFault, longestCountedOutage }: RunFigures): string {
  if (rtoMs !== null) return hadFault || rtoMs > 0 ? formatSeconds(rtoMs) : "not measured";
  return longestCountedOutage !== null && longestCountedOutage.lengthMs > 0
    ? `at least ${formatSeconds(longestCountedOutage.lengthMs)}`
    : "unknown";
}

function rtoSentence(status: DrillStatus, figures: RunFigures): string {
  const { clients, rtoMs, writeGapMs, hadFault } = figures;
  const outageCountMax = Math.max(
    0,
    ...clients.map(({ counted, outageCount }) => (counted ? outageCount : 0)),
  );
  const remarks = [
    ...(outageCountMax > 1 && status.clients !== undefined
      ? [`the longest of ${formatCount(outageCountMax)} outages`]
      : []),
    ...(recoveredOnlyAfterHeal(status, figures) ? ["until the fault was healed"] : []),
    ...(hadFault || rtoMs !== 0 ? [] : ["no fault was marked"]),
  ];
  const remark = remarks.length === 0 ? "" : ` (${remarks.join(", ")})`;
  return `RTO ${describeRto(figures)}${remark}${writeGapMs === null ? "" : `, write gap ${formatSeconds(writeGapMs)}`}.`;
}

/** Clients that the RTO does not count, if they were down much longer than those it counts. */
function othersSentence({ clients, rtoMs }: RunFigures, deadlineMs: number): string[] {
  const thresholdMs = rtoMs === null ? Number.POSITIVE_INFINITY : rtoMs === 0 ? 0 : rtoMs + deadlineMs;
  const others = clients.filter((client) => (client.rtoMs ?? 0) > thresholdMs);
  const worstMs = Math.max(0, ...others.map((client) => client.rtoMs ?? 0));
  const worst = others.filter((client) => (client.rtoMs ?? 0) >= worstMs - deadlineMs);
  if (worst.length === 0) return [];
  const healed = longestOutage(worst)?.untilHealed === true ? ", until the fault was healed" : "";
  return [`Outage of ${describeClients(worst, clients)}: ${formatSeconds(worstMs)}${healed}.`];
}

function brownoutSentence({ clients }: RunFigures): string[] {
  const [longest] = clients
    .flatMap(({ brownouts }) => brownouts)
    .sort((a, b) => b.toAtMs - b.fromAtMs - (a.toAtMs - a.fromAtMs));
  if (longest === undefined) return [];
  const { fromAtMs, toAtMs, latencyMs, baselineMs } = longest;
  return [
    `Brown-out for ${formatSeconds(toAtMs - fromAtMs)}: latency ${formatDuration(latencyMs)} instead of ${formatDuration(baselineMs)}.`,
  ];
}

/** A small uncertainty is left to the details. */
function uncertaintySentences(status: DrillStatus): string[] {
  const [worstMs, marginMs] = [notableWorstCaseMs(status), notableMarginMs(status)];
  return [
    ...(worstMs === null ? [] : [`Worst case ${formatSeconds(worstMs)} without service.`]),
    ...(marginMs === null ? [] : [`Margin of error ±${formatDuration(marginMs)}.`]),
  ];
}

export function describeRpo(status: DrillStatus): string {
  const [ms, lost] = [rpoMsOf(status), lostWritesOf(status)];
  return ms === null || lost === null ? "unknown" : formatRpo(ms, lost);
}

export function describeLostWrites({
  acknowledgedWrites: acknowledged,
  lostAcknowledgedWrites: lost,
  lostAcknowledgedUpdates: updates = 0,
  recoveryPointMs,
}: DrillStatus): string {
  if (lost === null) return "the read-back was incomplete";
  const atLeast = recoveryPointMs === null ? "at least " : "";
  const ofAll = `${atLeast}${formatCount(lost)}${acknowledged === null ? "" : ` of ${formatCount(acknowledged)}`}`;
  return updates === 0
    ? `${ofAll} acknowledged writes lost`
    : `${ofAll} acknowledged inserts and at least ${formatPlural(updates, "update")} lost`;
}

/** With eventual consistency, an RPO of zero does not cover writes that conflict resolution overwrote. */
function overwrittenSentence({ divergence }: DrillStatus): string[] {
  if (divergence === undefined || divergence.different.length > 0) return [];
  const { overwritten, acknowledged } = divergence;
  return overwritten === null
    ? ["Overwritten purchases unknown."]
    : [`${formatCount(overwritten)} of ${formatCount(acknowledged)} acknowledged purchases overwritten.`];
}

/**
 * Linearizability, the order of a queue and the total of a bank are always reported. Other verdicts appear only if they are
 * not valid and the RPO does not already cover them.
 */
function verdictSentences({ verdicts }: DrillStatus): string[] {
  if (verdicts.length === 0) return ["No verdict on consistency."];
  const sentences = verdicts.flatMap((verdict) => {
    if (verdict.model === "journal" && verdict.verdict === "unknown")
      return [...describeJournalAnomalies(verdict), verdictLabel(verdict)];
    if (verdict.model === "journal") return describeJournalAnomalies(verdict);
    return /^(?:linearizable|queue-order|bank$)/.test(verdict.model) || verdict.verdict !== "valid"
      ? [verdictLabel(verdict)]
      : [];
  });
  return [...new Set(sentences.map((sentence) => `${capitalise(sentence)}.`))];
}

/** What happened, without the remark that a run is inconclusive. */
export function describeFindings(result: DrillResult): string {
  const { spec, status } = result;
  const reasonSuffix = status.reasons.length === 0 ? "" : `: ${status.reasons.join("; ")}`;
  if (status.phase === "running") return `Drill ${spec.scenario} is running.`; // the fault may not have happened yet
  if (status.phase === "aborted") return `Drill ${spec.scenario} aborted${reasonSuffix}.`;
  const { controls = [] } = spec;
  const control =
    controls.length === 0 ? [] : [`Positive control (${controls.join(", ")}), expected to fail.`];
  if (status.partitions !== undefined)
    return [...control, partitionHeadline(status.partitions, status.objectiveMet)].join(" ");
  const figures = runFigures(status);
  const notRecovered = describeNotRecovered(figures);
  return [
    ...control,
    ...(isMeasurement(result) ? [] : [`${describeFault(spec)}.`]), // only its user knows what the fault was
    ...(notRecovered === null ? [] : [`The ${notRecovered}.`]),
    rtoSentence(status, figures),
    `RPO ${describeRpo(status)}: ${describeLostWrites(status)}.`,
    ...overwrittenSentence(status),
    ...blockedSentence(status),
    ...applicationSentence(status),
    ...verdictSentences(status),
    ...othersSentence(figures, spec.load.deadlineMs),
    ...brownoutSentence(figures),
    ...uncertaintySentences(status),
  ].join(" ");
}

/** Returns null if the run is conclusive, or if `describeFindings` already explains why it has no result. */
export const inconclusiveSentence = ({ status }: DrillResult): string | null =>
  status.conclusive || status.phase !== "complete" || status.partitions !== undefined
    ? null
    : `Inconclusive${status.reasons.length === 0 ? "" : `: ${status.reasons.join("; ")}`}.`;

export const drillHeadline = (result: DrillResult): string =>
  [describeFindings(result), inconclusiveSentence(result) ?? []].flat().join(" ");

/** Whether this is an `outlast measure` run on an external system, whose fault Outlast does not know. */
export const isMeasurement = ({ spec }: Pick<DrillResult, "spec">): boolean => spec.scenario === "measure";

/** A short title. It omits the fault of an unfinished drill, because the fault may never have been injected. */
export function drillTitle({ spec, status }: DrillResult): string {
  return status.phase === "complete" ? describeFault(spec) : `Drill ${spec.scenario} ${status.phase}`;
}

/** The outcome of a run in one word. */
export function drillOutcome({ status }: DrillResult): string {
  if (status.phase !== "complete") return status.phase;
  if (status.objectives.length === 0 && status.conclusive) return "measured";
  if (status.objectiveMet === null) return "inconclusive";
  return status.objectiveMet ? "met" : "missed";
}

/** The outcome with its warnings: "met, but pool clients did not recover". */
export function describeDrillOutcome(result: DrillResult): string {
  const outcome = drillOutcome(result);
  const warnings = outcome === "met" || outcome === "measured" ? drillWarnings(result) : [];
  return warnings.length === 0
    ? outcome
    : `${outcome}${outcome === "met" ? ", but" : ":"} ${warnings.join("; ")}`;
}

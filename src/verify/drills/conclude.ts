// Produces a drill's result from its recordings: checks the history, measures availability and writes the evidence.
import type { Divergence } from "../../core/results/divergence.ts";
import {
  API_VERSION,
  type DrillEnvironment,
  type DrillResult,
  type DrillSpec,
  type DrillStatus,
} from "../../core/results/drill-result.ts";
import { buildReport, runsOfSeries } from "../evidence/build-report.ts";
import type { EvidenceWriter } from "../evidence/write-evidence.ts";
import { keyEvents, type DrillTimeline } from "../evidence/timeline.ts";
import type { AnyCriteria, DrillCriteria, DrillSites } from "../sites/contract.ts";
import { assessDrill } from "./assess.ts";
import { replicationBacklogOf, eventualFindings } from "./eventual.ts";
import { outageStartOf, countsTowardsRto } from "./outage-start.ts";
import { requestsByClient } from "./clients/requests.ts";
import { failingBeforeFault, WARM_UP_END, warmUpEndNs, withoutWarmUp } from "./clients/before-fault.ts";
import { outageTimes, runImpact } from "./clients/impact.ts";
import { readDrillHistory } from "./findings.ts";
import { checkPartitionTable } from "./partition-table.ts";
import { bankFindings, doubtAboutShards, shardResults } from "./shards.ts";
import { writesCsvLines } from "./journal-summary.ts";

export interface ConcludeInput {
  readonly sites: DrillSites<AnyCriteria>;
  readonly spec: DrillSpec;
  readonly evidence: EvidenceWriter;
  readonly evidenceRoot: string;
  readonly prediction: DrillResult["status"]["predicted"];
  readonly originNs: bigint;
  /** Time since the origin; null if redundancy was not restored before the drill stopped waiting. */
  readonly redundancyRestoredAtMs: number | null;
  /** What could not be read back, where, and why. */
  readonly readBackFailures: readonly string[];
  /** Reasons why the run is inconclusive, besides those of its sites. */
  readonly doubts?: readonly string[];
}

/** The status needs the environment and the events, which are saved after the history has been checked. */
interface CheckedHistory {
  readonly generatorLatenessMs: DrillEnvironment["generatorLatenessMs"];
  status(environment: DrillEnvironment, timeline: DrillTimeline): DrillStatus | Promise<DrillStatus>;
}

export async function concludeDrill(input: ConcludeInput): Promise<DrillResult> {
  const { sites, spec, evidence } = input;
  const criteria = sites.criteria();
  const checked: CheckedHistory =
    "partitions" in criteria
      ? await checkPartitionTable(criteria, evidence.historyPath)
      : await checkRecovery(criteria, input);
  const environment = { ...sites.environment(), generatorLatenessMs: checked.generatorLatenessMs };
  await evidence.writeEnvironment(environment);
  await sites.saveLogs(evidence.logsDirectory);
  const timeline = await evidence.mergeEvents(input.originNs);
  const steadyState = sites.steadyState?.() ?? null;
  const result: DrillResult = {
    apiVersion: API_VERSION,
    kind: "DrillResult",
    metadata: evidence.metadata,
    spec,
    status: {
      ...(await checked.status(environment, timeline)),
      ...(steadyState === null ? {} : { steadyState }),
    },
  };
  const loadedEvidence = {
    id: evidence.id,
    directory: evidence.directory,
    result,
    planText: sites.planText,
    events: timeline.events,
    brokenEventLines: timeline.brokenLines,
    historyPath: evidence.historyPath,
  };
  await evidence.complete(
    result,
    await buildReport(loadedEvidence, await runsOfSeries(input.evidenceRoot, result)),
  );
  return result;
}

async function checkRecovery(criteria: DrillCriteria, input: ConcludeInput): Promise<CheckedHistory> {
  const { evidence } = input;
  const { load, requiredReplicas, separateReplicas, responsesToProveTerm, faultLastsUntilHeal } = criteria;
  const { restoredBackup } = criteria;
  const restoreGap =
    restoredBackup === undefined
      ? null
      : {
          recoveryPointNs: restoredBackup.recoveryPointNs,
          restoredAtNs: restoredBackup.dataAvailableAtNs ?? restoredBackup.requestedAtNs,
        };
  const history = await readDrillHistory(evidence.historyPath, restoreGap);
  const warmedUpAtNs = warmUpEndNs(history.marks);
  const allRequests = requestsByClient(history.operations, load.deadlineMs);
  const requests = warmedUpAtNs === undefined ? allRequests : withoutWarmUp(allRequests, warmedUpAtNs);
  const isCounted = (client: Parameters<typeof countsTowardsRto>[0]) => countsTowardsRto(client, criteria);
  // Scripts expect the fault to be a result's first mark.
  const reportedMarks = history.marks.filter(({ name }) => name !== WARM_UP_END);
  const outageStart = outageStartOf(reportedMarks, criteria, requests.filter(isCounted));
  const faultAtNs = outageStart.fault?.at ?? null;
  const healAtNs = outageStart.heal?.at ?? null;
  const baseFindings = await history.findings({
    faultAtNs,
    healAtNs,
    lastingFaultHealAtNs: faultLastsUntilHeal ? healAtNs : null,
    deadlineMs: load.deadlineMs,
    requiredReplicas: separateReplicas.length > 0 ? "apart" : requiredReplicas,
    termQuorum: responsesToProveTerm,
  });
  const eventual =
    criteria.sitesCommitIndependently === true
      ? await eventualFindings(evidence.historyPath, criteria, baseFindings.verdicts)
      : null;
  const { bank } = criteria;
  const bankResult = bank === undefined ? null : await bankFindings(evidence.historyPath, bank);
  const overwrittenAcksNs =
    criteria.overwritesCountAsLoss === true
      ? (eventual?.overwritten ?? []).map(({ acknowledgedAtNs }) => acknowledgedAtNs)
      : [];
  const findings = {
    ...baseFindings,
    verdicts: [...(eventual ?? baseFindings).verdicts, ...(bankResult?.verdicts ?? [])],
    // Where sites commit independently, conflict resolution overwrites updates by design. The divergence counts those.
    lostUpdateAcksNs:
      eventual === null
        ? [...baseFindings.lostUpdateAcksNs, ...(bankResult?.lostWriteAcksNs ?? [])]
        : overwrittenAcksNs,
    hasUnreadUpdates:
      (eventual === null && baseFindings.hasUnreadUpdates) || bankResult?.lostWriteAcksNs === null,
  };
  // The bank's transfers may be refused without any fault.
  const registerRequests = requests.filter(
    (client) => isCounted(client) && load.profiles.includes(client.profile),
  );
  const inconclusiveReasons = [
    ...(input.doubts ?? []),
    ...(criteria.inconclusiveReasons ?? []),
    ...(eventual?.inconclusiveReasons ?? []),
    ...(criteria.requiresHealthyBaseline === true && faultAtNs !== null
      ? failingBeforeFault(registerRequests, history.operations.completed, faultAtNs, load.deadlineMs)
      : []),
  ];
  return {
    // Processes are slow while they start, as at a returning site, so the generator's delay counts only between fault
    // and heal.
    generatorLatenessMs: findings.generatorLatenessMs(faultAtNs ?? 0, healAtNs ?? Number.POSITIVE_INFINITY),
    async status(environment, timeline) {
      const impact = runImpact(requests, history.errors, {
        marks: history.marks,
        faultAtNs,
        deadlineMs: load.deadlineMs,
        faultLastsUntilHeal,
        isCounted,
      });
      const isInCountedRegion = ({ region }: { readonly region: string }) =>
        !criteria.excludedFromRto.regions.includes(region);
      const shardInput = bank && {
        bank,
        requests: requests.filter(isInCountedRegion),
        clients: impact.clients.filter(isInCountedRegion),
        fromNs: faultAtNs ?? 0,
        toNs: healAtNs ?? Number.POSITIVE_INFINITY,
      };
      const status = assessDrill({
        criteria,
        outageStart,
        findings,
        impact,
        outagesSinceStart:
          warmedUpAtNs === undefined ? undefined : outageTimes(allRequests.filter(isCounted), history.marks),
        shards: shardInput && shardResults(shardInput),
        shardDoubt: shardInput && doubtAboutShards(shardInput, shardInput.requests, load.deadlineMs),
        inconclusiveReasons,
        originWallTime: history.header.origin,
        countMissingFrom: history.countMissingFrom,
        redundancyRestoredAtMs: input.redundancyRestoredAtMs,
        timeline: timeline.events,
        environment,
        predicted: input.prediction,
        readBackFailures: input.readBackFailures,
        resultEvents: keyEvents(timeline.events),
      });
      await evidence.writeWrites(
        writesCsvLines(findings.journal, history.header, faultAtNs, eventual?.overwritten),
      );
      return eventual?.divergence == null
        ? status
        : { ...status, divergence: withBacklog(eventual.divergence, timeline) };
    },
  };
}

function withBacklog(divergence: Divergence, { events }: DrillTimeline): Divergence {
  const backlog = replicationBacklogOf(events);
  return backlog === undefined ? divergence : { ...divergence, backlog };
}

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
import { failingBeforeFault } from "./clients/before-fault.ts";
import { runImpact } from "./clients/impact.ts";
import { readDrillHistory } from "./findings.ts";
import { checkPartitionTable } from "./partition-table.ts";
import { bankFindings, shardResults } from "./shards.ts";
import { writesCsvLines } from "./journal-summary.ts";

export interface ConcludeInput {
  readonly sites: DrillSites<AnyCriteria>;
  readonly spec: DrillSpec;
  readonly evidence: EvidenceWriter;
  readonly evidenceRoot: string;
  readonly prediction: DrillResult["status"]["predicted"];
  readonly originNs: bigint;
  /** Time since the origin; null if redundancy was not restored before the drill stopped waiting. */
  readonly redundantAtMs: number | null;
  /** What could not be read back, where, and why. */
  readonly notReadBack: readonly string[];
}

/** The status needs the environment and the events, which are saved after the history has been checked. */
interface CheckedHistory {
  readonly generatorLatenessMs: DrillEnvironment["generatorLatenessMs"];
  status(environment: DrillEnvironment, timeline: DrillTimeline): DrillStatus | Promise<DrillStatus>;
}

export async function concludeDrill(input: ConcludeInput): Promise<DrillResult> {
  const { sites, spec, evidence } = input;
  const criteria = sites.question();
  const checked: CheckedHistory =
    "cuts" in criteria
      ? await checkPartitionTable(criteria, evidence.historyPath)
      : await checkRecovery(criteria, input);
  const environment = { ...sites.instruments(), generatorLatenessMs: checked.generatorLatenessMs };
  await evidence.writeEnvironment(environment);
  await sites.keepLogs(evidence.logsFolder);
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
  const loaded = {
    id: evidence.id,
    folder: evidence.folder,
    result,
    planText: sites.planText,
    events: timeline.events,
    brokenEventLines: timeline.brokenLines,
    historyPath: evidence.historyPath,
  };
  await evidence.complete(result, await buildReport(loaded, await runsOfSeries(input.evidenceRoot, result)));
  return result;
}

async function checkRecovery(question: DrillCriteria, input: ConcludeInput): Promise<CheckedHistory> {
  const { evidence } = input;
  const { load, replicas, replicasApart, confirmations, lasting } = question;
  const { restored } = question;
  const forgotten =
    restored === undefined ? null : { after: restored.at, until: restored.backAt ?? restored.askedAt };
  const history = await readDrillHistory(evidence.historyPath, forgotten);
  const requests = requestsByClient(history.operations, load.deadlineMs);
  const isCounted = (client: Parameters<typeof countsTowardsRto>[0]) => countsTowardsRto(client, question);
  const beginning = outageStartOf(history.marks, question, requests.filter(isCounted));
  const faultAt = beginning.fault?.at ?? null;
  const healAt = beginning.heal?.at ?? null;
  const found = await history.findings({
    faultAt,
    healAt,
    heldUntil: lasting ? healAt : null,
    deadlineMs: load.deadlineMs,
    replicas: replicasApart.length > 0 ? "apart" : replicas,
    confirmations,
  });
  const eventual =
    question.byThemselves === true
      ? await eventualFindings(evidence.historyPath, replicas, found.verdicts)
      : null;
  const { bank } = question;
  const ofBank = bank === undefined ? null : await bankFindings(evidence.historyPath, bank);
  const findings = {
    ...found,
    verdicts: [...(eventual ?? found).verdicts, ...(ofBank?.verdicts ?? [])],
    // Where sites commit independently, conflict resolution overwrites updates by design. The divergence counts those.
    lostUpdatesAt: eventual === null ? [...found.lostUpdatesAt, ...(ofBank?.lostAt ?? [])] : [],
    hasUnreadUpdates: (eventual === null && found.hasUnreadUpdates) || ofBank?.lostAt === null,
  };
  // The bank's transfers may be refused without any fault.
  const plain = requests.filter((client) => isCounted(client) && load.profiles.includes(client.profile));
  const doubts = [
    ...(question.doubts ?? []),
    ...(question.needsServedBeforeFault === true && faultAt !== null
      ? failingBeforeFault(plain, history.operations.completed, faultAt, load.deadlineMs)
      : []),
  ];
  return {
    // Processes are slow while they start, as at a returning site, so the generator's delay counts only between fault
    // and heal.
    generatorLatenessMs: findings.generatorLatenessMs(faultAt ?? 0, healAt ?? Number.POSITIVE_INFINITY),
    async status(environment, timeline) {
      const impact = runImpact(requests, history.errors, {
        marks: history.marks,
        deadlineMs: load.deadlineMs,
        lasting,
        counts: isCounted,
      });
      const isInCountedRegion = ({ region }: { readonly region: string }) =>
        !question.notCounted.regions.includes(region);
      const shards =
        bank &&
        shardResults({
          bank,
          requests: requests.filter(isInCountedRegion),
          clients: impact.clients.filter(isInCountedRegion),
          fromNs: faultAt ?? 0,
          toNs: healAt ?? Number.POSITIVE_INFINITY,
        });
      const status = assessDrill({
        question,
        beginning,
        findings,
        impact,
        shards,
        doubts,
        origin: history.header.origin,
        lackedBy: history.lackedBy,
        redundantAtMs: input.redundantAtMs,
        timeline: timeline.events,
        environment,
        predicted: input.prediction,
        notReadBack: input.notReadBack,
        events: keyEvents(timeline.events),
      });
      await evidence.writeWrites(writesCsvLines(findings.journal, history.header, faultAt));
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

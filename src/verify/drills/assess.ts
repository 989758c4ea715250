// Computes a drill's status from its history: the impact on clients, the data loss, whether the objectives were met,
// and whether the run is conclusive. Pure.
import { type ClientImpact, isPooledClient } from "../../core/results/client-impact.ts";
import type {
  DrillEnvironment,
  DrillStatus,
  ObjectiveResult,
  TimelineEvent,
} from "../../core/results/drill-result.ts";
import type { ShardResults } from "../../core/results/shards.ts";
import type { Verdict } from "../../core/results/verdict.ts";
import { rtoBreakdown } from "../evidence/breakdown.ts";
import { describeMissedObjective, objectiveOutcome } from "../evidence/text/objectives.ts";
import { UNNOTICED_FAILURES, unnoticedReason } from "../evidence/text/warnings.ts";
import { roundTimesInText } from "../../core/text/quantities.ts";
import type { DrillCriteria } from "../sites/contract.ts";
import { type OutageStart, countsTowardsRto } from "./outage-start.ts";
import type { OutageTime, RunImpact } from "./clients/impact.ts";
import { disruptionsOf } from "./data-loss.ts";
import { measuredLoss } from "./measured-loss.ts";
import type { DrillFindings } from "./findings.ts";
import type { JournalSummary } from "./journal-summary.ts";
import {
  isMissedTime,
  objectiveMet,
  objectiveResults,
  OTHER_WRITES_OBJECTIVE,
  measuredRecovery,
  timeObjectiveResult,
} from "./objectives.ts";
import { shardObjectives } from "./shards.ts";
import { checkInstruments, hasRealOutage } from "./check-instruments.ts";
import {
  clientRecoveryResult,
  doubtsAboutExcludedRegions,
  doubtsAboutRedundancy,
  missingRedundancyResult,
} from "./full-recovery.ts";
import { cpuShortageNotes } from "./instruments.ts";
import {
  doubtAboutBaseline,
  doubtAboutRto,
  doubtsAboutLocations,
  marginOfErrorMs,
} from "./margin-of-error.ts";
import { roundedMs, recoveryByRegion, worstRecovery } from "./clients/requests.ts";
import { applicationRecovery, judgeApplication } from "./application.ts";

export interface AssessInput {
  readonly criteria: DrillCriteria;
  readonly outageStart: OutageStart;
  readonly findings: DrillFindings;
  readonly impact: RunImpact;
  /** Of the counted clients. Set if `impact` leaves out a warm-up, whose outages can lose data too. */
  readonly outagesSinceStart?: readonly OutageTime[] | undefined;
  /** RFC 3339: the wall clock at time 0. */
  readonly originWallTime: string;
  /** The number of ids missing from a separately reported replica; null if it could not be read. */
  readonly countMissingFrom: (replica: string) => number | null;
  readonly redundancyRestoredAtMs: number | null;
  readonly timeline: readonly TimelineEvent[];
  readonly resultEvents: readonly TimelineEvent[];
  readonly environment: DrillEnvironment;
  readonly predicted: DrillStatus["predicted"];
  /** What could not be read back, where, and why. */
  readonly readBackFailures: readonly string[];
  readonly shards?: ShardResults | undefined;
  readonly shardDoubt?: string | null | undefined;
  /** Further reasons why the run is inconclusive. */
  readonly inconclusiveReasons: readonly string[];
}

/** Each unreadable register adds an entry; a few are enough to show the cause. */
const NOT_READ_BACK_LISTED_MAX = 5;

export function assessDrill(input: AssessInput): DrillStatus {
  const { criteria, findings, outageStart, impact, shards, shardDoubt } = input;
  const { objectives, separateReplicas, failedCommands = [] } = criteria;
  const { fault, heal, marks } = outageStart;
  const { clientStreams, journal, verdicts, lostUpdateAcksNs } = findings;
  const faultAtNs = fault?.at ?? null;
  const countedStreams = clientStreams.filter((stream) => countsTowardsRto(stream, criteria));
  const slowest = worstRecovery(countedStreams);
  const countedClients = impact.clients.filter((client) => client.counted);
  const pooledClients = impact.clients.filter(isPooledClient);
  const relayLateness = input.environment.relayLatenessMs ?? { max: 0 };
  const recoveryOf = (clients: readonly ClientImpact[], limitMs: number | null = null) => ({
    ...measuredRecovery(clients, fault !== null),
    marginOfErrorMs: marginOfErrorMs(clients, relayLateness),
    locationDoubts:
      limitMs === null
        ? []
        : doubtsAboutLocations(clients, criteria.locationsWithoutHistory, impact.unobservedMs, limitMs),
  });
  const recovery = recoveryOf(countedClients, objectives.recoveryTimeMs);
  const poolRecovery = recoveryOf(pooledClients, objectives.poolRecoveryTimeMs);
  const faultsAtMs = marks.flatMap(({ mark, at }) => (mark === "fault" ? [roundedMs(at)] : []));
  const countedOutages = input.outagesSinceStart ?? countedClients.flatMap(({ outages }) => outages);
  const loss = {
    ...measuredLoss(findings, criteria, disruptionsOf(faultsAtMs, countedOutages)),
    predictedMs: criteria.checksPredictedRpo === true ? (input.predicted?.recoveryPointMs ?? null) : null,
    failoverEstimateMs: criteria.failoverLossEstimateMs(input.timeline, roundedMs(faultAtNs ?? 0)),
  };
  const restoredAgeMs = restoredDataAgeMs(criteria, faultAtNs);
  const longestStallMs = Math.max(0, ...impact.clients.map(({ stallMs = 0 }) => stallMs)) + relayLateness.max;
  const application =
    criteria.application &&
    applicationRecovery(criteria.application, {
      faultAtMs: (faultAtNs ?? 0) / 1e6,
      healAtMs: (heal?.at ?? Number.POSITIVE_INFINITY) / 1e6,
      writeGapMs: Math.min(...countedClients.map((client) => client.writeGapMs ?? Number.POSITIVE_INFINITY)),
    });
  const applicationVerdict =
    application &&
    judgeApplication(application, {
      rtoLimitMs: objectives.recoveryTimeMs,
      faultLastsUntilHeal: criteria.faultLastsUntilHeal,
      wasDatabaseDown: recovery.longestOutageMs !== 0,
    });
  const objectiveOutcomes = [
    ...objectiveResults(objectives, recovery, loss, verdicts),
    ...timeObjectiveResult("pool recovery time", objectives.poolRecoveryTimeMs ?? null, poolRecovery),
    ...clientRecoveryResult(criteria, recovery, countedClients.length > 0),
    ...restoredAgeResult(criteria, restoredAgeMs),
    ...otherWritesResult(criteria, journal, loss.lostWrites !== null),
    ...(input.redundancyRestoredAtMs === null
      ? missingRedundancyResult(criteria, restoredAgeMs !== null)
      : []),
    ...(shards === undefined
      ? []
      : shardObjectives(shards, criteria.load.deadlineMs, longestStallMs, shardDoubt)),
    ...(criteria.unmetRequirements ?? []),
    ...(applicationVerdict?.objectives ?? []),
  ];
  const { faults, imprecision } = checkInstruments(input, countedStreams, countedClients);
  const labFaultAtMs = input.environment.linkDriver === null ? undefined : faultsAtMs[0];
  const doubtAbout = (clients: readonly ClientImpact[], limitMs: number | null = null) => {
    if (limitMs === null) return [];
    const { deadlineMs } = criteria.load;
    const baselineDoubt =
      labFaultAtMs === undefined ? null : doubtAboutBaseline(clients, labFaultAtMs, limitMs, deadlineMs);
    return doubtAboutRto(clients, relayLateness, limitMs, deadlineMs) ?? baselineDoubt ?? [];
  };
  // Delay may also have caused the miss of another time, such as a shard's outage.
  const isOtherTimeMissed = objectiveOutcomes.some(
    (result) => isMissedTime(result) && !(result.name.endsWith("recovery time") && result.asked !== "any"),
  );
  const [rtoDoubt, poolDoubt] = [
    doubtAbout(countedClients, objectives.recoveryTimeMs),
    doubtAbout(pooledClients, objectives.poolRecoveryTimeMs),
  ];
  const missedTimes = objectiveOutcomes.filter(isMissedTime).map(({ name }) => name);
  // A miss stands unless it is in doubt itself. Without one, anything that could hide a miss counts.
  const doubts =
    missedTimes.length > 0
      ? [
          missedTimes.includes("recovery time") ? rtoDoubt : [],
          missedTimes.includes("pool recovery time") ? poolDoubt : [],
          isOtherTimeMissed ? imprecision : [],
        ]
      : [
          recovery.locationDoubts,
          poolRecovery.locationDoubts,
          rtoDoubt,
          poolDoubt,
          loss.doubt ?? [],
          shardDoubt ?? [],
          doubtsAboutRedundancy(objectiveOutcomes),
          doubtsAboutExcludedRegions(criteria, impact.clients),
        ];
  const allInconclusiveReasons = [
    ...input.inconclusiveReasons,
    ...(applicationVerdict?.inconclusiveReasons ?? []),
    ...faults,
    ...new Set(doubts.flat()),
  ];
  const status: DrillStatus = {
    phase: "complete",
    objectiveMet: objectiveMet(objectiveOutcomes, allInconclusiveReasons),
    objectives: objectiveOutcomes,
    conclusive: allInconclusiveReasons.length === 0,
    reasons: [],
    rtoMs: recovery.longestOutageMs,
    rpoMs: loss.recoveryPointMs,
    writeGapMs: impact.writeGapMs,
    clients: impact.clients,
    errors: impact.errors,
    origin: input.originWallTime,
    marginOfErrorMs: recovery.marginOfErrorMs,
    ...(imprecision.length === 0 ? {} : { imprecision }),
    ...(failedCommands.length === 0 ? {} : { failedCommands }),
    recoveryTimeMs: {
      worst: slowest.ms,
      worstAt: slowest.client,
      byRegion: recoveryByRegion(clientStreams),
      ...(slowest.onlyOnceHealed ? { onlyOnceHealed: true } : {}),
    },
    failedMs:
      countedStreams.length === 0 ? null : Math.max(...countedStreams.map((stream) => stream.downtimeMs)),
    outages: clientStreams.flatMap((stream) => stream.outages),
    breakdownMs: rtoBreakdown(input.timeline, {
      region: slowest.client?.region ?? "",
      profile: slowest.client?.profile ?? null,
      site: criteria.targetSite,
      faultAtMs: roundedMs(faultAtNs ?? 0),
      healAtMs: heal === null ? null : roundedMs(heal.at),
    }),
    acknowledgedWrites: journal.acknowledged,
    lostAcknowledgedWrites: loss.lostAppends,
    ...(lostUpdateAcksNs.length === 0 ? {} : { lostAcknowledgedUpdates: lostUpdateAcksNs.length }),
    recoveryPointMs:
      loss.recoveryPointMs === null || journal.lostOrVanished === 0
        ? loss.recoveryPointMs
        : journal.recoveryPointMs,
    restoredStateAgeMs: restoredAgeMs,
    ...operatorTimes(criteria, faultAtNs),
    timeToFullRedundancyMs:
      input.redundancyRestoredAtMs === null ? null : input.redundancyRestoredAtMs - roundedMs(faultAtNs ?? 0),
    verdicts,
    ...(shards === undefined ? {} : { shards }),
    ...(application === undefined ? {} : { application }),
    ...newestLoss(journal, faultAtNs),
    ...(separateReplicas.length === 0
      ? {}
      : {
          replicas: separateReplicas.map((replica) => ({
            ...replica,
            missing: input.countMissingFrom(replica.name),
          })),
        }),
    predicted: input.predicted,
    latencyMs: findings.latencyMs,
    marks: marks.map(({ mark, name, site = null, at, detail }) => ({
      mark,
      name,
      site,
      atMs: roundedMs(at),
      ...(detail?.["hitsLeader"] === true ? { hitsLeader: true as const } : {}),
    })),
    events: input.resultEvents,
    environment: input.environment,
  };
  const recoveredOnlyByHeal =
    recovery.onlyOnceHealed || (objectives.poolRecoveryTimeMs !== undefined && poolRecovery.onlyOnceHealed);
  // Sites that commit independently keep serving during a partition.
  const expectsFailures = criteria.faultMayBeUnmarked && criteria.sitesCommitIndependently !== true;
  const reasons = [
    ...allInconclusiveReasons,
    ...objectiveOutcomes
      .filter(({ met }) => met === false)
      .map((objective) => describeMissedObjective(objective, status, objectiveOutcome(objective, status))),
    ...(objectiveOutcomes.some(isMissedTime) ? cpuShortageNotes(input.environment) : []),
    ...(recoveredOnlyByHeal ? [UNTIL_HEALED] : []),
    ...(impact.clients.some(({ state }) => state === "unknown") ? [ENDED_TOO_SOON] : []),
    ...(expectsFailures && fault !== null && !impact.clients.some(hasRealOutage)
      ? [unnoticedReason(impact.errors.length === 0 ? UNNOTICED_FAILURES.none : UNNOTICED_FAILURES.stray)]
      : []),
    ...outageStart.caveats,
    ...criteria.reportNotes,
    ...undecidedReasons(verdicts),
    ...input.readBackFailures
      .slice(0, NOT_READ_BACK_LISTED_MAX)
      .map((failure) => `not read back: ${failure}`),
  ];
  return { ...status, reasons };
}

export const UNTIL_HEALED =
  "clients recovered only around the time the fault was healed, which does not show that the workload recovers by itself; hold the fault longer";
const ENDED_TOO_SOON =
  "the run ended too soon after a fault or after recurring failures to confirm that all clients recovered; let it run longer";

/** Returns null if no backup was restored. */
const restoredDataAgeMs = ({ restoredBackup }: DrillCriteria, faultAtNs: number | null): number | null =>
  restoredBackup === undefined || faultAtNs === null
    ? null
    : Math.max(0, roundedMs(faultAtNs - restoredBackup.recoveryPointNs));

function operatorTimes(
  { restoredBackup, failoverRequestedAtNs }: DrillCriteria,
  faultAtNs: number | null,
): Partial<DrillStatus> {
  if (faultAtNs === null) return {};
  if (restoredBackup === undefined)
    return failoverRequestedAtNs === undefined
      ? {}
      : { askedAfterMs: roundedMs(failoverRequestedAtNs - faultAtNs) };
  const { requestedAtNs, dataAvailableAtNs, baseBackupBytes } = restoredBackup;
  return {
    askedAfterMs: roundedMs(requestedAtNs - faultAtNs),
    ...(baseBackupBytes === undefined ? {} : { restoredBytes: baseBackupBytes }),
    ...(dataAvailableAtNs === undefined ? {} : { backAfterMs: roundedMs(dataAvailableAtNs - faultAtNs) }),
  };
}

const restoredAgeResult = ({ restoredBackup }: DrillCriteria, ageMs: number | null): ObjectiveResult[] =>
  restoredBackup === undefined
    ? []
    : [
        {
          name: "age of what was restored",
          unit: "ms",
          asked: restoredBackup.rpoObjectiveMs,
          measured: ageMs,
          met: ageMs === null ? null : ageMs <= restoredBackup.rpoObjectiveMs,
        },
      ];

function otherWritesResult(
  { restoredBackup, load }: DrillCriteria,
  journal: JournalSummary,
  isLossKnown: boolean,
): ObjectiveResult[] {
  if (restoredBackup?.checksOtherWrites !== true) return [];
  let count = 0;
  for (const { acknowledgedAtNs } of journal.writes("lost")) {
    const atNs = acknowledgedAtNs ?? 0;
    if (atNs <= restoredBackup.recoveryPointNs || atNs > restoredBackup.requestedAtNs + load.deadlineMs * 1e6)
      count += 1;
  }
  const measured = isLossKnown || count > 0 ? count : null;
  return [
    {
      name: OTHER_WRITES_OBJECTIVE,
      unit: "writes",
      asked: 0,
      measured,
      met: measured === null ? null : measured === 0,
    },
  ];
}

function newestLoss(journal: JournalSummary, faultAtNs: number | null): Partial<DrillStatus> {
  let newestAckNs = 0;
  for (const { acknowledgedAtNs } of journal.writes("lost"))
    newestAckNs = Math.max(newestAckNs, acknowledgedAtNs ?? 0);
  return newestAckNs === 0 || faultAtNs === null
    ? {}
    : { newestLossBeforeFaultMs: roundedMs(faultAtNs - newestAckNs) };
}

const undecidedReasons = (verdicts: readonly Verdict[]): string[] =>
  verdicts
    .filter(({ verdict }) => verdict === "unknown")
    .map(({ model, reason }) => `${model}: ${roundTimesInText(reason)}`);

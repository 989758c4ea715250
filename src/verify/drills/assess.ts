// Computes a drill's status from its history: the impact on clients, the data loss, whether the objectives were met,
// and whether the run is conclusive. Pure.
import { type ClientImpact, isPooledClient, longestOutage } from "../../core/results/client-impact.ts";
import type {
  DrillEnvironment,
  DrillStatus,
  ObjectiveResult,
  TimelineEvent,
} from "../../core/results/drill-result.ts";
import type { ShardResults } from "../../core/results/shards.ts";
import type { Verdict } from "../../core/results/verdict.ts";
import { rtoBreakdown } from "../evidence/breakdown.ts";
import { describeFailedCommand } from "../evidence/text/warnings.ts";
import { describeMissedObjective } from "../evidence/text/objectives.ts";
import { roundTimesInText } from "../../core/text/quantities.ts";
import { AVAILABILITY_DEFAULTS } from "../../checkers/availability/availability.ts";
import type { DrillCriteria } from "../sites/contract.ts";
import { type OutageStart, countsTowardsRto } from "./outage-start.ts";
import type { RunImpact } from "./clients/impact.ts";
import { type Disruption, disruptionsOf, longestLossMs } from "./data-loss.ts";
import type { DrillFindings } from "./findings.ts";
import type { JournalSummary } from "./journal-summary.ts";
import {
  type MeasuredLoss,
  objectiveMet,
  objectiveResults,
  type MeasuredRecovery,
  measuredRecovery,
  timeObjectiveResult,
} from "./objectives.ts";
import { shardObjectives } from "./shards.ts";
import { inconclusiveReasons } from "./inconclusive.ts";
import { type ClientStream, roundedMs, recoveryByRegion, worstRecovery } from "./clients/requests.ts";

export interface AssessInput {
  readonly question: DrillCriteria;
  readonly beginning: OutageStart;
  readonly findings: DrillFindings;
  readonly impact: RunImpact;
  /** RFC 3339: the wall clock at time 0. */
  readonly origin: string;
  /** The number of ids missing from a separately reported replica; null if it could not be read. */
  readonly lackedBy: (replica: string) => number | null;
  readonly redundantAtMs: number | null;
  readonly timeline: readonly TimelineEvent[];
  /** The events to include in the result. */
  readonly events: readonly TimelineEvent[];
  readonly environment: DrillEnvironment;
  readonly predicted: DrillStatus["predicted"];
  /** What could not be read back, where, and why. */
  readonly notReadBack: readonly string[];
  readonly shards?: ShardResults | undefined;
  /** Further reasons why the run is inconclusive. */
  readonly doubts: readonly string[];
}

/** Each unreadable register adds an entry; a few are enough to show the cause. */
const NOT_READ_BACK_LISTED_MAX = 5;

export function assessDrill(input: AssessInput): DrillStatus {
  const { question, findings, beginning, impact, shards } = input;
  const { asked, replicasApart, failedCommands = [] } = question;
  const { fault, heal, marks } = beginning;
  const { streams, journal, verdicts, lostUpdatesAt } = findings;
  const faultAt = fault?.at ?? null;
  const counted = streams.filter((stream) => countsTowardsRto(stream, question));
  const first = worstRecovery(counted);
  const countedClients = impact.clients.filter((client) => client.counted);
  const recovery = measuredRecovery(countedClients, fault !== null);
  const pools = measuredRecovery(impact.clients.filter(isPooledClient), fault !== null);
  const faultsAtMs = marks.flatMap(({ mark, at }) => (mark === "fault" ? [roundedMs(at)] : []));
  const loss = {
    ...lossOf(findings, question, disruptionsOf(faultsAtMs, countedClients)),
    predictedMs: question.lossPredicted === true ? (input.predicted?.recoveryPointMs ?? null) : null,
    judgedMs: question.judgedLossMs(input.timeline, roundedMs(faultAt ?? 0)),
  };
  const age = restoredAge(question, faultAt);
  const objectives = [
    ...objectiveResults(asked, recovery, loss, verdicts),
    ...timeObjectiveResult("pool recovery time", asked.poolRecoveryTimeMs ?? null, pools),
    ...restoredResults(question, age, recovery),
    ...(age !== null && input.redundantAtMs === null ? [BACKUPS_NOT_RESUMED] : []),
    ...(shards === undefined ? [] : shardObjectives(shards, question.load.deadlineMs)),
    ...(question.unmet ?? []),
  ];
  const doubts = [...input.doubts, ...inconclusiveReasonsOf(input, counted, countedClients)];
  const status: DrillStatus = {
    phase: "complete",
    objectiveMet: objectiveMet(objectives, doubts),
    objectives,
    conclusive: doubts.length === 0,
    reasons: [],
    rtoMs: recovery.ms,
    rpoMs: loss.recoveryPointMs,
    writeGapMs: impact.writeGapMs,
    clients: impact.clients,
    errors: impact.errors,
    origin: input.origin,
    ...(failedCommands.length === 0 ? {} : { failedCommands }),
    recoveryTimeMs: {
      worst: first.ms,
      worstAt: first.at,
      byRegion: recoveryByRegion(streams),
      ...(first.onlyOnceHealed ? { onlyOnceHealed: true } : {}),
    },
    failedMs: counted.length === 0 ? null : Math.max(...counted.map((stream) => stream.failedMs)),
    outages: streams.flatMap((stream) => stream.outages),
    breakdownMs: rtoBreakdown(input.timeline, {
      region: first.at?.region ?? "",
      profile: first.at?.profile ?? null,
      site: question.site,
      faultAtMs: roundedMs(faultAt ?? 0),
      healAtMs: heal === null ? null : roundedMs(heal.at),
    }),
    acknowledgedWrites: journal.acknowledged,
    lostAcknowledgedWrites: loss.lostAppends,
    ...(lostUpdatesAt.length === 0 ? {} : { lostAcknowledgedUpdates: lostUpdatesAt.length }),
    recoveryPointMs:
      loss.recoveryPointMs === null || journal.gone === 0 ? loss.recoveryPointMs : journal.recoveryPointMs,
    restoredStateAgeMs: age,
    ...operatorTimes(question, faultAt),
    timeToFullRedundancyMs:
      input.redundantAtMs === null ? null : input.redundantAtMs - roundedMs(faultAt ?? 0),
    verdicts,
    ...(shards === undefined ? {} : { shards }),
    ...newestLoss(journal, faultAt),
    ...(replicasApart.length === 0
      ? {}
      : {
          replicas: replicasApart.map((replica) => ({ ...replica, missing: input.lackedBy(replica.name) })),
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
    events: input.events,
    environment: input.environment,
  };
  const untilHealed =
    recovery.onlyOnceHealed || (asked.poolRecoveryTimeMs !== undefined && pools.onlyOnceHealed);
  const reasons = [
    ...doubts,
    ...objectives
      .filter(({ met }) => met === false)
      .map((objective) => describeMissedObjective(objective, status)),
    ...(untilHealed ? [UNTIL_HEALED] : []),
    ...(impact.clients.some(({ state }) => state === "unknown") ? [ENDED_TOO_SOON] : []),
    ...(question.untold && fault !== null && impact.errors.length === 0 ? [UNNOTICED] : []),
    ...beginning.words,
    ...question.notes,
    ...undecided(verdicts),
    ...input.notReadBack.slice(0, NOT_READ_BACK_LISTED_MAX).map((words) => `not read back: ${words}`),
  ];
  return { ...status, reasons };
}

/** A restored database whose new writes reach no repository cannot be restored a second time. */
const BACKUPS_NOT_RESUMED: ObjectiveResult = {
  name: "backups after the restore",
  unit: "verdict",
  asked: "resumed",
  measured: "not resumed",
  met: false,
};
const UNTIL_HEALED =
  "clients recovered only around the time the fault was healed, which does not show that the workload recovers by itself; hold the fault longer";
const ENDED_TOO_SOON =
  "the run ended too soon after a fault or after recurring failures to confirm that all clients recovered; let it run longer";
const UNNOTICED = "no request failed; check that the fault took effect";

/** Returns null if no backup was restored. */
const restoredAge = ({ restored }: DrillCriteria, faultAt: number | null): number | null =>
  restored === undefined || faultAt === null ? null : Math.max(0, roundedMs(faultAt - restored.at));

function operatorTimes(
  { restored, failoverAskedAt }: DrillCriteria,
  faultAt: number | null,
): Partial<DrillStatus> {
  if (faultAt === null) return {};
  if (restored === undefined)
    return failoverAskedAt === undefined ? {} : { askedAfterMs: roundedMs(failoverAskedAt - faultAt) };
  const { askedAt, backAt, bytes } = restored;
  return {
    askedAfterMs: roundedMs(askedAt - faultAt),
    ...(bytes === undefined ? {} : { restoredBytes: bytes }),
    ...(backAt === undefined ? {} : { backAfterMs: roundedMs(backAt - faultAt) }),
  };
}

/** A restore fails if clients are never served again, even without an RTO objective. */
const restoredResults = (
  { restored, asked }: DrillCriteria,
  age: number | null,
  { ms }: MeasuredRecovery,
): ObjectiveResult[] =>
  restored === undefined
    ? []
    : [
        ...(asked.recoveryTimeMs === null
          ? [
              {
                name: "recovery time",
                unit: "ms" as const,
                asked: "any",
                measured: ms,
                met: ms !== null,
              },
            ]
          : []),
        {
          name: "age of what was restored",
          unit: "ms",
          asked: restored.promisedMs,
          measured: age,
          met: age === null ? null : age <= restored.promisedMs,
        },
      ];

function newestLoss(journal: JournalSummary, faultAt: number | null): Partial<DrillStatus> {
  let newest = 0;
  for (const { acknowledgedAt } of journal.writes("lost")) newest = Math.max(newest, acknowledgedAt ?? 0);
  return newest === 0 || faultAt === null ? {} : { newestLossBeforeFaultMs: roundedMs(faultAt - newest) };
}

function inconclusiveReasonsOf(
  {
    environment,
    findings,
    beginning: { fault, heal },
    question: { load, asked, failedCommands = [] },
  }: AssessInput,
  counted: readonly ClientStream[],
  clients: readonly ClientImpact[],
): string[] {
  const outages = counted.map(({ recoveryTimeMs }) => recoveryTimeMs);
  const firstMs = Math.max(0, ...outages.map((ms) => ms ?? 0));
  // An outage is measured from the requests scheduled until all clients have been served for a whole window.
  const measuredNs = outages.includes(null) ? Infinity : (firstMs + AVAILABILITY_DEFAULTS.windowMs) * 1e6;
  const longest = longestOutage(clients);
  const longestMs = longest?.lengthMs ?? 0;
  const marginMs = asked.recoveryTimeMs === null ? null : asked.recoveryTimeMs - longestMs;
  const missed = longest !== null && marginMs !== null && marginMs < 0;
  const noticed = firstMs > 0 || (outages.includes(null) && longest !== null);
  const failoverEndNs = Math.min(heal?.at ?? Infinity, (fault?.at ?? 0) + measuredNs);
  // An outage that begins after the failover and lasts until the end of the run also misses the objective.
  const unendedNs = Math.min(
    ...clients
      .flatMap((client) => client.outages.filter(({ toAtMs }) => toAtMs === null))
      .map(({ fromAtMs }) => fromAtMs * 1e6),
  );
  const isMissedAtEnd = marginMs !== null && Number.isFinite(unendedNs) && unendedNs >= failoverEndNs;
  // If an outage misses the objective, only scheduling delay during that outage could invalidate the result.
  const [fromNs, untilNs] = missed
    ? [longest.fromAtMs * 1e6, (longest.fromAtMs + longestMs) * 1e6]
    : isMissedAtEnd
      ? [unendedNs, Infinity]
      : [fault?.at ?? 0, failoverEndNs];
  const untold = failedCommands
    .filter(({ command }) => command === "fault" && !noticed)
    .map((failed) => `no client noticed a fault, and ${describeFailedCommand(failed)}`);
  const doubts = inconclusiveReasons({
    relayLatenessMs: environment.linkDriver === null ? undefined : environment.relayLatenessMs,
    generatorLatenessMs: findings.generatorLatenessMs(fromNs, untilNs),
    spacingMs: 1000 / load.ratePerSecond,
    patienceMs: load.deadlineMs,
    outageMs: noticed || missed ? longestMs : 0,
    marginMs,
    links: environment.links,
  });
  return [...untold, ...doubts];
}

/** Zero loss can be claimed only after a complete read-back, but known losses count even after a partial one. */
function lossOf(
  { journal, lostUpdatesAt, hasUnreadUpdates }: DrillFindings,
  { unheard }: DrillCriteria,
  disruptions: readonly Disruption[],
): MeasuredLoss & { readonly lostAppends: number | null } {
  const known = journal.missing.length === 0 && unheard.length === 0 && !hasUnreadUpdates;
  const lostAppendsAt = Array.from(
    journal.writes("lost"),
    ({ acknowledgedAt }) => acknowledgedAt ?? Number.NaN,
  );
  const lostAtMs = Float64Array.from([...lostAppendsAt, ...lostUpdatesAt], (at) => at / 1e6);
  const lost = journal.gone + lostUpdatesAt.length;
  const rpoMs = longestLossMs(lostAtMs.filter(Number.isFinite), disruptions);
  return {
    lost: lost > 0 || known ? lost : null,
    lostAppends: journal.gone > 0 || known ? journal.gone : null,
    recoveryPointMs: known && journal.recoveryPointMs !== null ? roundedMs(rpoMs * 1e6) : null,
  };
}

const undecided = (verdicts: readonly Verdict[]): string[] =>
  verdicts
    .filter(({ verdict }) => verdict === "unknown")
    .map(({ model, reason }) => `${model}: ${roundTimesInText(reason)}`);

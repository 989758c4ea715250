// Compares a drill's measurements with the plan's objectives, giving a result for each and an overall verdict. Pure.
import {
  type ClientImpact,
  longestOutage,
  rtoOf,
  worstCaseOutageOf,
} from "../../core/results/client-impact.ts";
import type { ObjectiveResult } from "../../core/results/drill-result.ts";
import type { Verdict } from "../../core/results/verdict.ts";
import type { DrillObjectives } from "../sites/contract.ts";

export interface MeasuredLoss {
  /** null if a read-back is missing or incomplete. */
  readonly lostWrites: number | null;
  readonly recoveryPointMs: number | null;
  /** The upper bound on data loss computed before the failover; null if none was computed or it was unknown. */
  readonly failoverEstimateMs?: number | null;
  /** The upper bound predicted before the fault; null if there was no prediction. */
  readonly predictedMs?: number | null;
  /** Why the RPO may be beyond its objective although the measured one is not. */
  readonly doubt?: string | null;
}

export interface MeasuredRecovery {
  /** The longest outage; null if a client did not recover or its recovery is unknown. */
  readonly longestOutageMs: number | null;
  /** An outage lasted until the heal, so a time within the objective proves nothing. */
  readonly onlyOnceHealed: boolean;
  /** Set if there was no fault, or the run ended too soon after one. Holds the longest outage observed. */
  readonly undecided?: { readonly atLeastMs: number };
  /** How much longer the longest outage may have been. */
  readonly marginOfErrorMs?: number;
  readonly worstCaseOutageMs?: number;
  /** Why some location may have had an outage beyond the objective that no history shows. */
  readonly locationDoubts?: readonly string[];
}

/** `hadFault`: a fault was marked, or counted clients failed. */
export function measuredRecovery(clients: readonly ClientImpact[], hadFault: boolean): MeasuredRecovery {
  const isAnyFailing = clients.some(({ state }) => state === "failing");
  const longestOutageMs = rtoOf(clients);
  return {
    longestOutageMs,
    worstCaseOutageMs: worstCaseOutageOf(clients),
    onlyOnceHealed: clients.some(
      ({ outages, waitedForHeal }) =>
        waitedForHeal === true || outages.some(({ untilHealed }) => untilHealed),
    ),
    ...(isAnyFailing || (hadFault && longestOutageMs !== null)
      ? {}
      : { undecided: { atLeastMs: longestOutage(clients)?.lengthMs ?? 0 } }),
  };
}

function recoveredInTime(
  {
    longestOutageMs,
    onlyOnceHealed,
    undecided,
    marginOfErrorMs = 0,
    worstCaseOutageMs = 0,
    locationDoubts = [],
  }: MeasuredRecovery,
  limitMs: number,
): boolean | null {
  if (undecided !== undefined) return undecided.atLeastMs > limitMs ? false : null;
  if (longestOutageMs === null || longestOutageMs > limitMs) return false;
  if (onlyOnceHealed || locationDoubts.length > 0) return null;
  return Math.max(longestOutageMs + marginOfErrorMs, worstCaseOutageMs) > limitMs ? null : true;
}

export function objectiveResults(
  objectives: DrillObjectives,
  recovery: MeasuredRecovery,
  loss: MeasuredLoss,
  verdicts: readonly Verdict[],
): ObjectiveResult[] {
  return [
    ...timeObjectiveResult("recovery time", objectives.recoveryTimeMs, recovery),
    ...lossResults(objectives, loss),
    ...consistencyResult(objectives, verdicts),
  ];
}

export const timeObjectiveResult = (
  name: string,
  limitMs: number | null,
  recovery: MeasuredRecovery,
): ObjectiveResult[] =>
  limitMs === null
    ? []
    : [
        {
          name,
          unit: "ms",
          asked: limitMs,
          measured: recovery.longestOutageMs,
          met: recoveredInTime(recovery, limitMs),
        },
      ];

function lossResults({ loss: lossLimit }: DrillObjectives, loss: MeasuredLoss): ObjectiveResult[] {
  if (lossLimit === null) return [];
  const measured = lossLimit.unit === "writes" ? loss.lostWrites : loss.recoveryPointMs;
  const atMost = (name: string, limitMs: number | null = null): ObjectiveResult[] =>
    limitMs === null
      ? []
      : [
          {
            name,
            unit: "ms",
            asked: limitMs,
            measured: loss.recoveryPointMs,
            met: loss.recoveryPointMs === null ? null : loss.recoveryPointMs <= limitMs,
          },
        ];
  return [
    ...atMost("loss as predicted before the fault", loss.predictedMs),
    ...atMost("loss as judged before the failover", loss.failoverEstimateMs),
    {
      name: "recovery point",
      unit: lossLimit.unit,
      asked: lossLimit.most,
      measured,
      // One lost write spans no time, but it is more than an RPO of zero allows.
      met:
        lossLimit.most === 0 && (loss.lostWrites ?? 0) > 0
          ? false
          : measured === null || loss.doubt != null
            ? null
            : measured <= lossLimit.most,
    },
  ];
}

function consistencyResult(
  { consistency }: DrillObjectives,
  verdicts: readonly Verdict[],
): ObjectiveResult[] {
  if (consistency === null) return [];
  const { name, models } = consistency;
  const requiredVerdicts = verdicts.filter(({ model }) => models === "all" || models.includes(model));
  const worst = (["invalid", "unknown", "valid"] as const).find((one) =>
    requiredVerdicts.some(({ verdict }) => verdict === one),
  );
  return [
    {
      name,
      unit: "verdict",
      asked: "valid",
      measured: worst ?? null,
      met: worst === "valid" ? true : worst === "invalid" ? false : null,
    },
  ];
}

export const OTHER_WRITES_OBJECTIVE = "loss before the backup or after the restore";
/** The objectives that limit the data loss, as opposed to those that check an estimate of it. */
const LOSS_OBJECTIVES = [OTHER_WRITES_OBJECTIVE, "recovery point", "age of what was restored"];

/** Whether the objective was missed by a time that late instruments can lengthen. */
export const isMissedTime = ({ name, met, unit, asked: limit }: ObjectiveResult): boolean =>
  met === false && unit === "ms" && limit !== 0 && !LOSS_OBJECTIVES.includes(name);

/** Data loss and inconsistency fail the drill even if its timing is in doubt. A missed time is then inconclusive. */
export function objectiveMet(
  results: readonly ObjectiveResult[],
  inconclusiveReasons: readonly string[],
): boolean | null {
  if (results.some((result) => result.met === false && !isMissedTime(result))) return false;
  if (inconclusiveReasons.length > 0) return null;
  if (results.some(({ met }) => met === false)) return false;
  return results.some(({ met }) => met === null) ? null : true;
}

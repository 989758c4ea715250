// Estimates the data loss of a promotion before it is decided, and compares it with the RPO objective. Unknown is never
// treated as zero.
import type { Objective } from "../../../core/plan/plan.ts";

export interface LossEstimate {
  /**
   * The distance from the chosen log to the old primary's last known position, in the log's units (transactions for
   * MariaDB). Null if unknown.
   */
  readonly bytes: number | null;
  /** The time span of acknowledged writes that may be lost, or null if unknown. */
  readonly ms: number | null;
  /** The old primary's last known position and its age, or null if there is none. */
  readonly lastKnown: { readonly position: number; readonly ageMs: number } | null;
}

export interface LossInputs {
  /** The seals hold every acknowledged write (src/failover/state-machine/choose-primary.ts). */
  readonly hasAllWrites: boolean;
  /** Null if there is no log to choose. */
  readonly chosenPosition: number | null;
  /** The chosen log contains everything acknowledged before this time, on the same clock as `leaseEndMs`. */
  readonly replicatedUntilMs: number | null;
  /** On this agent's clock. */
  readonly lastKnown: { readonly position: number; readonly atMs: number } | null;
  /** The end of the old primary's lease, on its own clock. It cannot have acknowledged a write after this time. */
  readonly leaseEndMs: number | null;
  /** The most that the chosen log can lack of what was acknowledged on grants after that, or null if unknown. The default is 0. */
  readonly grantedLossMs?: number | null;
}

export type LossDecision =
  | { readonly kind: "within"; readonly estimate: LossEstimate }
  | { readonly kind: "refused"; readonly estimate: LossEstimate; readonly refusal: string }
  /** The loss exceeds the objective, but a named operator has accepted it. */
  | {
      readonly kind: "accepted";
      readonly estimate: LossEstimate;
      readonly by: string;
      readonly reason: string;
    };

export interface LossAssessment {
  readonly estimate: LossEstimate;
  readonly allowedMs: number;
  /** Whether the plan allows the loss without an operator's approval. */
  readonly within: boolean;
  /** Whether the responding sites hold every acknowledged write. */
  readonly complete: boolean;
  /** Whether the primary's agent responds. If so, its log may be complete once its engine restarts. */
  readonly primaryAnswers: boolean;
  /** The log that the estimate assumes, or null if there is none. The failover waits for a log that reaches as far. */
  readonly highest: {
    readonly site: string;
    readonly position: number;
    readonly reverted?: true | undefined;
  } | null;
  /** Present if no running database has any log of the last opened epoch. No seal could then be chosen. */
  readonly lacksEpoch?: true | undefined;
  /** The responding sites that have lost flushed writes. Absent if there are none. */
  readonly rolledBack?: readonly string[] | undefined;
  /** The promotable standbys that have not reported a log, and may have more than `highest`. Absent if there are none. */
  readonly unreported?: readonly string[] | undefined;
  /**
   * Present if `complete` relies on a primary that has restarted. The failover proceeds, but the estimate is unknown
   * (restarted-primary.ts). The list is empty if no voter could show a rollback.
   */
  readonly restartedPrimary?: { readonly uncheckedVoters: readonly string[] } | undefined;
  /** Like `restartedPrimary`, if `complete` relies on voters that have restarted. Absent if there are none. */
  readonly restartedVoters?: readonly string[] | undefined;
  /** From the synchronous set. As with `restartedPrimary`, the failover proceeds, but the estimate is unknown. */
  readonly unprotected?: readonly string[] | undefined;
  /** From the primary's published positions. */
  readonly hasUnflushedCommits?: true | undefined;
  readonly leaseRevision: number | null;
}

export function estimateLoss(inputs: LossInputs, nowMs: number): LossEstimate {
  const {
    hasAllWrites,
    chosenPosition,
    replicatedUntilMs,
    lastKnown,
    leaseEndMs,
    grantedLossMs = 0,
  } = inputs;
  const lastKnownAged =
    lastKnown === null ? null : { position: lastKnown.position, ageMs: nowMs - lastKnown.atMs };
  if (hasAllWrites) return { bytes: 0, ms: 0, lastKnown: lastKnownAged };
  return {
    // A lower bound, which omits writes acknowledged after the last sample.
    bytes:
      lastKnown === null || chosenPosition === null ? null : Math.max(0, lastKnown.position - chosenPosition),
    // An upper bound: from the last surviving write to the last instant at which the old primary could acknowledge one.
    ms:
      replicatedUntilMs === null || leaseEndMs === null || grantedLossMs === null
        ? null
        : Math.max(grantedLossMs, leaseEndMs - replicatedUntilMs),
    lastKnown: lastKnownAged,
  };
}

/** Returns the strictest RPO objective for a site failure, or 0 if there is none. */
export function allowedLossMs(objectives: readonly Objective[]): number {
  const recoveryPointsMs = objectives
    .filter(({ survive }) => survive === "site")
    .map(({ recoveryPointMs }) => recoveryPointMs);
  return recoveryPointsMs.length === 0 ? 0 : Math.min(...recoveryPointsMs);
}

/** Compares the time, which is an upper bound, with the objective. The byte count is only a lower bound. */
export function checkLossBudget(
  estimate: LossEstimate,
  recoveryPointMs: number,
  acceptedLoss: { readonly by: string; readonly reason: string } | null,
): LossDecision {
  if (estimate.ms !== null && estimate.ms <= recoveryPointMs) return { kind: "within", estimate };
  if (acceptedLoss !== null && acceptedLoss.by.trim() !== "" && acceptedLoss.reason.trim() !== "")
    return { kind: "accepted", estimate, ...acceptedLoss };
  const refusal =
    estimate.ms === null
      ? `the data loss (RPO) is unknown; the RPO objective is ${recoveryPointMs} ms`
      : `up to ${Math.round(estimate.ms)} ms of acknowledged writes would be lost; the RPO objective is ${recoveryPointMs} ms`;
  return { kind: "refused", estimate, refusal };
}

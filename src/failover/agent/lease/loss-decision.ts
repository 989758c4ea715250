// Decides when the loss monitor considers the primary missing, and whether it starts a failover. Pure.
import { silenceTimeoutMs } from "../../../core/failover/lease-timings.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { choosePrimary } from "../../state-machine/choose-primary.ts";
import { currentSeals } from "../../state-machine/cluster-view.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { silenceStartMs } from "../../state-machine/grants.ts";
import { SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { FailoverPlan } from "../loop/options.ts";

/** An older view of the store is no evidence of a silence. */
const FRESH_MS = 300;
/** From the end of a tolerated silence until every site has seen the next epoch. */
const FAILOVER_STARTS_MS = 1_300;
/** A killed engine normally finishes crash recovery within this time. */
const ENGINE_STARTS_MS = 5_000;
/** Sealing takes a fraction of this time, so a site that has not sealed by then is considered missing. */
const SEALS_MISSING_MS = 5_000;

/**
 * Whether there is no primary and no failover is making progress. `sealingForMs` is the time since the epoch record
 * changed.
 */
export function isWithoutPrimary(state: FailoverState, sealingForMs: number, nowMs: number): boolean {
  const { view, leaseSighting, holder, settings, distrustReason, storeReadAtMs } = state;
  if (view?.epoch == null || view.opened === null || distrustReason !== null) return false;
  if (
    storeReadAtMs === null ||
    nowMs - storeReadAtMs > linkTimeoutMs(FRESH_MS, "storeRead", settings.timings)
  )
    return false;
  const epochRecord = view.epoch.value;
  const synchronousSet = view.opened.value;
  if (epochRecord.phase === "named") return false;
  if (epochRecord.phase === "sealing") {
    const choice = choosePrimary(
      SAFETY_RULES,
      epochRecord,
      synchronousSet,
      currentSeals(view),
      settings.candidateSites,
    );
    return (
      choice.kind === "wait" &&
      sealingForMs >= linkTimeoutMs(SEALS_MISSING_MS, "storeRequest", settings.timings)
    );
  }
  if (holder.kind !== "none" || leaseSighting === null || view.lease?.value.releasedTo !== null) return false;
  // The state machine handles a synchronous primary's silence at once. Operators are alerted only if that fails.
  const { timings } = settings;
  const silenceLimitMs = silenceTimeoutMs(timings, epochRecord.falseAlarms);
  const timeoutMs =
    synchronousSet.acknowledgements === 0
      ? silenceLimitMs
      : Math.max(
          silenceLimitMs + linkTimeoutMs(FAILOVER_STARTS_MS, "storeRequest", timings),
          timings.stuckMs,
        );
  return nowMs - silenceStartMs(leaseSighting) >= timeoutMs;
}

export interface PrimaryWatch {
  readonly epochRevision: number;
  /** When that revision of the epoch record was first seen. */
  readonly epochChangedAtMs: number;
  /** Null while there is a primary, or a failover is making progress. */
  readonly withoutPrimarySinceMs: number | null;
}

/** `previous` is null at the first poll. */
export function watchPrimary(
  previous: PrimaryWatch | null,
  state: FailoverState,
  nowMs: number,
): PrimaryWatch {
  const epochRevision = state.view?.epoch?.revision ?? 0;
  const epochChangedAtMs = previous?.epochRevision === epochRevision ? previous.epochChangedAtMs : nowMs;
  const withoutPrimarySinceMs = isWithoutPrimary(state, nowMs - epochChangedAtMs, nowMs)
    ? (previous?.withoutPrimarySinceMs ?? nowMs)
    : null;
  return { epochRevision, epochChangedAtMs, withoutPrimarySinceMs };
}

/** Whether to start an automatic failover now. `withoutPrimaryMs` is how long there has been no primary. */
export function shouldFailOverAutomatically(
  plan: Pick<FailoverPlan, "trigger">,
  { view }: Pick<FailoverState, "view">,
  assessment: LossAssessment,
  withoutPrimaryMs: number,
): boolean {
  const control = view?.control?.value ?? { paused: false, workflow: null };
  if (plan.trigger !== "automatic" || control.paused || control.workflow !== null) return false;
  // If the primary's engine restarts as a standby, nothing is lost.
  const awaitsEngineRestart =
    assessment.primaryAnswers && !assessment.complete && withoutPrimaryMs < ENGINE_STARTS_MS;
  return assessment.within && !awaitsEngineRestart;
}

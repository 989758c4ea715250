// Predicts the outcome of a restore before the fault: it takes as long as the restore test of the same backup, and
// loses at most the backups' RPO. Pure.
import type { DrillPrediction } from "../../core/results/drill-result.ts";
import { leaseDurationMs } from "../../core/failover/lease-timings.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { PredictedClients, PredictedTerm, PredictionCase } from "../estimate.ts";
import { predictForClients } from "../shared/client-prediction.ts";
import { farthestClientMs, type Outage, routeTerm, term, withRerouting } from "../shared/prediction.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";

/** The time until the operator requests the failover. The simulated operator is fast; a real one adds more. */
export const OPERATOR_DECISION_MS = 2_000;

/**
 * The time from restored data to the first commit, including crash recovery and the new epoch. It is 1.3 s to 2.8 s,
 * depending on the engine (bench/results/predictions.json).
 */
const STARTUP_MS = 2_000;

export type RestorePrediction = Omit<DrillPrediction, "digest" | "writtenAt">;

/** The measured time to bootstrap the agents and their store on new machines. */
const BOOTSTRAP_MS = 12_000;

interface TestedBackup {
  readonly id: string;
  /** The duration of its restore test, or null if it has had none. */
  readonly provenMs: number | null;
}

type Term = RestorePrediction["terms"][number];

const DECISION_TERM: Term = {
  name: "decide",
  ms: OPERATOR_DECISION_MS,
  because: "response time of the drill's simulated operator",
};

const restoreTerm = ({ id, provenMs: restoreTestMs }: TestedBackup): Term => ({
  name: "restore",
  ms: restoreTestMs,
  because:
    restoreTestMs === null
      ? `unknown: backup ${id} has had no restore test`
      : `duration of the restore test of backup ${id}`,
});

function reconnectTerm(plan: Plan): Term {
  const farthestMs = farthestClientMs(plan);
  const { intervalMs } = plan.balancer.timing;
  return {
    name: "route",
    ms: intervalMs + 4 * farthestMs,
    because: `the next health check (every ${intervalMs} ms), then reconnecting at up to ${farthestMs} ms round trip`,
  };
}

const sumOf = ({ backup }: Plan, terms: readonly Term[]): RestorePrediction => ({
  recoveryTimeMs: terms.some(({ ms }) => ms === null)
    ? null
    : terms.reduce((sum, { ms }) => sum + (ms ?? 0), 0),
  terms,
  ...(backup === undefined ? {} : { recoveryPointMs: backup.recoveryPointMs }),
});

/** The time from the operator's request until a cold site serves. `restoreTerms` is measured or estimated. */
export function coldSiteOutage(
  plan: Plan,
  restoreTerms: readonly PredictedTerm[],
  predictionCase: PredictionCase,
): Outage {
  const leaseMs = leaseDurationMs(planLeaseTimings(plan));
  const startup = term(
    "startup",
    Math.max(STARTUP_MS, leaseMs - OPERATOR_DECISION_MS),
    `startup, log replay and the first commit; meanwhile the failed primary's ${leaseMs} ms lease expires`,
  );
  return withRerouting(...restoreTerms, startup, routeTerm(plan, predictionCase));
}

/** Predicts a restore at another site of the plan, whose agent is running. */
export function predictColdSiteRestore(
  plan: Plan,
  backup: TestedBackup,
  clients: PredictedClients,
): RestorePrediction {
  const testedRestore = restoreTerm(backup);
  const outage = coldSiteOutage(plan, [{ ...testedRestore, ms: testedRestore.ms ?? 0 }], "expected");
  const [, ...rest] = predictForClients(plan, outage, "site-unreachable", clients, "expected").terms;
  return sumOf(plan, [DECISION_TERM, testedRestore, ...rest]);
}

/** Predicts a restore after all sites are lost. */
export const predictTotalLossRestore = (plan: Plan, backup: TestedBackup): RestorePrediction =>
  sumOf(plan, [
    DECISION_TERM,
    restoreTerm(backup),
    {
      name: "begin",
      ms: BOOTSTRAP_MS,
      because:
        "adopting the restored database and bootstrapping the agents and their store, once replacement hosts exist",
    },
    reconnectTerm(plan),
  ]);

/**
 * Clients are served throughout, so there is no RTO, only the steps until the data is back. Finding the recovery target
 * takes up to three replays (docs/how-to/backup.md).
 */
export const predictRowRestore = (plan: Plan, backup: TestedBackup): RestorePrediction => {
  const archiveDelayMs = plan.backup?.recoveryPointMs ?? 0;
  const replays = 3;
  const expected = sumOf(plan, [
    {
      name: "keep",
      ms: archiveDelayMs,
      because: "maximum time until the accidental change is archived",
    },
    {
      name: "find",
      ms: backup.provenMs === null ? null : replays * backup.provenMs,
      because: `up to ${replays} replays, each as long as a restore test`,
    },
    restoreTerm(backup),
  ]);
  return { ...expected, recoveryTimeMs: null };
};

/** A switchover pauses writes for less than this (docs/how-to/failover.md). */
const SWITCHOVER_MS = 1_000;

/** Predicts a switchover to a site that has all of the damaged site's data. */
export function predictSwitchover(plan: Plan): RestorePrediction {
  const switchover: Term = { name: "move", ms: SWITCHOVER_MS, because: "a switchover and the first commit" };
  const terms = [DECISION_TERM, switchover, reconnectTerm(plan)];
  return { recoveryTimeMs: terms.reduce((sum, { ms }) => sum + (ms ?? 0), 0), terms };
}

/** Predicts that nothing can be restored, because anyone with the repository's credentials can delete its backups. */
export const predictDeletedBackups = (): RestorePrediction => ({
  recoveryTimeMs: null,
  terms: [
    {
      name: "restore",
      ms: null,
      because:
        "the repository is not an S3 bucket with Object Lock, so anyone with its credentials can delete every backup",
    },
  ],
});

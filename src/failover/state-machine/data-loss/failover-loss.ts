// Estimates the data loss of a failover from the responding sites' log positions and the positions that the primary
// last published (primary-log.ts). The estimate precedes the epoch swap, which makes the loss irreversible.
import type { RestartedPrimaryCheck, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import {
  hasDoubt,
  hasRestarted,
  isRolledBack,
  type LogTrust,
  revertedLast,
  withDoubt,
} from "../../../core/failover/log-doubts.ts";
import { estimateLoss, checkLossBudget, type LossAssessment } from "./loss-budget.ts";
import { coveredUntilMs, type PublishedLogPositions } from "./primary-log.ts";
import { usableLogs } from "../promotable.ts";
import { canVotersShowRollback } from "../restarted-primary.ts";
import { SAFETY_RULES } from "../safety-rules.ts";

/** A member's state, as its agent reports it. */
export interface ReportedLog extends LogTrust {
  readonly site: string;
  readonly role: "primary" | "standby" | "down";
  /** The last epoch that its log contains. */
  readonly lastEpoch: number | null;
  readonly position: number | null;
  readonly unpromotable?: boolean;
}

export interface FailoverLossInputs {
  readonly synchronousSet: SynchronousSet;
  /**
   * The lease revision that the swap must find unchanged. Null if another failover has already ended the primary's
   * lease.
   */
  readonly leaseRevision: number | null;
  readonly publishedPositions: PublishedLogPositions | null;
  /** Whether this site gave the primary a grant after it had published them. The default is "no". */
  readonly hasGranted?: "yes" | "no" | "unknown";
  /** When this agent first saw that lease, on its own clock. */
  readonly leaseSeenAtMs: number;
  /** The sites that respond, in order of preference. */
  readonly logs: readonly ReportedLog[];
  /** The promotable sites that normally have a log. */
  readonly expectedSites?: readonly string[];
  readonly restartedPrimaryCheck?: RestartedPrimaryCheck | undefined;
}

/** Whether the logs of the responding sites hold every acknowledged write. */
export function holdsAllAcknowledgedWrites(
  synchronousSet: SynchronousSet,
  respondingSites: readonly string[],
): boolean {
  if (respondingSites.includes(synchronousSet.primary)) return true;
  if (synchronousSet.bypassed === true) return false;
  const voterCount = synchronousSet.standbys.filter((site) => respondingSites.includes(site)).length;
  return (
    synchronousSet.acknowledgements > 0 &&
    voterCount + synchronousSet.acknowledgements > synchronousSet.standbys.length
  );
}

/** Applies the rule of choose-primary.ts: an unpromotable voter's longer log shows that a restarted primary has lost writes. */
function withShortenedPrimary(
  { epoch, primary, standbys: voters }: SynchronousSet,
  logs: readonly ReportedLog[],
): ReportedLog[] {
  const barredVoters = logs.filter(
    ({ site, role, lastEpoch, unpromotable }) =>
      unpromotable === true && voters.includes(site) && role !== "down" && lastEpoch === epoch,
  );
  const isBehind = ({ lastEpoch, position }: ReportedLog): boolean =>
    lastEpoch === epoch &&
    position !== null &&
    barredVoters.some((voter) => SAFETY_RULES.isAhead(voter.position ?? 0, position));
  return logs.map((log) =>
    log.site === primary && hasRestarted(log) && isBehind(log) ? withDoubt(log, "shortened") : log,
  );
}

/** Returns undefined unless the failover may rely on a restarted primary's log without a check against enough voters. */
function relianceOnRestartedPrimary(
  { synchronousSet, restartedPrimaryCheck }: FailoverLossInputs,
  completeLogs: readonly ReportedLog[],
): LossAssessment["restartedPrimary"] {
  const { primary, standbys: voters } = synchronousSet;
  if (!completeLogs.some((log) => log.site === primary && hasRestarted(log))) return undefined;
  if (!canVotersShowRollback(restartedPrimaryCheck, synchronousSet)) return { uncheckedVoters: [] };
  const otherSites = completeLogs.map(({ site }) => site).filter((site) => site !== primary);
  if (holdsAllAcknowledgedWrites(synchronousSet, otherSites)) return undefined;
  return { uncheckedVoters: voters.filter((voter) => !otherSites.includes(voter)) };
}

/** Returns the restarted voters, unless the sites that kept running have every acknowledged write. */
function relianceOnRestartedVoters(
  synchronousSet: SynchronousSet,
  completeLogs: readonly ReportedLog[],
): string[] {
  const runningSites = completeLogs.filter((log) => !hasRestarted(log)).map(({ site }) => site);
  return holdsAllAcknowledgedWrites(synchronousSet, runningSites)
    ? []
    : synchronousSet.standbys.filter((voter) =>
        completeLogs.some((log) => log.site === voter && hasRestarted(log)),
      );
}

/** The most that the chosen site can lack of what the primary acknowledged on grants, or null if that is unknown. */
function lossOnGrantsMs(
  { hasGranted = "no", synchronousSet, publishedPositions, logs }: FailoverLossInputs,
  chosenSite: string | undefined,
): number | null {
  if (hasGranted === "no") return 0;
  // Nothing was published meanwhile, so no record shows what a restart has cost that site.
  const mayHaveLostLog =
    hasGranted === "yes" &&
    logs.some((log) => log.site === chosenSite && (hasRestarted(log) || hasDoubt(log, "incomplete")));
  return mayHaveLostLog || synchronousSet.acknowledgements > 0
    ? null
    : (publishedPositions?.grants?.lossMs ?? null);
}

export function assessFailoverLoss(
  inputs: FailoverLossInputs,
  rpoObjectiveMs: number,
  nowMs: number,
): LossAssessment {
  const { synchronousSet, leaseRevision, leaseSeenAtMs, expectedSites = [] } = inputs;
  const logs =
    inputs.restartedPrimaryCheck === "before"
      ? withShortenedPrimary(synchronousSet, inputs.logs)
      : inputs.logs;
  const primaryPositions =
    inputs.publishedPositions?.epoch === synchronousSet.epoch &&
    inputs.publishedPositions.site === synchronousSet.primary
      ? inputs.publishedPositions
      : null;
  const logsWithEpoch = logs.filter(
    ({ role, lastEpoch }) => role !== "down" && lastEpoch !== null && lastEpoch >= synchronousSet.epoch,
  );
  // The failover does not wait for a running asynchronous primary, so writes that only it has are still lost.
  const logsOnBranch = logsWithEpoch.filter(
    ({ site, role }) =>
      !(synchronousSet.acknowledgements === 0 && role === "primary" && site === synchronousSet.primary),
  );
  const logEnds = logsOnBranch.map((log) => ({ ...log, endPosition: log.position ?? 0 }));
  const intactLogs = usableLogs(
    SAFETY_RULES,
    logEnds.filter((log) => !hasDoubt(log, "reverted")),
  );
  const completeLogs = intactLogs
    .filter((log) => !hasDoubt(log, "shortened"))
    .filter((log) => !hasDoubt(log, "incomplete") || log.site === synchronousSet.primary);
  const hasAllWrites = holdsAllAcknowledgedWrites(
    synchronousSet,
    completeLogs.map(({ site }) => site),
  );
  const restartedPrimary = relianceOnRestartedPrimary(inputs, completeLogs);
  const restartedVoters = hasAllWrites ? relianceOnRestartedVoters(synchronousSet, completeLogs) : [];
  const { unprotected } = synchronousSet;
  const isUnverified = restartedPrimary !== undefined || restartedVoters.length > 0;
  const countedLogs = hasAllWrites ? intactLogs : usableLogs(SAFETY_RULES, logEnds);
  let mostAdvanced: LossAssessment["highest"] = null;
  for (const log of countedLogs.toSorted(revertedLast)) {
    const { site, lastEpoch, position, unpromotable } = log;
    if (
      unpromotable !== true &&
      lastEpoch === synchronousSet.epoch &&
      position !== null &&
      (mostAdvanced === null || position > mostAdvanced.position)
    )
      mostAdvanced = { site, position, ...(hasDoubt(log, "reverted") ? { reverted: true } : {}) };
  }
  const lastSample = primaryPositions?.samples.at(-1);
  // The position of a reverted site says nothing about how much it has lost.
  const isReverted = mostAdvanced?.reverted === true;
  const estimate = estimateLoss(
    {
      hasAllWrites,
      chosenPosition: mostAdvanced?.position ?? null,
      replicatedUntilMs:
        primaryPositions === null || mostAdvanced === null || isReverted
          ? null
          : coveredUntilMs(primaryPositions, mostAdvanced.position),
      lastKnown:
        primaryPositions === null || lastSample === undefined
          ? null
          : {
              position: lastSample.position,
              atMs: leaseSeenAtMs - (primaryPositions.sentAtMs - lastSample.atMs),
            },
      leaseEndMs: primaryPositions?.closesAtMs ?? null,
      grantedLossMs: lossOnGrantsMs(inputs, mostAdvanced?.site),
    },
    nowMs,
  );
  const isWithinRpo = checkLossBudget(estimate, rpoObjectiveMs, null).kind === "within";
  const rolledBack = logs.filter(isRolledBack).map(({ site }) => site);
  const primaryAnswers = logs.some(({ site }) => site === synchronousSet.primary);
  const unreported = expectedSites.filter(
    (name) =>
      name !== synchronousSet.primary && !logs.some(({ site, role }) => site === name && role !== "down"),
  );
  return {
    estimate:
      isUnverified || (hasAllWrites && unprotected !== undefined)
        ? { ...estimate, ms: null, bytes: null }
        : estimate,
    allowedMs: rpoObjectiveMs,
    within: isWithinRpo,
    complete: hasAllWrites,
    primaryAnswers,
    highest: mostAdvanced,
    ...(logsWithEpoch.length === 0 ? { lacksEpoch: true } : {}),
    ...(rolledBack.length === 0 ? {} : { rolledBack }),
    ...(unreported.length === 0 ? {} : { unreported }),
    ...(restartedPrimary === undefined ? {} : { restartedPrimary }),
    ...(restartedVoters.length === 0 ? {} : { restartedVoters }),
    ...(unprotected === undefined ? {} : { unprotected }),
    ...(primaryPositions?.hasUnflushedCommits === true && { hasUnflushedCommits: true }),
    leaseRevision,
  };
}

/** `uncheckedVoters` is empty if no site could show a rollback. */
export function describeUncheckedRestart(uncheckedVoters: readonly string[]): string {
  const doubt =
    uncheckedVoters.length === 0
      ? "no other site can show whether the primary's disk was rolled back"
      : `a rollback of its disk cannot be ruled out without a complete log from ${uncheckedVoters.join(", ")}`;
  return `the primary has restarted, and ${doubt}; if it was not rolled back, every acknowledged write is kept`;
}

export const describeRestartedVoters = (voters: readonly string[]): string =>
  `${voters.join(", ")} restarted and had not caught up with the primary before it failed, so a rollback to a snapshot cannot be ruled out; if no disk was rolled back, every acknowledged write is kept`;

/** Splits the names of `SynchronousSet.unprotected`. The committers are roles, databases and subscriptions. */
export function splitUnprotected(names: readonly string[] = []): { tables: string[]; committers: string[] } {
  const tables = names.filter((name) => name.startsWith("table "));
  return { tables, committers: names.filter((name) => !tables.includes(name)) };
}

/** Precedes the tables in the text of `describeUnprotected`. */
export const UNPROTECTED_ROWS = "replication does not protect the rows of";

/** Takes the names of `SynchronousSet.unprotected`. */
export function describeUnprotected(names: readonly string[]): string {
  const { tables, committers } = splitUnprotected(names);
  return [
    ...(committers.length === 0 ? [] : [`commits of ${committers.join(", ")} do not wait for a standby`]),
    ...(tables.length === 0 ? [] : [`${UNPROTECTED_ROWS} ${tables.join(", ")}`]),
  ].join(", and ");
}

/** A log of an earlier epoch is never promoted: the estimate cannot tell how much it lacks, or whether a silent site has more. */
export function missingEpochRefusal(unreported: readonly string[] = []): string {
  const silentSites = unreported.length === 0 ? "" : ` (no log was reported by ${unreported.join(", ")})`;
  return `no site that answers has replayed any log of the last primary's epoch${silentSites}, so none can be promoted, even with --allow-data-loss. Bring the old primary back with its data; or, if a standby has received that log, repair or unfence it, let it replay, and run the command again; or restore a backup (docs/how-to/restore.md#when-all-sites-are-lost)`;
}

/** Builds the log event for an estimate. */
export const lossEvent = (assessment: LossAssessment, oldPrimary: string) => {
  const { estimate, allowedMs: rpoObjectiveMs, within: isWithinRpo } = assessment;
  const { ms, bytes } = estimate;
  return {
    event: "loss-judged",
    from: oldPrimary,
    ms,
    bytes,
    allowedMs: rpoObjectiveMs,
    within: isWithinRpo,
    what: describeLoss(assessment),
  } as const;
};

/** Formats an estimate as one line: the loss, its basis, and the RPO objective. */
export function describeLoss({
  estimate,
  allowedMs: rpoObjectiveMs,
  within: isWithinRpo,
  complete: hasAllWrites,
  highest: mostAdvanced,
  rolledBack = [],
  unreported = [],
  restartedPrimary,
  restartedVoters,
  unprotected,
}: LossAssessment): string {
  if (hasAllWrites && unprotected !== undefined)
    return `the data loss (RPO) is unknown: ${describeUnprotected(unprotected)}`;
  if (restartedVoters !== undefined)
    return `the data loss (RPO) is unknown: ${describeRestartedVoters(restartedVoters)}`;
  if (restartedPrimary !== undefined)
    return `the data loss (RPO) is unknown: ${describeUncheckedRestart(restartedPrimary.uncheckedVoters)}`;
  if (hasAllWrites) return "no acknowledged writes would be lost (RPO 0)";
  const { ms, bytes, lastKnown } = estimate;
  const summary =
    ms === null
      ? "the data loss (RPO) is unknown"
      : `up to ${Math.ceil(ms)} ms of acknowledged writes would be lost`;
  const details = [
    ...(unprotected === undefined ? [] : [describeUnprotected(unprotected)]),
    ...rolledBack.map((site) => `${site} has lost flushed writes`),
    ...unreported.map((site) => `${site} has not reported its log`),
    ...(bytes === null || bytes === 0
      ? []
      : [`the primary was ahead by at least ${bytes} (bytes of WAL; transactions for MariaDB)`]),
    mostAdvanced === null
      ? "no site on the primary's timeline both answers and can be promoted, so first see whether one can be repaired"
      : `the most advanced site is ${mostAdvanced.site}, at log position ${mostAdvanced.position}`,
    lastKnown === null
      ? "the primary's last log position is unknown"
      : `the primary was at log position ${lastKnown.position} when last seen, at least ${Math.round(lastKnown.ageMs)} ms ago`,
    `the RPO objective is ${rpoObjectiveMs} ms${isWithinRpo ? "" : " and is not met"}`,
  ];
  return `${summary}; ${details.join("; ")}`;
}

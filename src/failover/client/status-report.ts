// Combines a workload's status with that of its backups, and decides whether it is healthy and whether it has changed.
import type { MetricSample } from "../../core/api/metrics-text.ts";
import type { ExitCode, Failure } from "../../core/outcome.ts";
import {
  type Problem,
  problemFromFailure,
  problemSamples,
  problemsExitCode,
  worstFirst,
} from "../../core/problem.ts";
import { pollUntil } from "../../platform/runtime/poll.ts";
import { backupProblems, type PlanBackupStatus } from "../../storage/backup/output/plan-backup-status.ts";
import { workloadProblems } from "../status/problems.ts";
import type { WorkloadStatus } from "../status/workload-status.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { isBeingVerified } from "../status/readiness.ts";
import type { LastFailover } from "./last-failover.ts";
import type { ProofStatus } from "../../storage/proof/assess.ts";
import { proofSamples } from "../../storage/proof/status.ts";

export interface StatusReport {
  readonly status: WorkloadStatus;
  /** Null if the plan has no backups. */
  readonly backups: PlanBackupStatus | null;
  /** Why the plan should have backups. Absent or null if it has them, or needs none. */
  readonly missingBackup?: Failure | null;
  /** Absent or null if the plan keeps no proof records. */
  readonly proof?: ProofStatus | null;
  /** Absent or null unless a failover began the current epoch. */
  readonly lastFailover?: LastFailover | null;
}

/** Stands for the backups in `--watch` and `--listen` until the repository's first response. */
export const BACKUPS_NOT_READ: PlanBackupStatus = {
  unknown: {
    code: "CHECK_FAILED",
    definite: false,
    what: "the first check of the backups has not finished yet",
    where: "spec.backup",
    next: "if this lasts, run 'outlast backup status'",
  },
};

const ofBackups = ({ backups, missingBackup }: StatusReport): readonly Problem[] => [
  ...(backups === null ? [] : backupProblems(backups)),
  ...(missingBackup == null ? [] : [problemFromFailure("warning", missingBackup)]),
];

export const reportProblems = (report: StatusReport): Problem[] =>
  worstFirst([...workloadProblems(report.status), ...ofBackups(report), ...(report.proof?.problems ?? [])]);

export const statusExitCode = (report: StatusReport): ExitCode => problemsExitCode(reportProblems(report));

export const reportProblemSamples = (report: StatusReport): MetricSample[] => [
  ...problemSamples("workload", workloadProblems(report.status)),
  ...problemSamples("backups", ofBackups(report)),
  ...(report.proof == null ? [] : proofSamples(report.proof)),
];

/** The fields that count as a change of status. Ages and lags are excluded, because they always change. */
export const statusChangeKey = ({
  status: { phase, epoch, primary, asPromised, ...status },
  backups,
  proof,
  lastFailover,
}: StatusReport): string =>
  JSON.stringify([
    lastFailover,
    [proof?.tests.map(({ id }) => id), proof?.problems],
    backups !== null && backupProblems(backups).map(({ code }) => code),
    [phase, epoch, primary, asPromised, status.survives, status.disagreements.length],
    [status.paused, status.running, status.failoverLoss !== null, status.lastProof, status.next],
    status.clientPath?.checked,
    status.conditions.map((each) => [each.status, each.reason, each.message]),
    status.sites.map((each) => [
      each.answers,
      each.role,
      each.ableToCommit,
      each.epoch,
      each.data,
      each.vote,
      each.canTakeOver,
      each.pendingRestart,
      each.problems.map(({ code }) => code),
    ]),
  ]);

const WAIT_MS = 4_000;
const POLL_MS = 200;

/** A single `outlast status` right after a site has started waits briefly for that site's first readiness check. */
export async function waitForVerifiedStatus(
  poll: () => Promise<WorkloadStatus>,
  clock: Clock,
  signal: AbortSignal,
): Promise<WorkloadStatus> {
  return await pollUntil(poll, (status) => !isBeingVerified(status), {
    clock,
    intervalMs: POLL_MS,
    timeoutMs: WAIT_MS,
    signal,
  });
}

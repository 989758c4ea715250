// Combines a workload's status with that of its backups, and decides whether it is healthy and whether it has changed.
import type { ExitCode } from "../../core/outcome.ts";
import {
  backupsMeetObjectives,
  type PlanBackupStatus,
} from "../../storage/backup/output/plan-backup-status.ts";
import type { WorkloadStatus } from "../status/workload-status.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { isBeingVerified } from "../status/readiness.ts";

export interface StatusReport {
  readonly status: WorkloadStatus;
  /** Null if the plan has no backups, or the repository has not responded yet. */
  readonly backups: PlanBackupStatus | null;
}

/** A known problem takes precedence over an unknown state. */
export function statusExitCode({ status, backups }: StatusReport): ExitCode {
  const all = [status.asPromised, ...(backups === null ? [] : [backupsMeetObjectives(backups)])];
  return all.includes(false) ? 1 : all.includes(null) ? 5 : 0;
}

/** The fields that count as a change of status. Ages and lags are excluded, because they always change. */
export const statusChangeKey = ({
  status: { phase, epoch, primary, asPromised, ...status },
  backups,
}: StatusReport): string =>
  JSON.stringify([
    backups !== null && ["unknown" in backups ? backups.unknown.code : backups.amiss.length],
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
  const untilMs = clock.nowMs() + WAIT_MS;
  for (;;) {
    const status = await poll();
    if (!isBeingVerified(status) || clock.nowMs() >= untilMs || signal.aborted) return status;
    await clock.sleep(POLL_MS, signal);
  }
}

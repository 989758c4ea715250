// Estimates a restore at a cold site from the plan's data size, and holds the paper's column for this strategy.
import { ARCHIVE_BATCHES_PER_RPO } from "../../core/backup.ts";
import type { BackupRestore, Plan } from "../../core/plan/plan.ts";
import { formatDuration } from "../../core/text/quantities.ts";
import { formatDataSize } from "../../core/text/units.ts";
import { longestCronIntervalMs } from "../../platform/runtime/cron.ts";
import { minimumRpoMs } from "../../storage/backup/drivers.ts";
import type {
  EstimateOptions,
  PredictedTerm,
  PredictionCase,
  RecoveryEstimate,
  RestoreEstimate,
  RpoEstimate,
  StrategySummary,
} from "../estimate.ts";
import { estimateRto, unboundedLagRpo, primaryOf, siteLossOf } from "../shared/estimate.ts";
import { term, timerWaitMs } from "../shared/prediction.ts";
import { coldSiteOutage } from "./prediction.ts";

export const BACKUP_RESTORE_SUMMARY: StrategySummary = {
  title: "Backup/Restore",
  style: "Active/Passive",
  trigger: "Human",
  rto: "hours",
  rpo: "frequency of backups",
  owner: "Infrastructure team, particularly storage team",
  capabilities: ["Storage: backup and restore", "Networking: global load balancer"],
  standby: "agent only; no data and no database process",
};

/** The median and the slowest of the large restores and replays in bench/results/backup-pgbackrest.json, without what precedes them. */
const RESTORE_PER_GIGABYTE_MS = { expected: 3_000, worst: 12_000 } as const;
const REPLAY_PER_GIGABYTE_MS = { expected: 4_000, worst: 13_000 } as const;
/**
 * Expected: the restore of a nearly empty database (bench/results/predictions.json). Worst: the longest downtime of a
 * small database (12.9 s; docs/explanation/benchmarks.md, "Backup and restore") minus the other terms.
 */
const RESTORE_FIXED_MS = { expected: 2_300, worst: 8_400 } as const;
const GIGABYTE = 1e9;

export function estimateRestore(plan: Plan<BackupRestore>, options?: EstimateOptions): RecoveryEstimate {
  const restoreEstimate = restoreCost(plan);
  const { perGigabyteMs, dataBytes } = restoreEstimate;
  const sizeText = dataBytes === null ? "an empty database" : formatDataSize(dataBytes);
  const replaysLog =
    plan.backup !== undefined && minimumRpoMs(plan.workload.engine, plan.backup.schedule) === 0;
  function terms(predictionCase: PredictionCase): PredictedTerm[] {
    const atLeast = (ratesMs: Readonly<Record<PredictionCase, number>>) =>
      Math.max(perGigabyteMs, ratesMs[predictionCase]);
    const restoreMs = atLeast(RESTORE_PER_GIGABYTE_MS);
    return [
      term(
        "prepare restore",
        RESTORE_FIXED_MS[predictionCase],
        "the fixed cost of a restore, whatever its size",
      ),
      term(
        "restore",
        (restoreMs * (dataBytes ?? 0)) / GIGABYTE,
        `${sizeText} at ${formatDuration(restoreMs)} per GB`,
      ),
      ...(replaysLog ? replayTerms(plan, atLeast(REPLAY_PER_GIGABYTE_MS), predictionCase) : []),
    ];
  }
  return {
    site: primaryOf(plan).site,
    rto: estimateRto(
      siteLossOf(plan, (predictionCase) => coldSiteOutage(plan, terms(predictionCase), predictionCase)),
      options,
    ),
    decision: "human",
    rpo: backupRpo(plan),
    commitLatency: { addedMs: 0, because: "commits do not wait for another site" },
    restore: restoreEstimate,
    assumptions: [
      ...(dataBytes === null
        ? ["the RTO omits the time to restore the data: set spec.workload.dataSize"]
        : []),
      ...(perGigabyteMs === RESTORE_PER_GIGABYTE_MS.expected
        ? ["the restore is as fast as PostgreSQL's on two cores, with typical data"]
        : ["the restore is limited by spec.backup.bandwidth, and the data does not compress"]),
      ...(!replaysLog
        ? []
        : plan.workload.changeBytesPerSecond === undefined
          ? ["the RTO omits the replay of the log since the last base backup: set spec.workload.changeRate"]
          : ["the log is replayed as fast as PostgreSQL's on two cores"]),
    ],
  };
}

/** The log that has been archived since the last base backup. */
function replayTerms(
  { workload, backup }: Plan,
  perGigabyteMs: number,
  predictionCase: PredictionCase,
): PredictedTerm[] {
  if (backup === undefined || workload.changeBytesPerSecond === undefined) return [];
  const ageMs = timerWaitMs(longestCronIntervalMs(backup.schedule), predictionCase);
  const bytes = Math.round((workload.changeBytesPerSecond * ageMs) / 1_000);
  const reason = `${formatDataSize(bytes)} of log since the last base backup, at ${formatDuration(perGigabyteMs)} per GB`;
  return [term("replay", (perGigabyteMs * bytes) / GIGABYTE, reason)];
}

function restoreCost({ workload, backup }: Plan): RestoreEstimate {
  const transferMs = (1_000 * 8 * GIGABYTE) / (backup?.bandwidthBitsPerSecond ?? Number.POSITIVE_INFINITY);
  return {
    fixedMs: RESTORE_FIXED_MS.expected,
    perGigabyteMs: Math.max(RESTORE_PER_GIGABYTE_MS.expected, Math.round(transferMs)),
    dataBytes: workload.dataBytes ?? null,
  };
}

function backupRpo(plan: Plan): RpoEstimate {
  const { backup, workload } = plan;
  if (backup === undefined) return { expectedMs: null, worstMs: null, because: "the plan has no backups" };
  const baseBackupsMs = minimumRpoMs(workload.engine, backup.schedule);
  const [intervalMs, backupUnit] =
    baseBackupsMs > 0
      ? [baseBackupsMs, "backup"]
      : [backup.recoveryPointMs / ARCHIVE_BATCHES_PER_RPO, "archive batch"];
  return (
    unboundedLagRpo(plan, [backup.bandwidthBitsPerSecond ?? null]) ?? {
      expectedMs: intervalMs / 2,
      worstMs: Math.max(intervalMs, backup.recoveryPointMs),
      because: `the writes since the last ${backupUnit} (every ${formatDuration(intervalMs)}) are lost`,
    }
  );
}

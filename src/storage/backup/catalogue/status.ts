// Checks whether a workload's backups currently meet their objectives. Pure.
import { CLOCK_SKEW_MS } from "../../../core/clock-skew.ts";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { BackupRecord, BackupSpec } from "../../../core/backup.ts";
import {
  failing,
  type Problem,
  problemFromFailure,
  problemLines,
  unverified,
  warning,
  worstFirst,
  withJsonProblems,
} from "../../../core/problem.ts";
import { nextCronRunMs } from "../../../platform/runtime/cron.ts";
import { backupCoverages, withoutSubstituted } from "../../../engines/backup/coverage.ts";
import { backupReaches, latestBackupReach } from "./catalogue.ts";
import { currentClusters } from "./clusters.ts";
import {
  failedRestoreTestProblems,
  generatedWriteProblems,
  lastPassedRestoreTest,
  missingRowsProblems,
  statementChangeProblems,
  unreachableLogProblems,
} from "./problems.ts";
import { VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import { hasNoLogArchive } from "../drivers.ts";

export interface BackupStatus {
  readonly copies: number;
  /** The latest restorable point in time; null if there is no backup. */
  readonly latest: string | null;
  readonly ageMs: number | null;
  /** The RPO objective. For an engine without a log, it includes the time that the next backup takes. */
  readonly recoveryPointMs: number;
  /** The time of the last successful restore or restore test; null if there has been none. */
  readonly provenAt: string | null;
  readonly provenAgeMs: number | null;
  /** Null if no restore tests are scheduled. */
  readonly proofEveryMs: number | null;
  /** The worst first. Empty if all objectives are met. */
  readonly problems: readonly Problem[];
}

export const withProblems = <T extends Pick<BackupStatus, "problems">>(
  status: T,
  more: readonly Problem[],
): T => ({
  ...status,
  problems: worstFirst([...status.problems, ...more]),
});

/** The status as JSON and YAML output spell it. `amiss` lists the problems other than warnings, as messages. */
export const backupStatusJson = <T extends BackupStatus>(status: T) => ({
  ...withJsonProblems(status),
  amiss: status.problems
    .filter(({ severity }) => severity !== "warning")
    .map(({ where, what }) => (where === undefined ? what : `${where}: ${what}`)),
});

/** A restore test takes long, and other work may be running when it is due. */
const RESTORE_TEST_LATE_FACTOR = 1.5;

export const formatTimeSpan = (ms: number): string =>
  ms < 120_000
    ? `${Math.round(ms / 1_000)} s`
    : ms < 7_200_000
      ? `${Math.round(ms / 60_000)} min`
      : `${Math.round(ms / 3_600_000)} h`;

/** The minimum allowance for the scheduler's polling, the database's response and the write to the repository. */
const IN_PROGRESS_MIN_MS = 60_000;
/** The next backup may take longer than the last one. */
const SLOWDOWN_FACTOR = 2;

/** Without a log, the latest backup keeps ageing until the next scheduled one has completed. */
function allowedAgeMs(
  { schedule, recoveryPointMs }: Pick<BackupSpec, "schedule" | "recoveryPointMs">,
  newest: BackupRecord | undefined,
): number {
  if (newest === undefined || !hasNoLogArchive(newest.engine)) return recoveryPointMs;
  const takenMs = Date.parse(newest.at);
  const waitMs = Math.max(recoveryPointMs, nextCronRunMs(schedule, takenMs) - takenMs);
  return waitMs + Math.max(IN_PROGRESS_MIN_MS, SLOWDOWN_FACTOR * newest.tookMs);
}

/** The archive keeps the RPO while base backups fail, but each restore then has more to replay. */
function overdueBaseBackupProblems(
  records: readonly BackupRecord[],
  schedule: BackupSpec["schedule"],
  nowMs: number,
): Problem[] {
  const [newest] = records
    .filter(({ kind }) => kind === "whole")
    .toSorted((a, b) => Date.parse(b.since) - Date.parse(a.since));
  if (newest === undefined || hasNoLogArchive(newest.engine)) return [];
  const secondRunMs = nextCronRunMs(schedule, nextCronRunMs(schedule, Date.parse(newest.since)));
  if (nowMs <= secondRunMs + Math.max(IN_PROGRESS_MIN_MS, SLOWDOWN_FACTOR * newest.tookMs)) return [];
  return [
    warning(
      "BASE_BACKUP_OVERDUE",
      `two scheduled base backups have not completed since ${newest.since}`,
      "run 'outlast backup now' to see why",
    ),
  ];
}

/** The fresh backups of one cluster would hide that those of the other have stopped. */
function sharedNames(records: readonly BackupRecord[]): Problem[] {
  return [...Map.groupBy(records, ({ workload }) => workload)].flatMap(([workload, workloadRecords]) => {
    const clusters = currentClusters(workloadRecords).map(({ cluster }) => cluster);
    return clusters.length < 2
      ? []
      : [
          failing(
            "BACKUP_NAME_SHARED",
            `the clusters ${clusters.join(" and ")} share the name ${workload}`,
            "give each its own --workload, and remove the wrong one's backups with 'outlast backup expire --cluster ID'",
          ),
        ];
  });
}

/** Reports the untrusted backups that a restore cannot avoid. A new backup helps the latest point, but no earlier one. */
function untrustedBackupProblems(records: readonly BackupRecord[]): Problem[] {
  const needed = withoutSubstituted(backupCoverages(records)).find(({ distrust }) => distrust !== undefined);
  if (needed === undefined) return [];
  const latest = latestBackupReach(records);
  if (latest?.distrust !== undefined)
    return [
      unverified(
        "BACKUP_UNTRUSTED",
        `the latest point can be restored only from backup ${latest.backup.id}, which ${latest.distrust}`,
        "take a new full backup; 'outlast backup now' does so",
      ),
    ];
  return [
    warning(
      "BACKUP_UNTRUSTED",
      `some earlier points can be restored only from untrusted backups, such as ${needed.backup.id}, which ${needed.distrust}`,
      "check the data if you restore such a point; 'outlast backup list' marks these backups until they expire",
    ),
  ];
}

export const recordedDamageProblems = (records: readonly BackupRecord[]): Problem[] =>
  records
    .filter(({ failed }) => failed === VERIFY_FAILED)
    .map(({ at }) =>
      failing(
        VERIFY_FAILED,
        `the repository was found damaged at ${at}, which may affect later backups too`,
        "repair it, then run 'outlast backup verify --read 100%'",
      ),
    );

export function backupStatus(
  records: readonly BackupRecord[],
  rules: Pick<BackupSpec, "schedule" | "recoveryPointMs" | "proof"> & {
    /** No plan gives the schedule, or another tool takes the backups. */
    readonly isScheduleAssumed?: boolean;
  },
  nowMs: number,
): BackupStatus {
  const coverages = backupReaches(records);
  const newest = (times: readonly string[]): string | null =>
    times.reduce<string | null>(
      (best, at) => (best === null || Date.parse(at) > Date.parse(best) ? at : best),
      null,
    );
  const latest = newest(coverages.map(({ until }) => until));
  const verifiedAt = newest(
    coverages.flatMap(({ provenAt: at, distrust }) => (distrust === undefined ? (at ?? []) : [])),
  );
  const testedAt = lastPassedRestoreTest(records, coverages)?.at ?? null;
  const ageMs = latest === null ? null : nowMs - Date.parse(latest);
  const { proof: testSpec } = rules;
  const recoveryPointMs = allowedAgeMs(rules, coverages[0]?.backup);
  const overdueAfterMs = testSpec === null ? null : testSpec.everyMs * RESTORE_TEST_LATE_FACTOR;
  const checkScheduler = "check that 'outlast backup run' is running, and read its log";
  const problems = [
    ...(ageMs === null ? [failing("NO_BACKUP", "there is no backup", checkScheduler)] : []),
    ...(ageMs !== null && ageMs > recoveryPointMs
      ? [
          failing(
            "BACKUP_RPO_EXCEEDED",
            `the recovery point is ${formatTimeSpan(ageMs)} old, which exceeds the RPO objective of ${formatTimeSpan(recoveryPointMs)}`,
            checkScheduler,
          ),
        ]
      : []),
    ...(overdueAfterMs !== null &&
    ageMs !== null &&
    (testedAt === null || nowMs - Date.parse(testedAt) > overdueAfterMs)
      ? [
          failing(
            "BACKUP_TEST_OVERDUE",
            testedAt === null
              ? "no backup has been verified by a restore test"
              : `no restore test has passed since ${testedAt}`,
            checkScheduler,
          ),
        ]
      : []),
    ...missingRowsProblems(records),
    ...failedRestoreTestProblems(records),
    ...unreachableLogProblems(records),
    ...[...statementChangeProblems(records), ...generatedWriteProblems(records)].map((problem) =>
      problemFromFailure("unknown", problem),
    ),
    ...(ageMs !== null && ageMs <= recoveryPointMs && rules.isScheduleAssumed !== true
      ? overdueBaseBackupProblems(records, rules.schedule, nowMs)
      : []),
    ...untrustedBackupProblems(records),
    ...recordedDamageProblems(records),
    ...sharedNames(records),
    ...(ageMs !== null && ageMs < -CLOCK_SKEW_MS
      ? [
          failing(
            "BACKUP_CLOCK_WRONG",
            `the latest restorable point, ${latest}, is in the future: a clock is wrong, so the RPO is unknown`,
            "synchronise the clocks of this host, the backup host and the database",
          ),
        ]
      : []),
  ];
  const figures = {
    copies: coverages.length,
    latest,
    ageMs,
    recoveryPointMs,
    provenAt: verifiedAt,
    provenAgeMs: verifiedAt === null ? null : nowMs - Date.parse(verifiedAt),
    proofEveryMs: testSpec?.everyMs ?? null,
  };
  return withProblems({ ...figures, problems }, []);
}

/** Formats the status for the user: what can be restored, followed by each problem. */
export function formatBackupStatus(status: BackupStatus): string[] {
  const { latest, ageMs, recoveryPointMs, provenAt: verifiedAt, problems } = status;
  const summary =
    latest === null || ageMs === null
      ? []
      : [
          `latest restorable point: ${latest}, ${formatTimeSpan(ageMs)} ago; RPO objective: ${formatTimeSpan(recoveryPointMs)}`,
          `last verified by a restore: ${verifiedAt ?? "never"}`,
        ];
  return [...summary, ...problems.flatMap(problemLines)];
}

const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1_000);

export const backupMetricSamples = (status: BackupStatus): readonly MetricSample[] => [
  { name: "outlast_backups", value: status.copies },
  { name: "outlast_backup_age_seconds", value: seconds(status.ageMs) },
  { name: "outlast_backup_recovery_point_seconds", value: seconds(status.recoveryPointMs) },
  { name: "outlast_backup_proof_age_seconds", value: seconds(status.provenAgeMs) },
  { name: "outlast_backup_proof_interval_seconds", value: seconds(status.proofEveryMs) },
];

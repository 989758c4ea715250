// Checks whether the backups of a database and its associated workloads meet their objectives. Pure.
import { type BackupRecord, type BackupGroupMember, isExternalLocation } from "../../../core/backup.ts";
import { problemLines } from "../../../core/problem.ts";
import {
  formatTimeSpan,
  type BackupStatus,
  formatBackupStatus,
  withProblems,
  backupStatusJson,
} from "./status.ts";
import { planVerification, verifiedBackupStatus } from "./verification.ts";
import { chooseCommonRecoveryPoint } from "./common-recovery-point.ts";

export interface BackupGroupStatus extends BackupStatus {
  /** Absent if there are no associated workloads. */
  readonly with?: readonly (BackupStatus & { readonly name: string })[];
  readonly together?: CommonPointStatus;
}

export interface CommonPointStatus {
  /** The latest point in time to which all workloads can be restored; null if there is none. */
  readonly latest: string | null;
  readonly ageMs: number | null;
  /** The longest RPO objective in the group. */
  readonly recoveryPointMs: number;
  readonly weakest: string;
}

/** The first member of `group` is the plan's own workload. */
export function backupGroupStatus(
  group: readonly BackupGroupMember[],
  records: readonly BackupRecord[],
  nowMs: number,
): BackupGroupStatus {
  const members = group.map(({ name, backup }) => {
    const memberRecords = records.filter(({ workload }) => workload === name);
    const rules = {
      ...backup,
      ...planVerification(backup),
      isScheduleAssumed: isExternalLocation(backup.storage),
    };
    return { name, records: memberRecords, status: verifiedBackupStatus(memberRecords, rules, nowMs) };
  });
  const [first, ...others] = members;
  if (first === undefined) throw new RangeError("a backup group needs at least one workload");
  if (others.length === 0) return first.status;
  const weakest = members.reduce((worst, each) =>
    each.status.recoveryPointMs > worst.status.recoveryPointMs ? each : worst,
  );
  const commonPoint = chooseCommonRecoveryPoint(members, null);
  const latest = "refused" in commonPoint ? null : commonPoint.targetTime;
  const problems = members.flatMap(({ name, status }) =>
    status.problems.map((each) => ({ ...each, where: name })),
  );
  return {
    ...withProblems({ ...first.status, problems }, []),
    with: others.map(({ name, status: memberStatus }) => ({ name, ...memberStatus })),
    together: {
      latest,
      ageMs: latest === null ? null : nowMs - Date.parse(latest),
      recoveryPointMs: weakest.status.recoveryPointMs,
      weakest: weakest.name,
    },
  };
}

/** The status as JSON and YAML output spell it. */
export const backupGroupStatusJson = ({ with: others, together, ...ownStatus }: BackupGroupStatus) => ({
  ...backupStatusJson(ownStatus),
  ...(others === undefined ? {} : { with: others.map(backupStatusJson) }),
  ...(together === undefined ? {} : { together }),
});

export function formatBackupGroupStatus(status: BackupGroupStatus, name: string): string[] {
  const { with: others, together: commonPoint, problems, ...ownStatus } = status;
  if (others === undefined || commonPoint === undefined) return formatBackupStatus(status);
  const { latest, ageMs, recoveryPointMs, weakest } = commonPoint;
  const summary =
    latest === null || ageMs === null
      ? "not restorable until every workload has a backup"
      : `restorable to ${latest}, ${formatTimeSpan(ageMs)} ago`;
  return [
    ...[{ name, ...ownStatus }, ...others].flatMap((each) => [
      `${each.name}:`,
      ...formatBackupStatus({ ...each, problems: [] }).map((line) => `  ${line}`),
    ]),
    `group: ${summary}; RPO objective: ${formatTimeSpan(recoveryPointMs)}, set by ${weakest}`,
    ...problems.flatMap(problemLines),
  ];
}

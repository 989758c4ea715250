// Decides whether a workload's backups get restore tests and data reads, if neither the plan nor an option says so.
//
// Both are on by default, except for a workload that release 0.1.0 has backed up, which keeps its behaviour and gets a warning.
// The repository tells them apart: a base backup has `verifiesByDefault` if all earlier base backups of its workload have it.
import type { BackupRecord, BackupSpec, RestoreTestSpec } from "../../../core/backup.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";
import { lastRestoreTest } from "./problems.ts";
import { type BackupStatus, backupStatus, withProblems } from "./status.ts";

export const DEFAULT_RESTORE_TEST: RestoreTestSpec = { everyMs: 7 * 86_400_000, queries: [] };

export interface VerificationRules extends Pick<BackupSpec, "proof"> {
  /** Nothing has turned restore tests on or off. `proof` is then null. */
  readonly isTestUnset?: boolean;
  /** The daily read of a part of the repository. Absent means off. */
  readonly verifiesData?: boolean | "unset";
}

export const planVerification = (backup: BackupSpec): VerificationRules => ({
  proof: backup.proof,
  isTestUnset: backup.proof === null && backup.hasTestsOff !== true,
  verifiesData: backup.verifiesData ?? "unset",
});

const hasDefaults = (records: readonly BackupRecord[]): boolean =>
  records.every(({ kind, verifiesByDefault }) => kind !== "whole" || verifiesByDefault === true);

/** `records` are those of one workload. Settings that are still unset in the result are off. */
export function withDefaultVerification<Rules extends VerificationRules>(
  rules: Rules,
  records: readonly BackupRecord[],
): Rules {
  if (!hasDefaults(records)) return rules;
  return {
    ...rules,
    ...(rules.isTestUnset === true ? { proof: DEFAULT_RESTORE_TEST, isTestUnset: false } : {}),
    ...(rules.verifiesData === "unset" ? { verifiesData: true } : {}),
  };
}

/** Returns the repository in which to store the next base backup of the workload that has `records`. */
export const forNextBaseBackup = (
  repository: BackupRepository,
  records: readonly BackupRecord[],
): BackupRepository =>
  hasDefaults(records)
    ? {
        ...repository,
        storeRecord: (record, signal) =>
          repository.storeRecord({ ...record, verifiesByDefault: true }, signal),
      }
    : repository;

/** Without a plan, the scheduler's options are unknown, so only its recent tests show that it runs any. */
function verificationGaps(rules: StatusRules, records: readonly BackupRecord[], nowMs: number): Problem[] {
  const testAgeMs = nowMs - Date.parse(lastRestoreTest(records)?.at ?? "");
  const isTested = rules.isTestUnset !== true || testAgeMs < 2 * DEFAULT_RESTORE_TEST.everyMs;
  const gaps = [
    {
      exists: !isTested,
      cause: "no restore tests are scheduled, so the backups may not be restorable",
      remedy:
        "set spec.backup.restoreTest: { every: 7d }, or give --restore-test-every 7d to 'backup run' and 'backup status'; 'never' turns this warning off",
    },
    {
      exists: rules.verifiesData === "unset" && rules.isScheduleAssumed !== true,
      cause: "the repository's data is never read back, so corruption would go unnoticed",
      remedy: "set spec.backup.verifyData: true; false turns this warning off",
    },
  ];
  return gaps.flatMap(({ exists, cause, remedy }) =>
    exists ? [warning("BACKUP_NOT_VERIFIED", cause, remedy)] : [],
  );
}

type StatusRules = Parameters<typeof backupStatus>[1] & VerificationRules;

/** `backupStatus`, with the defaults that apply to the workload, or else with a warning for each that does not. */
export function verifiedBackupStatus(
  records: readonly BackupRecord[],
  givenRules: StatusRules,
  nowMs: number,
): BackupStatus {
  const rules = withDefaultVerification(givenRules, records);
  return withProblems(backupStatus(records, rules, nowMs), verificationGaps(rules, records, nowMs));
}

const DATA_PARTS = 30;

/** Returns the part of the repository's data that is read on the day of `nowMs` (UTC), in restic's notation. */
export const dailyDataPart = (nowMs: number): string =>
  `${(Math.floor(nowMs / 86_400_000) % DATA_PARTS) + 1}/${DATA_PARTS}`;

// Derives the metrics of an ApplicationBackup from its status. They are those of other backups, so the same alerts apply. Pure.
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { failing, type Problem, problemSamples, unverified } from "../../../core/problem.ts";
import { objectKey } from "../informer.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { isObservedRecently, storedConditions } from "../plan-status.ts";
import { applicationSpecSchema, applicationStateSchema, durationMsOf } from "./resources.ts";

const OTHER = "APPLICATION_NOT_PROTECTED";
const CODES_BY_REASON = new Map<string, ErrorCode>([
  ["NoBackup", "NO_BACKUP"],
  ["RpoMissed", "BACKUP_RPO_EXCEEDED"],
  ["ClockSkew", "BACKUP_CLOCK_WRONG"],
  ["NotTested", "PROOF_MISSING"],
  ["TestFailed", "PROOF_FAILED"],
  ["TestNotRun", "PROOF_INCONCLUSIVE"],
  ["TestOverdue", "PROOF_OVERDUE"],
  ["TestOutdated", "PROOF_OUTDATED"],
  ["RecordNotStored", "RECORD_NOT_STORED"],
]);

export function applicationProblems(resource: KubernetesObject, now: string): Problem[] {
  const problems = storedConditions(resource)
    .filter(({ status, reason }) => status !== "True" && reason !== "Standby")
    .map(({ status, reason = "", message = "" }) =>
      (status === "False" ? failing : unverified)(
        CODES_BY_REASON.get(reason) ?? OTHER,
        message,
        "see 'kubectl describe applicationbackup'",
      ),
    );
  return isObservedRecently(resource, now)
    ? problems
    : [...problems, unverified(OTHER, "the status is out of date", "read the controller's log")];
}

export function applicationSamples(resource: KubernetesObject, now: string): MetricSample[] {
  const spec = applicationSpecSchema.safeParse(resource["spec"]).data;
  const stored = applicationStateSchema.safeParse(resource["status"]).data;
  const state = stored?.repository === spec?.repository ? stored : undefined;
  const age = (time: string | undefined): number | null =>
    time === undefined ? null : (Date.parse(now) - Date.parse(time)) / 1_000;
  const seconds = (duration: string | undefined): number | null =>
    duration === undefined ? null : durationMsOf(duration) / 1_000;
  const samples: MetricSample[] = [
    ...problemSamples("backups", applicationProblems(resource, now)),
    { name: "outlast_backups", value: state?.recentBackups?.length ?? null },
    { name: "outlast_backup_age_seconds", value: age(state?.latestBackup?.time) },
    { name: "outlast_backup_recovery_point_seconds", value: seconds(spec?.rpo) },
    { name: "outlast_backup_proof_age_seconds", value: age(state?.testPassedTime) },
    { name: "outlast_backup_proof_interval_seconds", value: seconds(spec?.restoreTest?.every) },
  ];
  return samples.map((sample) => ({
    ...sample,
    labels: { workload: objectKey(resource), ...sample.labels },
  }));
}

// Defines the resources with which a team backs up and restores an application's claims. The schemas generate the CRDs,
// and validate what the controller reads.
import * as z from "zod";
import { parseRepositoryLocation } from "../../../core/backup.ts";
import { CHANGE_RATE_PATTERN, DATA_SIZE_PATTERN, formatDurationMs } from "../../../core/text/units.ts";
import { backupFields, toBackupSchedule } from "../../../plan/schema/backup.ts";
import { validatedDurationMs } from "../../../plan/schema/validated.ts";
import { longestCronIntervalMs } from "../../../platform/runtime/cron.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { requestStatusSchema } from "../teams/requests/request-status.ts";
import { CLAIMS_MAX, claimBackupSchema } from "./history.ts";
import { ConditionError, problemSchema } from "./condition-error.ts";

export const CONTROLLER_NAME = "outlast-application-backups";

/** An ApplicationBackup's name becomes a label value, and the start of each Job's name. */
export const NAME_RULE = { type: "string", maxLength: 40, pattern: "^[a-z0-9-]+$" } as const;

export const BACKUP_KEYS = {
  /** An annotation on an ApplicationBackup. Each new value requests a backup. */
  trigger: "outlast.dev/backup-now",
  /** The same for a restore test. */
  testTrigger: "outlast.dev/test-now",
  /** A label that a team puts on a claim: the ApplicationBackup without which it must not be created. */
  protectedBy: "outlast.dev/application-backup",
  /** A label on temporary claims and snapshots: the name of the ApplicationBackup. */
  temporary: "outlast.dev/temporary-for",
  /** A label on the pod of a restore test's check. */
  isolated: "outlast.dev/isolated",
  /** A label on Jobs and their pods: the name of the ApplicationBackup. */
  job: "outlast.dev/backup-job",
  /** Annotations on a workload that is scaled down: the name of the ApplicationBackup, and the earlier replica count. */
  stoppedBy: "outlast.dev/stopped-by",
  replicas: "outlast.dev/replicas-before",
  /** Annotations on a claim whose restore is incomplete: the name of the ApplicationBackup, and the UID of the request that replaces its files. */
  restoringFor: "outlast.dev/restoring-for",
  restoreBegun: "outlast.dev/restore-begun",
  /** An annotation that a team puts on a new claim, with the value "true": its volume's data may be replaced. */
  overwrite: "outlast.dev/overwrite",
  /** An annotation on a warm standby's claim: the ID of the backup that it holds, or "" if none is complete. */
  standby: "outlast.dev/standby-backup",
  /** An annotation on a workload that was not ready after a restore: the UID of the request. */
  restoredBy: "outlast.dev/restored-by",
  finalizer: "outlast.dev/restart-workloads",
} as const;

const { every, schedule, keep } = backupFields.shape;
const duration = every.unwrap();
const name = z.string().min(1).max(253);
const texts = z.record(z.string(), z.string());
const id = z
  .int()
  .min(0)
  .max(2 ** 31 - 1);

const script = z.string().min(1).max(2_048);
const hook = z.object({
  matchLabels: texts.describe("The pods in which the commands run."),
  container: name,
  freeze: script.describe(
    "A shell command that returns once the application has flushed its files and stopped writing.",
  ),
  thaw: script.describe("A shell command that undoes the freeze. It must also succeed if there is none."),
});
export type Hook = z.output<typeof hook>;

const dependency = z.object({
  kind: z.enum(["ApplicationBackup", "RecoveryPlan"]).default("ApplicationBackup"),
  name,
});
export type Dependency = z.output<typeof dependency>;

const restoreTest = z.object({
  every: duration.describe("The pause between tests."),
  limit: duration.default("1h").describe("After this time, the test fails. The default is 1h."),
  check: z
    .object({ image: z.string().min(1).max(512), command: z.array(z.string().max(16_384)).min(1).max(64) })
    .optional()
    .describe(
      "Runs without a network, with each restored claim at /claims/NAME. It passes with exit code 0.",
    ),
  records: z
    .string()
    .max(1_024)
    .regex(/^s3:https?:\/\/[^\s/@]+\/\S+$/)
    .optional()
    .describe("Where proof records are stored: s3:https://HOST/BUCKET/PREFIX."),
});
export type RestoreTest = z.output<typeof restoreTest>;

export const applicationSpecSchema = z.object({
  selector: z
    .object({ matchLabels: texts.default({}) })
    .describe("The claims to back up. An empty selector matches all claims of the namespace."),
  ignoredClaims: z.array(name).max(256).default([]).describe("Claims that need no backup."),
  mayBeEmpty: z
    .array(name)
    .max(256)
    .default([])
    .describe("Claims that are backed up even if all their files have disappeared."),
  repository: z.string().max(1_024).describe("s3:https://HOST/BUCKET/PREFIX or sftp:USER@HOST:/DIRECTORY."),
  secretName: name.describe(
    "A Secret with the key password, and with credentials for S3, or ssh-privatekey and known_hosts for SFTP.",
  ),
  every: every.describe("The pause between backups. The default is 1d."),
  schedule: schedule.describe("A cron schedule, instead of every."),
  rpo: duration.describe("The RPO objective: the maximum age of the latest backup."),
  keep: keep.describe(
    "A backup is deleted when neither rule retains it. The defaults are 7 backups and 30 days.",
  ),
  scaleDown: z
    .object({
      limit: duration.describe("After this downtime, the backup fails and the workloads start again."),
    })
    .optional()
    .describe(
      "Stops the claims' Deployments and StatefulSets for the copy. Without it or hooks, live files are copied.",
    ),
  hooks: z
    .object({
      limit: duration.describe("After this time, the backup fails and the pods thaw by themselves."),
      commands: z.array(hook).min(1).max(8),
    })
    .optional()
    .describe("Freezes the application for the copy, instead of scaleDown."),
  snapshots: z
    .object({
      use: z
        .enum(["IfAvailable", "Always", "Never"])
        .default("IfAvailable")
        .describe("The default is IfAvailable."),
      classNames: z
        .array(name)
        .min(1)
        .max(CLAIMS_MAX)
        .optional()
        .describe("The VolumeSnapshotClasses to choose from."),
    })
    .prefault({})
    .describe("Whether the files are copied from VolumeSnapshots."),
  temporaryStorageClassName: name
    .optional()
    .describe("For the claims of snapshots and restore tests. The default is each claim's own class."),
  restoreTest: restoreTest.optional().describe("Restores the latest backup into temporary claims."),
  standby: z
    .enum(["Cold", "Warm"])
    .default("Cold")
    .describe(
      "With Warm, a cluster without the claims creates them and downloads each backup. The default is Cold.",
    ),
  services: z
    .array(name)
    .max(16)
    .default([])
    .describe("The Services whose DNS names follow the data to the cluster that restores it."),
  rto: duration
    .optional()
    .describe("The RTO objective, from the confirmation of the requests. Only 'outlast check' uses it."),
  estimate: z
    .object({
      dataSize: z
        .string()
        .regex(DATA_SIZE_PATTERN, "expected a size such as 20GB")
        .optional()
        .describe("Such as 20GB. The default is the size of status.latestBackup."),
      restoreRate: z
        .string()
        .regex(CHANGE_RATE_PATTERN, "expected a rate such as 50MB/s")
        .default("50MB/s")
        .describe("The default is 50MB/s."),
      jobStart: duration
        .default("5s")
        .describe("How long a Job takes to start, with its volumes. The default is 5s."),
      startup: duration
        .default("15s")
        .describe("How long the workloads take to become ready. The default is 15s."),
    })
    .prefault({})
    .describe("What 'outlast check' predicts the RTO from."),
  after: z
    .array(dependency)
    .max(16)
    .default([])
    .describe(
      "What must be ready in this namespace before a restore starts the workloads. The default kind is ApplicationBackup.",
    ),
  job: z
    .object({
      runAsUser: id.describe("The owner of the files, or 0 if they have several owners."),
      runAsGroup: id.optional().describe("The default is runAsUser."),
      serviceAccountName: name.optional(),
      nodeSelector: texts.optional(),
      seLinuxOptions: texts.optional().describe("On nodes with SELinux: those of the application's pods."),
      tolerations: z.array(texts).max(16).optional(),
      resources: z.object({ requests: texts.optional(), limits: texts.optional() }).optional(),
    })
    .describe("The pods that read and write the claims."),
});
export type ApplicationSpec = z.output<typeof applicationSpecSchema>;

export const durationMsOf = (text: string): number => validatedDurationMs(text.trim());

/** Checks what the CRD cannot. Throws a ConditionError. Pure. */
export function parseApplicationSpec({ spec }: KubernetesObject): ApplicationSpec {
  const invalid = (message: string): Error => new ConditionError("InvalidSpec", message);
  const { data, error } = applicationSpecSchema.safeParse(spec);
  if (error !== undefined)
    throw invalid(error.issues.map(({ path, message }) => `spec.${path.join(".")}: ${message}`).join("; "));
  const kind = parseRepositoryLocation(data.repository, null)?.kind;
  if (kind !== "s3" && kind !== "sftp")
    throw invalid("spec.repository must be s3:https://HOST/BUCKET/PREFIX or sftp:USER@HOST:/DIRECTORY");
  if (data.every !== undefined && data.schedule !== undefined)
    throw invalid("spec.every and spec.schedule are mutually exclusive: remove one of them");
  if (data.scaleDown !== undefined && data.hooks !== undefined)
    throw invalid("spec.scaleDown and spec.hooks are mutually exclusive: remove one of them");
  const intervalMs = longestCronIntervalMs(toBackupSchedule(data));
  if (durationMsOf(data.rpo) <= intervalMs)
    throw invalid(
      `backups are up to ${formatDurationMs(intervalMs)} apart: set spec.rpo to that plus twice the time that a backup takes, or back up more often`,
    );
  return data;
}

export type StatusProblem = z.output<typeof problemSchema>;

const restoreTestResult = z.object({
  backup: z.string(),
  start: z.string(),
  end: z.string(),
  outcome: z.enum(["passed", "failed", "not-started"]),
  problem: problemSchema.optional(),
  restoreSeconds: z.number().optional(),
  hasCheck: z.boolean(),
  configuration: z.string(),
});
export type RestoreTestResult = z.output<typeof restoreTestResult>;

/** The status without its conditions. The controller has no other state. */
export const applicationStateSchema = z.object({
  repository: z.string().optional().describe("The repository that was last read."),
  latestBackup: claimBackupSchema.optional(),
  recentBackups: z
    .array(z.string())
    .optional()
    .describe("The IDs of the newest backups, which begin with their time in UTC."),
  activity: z.string().optional().describe("What the controller is doing."),
  failure: problemSchema.optional().describe("Why the last attempt failed."),
  maintenanceFailure: problemSchema
    .optional()
    .describe("Why retention or the renewal of object locks failed."),
  nextAttemptTime: z.string().optional(),
  attemptedFor: z.string().optional().describe("A digest of the settings and claims at the last attempt."),
  triggeredFor: z.string().optional().describe("The annotation outlast.dev/backup-now at the last attempt."),
  whyNoSnapshots: z.string().optional().describe("Why the last attempt could not use snapshots."),
  neighbours: z
    .array(z.string())
    .optional()
    .describe("The ApplicationBackups of this namespace, for the admission policy."),
  firstEpoch: z.number().optional().describe("The epoch with which a new repository continues."),
  annotatedServices: z.array(z.string()).optional(),
  readTime: z.string().optional(),
  readFailure: problemSchema.optional().describe("Why the repository could not be read between backups."),
  searchTime: z.string().optional().describe("When the repository was last searched for missing files."),
  dataLoss: problemSchema.optional().describe("What that search found."),
  isBackingUp: z.boolean().optional(),
  latestTest: restoreTestResult.optional(),
  testPassedTime: z.string().optional(),
  nextTestTime: z.string().optional(),
  testedFor: z.string().optional().describe("A digest of the settings at the last restore test."),
  unsentTests: z
    .array(restoreTestResult)
    .optional()
    .describe("The tests whose proof records are not stored yet."),
  recordFailure: problemSchema.optional(),
  nextRecordTime: z.string().optional(),
  heldClaims: z
    .array(z.string())
    .optional()
    .describe("The claims that no pod may use, because their restore is incomplete."),
  freeze: z
    .object({
      id: z.string(),
      hooks: z.array(hook.extend({ freeze: z.string() })),
      thawFailure: z.string().optional(),
    })
    .optional()
    .describe("A freeze that has yet to be undone."),
  unrecordedRestore: claimBackupSchema
    .optional()
    .describe("A completed restore that the repository has yet to record."),
});
export type ApplicationState = z.output<typeof applicationStateSchema>;

export const restoreSpecSchema = z.object({
  application: name.describe("The ApplicationBackup, in the same namespace."),
  backup: name.optional().describe("The ID of the backup. The default is the latest."),
  claims: z
    .array(name)
    .min(1)
    .max(CLAIMS_MAX)
    .optional()
    .describe("Restore only these claims. The others must be the ones that were backed up."),
  storage: texts
    .optional()
    .describe("The sizes of the claims that are created, by name. The default is the original request."),
  overwrite: z.boolean().optional().describe("Replace the files of claims that hold data."),
  ignoreOwners: z
    .boolean()
    .optional()
    .describe("Give all files to job.runAsUser if it cannot restore their owners."),
  storageClassName: name
    .optional()
    .describe("For the claims that are created. The default is each one's original class."),
});
export type RestoreSpec = z.output<typeof restoreSpecSchema>;

export const restoreStatusSchema = requestStatusSchema
  .pick({
    phase: true,
    reason: true,
    message: true,
    expectedLoss: true,
    startTime: true,
    completionTime: true,
  })
  .extend({
    backup: z.string().optional().describe("The ID of the backup that is restored."),
    pointInTime: z
      .string()
      .optional()
      .describe("The time of its data, for the targetTime of a RestoreRequest."),
    boundClaims: z
      .array(z.string())
      .optional()
      .describe(
        "The UIDs of the claims that were bound when the request was offered. Only these count as seen for overwrite.",
      ),
    attempts: id.optional(),
  });
export type RestoreStatus = z.output<typeof restoreStatusSchema>;

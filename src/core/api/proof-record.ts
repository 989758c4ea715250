// The record that restore tests, rehearsals, drills and real failovers leave, and the schedules that are stored beside it
// (docs/reference/formats.md#proof-records). A record holds names, figures and codes, but no secrets and no rows of user data.
import * as z from "zod";
import type { BackupSchedule, RepositoryLocation } from "../backup.ts";
import { API_VERSION } from "../results/drill-result.ts";

export const TEST_KINDS = ["restore-test", "rehearsal", "drill"] as const;
export type TestKind = (typeof TEST_KINDS)[number];

/** The check that a requested failover fails if it may have lost acknowledged writes despite an RPO objective of 0s. */
export const NO_LOSS_CHECK = "no data loss predicted";

/** A directory or an S3 prefix, which should be outside the sites that the records are about. */
export type RecordsLocation = Extract<RepositoryLocation, { readonly kind: "folder" | "s3" }>;

/** RFC 3339, UTC. */
const time = z.iso.datetime();
/** A name and an ID become part of a path. */
export const RECORD_NAME = /^[a-zA-Z0-9][\w.-]{0,199}$/;
const fileName = z.string().regex(RECORD_NAME);

const testScope = {
  /** The name of the plan or of the rehearsal file. */
  name: fileName,
  /** A drill's scenario, a restore test's workload, a failover's kind or a watcher's host. Null for a rehearsal or a measurement. */
  subject: z.string().nullable(),
};

const versions = {
  /** `source` names the database or directory. */
  engines: z.array(z.object({ source: z.string(), engine: z.string(), version: z.string() })).readonly(),
  /** "sha256:…" of the settings of the plan or rehearsal file that affect the result. Null if there was no file. */
  configuration: z.string().nullable(),
};

/** What decides whether a drill is as demanding as another one. */
const drillConditions = z.object({
  /** All sites of the plan. */
  sites: z.array(z.string()).readonly(),
  peer: z.string().nullable(),
  hitsLeader: z.boolean(),
  /** The ID that the runs of one command share. */
  series: z.string().nullable(),
  ratePerSecond: z.number(),
  deadlineMs: z.number(),
  /** The client profiles in a lab, or the client types on servers. */
  clients: z.array(z.string()).readonly(),
  beforeSeconds: z.number(),
  holdSeconds: z.number(),
  /** The default depends on the plan. */
  isDefaultHold: z.boolean(),
  afterSeconds: z.number(),
  hasLoopDisks: z.boolean(),
  isInKubernetes: z.boolean(),
  /** The operator accepted this drill as a retest, however it differs from the failed ones. */
  clearsFailures: z.boolean(),
  /** Only the drill of a recipe has it. `process` is null for the default. */
  recipe: z.object({ process: z.string().nullable() }).optional(),
});
export type DrillConditions = Readonly<z.output<typeof drillConditions>>;

/** Each field but the name is null if it is unknown. `checksum` begins with its algorithm, as in "sha256:…". */
const backupIdentity = z.object({
  name: z.string(),
  time: time.nullable(),
  bytes: z.number().nullable(),
  checksum: z.string().nullable(),
});
export type BackupIdentity = Readonly<z.output<typeof backupIdentity>>;

const rehearsedBackup = backupIdentity.extend({
  /** The name of the database or directory in the rehearsal. */
  source: z.string(),
  location: z.string(),
  /** What the backup lacked and Outlast added, in sentences. */
  additions: z.array(z.string()).readonly(),
  /** Null for a directory, and unless the tables were listed. `rows` is null if they were not read. */
  inventory: z
    .object({
      tableCount: z.number(),
      rows: z.number().nullable(),
      /** The largest first. The smallest are left out if there are thousands. */
      tables: z
        .array(z.object({ database: z.string(), table: z.string(), rows: z.number().nullable() }))
        .readonly(),
    })
    .nullable(),
});

export const proofRecordSchema = z.object({
  apiVersion: z.literal(API_VERSION),
  kind: z.literal("ProofRecord"),
  id: fileName,
  /**
   * A "measurement" is a test that cannot be scheduled. The last three are no tests: a real failover or a planned switchover, an outage that a
   * watcher has measured, and a day of watching.
   */
  type: z.enum([...TEST_KINDS, "measurement", "failover", "incident", "watch"]),
  scope: z.object({
    ...testScope,
    /** "sample": the result is about the sample application, and shows nothing about the user's data. */
    data: z.enum(["user", "sample"]),
    environment: z.enum(["isolated", "lab", "production"]),
    /** The site that a drill's fault hit, or from which a failover moved the primary. */
    site: z.string().nullable(),
  }),
  start: time,
  /** Null if it is unknown. */
  end: time.nullable(),
  versions: z.object({ outlast: z.string(), ...versions }),
  /** `met` is null if the objective could not be judged. */
  objectives: z
    .array(
      z.object({
        name: z.string(),
        unit: z.enum(["ms", "writes", "verdict"]),
        limit: z.union([z.number(), z.string()]),
        measured: z.union([z.number(), z.string()]).nullable(),
        met: z.boolean().nullable(),
      }),
    )
    .readonly(),
  result: z.object({
    /**
     * Only a test can have "passed". "completed" passes no verdict, as for a failover or a measurement without objectives. "not-started" and
     * "interrupted" tested nothing.
     */
    outcome: z.enum(["passed", "failed", "inconclusive", "not-started", "interrupted", "completed"]),
    /** Each figure is null unless it was measured. */
    rtoMs: z.number().nullable(),
    rpoMs: z.number().nullable(),
    lostWrites: z.number().nullable(),
    /** Why a test did not pass, or why a failover happened. `code` is one of `outlast explain`. */
    reasons: z.array(z.object({ code: z.string().nullable(), message: z.string() })).readonly(),
  }),
  /** What was checked. `passed` is null if the check did not run or was inconclusive. */
  checks: z.array(z.object({ name: z.string(), passed: z.boolean().nullable() })).readonly(),
  /** What a rehearsal or a drill from a backup does not show, in sentences. */
  limitations: z.array(z.string()).readonly().optional(),
  /** Where a rehearsal ran, and as which system user. */
  runBy: z.object({ host: z.string(), user: z.string() }).optional(),
  /** The backups that a rehearsal found. */
  backups: z.array(rehearsedBackup).readonly().optional(),
  /** The ID of the drill, the rehearsal's report or the restored backup, or a failover's epoch. */
  evidence: z.string().nullable(),
  /** Only a day of watching has it. The rest of the day is a gap. `isLast`: the watch was ended. */
  observed: z
    .object({
      availableMs: z.number(),
      unavailableMs: z.number(),
      resolutionMs: z.number(),
      outageSince: time.nullable(),
      isLast: z.boolean(),
    })
    .optional(),
  /** Only a complete drill has them. */
  conditions: drillConditions.optional(),
  /** "pending": the test has begun, and its record will replace this one. "withdrawn": the run was no test. The outcome is "interrupted". */
  placeholder: z.enum(["pending", "withdrawn"]).optional(),
  /** The ID of a placeholder, which no longer counts. Its file stays, because a location may forbid changes. */
  replaces: fileName.optional(),
});
export type ProofRecord = Readonly<z.output<typeof proofRecordSchema>>;
export type ProofOutcome = ProofRecord["result"]["outcome"];

export interface ProofSchedule {
  /** "every" is the longest time from one run to the next. */
  readonly timing: BackupSchedule;
  /** A test is overdue once it has been due for this long. */
  readonly graceMs: number;
  /** Only a drill from a backup counts as a run. */
  readonly needsUserData?: true | undefined;
}

export const countsFor = ({ needsUserData }: ProofSchedule, { scope }: ProofRecord): boolean =>
  needsUserData !== true || (scope.data === "user" && scope.environment === "lab");

export const DEFAULT_GRACE_MS = 86_400_000;

/** `spec.proof` of a plan or a rehearsal file. */
export interface ProofSpec {
  readonly location: RecordsLocation;
  /** The schedule of the rehearsal, or of a plan's lab drill. */
  readonly schedule: ProofSchedule | null;
  /** The scenario of the scheduled drill, if there is one. */
  readonly scenario: string | null;
  /** The scheduled drill's `--from-backup`. True stands for the plan's own repository. */
  readonly fromBackup?: string | true;
}

const scheduleSchema: z.ZodType<ProofSchedule> = z.object({
  timing: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("every"), ms: z.number().min(1_000) }),
    z.object({ kind: z.literal("cron"), pattern: z.string(), timeZone: z.string() }),
  ]),
  graceMs: z.number().nonnegative(),
  needsUserData: z.literal(true).optional(),
});

/** A schedule applies from `since` until the next entry of the same test. Entries are only ever added. */
export const scheduleEntrySchema = z.object({
  apiVersion: z.literal(API_VERSION),
  kind: z.literal("ProofSchedule"),
  id: fileName,
  type: z.enum(TEST_KINDS),
  scope: z.object(testScope),
  since: time,
  /** Null: the schedule was removed. */
  schedule: scheduleSchema.nullable(),
  /** `versions.configuration` of the file from which the schedule was taken. */
  configuration: versions.configuration,
  /** The file that a timer runs. A run of another file, such as an edited copy, does not replace this entry. */
  timerFile: z.string().optional(),
});
export type ScheduleEntry = Readonly<z.output<typeof scheduleEntrySchema>>;

/** What a record and a schedule must share to be about the same test. */
export interface TestIdentity {
  readonly type: ProofRecord["type"];
  readonly scope: { readonly name: string; readonly subject: string | null };
}

export const testKey = ({ type, scope }: TestIdentity): string =>
  JSON.stringify([scope.name, type, scope.subject]);

export const isTest = ({ type }: TestIdentity): boolean =>
  type !== "failover" && type !== "incident" && type !== "watch";

/** For example, "drill lose-site of shop". */
export function describeTest({ type, scope: { name, subject } }: TestIdentity): string {
  if (type === "restore-test") return `restore test of ${subject ?? name}`;
  if (type === "incident" || type === "watch")
    return `${type === "watch" ? "watcher" : type} of ${name}${type === "watch" ? " on" : " seen from"} ${subject}`;
  return type === "failover"
    ? `${subject ?? type} of ${name}`
    : `${type}${subject === null ? "" : ` ${subject}`} of ${name}`;
}

/** Whether the test ran to its end, whatever it found. */
export const hasRun = ({ result: { outcome } }: ProofRecord): boolean =>
  outcome === "passed" || outcome === "failed" || outcome === "inconclusive";

/** Whether a rehearsal says nothing about the backup, because its host could not test it. */
export const isUntested = ({ result }: ProofRecord): boolean =>
  result.outcome === "not-started" && result.reasons.some(({ code }) => code === "HOST_CANNOT_TEST");

export interface DamagedRecord {
  /** Relative to the location: "NAME/ID.json". */
  readonly file: string;
  readonly reason: string;
}

/** Everything in a location. Records are ordered by `start`, and schedules by `since`. */
export interface Proofs {
  readonly records: readonly ProofRecord[];
  readonly schedules: readonly ScheduleEntry[];
  /** Any of these may have been a failed test or a schedule. */
  readonly damaged: readonly DamagedRecord[];
}

/** Leaves out the placeholders that were withdrawn, or that one of `records` or `others` replaces. */
export function withoutEndedPlaceholders(
  records: readonly ProofRecord[],
  others: readonly ProofRecord[] = [],
): ProofRecord[] {
  const replaced = new Set([...records, ...others].map(({ replaces }) => replaces));
  return records.filter(
    ({ id, placeholder }) => placeholder === undefined || (placeholder === "pending" && !replaced.has(id)),
  );
}

/** The hosts that write records have clocks of their own. */
const RECORD_AHEAD_MAX_MS = 300_000;

/** The latest time that a document states. */
export const latestTimeOf = (document: ProofRecord | ScheduleEntry): string => {
  if (document.kind === "ProofSchedule") return document.since;
  const { start, end } = document;
  return end !== null && Date.parse(end) > Date.parse(start) ? end : start;
};

export const isDatedInFuture = (document: ProofRecord | ScheduleEntry, nowMs: number): boolean =>
  Date.parse(latestTimeOf(document)) > nowMs + RECORD_AHEAD_MAX_MS;

// Defines the schema of `spec.backup`.
import * as z from "zod";
import { backedUpSchemes, minimumRpoMs, defaultRpoMs } from "../../storage/backup/drivers.ts";
import { parseRepositoryLocation, type BackupSchedule, isExternalLocation } from "../../core/backup.ts";
import { cronProblem } from "../../platform/runtime/cron.ts";
import { checkCronKeys, TIME_ZONE } from "./cron.ts";
import {
  formatDurationMs,
  PADDED_POSITIVE_DURATION_PATTERN,
  parseBandwidth,
  parseDurationMs,
  POSITIVE_BANDWIDTH_PATTERN,
} from "../../core/text/units.ts";
import { expected } from "../../platform/yaml/expected.ts";

/** `jsonSchema` approximates `isValid` as a pattern for editors and Kubernetes. It accepts everything that `isValid` accepts. */
const text = (
  what: string,
  isValid: (value: string) => boolean,
  jsonSchema: { pattern: string; not?: object },
) => z.string(expected(what)).refine(isValid, expected(what)).meta(jsonSchema);
/** A shorter interval would keep the repository busy with its own overhead. */
const DURATION_MIN_MS = 5_000;
const duration = (example: string) =>
  text(
    `a duration of at least 5s such as "${example}"`,
    (value) => (parseDurationMs(value.trim()) ?? 0) >= DURATION_MIN_MS,
    { pattern: PADDED_POSITIVE_DURATION_PATTERN.source },
  );
const ABSOLUTE_PATH = /^\/./;
const file = text(
  'an absolute file path such as "/etc/outlast/backup.password"',
  (value) => ABSOLUTE_PATH.test(value),
  { pattern: ABSOLUTE_PATH.source },
);
const count = (maximum: number) =>
  z
    .int(expected(`an integer from 0 to ${maximum}`))
    .min(0, expected(`an integer from 0 to ${maximum}`))
    .max(maximum, expected(`an integer from 0 to ${maximum}`));

const REPOSITORY = '"/DIRECTORY", "sftp:USER@HOST:/DIRECTORY" or "s3:https://HOST/BUCKET/PREFIX"';
const QUERY = '"DATABASE: QUERY" such as "shop: select count(*) from orders"';
const CRON = 'a cron expression such as "0 3 * * *" (minute, hour, day, month, weekday)';

const schedule = z
  .strictObject({
    cron: z.string(expected(CRON)),
    timeZone: z.string(expected(TIME_ZONE)).default("UTC"),
  })
  .superRefine(checkCronKeys(CRON, cronProblem));

const ADDRESS = /^[a-zA-Z][a-zA-Z0-9+]*:\/\/\S+$/;
const WITH_PASSWORD = /^[^/]*\/\/[^/@]*:[^/@]*@/;
/** The message does not quote the input, which may contain a password. */
const NOT_A_SOURCE = {
  error: 'expected a database URL such as "postgres://backup@db.example.test/postgres", without a password',
};
const source = z
  .string(NOT_A_SOURCE)
  .refine((value) => ADDRESS.test(value) && !WITH_PASSWORD.test(value), NOT_A_SOURCE)
  .meta({ pattern: ADDRESS.source, not: { pattern: WITH_PASSWORD.source } });
const QUERY_PATTERN = /^[^:]+:\s*\S/;
const queries = z
  .array(text(QUERY, (value) => QUERY_PATTERN.test(value), { pattern: QUERY_PATTERN.source }))
  .default([]);
const WORKLOAD_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$/;
const workloadName = text(
  'a name such as "uploads": letters, digits and "-", at most 63 characters',
  (value) => WORKLOAD_NAME.test(value),
  { pattern: WORKLOAD_NAME.source },
);

const relatedSource = z.strictObject({
  name: workloadName,
  source,
  every: duration("15m").optional(),
  schedule: schedule.optional(),
  rpo: duration("15m").optional(),
  queries,
  after: z.array(workloadName).default([]),
});
export type RelatedSourceDocument = z.output<typeof relatedSource>;

export const backupFields = z.strictObject({
  external: z.boolean(expected("true or false")).optional(),
  source: source.optional(),
  repository: text(REPOSITORY, (value) => parseRepositoryLocation(value, null) !== null, {
    pattern: "\\S",
  }).optional(),
  passwordFile: file.optional(),
  credentialsFile: file.optional(),
  location: z
    .strictObject({
      site: z.string(expected("a site name")).optional(),
      region: z.string(expected("a region name")).optional(),
    })
    .optional(),
  bandwidth: text('a bandwidth such as "100Mbit/s"', (value) => parseBandwidth(value) !== null, {
    pattern: POSITIVE_BANDWIDTH_PATTERN.source,
  }).optional(),
  every: duration("1d").optional(),
  schedule: schedule.optional(),
  rpo: duration("1m").optional(),
  keep: z.strictObject({ last: count(10_000).default(7), days: count(36_500).default(30) }).prefault({}),
  restoreTest: z
    .strictObject({
      every: text(
        'a duration of at least 5s such as "7d", or "never"',
        (value) => value === "never" || (parseDurationMs(value.trim()) ?? 0) >= DURATION_MIN_MS,
        { pattern: "^never$|[1-9]" },
      ).default("7d"),
      queries,
    })
    .optional(),
  verifyData: z.boolean(expected("true or false")).optional(),
  with: z.array(relatedSource).max(20, expected("at most 20 entries")).default([]),
});

export type BackupDocument = z.output<typeof backupFields>;

/** Only a PostgreSQL plan may omit the source (rules/backup-group.ts). */
const schemeOf = (source = "postgres:"): string => source.slice(0, source.indexOf(":")).toLowerCase();
const EVERY_DAY = "1d";
const durationMs = (text: string): number => parseDurationMs(text.trim()) ?? 0;

type BackupTiming = Pick<BackupDocument, "source" | "every" | "schedule" | "rpo">;

export const toBackupSchedule = ({
  every,
  schedule,
}: Pick<BackupTiming, "every" | "schedule">): BackupSchedule =>
  schedule === undefined
    ? { kind: "every", ms: durationMs(every ?? EVERY_DAY) }
    : { kind: "cron", pattern: schedule.cron, timeZone: schedule.timeZone };

export const backupRpoMs = (backup: BackupTiming): number =>
  backup.rpo === undefined
    ? defaultRpoMs(schemeOf(backup.source), toBackupSchedule(backup))
    : durationMs(backup.rpo);

/** A source without its own schedule inherits the main one, so that they are backed up at the same time. */
export const effectiveTiming = (related: RelatedSourceDocument, main: BackupDocument): BackupTiming => {
  const { source, rpo } = related;
  const { every, schedule } = related.every === undefined && related.schedule === undefined ? main : related;
  return { source, every, schedule, rpo };
};

export const backupSchema = backupFields.superRefine((backup, context) => {
  const { external, keep: _hasDefault, with: related, ...settings } = backup;
  if (external === true) {
    for (const key of [...Object.keys(settings), ...(related.length === 0 ? [] : ["with"])])
      context.addIssue({
        code: "custom",
        path: [key],
        message: "with external: true, Outlast takes no backups: remove one of the two keys",
      });
    return;
  }
  if (backup.repository === undefined)
    context.addIssue({
      code: "custom",
      path: [],
      message: `"repository" is missing: expected ${REPOSITORY}`,
    });
  const location = parseRepositoryLocation(backup.repository ?? "", null);
  if (location !== null && isExternalLocation(location))
    context.addIssue({
      code: "custom",
      path: ["repository"],
      message:
        "Outlast cannot write backups to a pgBackRest stanza or a Barman repository; to read one, pass it with --repository",
    });
  checkTiming(backup, [], context);
  for (const [at, each] of backup.with.entries())
    checkTiming(effectiveTiming(each, backup), ["with", at], context);
});

function checkTiming(
  backup: BackupTiming,
  at: readonly (string | number)[],
  context: { addIssue(issue: { code: "custom"; path: (string | number)[]; message: string }): void },
): void {
  const scheme = schemeOf(backup.source);
  const refuse = (path: keyof BackupTiming, message: string) =>
    context.addIssue({ code: "custom", path: [...at, path], message });
  if (!backedUpSchemes().includes(scheme))
    return refuse(
      "source",
      `backups of ${scheme}:// are not supported; the supported schemes are ${backedUpSchemes().join(", ")}`,
    );
  const minimumMs = minimumRpoMs(scheme, toBackupSchedule(backup));
  if (backupRpoMs(backup) < minimumMs)
    refuse(
      "rpo",
      `${scheme} has no log to archive between backups, so up to ${formatDurationMs(minimumMs)} of data can be lost: set rpo to at least that, or back up more often`,
    );
}

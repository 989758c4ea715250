// Defines the schema of `spec.proof`, which plans and rehearsal files share.
import * as z from "zod";
import { DEFAULT_GRACE_MS, type ProofSpec } from "../../core/api/proof-record.ts";
import { parseRepositoryLocation } from "../../core/backup.ts";
import { parseDurationMs } from "../../core/text/units.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { calendarProblem } from "../../storage/proof/calendar.ts";
import { checkCronKeys, TIME_ZONE } from "./cron.ts";
import { positiveDuration, text } from "./scalars.ts";

const CRON = 'a cron expression such as "0 3 1 * *" (minute, hour, day, month, weekday)';
/** The message does not quote the input, which may contain a password. */
const NOT_A_LOCATION = {
  error: 'expected "/DIRECTORY" or "s3:https://HOST/BUCKET/PREFIX", without a password',
};
const LOCATION = /^(?:\/[^\r\n]+|s3:https?:\/\/[^\s/@]+\/[^\s/]\S*)$/;

const BACKUP_SOURCE = '"plan", or the absolute path of a rehearsal file or a repository';

const scheduleKeys = {
  cron: z.string(expected(CRON)),
  timeZone: text(TIME_ZONE, /^[A-Za-z][\w+/-]*$/).default("UTC"),
  grace: positiveDuration("1d").optional(),
};

const checkCron = checkCronKeys(CRON, calendarProblem);

const locationKeys = {
  records: z
    .string(NOT_A_LOCATION)
    .regex(LOCATION, { ...NOT_A_LOCATION, abort: true })
    .refine((value) => value.startsWith("/") || URL.canParse(value.slice("s3:".length)), NOT_A_LOCATION),
  credentialsFile: text(
    'an absolute file path such as "/etc/outlast/records.credentials"',
    /^\/./,
  ).optional(),
};

export const rehearsalProofSchema = z.strictObject({
  ...locationKeys,
  schedule: z.strictObject(scheduleKeys).superRefine(checkCron).optional(),
});

const drillKeys = {
  ...scheduleKeys,
  scenario: text('a scenario such as "lose-site"', /^[a-z][a-z-]{0,63}$/).default("lose-site"),
};

export const recipeProofSchema = z.strictObject({
  ...locationKeys,
  schedule: z.strictObject(drillKeys).superRefine(checkCron).optional(),
});

export const planProofSchema = z.strictObject({
  ...locationKeys,
  schedule: z
    .strictObject({
      ...drillKeys,
      fromBackup: text(BACKUP_SOURCE, /^(?:plan|\/[^\r\n]+)$/).optional(),
    })
    .superRefine(checkCron)
    .optional(),
});

export function toProofSpec({
  records,
  credentialsFile,
  schedule,
}: z.output<typeof planProofSchema | typeof rehearsalProofSchema>): ProofSpec {
  const location = parseRepositoryLocation(records, credentialsFile ?? null);
  if (location?.kind !== "folder" && location?.kind !== "s3")
    throw new RangeError("the location of the records was not validated");
  if (schedule === undefined) return { location, schedule: null, scenario: null };
  const source = "fromBackup" in schedule ? schedule.fromBackup : undefined;
  return {
    location,
    ...(source === undefined ? {} : { fromBackup: source === "plan" || source }),
    schedule: {
      ...(source === undefined ? {} : { needsUserData: true }),
      timing: {
        kind: "cron",
        pattern: schedule.cron.trim().split(/\s+/).join(" "),
        timeZone: schedule.timeZone,
      },
      graceMs: parseDurationMs(schedule.grace ?? "") ?? DEFAULT_GRACE_MS,
    },
    scenario: "scenario" in schedule ? schedule.scenario : null,
  };
}

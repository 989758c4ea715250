// Reads the record of the settings that `outlast apply` has given a machine. A service keeps it in its own directory,
// because only root may write the installed plan.
import { join, resolve } from "node:path";
import * as z from "zod";
import { appliedPlanSchema, planSettingsSchema } from "../../core/api/applied-plan.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import {
  INSTALL_RECORD_FILE,
  INSTALLED_CACHE_DIRECTORY,
  INSTALLED_PLAN_FILE,
  installedBalancerDirectory,
} from "../../platform/runtime/directories.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import {
  ifMissing,
  ifMissingOrForbidden,
  ifNotWritable,
} from "../../platform/runtime/files/expected-errors.ts";
import {
  fileSize,
  OWNER_ONLY,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../platform/runtime/files/files.ts";
import { statedValues } from "../creation-defaults.ts";
import { mergeSettings, planSettingsOf, withPlanSettings } from "./settings.ts";

const recordSchema = appliedPlanSchema.extend({
  version: z.literal(1),
  workload: z.string(),
  /** The settings of the installed plan when this was written. */
  installed: planSettingsSchema,
  /** The site is no longer part of the workload. */
  isRemoved: z.literal(true).optional(),
});
export type AppliedPlanRecord = z.infer<typeof recordSchema>;

export const appliedPlanFile = (directory: string): string => join(directory, "applied-plan.json");

/** Returns null if there is no record for the plan in `planText`. Throws PLAN_INVALID (exit 2). */
export function parseAppliedPlan(
  text: string | null,
  file: string,
  planText: string,
): AppliedPlanRecord | null {
  if (text === null) return null;
  const record = recordSchema.safeParse(parseJsonOrNull(text)).data;
  if (record !== undefined) return record.workload === statedValues(planText).name ? record : null;
  throw definiteError(
    "PLAN_INVALID",
    2,
    "the record of the applied plan is damaged, or a later release wrote it",
    file,
    "delete this file, and install the cluster's current plan on this machine",
  );
}

export const withAppliedPlan = (planText: string, record: AppliedPlanRecord | null): string =>
  record === null
    ? planText
    : withPlanSettings(planText, mergeSettings(planSettingsOf(planText), record.installed, record.settings));

export async function isRemovedSite(directory: string): Promise<boolean> {
  const text = await readText(appliedPlanFile(directory)).catch(ifMissingOrForbidden(null));
  return recordSchema.safeParse(parseJsonOrNull(text ?? "")).data?.isRemoved === true;
}

const installationSchema = z.object({ workload: z.string(), dataFolder: z.string().nullable() });

/** Returns the directory of the machine's agent, or else of its balancer, from the text of the installation record. */
export function serviceDirectoryOf(installRecordText: string): string | null {
  const { data } = installationSchema.safeParse(parseJsonOrNull(installRecordText));
  return data === undefined ? null : (data.dataFolder ?? installedBalancerDirectory(data.workload));
}

const MACHINE_PATHS = { installRecord: INSTALL_RECORD_FILE, cache: INSTALLED_CACHE_DIRECTORY };
const markerFile = (cache: string): string => join(cache, "plan-applied");

/** An empty file shows the users who may not read the record that a plan has been applied. */
export async function updateAppliedMarker({ revision }: AppliedPlanRecord): Promise<void> {
  const file = markerFile(MACHINE_PATHS.cache);
  await (revision > 0 ? writeFileAtomic(file, "", OWNER_ONLY) : removeTree(file)).catch(
    ifNotWritable(undefined),
  );
}

/**
 * Returns the record of this machine's agent or gateway, or null if it has none. If the record is unreadable, this calls
 * `onUnreadable` and returns null, because commands must work while the agent's disk fails.
 */
export async function readInstalledRecord(
  planText: string,
  onUnreadable: (message: string) => void,
  { installRecord, cache } = MACHINE_PATHS,
): Promise<AppliedPlanRecord | null> {
  let file = installRecord;
  try {
    const text = await readText(installRecord).catch(ifMissingOrForbidden(null));
    const directory = serviceDirectoryOf(text ?? "");
    if (directory === null) return null;
    file = appliedPlanFile(directory);
    const isApplied = (await fileSize(markerFile(cache)).catch(ifMissingOrForbidden(null))) !== null;
    const recordText = await readText(file).catch((isApplied ? ifMissing : ifMissingOrForbidden)(null));
    return parseAppliedPlan(recordText, file, planText);
  } catch (cause) {
    const reason = cause instanceof OutlastError ? cause.failure.what : errorMessage(cause);
    onUnreadable(`cannot read ${file}, so the plan may lack what 'outlast apply' has changed: ${reason}`);
    return null;
  }
}

export const isInstalledPlan = (path: string): boolean => resolve(path) === INSTALLED_PLAN_FILE;

/** The installed plan stands for the one that the machine runs. Any other file is taken as it is. */
export const asRunning = async (
  path: string,
  planText: string,
  onUnreadable: (message: string) => void,
): Promise<string> =>
  isInstalledPlan(path)
    ? withAppliedPlan(planText, await readInstalledRecord(planText, onUnreadable))
    : planText;

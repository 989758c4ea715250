// Reads the record of the settings that `outlast apply` has given a machine. A service keeps it in its own directory,
// because only root may write the installed plan.
import { join, resolve } from "node:path";
import * as z from "zod";
import { appliedPlanSchema, planSettingsSchema } from "../../core/api/applied-plan.ts";
import { definiteError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import {
  INSTALL_RECORD_FILE,
  INSTALLED_PLAN_FILE,
  installedBalancerDirectory,
} from "../../platform/runtime/directories.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";
import { readText } from "../../platform/runtime/files/files.ts";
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

/** Returns the record of this machine's agent or gateway, or null if it has none that this user may read. */
export async function readInstalledRecord(planText: string): Promise<AppliedPlanRecord | null> {
  const read = (path: string) => readText(path).catch(ifMissingOrForbidden(null));
  const directory = serviceDirectoryOf((await read(INSTALL_RECORD_FILE)) ?? "");
  if (directory === null) return null;
  const file = appliedPlanFile(directory);
  return parseAppliedPlan(await read(file), file, planText);
}

/** The installed plan stands for the one that the machine runs. Any other file is taken as it is. */
export const asRunning = async (path: string, planText: string): Promise<string> =>
  resolve(path) === INSTALLED_PLAN_FILE
    ? withAppliedPlan(planText, await readInstalledRecord(planText))
    : planText;

// Reads what a plan or a rehearsal file expects of its proof records, without the backups, paths and secrets that the file names.
import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import * as z from "zod";
import { parseRepositoryLocation } from "../../core/backup.ts";
import { type OutlastError, usageError } from "../../core/outcome.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { planProofSubject } from "../../plan/analysis/proof.ts";
import { checkLabPlan, readPlanText } from "../../plan/load.ts";
import { toProofSpec } from "../../plan/schema/proof.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import { digestOf } from "../../storage/proof/encoding.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import type { RehearsalDocument } from "../rehearsal/schema.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { isRecipePlan, type RecipePlan } from "../../core/plan/recipe-plan.ts";
import { namesRecipe } from "../../plan/recipe/names-recipe.ts";

/** A digest of a short password could be reversed, so the values of variables are left out, and passwords are masked. */
function withoutSecrets(key: string, value: unknown): unknown {
  if (key === "environment" && typeof value === "object" && value !== null) return Object.keys(value).sort();
  if (key === "password") return undefined;
  return typeof value === "string" ? maskPasswords(value) : value;
}

/** Two copies of a file in different directories test different backups. */
function withAbsoluteSource<Entry extends { readonly from?: string | undefined }>(
  entry: Entry,
  file: string,
): Entry {
  const kind = parseRepositoryLocation(entry.from ?? "", null)?.kind ?? "folder";
  return kind === "folder" ? { ...entry, from: resolve(dirname(file), entry.from ?? "") } : entry;
}

/** Returns null if the file keeps no records. */
export function rehearsalProofSubject(
  { metadata: { name }, spec }: RehearsalDocument,
  file: string,
): ProofSubject | null {
  const { proof, notify: _, ...written } = spec;
  const settings = {
    ...written,
    databases: spec.databases.map((entry) => withAbsoluteSource(entry, file)),
    directories: spec.directories.map((entry) => withAbsoluteSource(entry, file)),
  };
  if (proof === undefined) return null;
  const { location, schedule } = toProofSpec(proof);
  const configuration = digestOf(JSON.parse(JSON.stringify(settings, withoutSecrets)));
  const scope = { name, subject: null };
  return {
    name,
    location,
    type: "rehearsal",
    configuration,
    scheduled: schedule === null ? [] : [{ type: "rehearsal", scope, schedule, configuration }],
  };
}

/** False for a pipe, which can be read only once. */
export const isRegularFile = async (file: string): Promise<boolean> =>
  (await stat(file).catch(ifMissingOrForbidden(null)))?.isFile() === true;

const rehearsalKind = z.object({ kind: z.literal("Rehearsal") });

export const isRehearsalFile = async (file: string): Promise<boolean> =>
  (await isRegularFile(file)) &&
  rehearsalKind.safeParse(readYaml(await readPlanText(file), file, "a rehearsal", z.unknown()).raw).success;

/** Whether the file describes only a test, and no running system: a rehearsal, or the plan of a recipe with records. */
export const describesOnlyTests = async (file: string): Promise<boolean> =>
  (await isRehearsalFile(file)) ||
  ((await isRegularFile(file)) &&
    namesRecipe(await readPlanText(file)) &&
    (await checkLabPlan(file)).proof !== undefined);

export const labPlanProofSubject = async (plan: Plan | RecipePlan): Promise<ProofSubject | null> =>
  isRecipePlan(plan)
    ? (await import("../../plan/recipe/last-drill.ts")).recipeProofSubject(plan)
    : planProofSubject(plan);

/** `subject` is null if the file keeps no records. Throws (exit 2) if the file is invalid. */
export async function loadProofFile(
  file: string,
): Promise<Pick<ProofSubject, "name" | "type"> & { readonly subject: ProofSubject | null }> {
  if (await isRehearsalFile(file)) {
    const document = await (await import("../rehearsal/load.ts")).readRehearsalDocument(file);
    return {
      name: document.metadata.name,
      type: "rehearsal",
      subject: rehearsalProofSubject(document, file),
    };
  }
  const plan = await checkLabPlan(file);
  return { name: plan.name, type: "drill", subject: await labPlanProofSubject(plan) };
}

export const noProofRecordsError = (file: string): OutlastError =>
  usageError("this file keeps no proof records", file, "add spec.proof.records (docs/how-to/schedule.md)");

/** Throws (exit 2) if the file is invalid or keeps no records. */
export async function loadProofSubject(file: string): Promise<ProofSubject> {
  const { subject } = await loadProofFile(file);
  if (subject === null) throw noProofRecordsError(file);
  return subject;
}

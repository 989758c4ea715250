// Keeps the problems of a restore in the restored copy, so that `outlast restore-rows` can report them.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { definiteError, externalCode } from "../../../core/outcome.ts";
import { PROBLEM_SEVERITIES, type Problem, problemFromJson, problemJson } from "../../../core/problem.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import type { AnyBackupDriver, RestoreDelivery } from "../../../engines/backup/contract.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";

export const PROBLEM_RECORD_FILE = "outlast-restore-problems.json";
const FORMAT = "outlast-restore-problems=1";

const problemSchema = z.object({
  code: z.string().transform(externalCode),
  severity: z.enum(PROBLEM_SEVERITIES),
  place: z.string().nullable(),
  cause: z.string(),
  remedy: z.string(),
});
const recordSchema = z.object({ format: z.literal(FORMAT), problems: z.array(problemSchema).min(1) });

/** Records the problems that are not warnings. A record that came with a physical backup is about another restore, and is removed. */
export async function recordRestoreProblems(
  directory: string,
  driver: AnyBackupDriver,
  role: RestoreDelivery["role"],
  problems: readonly Problem[] = [],
): Promise<void> {
  if (!("findLastGood" in driver)) return; // It has no rows, and in a file backup, a file of that name is the user's.
  const path = join(directory, PROBLEM_RECORD_FILE);
  const recorded = problems.filter(({ severity }) => severity !== "warning").map(problemJson);
  if (role !== "copy" || recorded.length === 0) return await rm(path, { force: true });
  // Without a mode, the file goes to the directory's owner, as whom pg_basebackup reads it.
  await writeFileAtomic(path, `${JSON.stringify({ format: FORMAT, problems: recorded }, null, 2)}\n`);
}

/** Throws RECORD_DAMAGED. */
export async function readRestoreProblems(directory: string): Promise<readonly Problem[]> {
  const path = join(directory, PROBLEM_RECORD_FILE);
  const text = await readText(path);
  if (text === null) return [];
  const record = recordSchema.safeParse(parseJsonOrNull(text));
  if (record.success) return record.data.problems.map(problemFromJson);
  throw definiteError(
    "RECORD_DAMAGED",
    3,
    "the restore reported problems, but their record is damaged or was written by a newer release; nothing was changed",
    path,
    "restore again into an empty directory, or remove this file if you have reviewed the output of that restore",
  );
}

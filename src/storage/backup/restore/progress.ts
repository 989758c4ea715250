// Records the progress of a restore, so that the next restore into the same directory can resume it. The progress file
// is kept outside that directory, and describes only what has been flushed to disk. A restore is in one of two phases:
//
//   steps      Each step adds files, and the progress file lists them all. Unlisted files are from an incomplete step
//              and are deleted. If a listed file has changed, the restore starts from scratch.
//   in place   The engine modifies the files. Only its driver knows whether the restore can resume.
import { lstatSync } from "node:fs";
import { rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import * as z from "zod";
import { OutlastError } from "../../../core/outcome.ts";
import {
  clearDirectory,
  listDirectory,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import { formatBranch } from "../../../engines/backup/timeline-branch.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";
import type { RestoreDelivery } from "../../../engines/backup/contract.ts";
import { translateDiskFull } from "../../../engines/backup/full-disk.ts";
import type { InPlaceRestoreState, RestoreSteps } from "../../../engines/backup/restore-directory.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";

const inPlaceSchema: z.ZodType<InPlaceRestoreState> = z.object({
  stage: z.enum(["arriving", "arrived", "replaying", "whole"]),
  to: z.string().nullable(),
  path: z.string().default(""),
  found: z.string().nullable(),
});

const progressSchema = z.object({
  format: z.literal("outlast-restore=1"),
  backup: z.string(),
  folder: z.string(),
  done: z.array(z.string()),
  files: z.record(z.string(), z.string()),
  inPlace: inPlaceSchema.nullable(),
});
type RecordedProgress = Readonly<z.infer<typeof progressSchema>>;

export interface RestoreStepsTask {
  /** The target directory, which contains only files of the restore. */
  readonly directory: string;
  /** Path of the progress file. The caller removes it when it takes over the directory's contents. */
  readonly progressFile: string;
  readonly choice: RestoreChoice;
  readonly delivery?: RestoreDelivery;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Error codes that mean the engine cannot use the files. */
const UNUSABLE = /^(?:RESTORED_|BACKUP_NOT_LOADED|LOG_NOT_REPLAYED)/;

/** `wasResumed` is true if an interrupted attempt was resumed. */
export async function withRestoreSteps<T>(
  task: RestoreStepsTask,
  restore: (steps: RestoreSteps) => Promise<T>,
): Promise<{ readonly value: T; readonly wasResumed: boolean }> {
  const steps = await openSteps(task);
  const attempt = async () => {
    try {
      return await translateDiskFull(task.directory, restore(steps));
    } finally {
      await steps.written();
    }
  };
  const wasInPlace = steps.inPlaceState() !== null;
  try {
    const value = await attempt().catch(async (cause: unknown) => {
      if (!wasInPlace || !steps.wasResumed() || task.signal.aborted || !UNUSABLE.test(codeOf(cause)))
        throw cause;
      await steps.startOver((cause as OutlastError).failure.what);
      return await attempt();
    });
    return { value, wasResumed: steps.wasResumed() };
  } catch (cause) {
    if (codeOf(cause) === "NOT_ON_DISK") await rm(task.progressFile, { force: true });
    throw withResumeAdvice(cause, task);
  }
}

const codeOf = (cause: unknown): string => (cause instanceof OutlastError ? cause.failure.code : "");

const RESUME_ADVICE = "run the same command again to resume the restore";

function withResumeAdvice(cause: unknown, { directory, signal }: RestoreStepsTask): unknown {
  if (signal.aborted)
    return new OutlastError(
      {
        code: "INTERRUPTED",
        definite: false,
        what: "the restore was interrupted before it finished",
        where: directory,
        next: RESUME_ADVICE,
      },
      130,
    );
  if (!(cause instanceof OutlastError) || cause.failure.code !== "REPOSITORY_UNREACHABLE") return cause;
  return new OutlastError({
    ...cause.failure,
    next: `check the network connection and the repository's server, then ${RESUME_ADVICE}`,
  });
}

async function openSteps(task: RestoreStepsTask) {
  const { directory, progressFile, choice, signal, progress } = task;
  const empty: RecordedProgress = {
    format: "outlast-restore=1",
    backup: choice.backup.id,
    folder: await directoryIdentity(directory),
    done: [],
    files: {},
    inPlace: null,
  };
  let current = empty;
  let wasResumed = false;
  /** The next step does not wait for this flush. Completed steps are recorded even if the restore is interrupted. */
  let writing = Promise.resolve();
  async function write(updated: RecordedProgress): Promise<void> {
    await writing;
    current = updated;
    writing = syncFileSystem(directory).then(() => writeFileAtomic(progressFile, JSON.stringify(updated)));
    writing.catch(reportedElsewhere); // the error is thrown where `writing` is next awaited
  }
  async function restartFromScratch(reason: string | null): Promise<void> {
    if (reason !== null) progress(`restarting the interrupted restore from scratch: ${reason}`);
    await writing;
    await rm(progressFile, { force: true });
    await clearDirectory(directory);
    [current, wasResumed] = [empty, false];
  }

  const recorded =
    (await listDirectory(directory)).length === 0 ? null : await resumableProgress(task, empty);
  if (recorded === null || typeof recorded === "string") await restartFromScratch(recorded);
  else {
    [current, wasResumed] = [recorded, true];
    progress(`resuming the interrupted restore: ${describeProgress(recorded)}`);
  }
  return {
    startOver: restartFromScratch,
    wasResumed: () => wasResumed,
    written: () => writing,
    inPlaceState: () => current.inPlace,
    async once(name: string, work: () => Promise<void>) {
      if (current.done.includes(name)) return;
      signal.throwIfAborted();
      await work();
      const files = current.inPlace === null ? await filesOf(directory) : {};
      await write({ ...current, done: [...current.done, name], files });
    },
    async recordStage(stage: InPlaceRestoreState["stage"], found: string | null = null) {
      await write({ ...current, files: {}, inPlace: { stage, to: choice.to, path: pathOf(task), found } });
      await writing;
    },
  };
}

/** Targets with a time are ordered by it, so a replay can continue to a later one. */
const pathOf = ({ choice: { branch, lsn, to }, delivery }: RestoreStepsTask): string =>
  [
    branch && formatBranch(branch),
    to === null ? lsn : undefined,
    delivery?.role === "copy" ? undefined : delivery?.role,
  ]
    .join(" ")
    .trim();

const STAGES = {
  arriving: "the base backup was partly fetched",
  arrived: "the base backup was already fetched",
  replaying: "the base backup was already fetched, and replay had begun",
  whole: "recovery was complete, and only validation remains",
} as const satisfies Record<InPlaceRestoreState["stage"], string>;

/**
 * Step names are stored in the progress file of an interrupted restore, so an unclear one gets a label instead of a new
 * name.
 */
const STEP_LABELS: Readonly<Record<string, string>> = {
  "the copy, put together": "pg_combinebackup",
  "the WAL of the backup": "the base backup",
};

const describeProgress = ({ inPlace, done }: RecordedProgress): string =>
  inPlace === null
    ? `it had finished with ${STEP_LABELS[done.at(-1) ?? ""] ?? done.at(-1)}`
    : STAGES[inPlace.stage];

/**
 * Returns the recorded progress, after cleaning up the directory to match it, or the reason why the restore cannot
 * resume.
 */
async function resumableProgress(
  task: RestoreStepsTask,
  expected: RecordedProgress,
): Promise<RecordedProgress | string> {
  const { directory, progressFile, choice } = task;
  const recorded = parseProgress((await readText(progressFile)) ?? "");
  if (recorded === null || recorded.folder !== expected.folder) return "none of its steps had completed";
  if (recorded.backup !== expected.backup) return `it was restoring another backup, ${recorded.backup}`;
  if (recorded.inPlace?.stage === "whole" && recorded.inPlace.to !== choice.to)
    return "it had another target time";
  if (recorded.inPlace !== null)
    return recorded.inPlace.path === pathOf(task) ? recorded : "it had another recovery target";
  const files = await filesOf(directory);
  const changed = Object.keys(recorded.files).find((name) => files[name] !== recorded.files[name]);
  if (changed !== undefined) return `${changed} has been modified since`;
  for (const name of Object.keys(files))
    if (!Object.hasOwn(recorded.files, name)) await removeTree(join(directory, name));
  return recorded;
}

function parseProgress(text: string): RecordedProgress | null {
  // The file may be missing, or from another release.
  return progressSchema.safeParse(parseJsonOrNull(text)).data ?? null;
}

/** Other events are handled after this many files. */
const FILES_PER_TURN = 1_000;

/** Every step lists all files, and asynchronous calls would take five times as long. */
async function filesOf(directory: string, prefix = "", files: Record<string, string> = {}) {
  for (const [index, name] of (await listDirectory(directory)).entries()) {
    if (index % FILES_PER_TURN === 0) await setImmediate();
    const stats = lstatSync(`${directory}/${name}`, { throwIfNoEntry: false });
    if (stats === undefined) continue; // Its name is not UTF-8, so no database needs it.
    files[prefix + name] = stats.isDirectory() ? "folder" : `${stats.size} ${stats.mtimeMs}`;
    if (stats.isDirectory()) await filesOf(join(directory, name), `${prefix}${name}/`, files);
  }
  return files;
}

/**
 * Distinguishes a directory from a later one with the same path. The device number is omitted because it can change on
 * reboot.
 */
export async function directoryIdentity(directory: string): Promise<string> {
  const { ino, birthtimeMs } = await stat(directory);
  return `${ino}:${birthtimeMs}`;
}

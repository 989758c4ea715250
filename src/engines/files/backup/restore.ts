// Restores a directory with every attribute that restic stores. Some of them need root.
import { join, matchesGlob } from "node:path";
import { OutlastError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import type { RestoreResult, RestoreTask } from "../../backup/contract.ts";
import { withFetchProgress } from "../../backup/fetch-progress.ts";
import { translateDiskFull } from "../../backup/full-disk.ts";
import { invalidQueryError } from "../../backup/validation-query.ts";
import { UNRECORDED_STEPS } from "../../backup/restore-directory.ts";
import { moveRestoredUp, removeDefaultAcl } from "./move-up.ts";
import { walkDirectoryTree } from "./walk.ts";

/** restic ignores permission errors without root, and an ACL can make a file read-only before its other attributes are set. */
const WITHOUT_ROOT_WARNING =
  "warning: without root, the restore omits owners, device files, privileged extended attributes, and the extended attributes of read-only files that have an ACL; restore as root to get them";

export async function restoreFiles(task: RestoreTask): Promise<RestoreResult> {
  const { directory, queries, resumableSteps = UNRECORDED_STEPS } = task;
  const invalidQuery = queries.find(({ database }) => database !== "files");
  if (invalidQuery !== undefined)
    throw invalidQueryError(
      invalidQuery,
      "files: invoices/**/*.pdf",
      "the number of files that match the pattern",
    );
  const startedMs = clock.nowMs();
  if (resumableSteps.inPlaceState()?.stage === "arrived")
    await resumableSteps.startOver("it was interrupted while moving files into place");
  if (resumableSteps.inPlaceState()?.stage !== "whole")
    await fetchFiles(withFetchProgress(task, [task.choice.backup]));
  if (process.getuid?.() !== 0 && task.isRestoreTest !== true) task.progress(WITHOUT_ROOT_WARNING);
  const counts = queries.map(() => 0);
  let [files, bytes] = [0, 0];
  for await (const { name, stats } of walkDirectoryTree(directory)) {
    files += 1;
    bytes += stats.size;
    for (const [index, { text }] of queries.entries())
      if (matchesName(name, text)) counts[index] = (counts[index] ?? 0) + 1;
  }
  return {
    databases: [{ name: "files", bytes }],
    holds: `${files} files`,
    answers: counts.map(String),
    lastWriteAt: null,
    copiedMs: clock.nowMs() - startedMs,
    replayedMs: 0,
    start: null,
  };
}

async function fetchFiles({
  choice,
  directory,
  repository,
  signal,
  resumableSteps = UNRECORDED_STEPS,
}: RestoreTask): Promise<void> {
  const stagingDirectory = await makeDirectory(
    join(directory, `.outlast-${encodeURIComponent(choice.backup.id)}`),
    0o700,
  );
  await removeDefaultAcl(stagingDirectory, signal);
  await resumableSteps.recordStage("arriving");
  try {
    await translateDiskFull(
      directory,
      repository.restoreDirectory(choice.backup.snapshot, stagingDirectory, signal),
    );
  } catch (cause) {
    // Free the disk space.
    if (cause instanceof OutlastError && cause.failure.code === "DISK_FULL")
      await removeTree(stagingDirectory);
    throw cause;
  }
  await resumableSteps.recordStage("arrived");
  await moveRestoredUp(stagingDirectory, directory, signal);
  await resumableSteps.recordStage("whole");
}

/** Matches like a shell glob, except that "*" also matches names that begin with a dot. */
const matchesName = (name: string, pattern: string): boolean =>
  matchesGlob(name, pattern) || matchesGlob(name.replaceAll(/(^|\/)\./g, "$1_"), pattern);

// Restores a directory with every attribute that restic stores. Some of them need root.
import { join, matchesGlob } from "node:path";
import { OutlastError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import type { RestoreResult, RestoreTask } from "../../backup/contract.ts";
import { translateDiskFull } from "../../backup/full-disk.ts";
import { invalidQueryError } from "../../backup/validation-query.ts";
import { UNRECORDED_STEPS } from "../../backup/restore-directory.ts";
import { moveRestoredUp, removeDefaultAcl } from "./move-up.ts";
import { walkDirectoryTree } from "./walk.ts";

/** restic ignores permission errors without root, and an ACL can make a file read-only before its other attributes are set. */
const WITHOUT_ROOT =
  "warning: without root, the restore omits owners, device files, privileged extended attributes, and the extended attributes of read-only files that have an ACL; restore as root to get them";

export async function restoreFiles(task: RestoreTask): Promise<RestoreResult> {
  const { folder, queries, steps = UNRECORDED_STEPS } = task;
  const strange = queries.find(({ database }) => database !== "files");
  if (strange !== undefined)
    throw invalidQueryError(
      strange,
      "files: invoices/**/*.pdf",
      "the number of files that match the pattern",
    );
  const beganMs = clock.nowMs();
  if (steps.inPlace()?.stage === "arrived")
    await steps.beginAnew("it was interrupted while moving files into place");
  if (steps.inPlace()?.stage !== "whole") await fetchFiles(task);
  if (process.getuid?.() !== 0 && task.onTrial !== true) task.progress(WITHOUT_ROOT);
  const counts = queries.map(() => 0);
  let [files, bytes] = [0, 0];
  for await (const { name, stats } of walkDirectoryTree(folder)) {
    files += 1;
    bytes += stats.size;
    for (const [at, { text }] of queries.entries())
      if (matchesName(name, text)) counts[at] = (counts[at] ?? 0) + 1;
  }
  return {
    databases: [{ name: "files", bytes }],
    holds: `${files} files`,
    answers: counts.map(String),
    lastWriteAt: null,
    copiedMs: clock.nowMs() - beganMs,
    replayedMs: 0,
    start: null,
  };
}

async function fetchFiles({
  choice,
  folder,
  repository,
  signal,
  steps = UNRECORDED_STEPS,
}: RestoreTask): Promise<void> {
  const made = await makeDirectory(join(folder, `.outlast-${encodeURIComponent(choice.backup.id)}`), 0o700);
  await removeDefaultAcl(made, signal);
  await steps.note("arriving");
  try {
    await translateDiskFull(folder, repository.restoreFolder(choice.backup.snapshot, made, signal));
  } catch (cause) {
    // Free the disk space.
    if (cause instanceof OutlastError && cause.failure.code === "DISK_FULL") await removeTree(made);
    throw cause;
  }
  await steps.note("arrived");
  await moveRestoredUp(made, folder, signal);
  await steps.note("whole");
}

/** Matches like a shell glob, except that "*" also matches names that begin with a dot. */
const matchesName = (name: string, pattern: string): boolean =>
  matchesGlob(name, pattern) || matchesGlob(name.replaceAll(/(^|\/)\./g, "$1_"), pattern);

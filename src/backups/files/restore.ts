// A folder as it was: owners (when root restores it), links, times and names.
import { chmod, chown, readdir, rename, stat, utimes } from "node:fs/promises";
import { join, matchesGlob } from "node:path";
import { OutlastError } from "../../domain/outcome.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { listFolder, makeFolder, removeTree } from "../../runtime/files.ts";
import type { Restored, RestoreTask } from "../contract.ts";
import { orFullDisk } from "../full-disk.ts";
import { queryRefused } from "../query-refused.ts";
import { NO_STEPS } from "../steps.ts";
import { walk } from "./walk.ts";

export async function restoreFiles(task: RestoreTask): Promise<Restored> {
  const { folder, queries, steps = NO_STEPS } = task;
  const strange = queries.find(({ database }) => database !== "files");
  if (strange !== undefined)
    throw queryRefused(strange, "files: invoices/**/*.pdf", "the number of files with such names");
  const beganMs = clock.nowMs();
  if (steps.inPlace()?.stage === "arrived")
    await steps.beginAnew("its files were being moved to their place");
  if (steps.inPlace()?.stage !== "whole") await fetchFiles(task);
  const counts = queries.map(() => 0);
  let [files, bytes] = [0, 0];
  for await (const { name, stats } of walk(folder)) {
    files += 1;
    bytes += stats.size;
    for (const [at, { text }] of queries.entries())
      if (hasName(name, text)) counts[at] = (counts[at] ?? 0) + 1;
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
  steps = NO_STEPS,
}: RestoreTask): Promise<void> {
  const made = await makeFolder(join(folder, `.outlast-${encodeURIComponent(choice.backup.id)}`), 0o700);
  await steps.note("arriving");
  try {
    await orFullDisk(folder, repository.restoreFolder(choice.backup.snapshot, made, signal));
  } catch (cause) {
    // Its room is wanted.
    if (cause instanceof OutlastError && cause.failure.code === "DISK_FULL") await removeTree(made);
    throw cause;
  }
  await steps.note("arrived");
  await moveUp(made, folder);
  await steps.note("whole");
}

/** As a shell has it, but that "*" also stands for names that begin with a dot. */
const hasName = (name: string, pattern: string): boolean =>
  matchesGlob(name, pattern) || matchesGlob(name.replaceAll(/(^|\/)\./g, "$1_"), pattern);

/** restic gives the folder back under its own name; what is wanted is what was in it. */
async function moveUp(made: string, folder: string): Promise<void> {
  const [name = ""] = await listFolder(made);
  const inner = join(made, name);
  const { uid, gid, mode, atimeMs, mtimeMs } = await stat(inner);
  for (const child of await readdir(inner, { encoding: "buffer" }))
    await rename(
      Buffer.concat([Buffer.from(`${inner}/`), child]),
      Buffer.concat([Buffer.from(`${folder}/`), child]),
    );
  await removeTree(made);
  if (process.getuid?.() === 0) await chown(folder, uid, gid);
  await chmod(folder, mode & 0o7777);
  await utimes(folder, atimeMs / 1_000, mtimeMs / 1_000);
}

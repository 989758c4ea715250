// The private directory that holds a rehearsal's copy of the data.
//
// A file in the cache names the directory, and is locked while the rehearsal runs. The kernel releases the lock of a killed
// process, so the next rehearsal can tell which directories are left over, wherever they are.
import { rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { definiteError, type OutlastError, usageError } from "../../core/outcome.ts";
import { formatBackupSize } from "../../storage/backup/output/listing.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { waitUntil } from "../../platform/runtime/poll.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { tryFileLock } from "../../platform/runtime/files/file-lock.ts";
import {
  fileSize,
  listDirectory,
  makeDirectory,
  readText,
  removeTree,
} from "../../platform/runtime/files/files.ts";
import { realPathOf } from "../../platform/runtime/files/real-path.ts";
import { runCommand } from "../../platform/runtime/process.ts";
import { newToken } from "../../platform/runtime/random.ts";
import { diskSpace } from "../../platform/runtime/files/disk-space.ts";

export interface Workspace extends AsyncDisposable {
  readonly directory: string;
}

const PREFIX = "outlast-rehearsal-";
const UNPROTECT_WITHIN_MS = 3_600_000;
/** For the log that a server writes while it starts. */
const SPARE_BYTES = 400e6;
const WATCH_INTERVAL_MS = 200;

const registryOf = (cacheDirectory: string) => join(cacheDirectory, "rehearsals");

async function removeWorkspace(directory: string): Promise<void> {
  await removeTree(directory).catch(async (cause: NodeJS.ErrnoException) => {
    if (cause.code !== "EACCES" && cause.code !== "EPERM" && cause.code !== "ENOTEMPTY") throw cause;
    // A restored directory can be read-only. chmod does not follow the links that it finds.
    await runCommand(["chmod", "-R", "u+rwX", "--", directory], { timeoutMs: UNPROTECT_WITHIN_MS });
    await removeTree(directory);
  });
}

export async function removeLeftoverWorkspaces(
  cacheDirectory: string,
  progress: (line: string) => void,
): Promise<void> {
  const registry = registryOf(cacheDirectory);
  for (const name of await listDirectory(registry)) {
    const file = join(registry, name);
    // An empty file has just been created by a rehearsal that is about to lock it.
    const directory = (await readText(file)) ?? "";
    if (basename(directory) !== `${PREFIX}${name}`) continue;
    await using lock = await tryFileLock(file);
    if (lock === null) continue;
    if ((await fileSize(directory)) !== null)
      progress(`removing ${directory}, which a killed rehearsal left behind`);
    await removeWorkspace(directory);
    await rm(file, { force: true });
  }
}

export async function createWorkspace(parent: string, cacheDirectory: string): Promise<Workspace> {
  const name = newToken().slice(0, 12);
  const directory = join(await realPathOf(parent), `${PREFIX}${name}`);
  const file = join(await makeDirectory(registryOf(cacheDirectory), 0o700), name);
  await using cleanup = new AsyncDisposableStack();
  if (cleanup.use(await tryFileLock(file)) === null)
    throw new Error(`the new file ${file} is already locked`);
  await writeFile(file, directory);
  cleanup.defer(async () => {
    await removeWorkspace(directory);
    await rm(file, { force: true });
  });
  try {
    await makeDirectory(dirname(directory));
    await makeDirectory(directory, 0o700);
  } catch (cause) {
    throw usageError(
      `cannot create a directory for the copy: ${errorMessage(cause)}`,
      parent,
      "choose another one with --directory",
    );
  }
  return Object.assign(cleanup.move(), { directory });
}

const diskFullError = (directory: string, what: string): OutlastError =>
  definiteError(
    "DISK_FULL",
    3,
    what,
    dirname(directory),
    "free disk space, or choose another file system with --directory",
  );

/** Throws DISK_FULL. */
export async function requireDiskSpace(directory: string, bytes: number): Promise<void> {
  const [needed, free] = [bytes + SPARE_BYTES, (await diskSpace(directory)).freeBytes];
  if (free < needed)
    throw diskFullError(
      directory,
      `the restore needs at least ${formatBackupSize(needed)} of disk space, and ${formatBackupSize(free)} is free`,
    );
}

/**
 * Calls `onFull` before the disk is full, until the result is disposed of. The size of a loaded dump is not known in advance, and
 * production may use the same disk.
 */
export function watchDiskSpace(
  directory: string,
  clock: Clock,
  onFull: (error: OutlastError) => void,
): AsyncDisposable {
  const stop = new AbortController();
  const options = { clock, intervalMs: WATCH_INTERVAL_MS, signal: stop.signal };
  const watching = waitUntil(
    async () => (await diskSpace(directory)).freeBytes < SPARE_BYTES / 2,
    options,
  ).then((isFull) => {
    if (isFull)
      onFull(
        diskFullError(
          directory,
          `the rehearsal was stopped, because less than ${formatBackupSize(SPARE_BYTES / 2)} of disk space was left`,
        ),
      );
  });
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await watching;
    },
  };
}

// Claims the target directory of a restore. Existing user files are never overwritten, but the files of an interrupted
// restore are passed on to the next restore into the same directory.
//
// To distinguish the two, a claim file in the cache directory records the target and the start time, and its mtime
// serves as a heartbeat. The target was empty at the start, so files created between the start and the last heartbeat
// belong to the restore.
import { createHash } from "node:crypto";
import { type FileHandle, readlink, rm, stat, utimes, writeFile } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import * as z from "zod";
import { type OutlastError, refusalError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  fileCtimeMs,
  clearDirectory,
  listDirectory,
  makeDirectory,
  makeOwnedDirectory,
  readText,
} from "../../../platform/runtime/files/files.ts";
import { tryFileLock } from "../../../platform/runtime/files/file-lock.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { walkDirectoryTree } from "../../../engines/files/backup/walk.ts";
import { directoryIdentity } from "./progress.ts";
import { ifMissing, ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";

export interface ClaimedDirectory extends AsyncDisposable {
  /** Either empty, or as an interrupted restore left it. */
  readonly directory: string;
  /** Path of the restore's progress file (progress.ts). */
  readonly progressFile: string;
  empty(): Promise<void>;
  /** Hands the directory over to the user. Later restores will not delete its contents. */
  handOver(): Promise<void>;
}

export interface DirectoryClaimOptions {
  readonly cacheDirectory: string;
  readonly clock: Clock;
  readonly progress: (line: string) => void;
}

const HEARTBEAT_INTERVAL_MS = 1_000;
/** How late the heartbeat may be on a busy machine. */
const HEARTBEAT_SLACK_MS = 5_000;
/** A file modified more than this long after the last heartbeat may have been changed by someone else. */
const MODIFICATION_SLACK_MS = 2_000;
/** Allows for the coarse resolution of file system timestamps. */
const TICK_MS = 20;

const claimSchema = z.object({ folder: z.string(), identity: z.string(), beganMs: z.number() });

export async function claimRestoreDirectory(
  path: string,
  { cacheDirectory, clock, progress }: DirectoryClaimOptions,
): Promise<ClaimedDirectory> {
  const directory = resolve(path);
  const claimPath = claimFile(cacheDirectory, directory);
  await makeDirectory(dirname(claimPath));
  const lock = await tryFileLock(claimPath);
  if (lock === null)
    throw refusalError("TARGET_BUSY", "another restore is writing to this directory", directory, BUSY_ADVICE);
  try {
    const { exists, leftovers } = await inspect(directory, claimPath);
    if (leftovers?.changed != null) {
      progress(
        `restarting the interrupted restore from scratch: ${leftovers.changed} was modified after the interruption`,
      );
      await emptyDirectory(directory, claimPath);
    }
    if (leftovers === null)
      await makeOwnedDirectory(await foreignOwner(exists ? directory : dirname(directory)), directory);
    const startedMs = leftovers?.beganMs ?? Date.parse(clock.wall());
    await writeFile(
      claimPath,
      JSON.stringify({ folder: directory, identity: await directoryIdentity(directory), beganMs: startedMs }),
    );
  } catch (cause) {
    await lock.close();
    throw cause;
  }
  return holdClaim(directory, claimPath, lock, clock);
}

/** Throws if a restore would refuse the directory because of what is in it. Changes nothing. */
export async function checkRestoreDirectory(path: string, cacheDirectory: string): Promise<void> {
  const directory = resolve(path);
  await inspect(directory, claimFile(cacheDirectory, directory));
}

async function inspect(directory: string, claimPath: string) {
  const stats = await stat(directory).catch(ifMissing(null)); // the directory may not exist yet
  if (stats !== null && !stats.isDirectory())
    throw notEmptyError("the target exists and is not a directory", directory);
  const leftovers =
    stats !== null && (await listDirectory(directory)).length > 0
      ? await verifyLeftovers(directory, claimPath)
      : null;
  return { exists: stats !== null, leftovers };
}

const claimFile = (cacheDirectory: string, directory: string) =>
  join(cacheDirectory, "restores", createHash("sha256").update(directory).digest("hex").slice(0, 16));

const progressFileOf = (claimPath: string) => `${claimPath}.steps`;

async function emptyDirectory(directory: string, claimPath: string): Promise<void> {
  await rm(progressFileOf(claimPath), { force: true });
  await clearDirectory(directory);
}

function holdClaim(directory: string, claimPath: string, lock: FileHandle, clock: Clock): ClaimedDirectory {
  const stop = new AbortController();
  const beat = async () => {
    const now = new Date(clock.wall());
    // oxlint-disable-next-line outlast/no-discarded-error -- Without a heartbeat the next restore refuses, which is safe.
    await utimes(claimPath, now, now).catch(() => undefined);
  };
  const heartbeat = (async () => {
    while (!stop.signal.aborted) {
      await beat();
      await clock.sleep(HEARTBEAT_INTERVAL_MS, stop.signal);
    }
  })();
  return {
    directory,
    progressFile: progressFileOf(claimPath),
    empty: () => emptyDirectory(directory, claimPath),
    async handOver() {
      stop.abort();
      await heartbeat;
      await writeFile(claimPath, "");
      await rm(progressFileOf(claimPath), { force: true });
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await heartbeat;
      await beat();
      await lock.close();
    },
  };
}

/**
 * Throws unless an interrupted restore created everything in the directory. `changed` names an entry that was modified
 * since.
 */
async function verifyLeftovers(directory: string, claimPath: string) {
  const text = (await readText(claimPath)) ?? "";
  const claim = text === "" ? null : claimSchema.parse(JSON.parse(text));
  if (
    claim === null ||
    claim.folder !== directory ||
    !isSameIdentity(claim.identity, await directoryIdentity(directory))
  )
    throw notEmptyError(
      "the target directory is not empty, and a restore never overwrites existing files",
      directory,
    );
  const lastHeartbeatMs = (await fileCtimeMs(claimPath)) ?? 0;
  let changed =
    (await stat(directory)).ctimeMs > lastHeartbeatMs + MODIFICATION_SLACK_MS ? "the directory" : null;
  for await (const { name, stats } of walkDirectoryTree(directory, { withDirectories: true })) {
    if (
      stats.birthtimeMs < claim.beganMs - TICK_MS ||
      stats.birthtimeMs > lastHeartbeatMs + HEARTBEAT_SLACK_MS
    )
      throw notEmptyError(
        `the target directory holds an interrupted restore, but that restore did not create ${name}`,
        directory,
      );
    if (stats.ctimeMs > lastHeartbeatMs + MODIFICATION_SLACK_MS) changed ??= name;
  }
  const busyPid = await processWorkingIn(directory);
  if (busyPid !== null)
    throw refusalError(
      "TARGET_BUSY",
      `process ${busyPid} is still using this directory`,
      directory,
      `inspect it with 'ps ${busyPid}'. If an interrupted restore left it running, stop it with 'kill ${busyPid}', then run the restore again`,
    );
  return { beganMs: claim.beganMs, changed };
}

/** Earlier releases prefixed the identity with the device number. */
const isSameIdentity = (recorded: string, identity: string): boolean =>
  recorded === identity || recorded.endsWith(`:${identity}`);

/**
 * Returns the PID of a process whose working directory is inside `folder`, such as a database server or a user's shell.
 */
async function processWorkingIn(directory: string): Promise<string | null> {
  for (const id of await listDirectory("/proc")) {
    if (!/^\d+$/.test(id)) continue;
    const cwd = await readlink(`/proc/${id}/cwd`).catch(ifProcessHidden(""));
    if (`${cwd}${sep}`.startsWith(directory + sep)) return id;
  }
  return null;
}

const BUSY_ADVICE = "wait for that restore to finish, or choose another directory";

const notEmptyError = (what: string, where: string): OutlastError =>
  refusalError("TARGET_NOT_EMPTY", what, where, "choose a directory that is empty or does not exist yet");

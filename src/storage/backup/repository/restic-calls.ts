// Runs restic commands on one repository, and turns their failures into Outlast's errors.
import { join, resolve } from "node:path";
import {
  formatRepositoryLocation,
  type RepositorySpec,
  type RepositoryLocation,
} from "../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { readText, fileSize } from "../../../platform/runtime/files/files.ts";
import { watchBytesWritten } from "../../../platform/runtime/pipeline/pipeline.ts";
import { type CommandResult, runCommand, type RunCommandOptions } from "../../../platform/runtime/process.ts";
import type { Environment } from "../s3/bucket.ts";
import { mayHaveForeignLock } from "./foreign-locks.ts";
import { repositoryFailure } from "./restic-failures.ts";
import { type IdlePeriod, type PeerCheck, type WatchedRun, withResticWatchdog } from "./restic-watchdog.ts";
import { refuseRootInServiceRepository } from "./service-owner.ts";
import { sftpSshArguments } from "./sftp-address.ts";

export interface ResticOptions {
  /** The path of the binary. */
  readonly restic: string;
  readonly cacheDirectory: string;
  /**
   * A read-only endpoint that restic uses instead of the repository, and that includes deleted files
   * (src/storage/backup/s3/undeleted-view.ts).
   */
  readonly readFrom?: string;
  /** The user's environment, which may contain S3 credentials. */
  readonly env?: Environment;
  /** How long the repository may stall or fail before a command is stopped. */
  readonly stallMs?: number | undefined;
  /** The password of a repository that has no password file. */
  readonly password?: string | undefined;
}

export interface ResticCallOptions
  extends Pick<RunCommandOptions, "timeoutMs" | "cwd" | "input" | "outputMaxBytes" | "onStderr" | "graceMs"> {
  /** Called regularly with the bytes that restic has written. */
  readonly progress?: ((bytes: number) => void) | undefined;
  /** An exit code besides 0 that the caller handles itself. */
  readonly acceptedCode?: number;
  /** restic does not outlive this process, so the next restore finds nothing writing to its directory. */
  readonly diesWithParent?: boolean;
  /** A backup or restore that is expensive to repeat, and in which restic also waits for another process or file system. */
  readonly isTransfer?: boolean;
}

export type ResticCalls = ReturnType<typeof resticCalls>;

export const RESTIC_LONG_TIMEOUT_MS = 24 * 3_600_000;
const CALL_TIMEOUT_MS = 120_000;
const STALL_MS = 90_000;
const TRANSFER_STALL_FACTOR = 3;
/** For a transfer that waits either for its connection or for a local file system. */
const UNKNOWN_WAIT_FACTOR = 4;
/** Time for an interrupted restic to remove its lock. */
const GRACE_MS = 10_000;
/** For a restic that has neither a lock nor temporary files. It ignores SIGINT while it waits for an SFTP server. */
export const READER_GRACE_MS = 500;
const LOCK_WAIT_MS = 30_000;
const LOCKED_RETRY_MS = 1_000;
/** restic 0.14 retries each file that was deleted under it for most of a minute. */
const RETRIES_DELETED_FILE = /returned error, retrying after .*(?:no such file|does not exist)/;
/** That includes the lock of a process that ends while this one checks the locks, which it does before anything else. */
const RETRIES_RELEASED_LOCK = new RegExp(`Load\\(<lock/.*${RETRIES_DELETED_FILE.source}`);
const RESTARTS = 5;
const S3_CONNECTIONS = 32;
const WRITING_COMMANDS = ["backup", "forget", "prune", "rebuild-index"];

export function resticCalls(
  { storage: location, passwordFile }: RepositorySpec,
  { restic, cacheDirectory: cacheRoot, readFrom, password, stallMs = STALL_MS }: ResticOptions,
) {
  const where = formatRepositoryLocation(
    location.kind === "folder" ? { ...location, path: resolve(location.path) } : location,
  );
  const cacheDirectory = join(cacheRoot, "restic");
  const env: Record<string, string> = {
    RESTIC_REPOSITORY: readFrom === undefined ? where : `s3:${readFrom}`,
    ...(password === undefined
      ? { RESTIC_PASSWORD_FILE: resolve(passwordFile) }
      : { RESTIC_PASSWORD: password }),
    RESTIC_CACHE_DIR: cacheDirectory,
    RESTIC_PROGRESS_FPS: "0.1",
    ...(location.kind === "s3" && location.credentialsFile !== null
      ? { AWS_SHARED_CREDENTIALS_FILE: resolve(location.credentialsFile) }
      : {}),
  };
  /** For commands that need a round trip for each small file or megabyte. Those that hold whole pack files keep restic's five. */
  const manyConnections = location.kind === "s3" ? [`--option=s3.connections=${S3_CONNECTIONS}`] : [];
  const fail = (output: string) => new OutlastError(repositoryFailure(output, where));
  const noResponse = (ms: number) => fail(`no response within ${ms / 1_000} s: i/o timeout`);
  const command = (...args: readonly string[]) => [
    restic,
    ...sshKeepaliveOptions(location, stallMs),
    ...args,
  ];

  /** While an idle restic is within its limit, it is stopped only if a probe over a new connection fails. */
  function watched<T>(
    {
      isTransfer = false,
      waitsForPeer,
    }: { readonly isTransfer?: boolean; readonly waitsForPeer?: PeerCheck | undefined },
    signal: AbortSignal,
    run: WatchedRun<T>,
  ): Promise<T> {
    const limitMs = isTransfer ? stallMs * TRANSFER_STALL_FACTOR : stallMs;
    async function onIdle(watchSignal: AbortSignal, idle: IdlePeriod): Promise<void> {
      const { waitsFor, idleMs } = idle;
      if (isIdleTooLong(idle, { limitMs, isTransfer, isRemote: location.kind !== "folder" }))
        throw waitsFor === "local" && isTransfer ? stalledLocally(idleMs, where) : noResponse(idleMs);
      await callOnce(["cat", "config", "--no-lock"], watchSignal, {
        timeoutMs: stallMs,
        graceMs: READER_GRACE_MS,
      });
    }
    return withResticWatchdog({ limitMs, fail, waitsForPeer, onIdle }, signal, run);
  }

  /**
   * Retries while the repository is locked, and removes stale locks: those whose process is dead or that are half an
   * hour old. A lock held by another workload's retention is released soon.
   */
  async function unlocking<T>(signal: AbortSignal, action: () => Promise<T>): Promise<T> {
    const deadlineMs = clock.nowMs() + LOCK_WAIT_MS;
    while (true) {
      try {
        return await action();
      } catch (cause) {
        const isLocked = cause instanceof OutlastError && cause.failure.code === "REPOSITORY_LOCKED";
        if (!isLocked || clock.nowMs() > deadlineMs) throw cause;
      }
      await removeStaleLocks(signal);
      await clock.sleep(LOCKED_RETRY_MS, signal);
    }
  }

  async function removeStaleLocks(signal: AbortSignal): Promise<void> {
    // A lock that cannot be read has normally been released. `unlock` reports a repository that fails.
    const outputOf = async (args: readonly string[]) =>
      (await callUnless(RETRIES_DELETED_FILE, [...args, "--no-lock"], signal, { acceptedCode: 1 }))?.stdout ??
      "";
    if (!(await mayHaveForeignLock(outputOf))) await read(["unlock"], signal, {});
  }

  /** A restic that is stopped while it checks the other locks leaves its own behind. */
  const call = (
    args: readonly string[],
    signal: AbortSignal,
    options: ResticCallOptions = {},
  ): Promise<CommandResult> =>
    unlocking(signal, () =>
      restarting(args, signal, options, {
        on: RETRIES_RELEASED_LOCK,
        cleanUp: () => removeStaleLocks(signal),
      }),
    );

  async function callOnce(
    args: readonly string[],
    signal: AbortSignal,
    options: ResticCallOptions,
  ): Promise<CommandResult> {
    await requirePasswordFile(passwordFile, where);
    if (WRITING_COMMANDS.includes(args[0] ?? "")) await refuseRootInServiceRepository(location, signal);
    const argv =
      options.diesWithParent === true ? withParentDeathSignal(command(...args), "KILL") : command(...args);
    await using meter = new AsyncDisposableStack();
    const result = await watched(options, signal, (watchSignal, watch) =>
      runCommand(argv, {
        env,
        signal: watchSignal,
        onSpawn(child) {
          watch(child);
          if (options.progress !== undefined) meter.use(watchBytesWritten(child, options.progress));
        },
        timeoutMs: CALL_TIMEOUT_MS,
        graceMs: GRACE_MS,
        ...options,
      }),
    ).catch((cause: unknown) => {
      if (cause instanceof OutlastError && cause.failure.code === "PROGRAM_TIMED_OUT")
        throw noResponse(options.timeoutMs ?? CALL_TIMEOUT_MS);
      throw cause;
    });
    if (result.code !== 0 && result.code !== options.acceptedCode)
      throw fail(await withSshError(result.stderr || result.stdout, location, signal));
    return result;
  }

  /** Stops restic and returns null as soon as its error output matches `pattern`. */
  async function callUnless(
    pattern: RegExp,
    args: readonly string[],
    signal: AbortSignal,
    options: ResticCallOptions,
  ): Promise<CommandResult | null> {
    const matched = new AbortController();
    const onStderr = (output: string) => {
      options.onStderr?.(output);
      if (pattern.test(output)) matched.abort();
    };
    try {
      return await callOnce(args, AbortSignal.any([signal, matched.signal]), { ...options, onStderr });
    } catch (cause) {
      if (signal.aborted || !matched.signal.aborted) throw cause;
      return null;
    }
  }

  /** Starts the command again if its error output matches `restart.on`, which is quicker than restic's own retries. */
  async function restarting(
    args: readonly string[],
    signal: AbortSignal,
    options: ResticCallOptions,
    restart: { readonly on: RegExp; readonly cleanUp?: () => Promise<unknown> },
  ): Promise<CommandResult> {
    for (let count = 0; count < RESTARTS; count += 1) {
      const result = await callUnless(restart.on, args, signal, options);
      if (result !== null) return result;
      await restart.cleanUp?.();
    }
    return await callOnce(args, signal, options);
  }

  /** Runs a command without a lock. If retention deletes a file that it has already listed, it starts again. */
  const read = (
    args: readonly string[],
    signal: AbortSignal,
    options: ResticCallOptions,
  ): Promise<CommandResult> =>
    restarting([...args, "--no-lock"], signal, options, { on: RETRIES_DELETED_FILE });

  return { where, env, cacheDirectory, fail, call, read, unlocking, command, watched, manyConnections };
}

/** Work on a directory's metadata does not show as I/O, and a transfer may wait hours for a checkpoint or an index build. Pure. */
export function isIdleTooLong(
  { waitsFor, idleMs }: IdlePeriod,
  call: { readonly limitMs: number; readonly isTransfer: boolean; readonly isRemote: boolean },
): boolean {
  if (idleMs >= RESTIC_LONG_TIMEOUT_MS) return true;
  if (!call.isRemote || waitsFor === "unmeasured") return false;
  if (!call.isTransfer || waitsFor === "connection") return true;
  return waitsFor === "unknown" && idleMs >= UNKNOWN_WAIT_FACTOR * call.limitMs;
}

const stalledLocally = (idleMs: number, where: string): OutlastError =>
  new OutlastError({
    code: "PROGRAM_TIMED_OUT",
    definite: false,
    what: `the transfer made no progress for ${Math.round(idleMs / 3_600_000)} hours, although the repository responds`,
    where,
    next: "check the database and the file systems of this host, then run the command again",
  });

/** Checks the password file first, because restic would otherwise prompt without a terminal. */
export async function requirePasswordFile(file: string, where: string): Promise<void> {
  if (file === "") return; // The password comes from the join token.
  const password = await readText(file).catch((cause: NodeJS.ErrnoException) => {
    throw definiteError(
      "BACKUP_PASSWORD_MISSING",
      2,
      `the repository password file ${file} cannot be read: ${cause.message}`,
      where,
      "check the path, and run the command as a user that can read the file and enter its directory",
    );
  });
  if (password !== null && password.trim() !== "") return;
  const isMissing = (await fileSize(file)) === null;
  throw definiteError(
    "BACKUP_PASSWORD_MISSING",
    2,
    `the repository password file ${file} ${isMissing ? "does not exist" : "is empty"}`,
    where,
    `for a new repository, create it with (umask 077; openssl rand -base64 30 > ${file}), and keep a copy off site`,
  );
}

// Finds out why an SSH connection failed. restic forwards ssh's error output, unless restic exits before it has read
// it.

const TIMEOUT_MS = 15_000;
const SSH_OUTPUT_PREFIX = "subprocess ssh: ";

/**
 * Makes ssh end a dead connection, which a probe over a new one would not notice. restic has `sftp.args` only from 0.16.1,
 * so the whole command is given, unless a name would need quoting. Pure.
 */
function sshKeepaliveOptions(location: RepositoryLocation, stallMs: number): string[] {
  const args = location.kind === "sftp" ? sftpSshArguments(location.address) : null;
  if (args === null || !args.every((argument) => /^[\w.:@-]+$/.test(argument))) return [];
  const seconds = Math.ceil(stallMs / 1_000);
  const settings = `-oConnectTimeout=${seconds} -oServerAliveInterval=${Math.ceil(seconds / 3)} -oServerAliveCountMax=${3 * TRANSFER_STALL_FACTOR}`;
  return [`--option=sftp.command=ssh ${settings} ${args.join(" ")}`];
}

/** `output` is restic's output. If it lacks the reason, runs ssh again and prepends ssh's error output. */
async function withSshError(
  output: string,
  location: RepositoryLocation,
  signal: AbortSignal,
): Promise<string> {
  if (
    location.kind !== "sftp" ||
    output.includes(SSH_OUTPUT_PREFIX) ||
    !output.includes("unable to start the sftp session")
  )
    return output;
  const args = sftpSshArguments(location.address);
  if (args === null) return output;
  try {
    const { stderr } = await runCommand(["ssh", "-o", "BatchMode=yes", ...args], {
      signal,
      timeoutMs: TIMEOUT_MS,
    });
    return stderr
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => `${SSH_OUTPUT_PREFIX}${line}\n`)
      .concat(output)
      .join("");
    // oxlint-disable-next-line outlast/no-discarded-error -- restic's output already says that the server is unreachable.
  } catch {
    return output;
  }
}

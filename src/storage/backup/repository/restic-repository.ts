// An encrypted, deduplicated backup repository in a directory, on an SFTP server or in an S3 bucket. restic provides
// the storage (docs/reference/support.md); this file and restic-*.ts wrap its command line.
import { basename, dirname, resolve } from "node:path";
import * as z from "zod";
import type { RepositorySpec } from "../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { clearDirectory, listDirectory, readText } from "../../../platform/runtime/files/files.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { runPipeline } from "../../../platform/runtime/pipeline/pipeline.ts";
import { copyPath, directPath, threadPath } from "../../../platform/runtime/pipeline/data-paths.ts";
import { startThread } from "../../../platform/runtime/threads.ts";
import { repositoryObjectLock } from "../s3/object-lock.ts";
import { DATA_LABEL_PREFIX, recordToLabels } from "./labels.ts";
import {
  type ResticCallOptions,
  READER_GRACE_MS,
  RESTIC_LONG_TIMEOUT_MS,
  requirePasswordFile,
  resticCalls,
  type ResticOptions,
} from "./restic-calls.ts";
import type { PackedPart } from "./packing-thread.ts";
import { looksRandom, replaceFirstKey } from "./quick-key.ts";
import { repositoryFiles } from "./repository-files.ts";
import { checkRepository, findMissingData } from "./restic-check.ts";
import { hasOnlyMetadataErrors, repositoryFailure } from "./restic-failures.ts";
import { listForDeletion, listRepositoryFiles, listResticSnapshots } from "./restic-listing.ts";
import { hasParallelRestore, restoresSparseFiles } from "./restic-binary.ts";
import type { PeerCheck, WatchedRun } from "./restic-watchdog.ts";
import { refuseRootInServiceRepository } from "./service-owner.ts";
import { snapshotsToForget } from "./snapshot-references.ts";
import { findTruncatedMetadata } from "./truncated-metadata.ts";
import type { BackupRepository, SnapshotFile } from "../../../engines/backup/repository-contract.ts";
import { BACKUP_NICE } from "./nice.ts";

/** Runs restic at low priority, so that it does not slow down a database on the same host. */
const LOW_PRIORITY = ["nice", "-n", String(BACKUP_NICE)] as const;
const EXIT_FAILED = 1;
/** restic's exit code for a snapshot that lacks files it could not read. */
const EXIT_INCOMPLETE = 3;
/** Pruning locks the repository, so each run repacks only a limited amount. */
const REPACK_MAX = "2G";
/** Each archive batch adds two, every command loads them all, and only pruning merges them. */
const INDEX_FILES_MAX = 2_000;
/** Limits the length of the command line. */
const FORGOTTEN_PER_CALL = 500;
/** The longest that a timer allows, 24 days. The watchdog stops a transfer that makes no progress. */
const TRANSFER_TIMEOUT_MS = 2 ** 31 - 1;

const statsSchema = z.object({ total_size: z.number() });
const summarySchema = z.object({ message_type: z.literal("summary"), snapshot_id: z.string() });

const hasTakenAllInput: PeerCheck = ({ stdin }) =>
  stdin?.writableEnded === false && stdin.writableLength === 0;
const hasUnreadOutput: PeerCheck = ({ stdout }) => (stdout?.readableLength ?? 0) > 0;

export function openResticRepository(
  { storage: location, passwordFile }: RepositorySpec,
  resticOptions: ResticOptions,
): BackupRepository {
  const { restic, readFrom, env: userEnv = {} } = resticOptions;
  const calls = resticCalls({ storage: location, passwordFile }, resticOptions);
  const { where, env, fail, call, unlocking, command, watched } = calls;
  const files = repositoryFiles(location, userEnv, calls);

  /** Either program of a pipeline may fail. restic's failures are reported as repository errors. */
  const transfer = async <T>(
    signal: AbortSignal,
    waitsForPeer: PeerCheck | undefined,
    run: WatchedRun<T>,
  ): Promise<T> => {
    try {
      return await watched({ isTransfer: true, waitsForPeer }, signal, run);
    } catch (cause) {
      if (cause instanceof OutlastError && [restic, LOW_PRIORITY[0]].includes(cause.failure.where))
        throw fail(cause.failure.what);
      throw cause;
    }
  };

  const backup = (labels: readonly string[], ...paths: readonly string[]): string[] => [
    "backup",
    "--json",
    "--host",
    "outlast", // a fixed name, so that any host finds the snapshots of other hosts
    ...labels.flatMap((label) => ["--tag", label]),
    ...paths,
  ];

  /** After a repair, the directories that have been read in full since. Their earlier snapshots may refer to lost data. */
  let fullyReread: Set<string> | null = null;

  /**
   * restic looks for a parent snapshot to skip unchanged files, and fails if any snapshot is unreadable. Archiving must
   * continue, so all files are then read again.
   */
  async function backUpDirectory(
    directory: string,
    id: string,
    baseFlags: readonly string[],
    signal: AbortSignal,
    callOptions: Pick<ResticCallOptions, "acceptedCode" | "isTransfer"> = {},
  ) {
    const attempt = (...flags: string[]) =>
      call(backup([DATA_LABEL_PREFIX + id], ...baseFlags, ...flags, "--", basename(directory)), signal, {
        cwd: dirname(directory),
        timeoutMs: callOptions.isTransfer === true ? TRANSFER_TIMEOUT_MS : RESTIC_LONG_TIMEOUT_MS,
        ...callOptions,
      });
    if (fullyReread?.has(directory) === false) {
      const stored = await attempt("--force");
      fullyReread.add(directory);
      return stored;
    }
    return await attempt().catch((cause: unknown) => {
      if (cause instanceof OutlastError && cause.failure.code === "BACKUP_RECORD_UNREADABLE")
        return attempt("--force");
      throw cause;
    });
  }

  /** The restic command that stores its stdin. */
  const stdinCommand = ({ id, file }: SnapshotFile): string[] => [
    ...LOW_PRIORITY,
    ...command(...backup([DATA_LABEL_PREFIX + id], "--stdin", "--stdin-filename", file)),
  ];

  return {
    location: where,
    ...(location.kind === "s3" && readFrom === undefined
      ? { objectLock: repositoryObjectLock(location, userEnv, clock, resticOptions.cacheDirectory) }
      : {}),
    async initialise(signal) {
      await call(["init"], signal).catch((cause: unknown) => {
        if (cause instanceof OutlastError && /already (?:exists|initialized)/.test(cause.failure.what))
          throw definiteError(
            "REPOSITORY_EXISTS",
            4,
            "a repository has already been initialised at this location",
            where,
            "use the existing repository, or choose another location",
          );
        throw cause;
      });
      const password = resticOptions.password ?? (await readText(passwordFile))?.trim() ?? "";
      if (looksRandom(password))
        await replaceFirstKey(calls, files, password, signal).catch((cause: unknown) => {
          if (signal.aborted) throw cause;
          printProgress(
            `the repository works, but keeps a key that makes commands slower: ${errorMessage(cause)}`,
          );
        });
    },
    async records(workload, signal, onUnreadable) {
      const { snapshots, unreadable } = await listResticSnapshots(calls, workload, signal);
      if (unreadable !== null) {
        if (onUnreadable === undefined) throw new OutlastError(unreadable);
        onUnreadable(unreadable);
      }
      return snapshots.flatMap(({ record }) => record ?? []);
    },
    async storeStream(from, snapshotFile, options) {
      await requirePasswordFile(passwordFile, where);
      await refuseRootInServiceRepository(location, options.signal);
      const into = { argv: stdinCommand(snapshotFile), env };
      const result = await unlocking(options.signal, () =>
        transfer(options.signal, hasTakenAllInput, (signal, onSpawn) =>
          runPipeline(from, { ...into, onSpawn }, copyPath(options.transform), { ...options, signal }),
        ),
      );
      return { ...result, snapshot: snapshotIn(result.stdout, where) };
    },
    async storeArchive(from, { id, file, ...packingRules }, options) {
      await requirePasswordFile(passwordFile, where);
      await refuseRootInServiceRepository(location, options.signal);
      const into = { argv: stdinCommand({ id, file }), env: { ...env, RESTIC_COMPRESSION: "off" } };
      const result = await unlocking(options.signal, async () => {
        await using thread = startThread("./packing-thread", import.meta.url);
        const isReading = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
        const packing = threadPath(thread, { ...packingRules, isReading });
        return await transfer(
          options.signal,
          () => Atomics.load(isReading, 0) === 1,
          (signal, onSpawn) => runPipeline(from, { ...into, onSpawn }, packing, { ...options, signal }),
        );
      });
      const partSnapshots = result.stdouts.map((stdout) => snapshotIn(stdout, where));
      return { stderr: result.stderr, ...(result.answer as PackedPart), partSnapshots };
    },
    async storeText(text, { id, file }, signal) {
      const args = backup([DATA_LABEL_PREFIX + id], "--stdin", "--stdin-filename", file);
      const result = await call(args, signal, { input: text });
      return { snapshot: snapshotIn(result.stdout, where) };
    },
    async storeDirectory(directory, { id }, signal) {
      // Creating a hard link changes a file's ctime, but not its content.
      const result = await backUpDirectory(resolve(directory), id, ["--ignore-ctime"], signal);
      return { snapshot: snapshotIn(result.stdout, where) };
    },
    async storeLiveDirectory(directory, { id, excludedEntries = [] }, signal) {
      const exclusions = excludedEntries.map((name) => `--exclude=${resolve(directory, name)}`);
      const result = await backUpDirectory(directory, id, ["--with-atime", ...exclusions], signal, {
        acceptedCode: EXIT_INCOMPLETE,
        isTransfer: true,
      });
      return {
        snapshot: snapshotIn(result.stdout, where),
        unreadableFiles: result.code === 0 ? null : result.stderr,
      };
    },
    async restoreDirectory(snapshot, into, signal, options) {
      // Before 0.17, restic fetches everything again and fails on existing files.
      const hasFiles = (await listDirectory(into)).length > 0;
      const { stdout: version } = await call(["version"], signal);
      if (hasFiles && !hasParallelRestore(version)) await clearDirectory(into);
      const sparse = restoresSparseFiles(version) ? ["--sparse"] : [];
      const deletion =
        options?.deletesOthers === true && hasFiles && hasParallelRestore(version) ? ["--delete"] : [];
      const args = ["restore", "--no-lock", ...sparse, ...deletion, "--target", into, snapshot];
      const { code, stderr } = await call(args, signal, {
        timeoutMs: TRANSFER_TIMEOUT_MS,
        diesWithParent: true,
        isTransfer: true,
        progress: options?.progress,
        ...(options?.needsOnlyContents === true ? { acceptedCode: EXIT_FAILED } : {}),
      });
      if (code !== 0 && !hasOnlyMetadataErrors(stderr)) throw fail(stderr);
    },
    async storedBytes(snapshots, signal) {
      const { stdout } = await calls.read(["stats", "--json", ...snapshots], signal, {
        graceMs: READER_GRACE_MS,
      });
      // restic 0.19.0 prints its progress first.
      const { data } = statsSchema.safeParse(parseJsonOrNull(stdout.trim().split("\n").at(-1) ?? ""));
      if (data === undefined) throw fail("restic stats did not report a size");
      return data.total_size;
    },
    async storeRecord(record, signal) {
      if (readFrom !== undefined)
        throw fail("access denied: a repository opened with --with-deleted is read-only");
      await call(backup(recordToLabels(record), "--stdin", "--stdin-filename", "record.json"), signal, {
        input: `${JSON.stringify(record, null, 2)}\n`,
      });
    },
    async stream(snapshot, file, to, options) {
      await requirePasswordFile(passwordFile, where);
      const argv = withParentDeathSignal(
        command("dump", "--no-lock", ...calls.manyConnections, snapshot, file),
        "KILL",
      );
      const from = { argv, env, name: restic };
      const isDirect = options.isDirect === true;
      const path = isDirect ? directPath : copyPath(options.transform);
      await transfer(options.signal, isDirect ? undefined : hasUnreadOutput, (signal, onSpawn) =>
        runPipeline<unknown>({ ...from, onSpawn }, to, path, { ...options, signal }),
      );
    },
    async drop(ids, shouldPrune, signal) {
      const snapshots = await listForDeletion(calls, signal);
      for (const stage of snapshotsToForget(snapshots, ids, Date.parse(clock.wall())))
        for (let offset = 0; offset < stage.length; offset += FORGOTTEN_PER_CALL)
          await call(["forget", ...stage.slice(offset, offset + FORGOTTEN_PER_CALL)], signal, {
            timeoutMs: RESTIC_LONG_TIMEOUT_MS,
          });
      if (shouldPrune || (await listRepositoryFiles(calls, "index", signal)).length > INDEX_FILES_MAX)
        await call(["prune", `--max-repack-size=${REPACK_MAX}`], signal, {
          timeoutMs: RESTIC_LONG_TIMEOUT_MS,
        });
    },
    check: (part, signal) => checkRepository(calls, part, signal),
    findMissingFiles: (limitMs, signal) => findMissingData(calls, limitMs, signal),
    findTruncatedMetadata: (signal) => findTruncatedMetadata(files, calls, signal),
    async repairIndex(signal) {
      // Its name since 0.16 is "repair index", which Debian 12's restic does not know.
      await call(["rebuild-index"], signal, { timeoutMs: RESTIC_LONG_TIMEOUT_MS });
      fullyReread = new Set();
    },
  };
}

function snapshotIn(stdout: string, where: string): string {
  for (const line of stdout.trim().split("\n").reverse()) {
    if (!line.includes('"summary"')) continue;
    const parsed = summarySchema.safeParse(JSON.parse(line));
    if (parsed.success) return parsed.data.snapshot_id;
  }
  throw new OutlastError(repositoryFailure("restic did not report a snapshot ID for the backup", where));
}

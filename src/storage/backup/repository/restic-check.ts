// Verifies a repository without locking it, because the exclusive lock of `restic check` would stop WAL archiving for hours.
// Concurrent backups are harmless: restic writes packs, then the index, then the snapshot, and checks in the opposite order. Concurrent
// retention can make a check fail, so a failure counts only if retention cannot have caused it; otherwise the check is repeated.
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { CommandResult } from "../../../platform/runtime/process.ts";
import { RESTIC_LONG_TIMEOUT_MS, type ResticCalls } from "./restic-calls.ts";
import { listRepositoryFiles, listResticSnapshots } from "./restic-listing.ts";
import { recordsWithoutData, shortSnapshotId, type ResticSnapshot } from "./snapshot-references.ts";

const ATTEMPTS = 4;
const CHECK_FAILED = 1;
const OUTPUT_MAX = 2 ** 20;
const MISSING_PACK = /^pack [0-9a-f]{64}: does not exist/m;
/** What `restic check` prints for a pack file that is missing or truncated, for data that no index has, and for a damaged index. */
const DATA_LOST_PATTERN =
  /^pack [0-9a-f]{64}: (?:does not exist|unexpected file size).*|\S.* not found in (?:index|repository)$|error loading index .*(?:invalid data|too short|ciphertext)/m;
/** The listing of snapshots reports an unreadable one. */
const UNREADABLE_SNAPSHOT = /<snapshot\/|load snapshot /;

export async function checkRepository(calls: ResticCalls, part: string, signal: AbortSignal): Promise<void> {
  const { snapshots, unreadable } = await listResticSnapshots(calls, null, signal);
  if (unreadable !== null) throw new OutlastError(unreadable);
  const deleted = await deletedData(calls, snapshots, signal);
  if (deleted !== null) throw new OutlastError(deleted);
  // The structure comes first: when it reads data, restic retries a missing file for a long time.
  await checkUndisturbed(calls, [], signal);
  await checkUndisturbed(calls, [`--read-data-subset=${part}`], signal);
}

/**
 * Looks for missing data without reading any. restic compares its index with the list of pack files first, so `limitMs` cuts short the
 * walk through the snapshots before anything else. "unfinished": nothing was found in that time.
 */
export async function findMissingData(
  calls: ResticCalls,
  limitMs: number,
  signal: AbortSignal,
): Promise<Failure | "unfinished" | null> {
  const [deleted, lost] = await Promise.all([
    listResticSnapshots(calls, null, signal).then(({ snapshots, unreadable }) =>
      unreadable === null ? deletedData(calls, snapshots, signal) : null,
    ),
    lostPacks(calls, limitMs, signal),
  ]);
  return lost === null || lost === "unfinished" ? (deleted ?? lost) : lost;
}

/** Concurrent retention can look like a loss, so a finding has to appear again in a check that retention did not disturb. */
async function lostPacks(calls: ResticCalls, limitMs: number, signal: AbortSignal) {
  async function check() {
    const stop = new AbortController();
    const timeoutSignal = AbortSignal.any([stop.signal, AbortSignal.timeout(limitMs)]);
    let output = "";
    const onOutput = (text: string) => {
      output = (output + text).slice(-OUTPUT_MAX);
      if (DATA_LOST_PATTERN.test(output)) stop.abort(); // restic would retry the missing file for a long time
    };
    const options = { timeoutMs: RESTIC_LONG_TIMEOUT_MS, acceptedCode: CHECK_FAILED, onStderr: onOutput };
    const result = await calls
      .read(
        ["check", "--with-cache", ...calls.manyConnections],
        AbortSignal.any([signal, timeoutSignal]),
        options,
      )
      .catch((cause: unknown) => {
        if (signal.aborted || !timeoutSignal.aborted) throw cause;
      });
    const hasFailed = result?.code === CHECK_FAILED && !UNREADABLE_SNAPSHOT.test(output);
    return {
      finding: DATA_LOST_PATTERN.exec(output)?.[0],
      hasFailed,
      output,
      isUnfinished: timeoutSignal.aborted,
    };
  }
  let indexes: readonly string[] | null = null;
  for (let attempt = 0; attempt <= ATTEMPTS; attempt += 1) {
    const { finding, hasFailed, output, isUnfinished } = await check();
    if (finding === undefined && !hasFailed) return isUnfinished ? "unfinished" : null;
    if (indexes !== null && !(await wasDisturbed(calls, indexes, output, signal))) {
      if (finding !== undefined)
        return dataMissing(`data is missing from the repository (${finding})`, calls.where);
      const error = calls.fail(output);
      if (error.failure.code !== "REPOSITORY_DAMAGED") throw error;
      return error.failure;
    }
    indexes = await listRepositoryFiles(calls, "index", signal);
  }
  return "unfinished";
}

/** A listing is not atomic and can show a new record without its data, so a finding has to appear twice. */
async function deletedData(
  calls: ResticCalls,
  listed: readonly ResticSnapshot[],
  signal: AbortSignal,
): Promise<Failure | null> {
  const suspects = new Set(recordsWithoutData(listed).map(({ id }) => id));
  if (suspects.size === 0) return null;
  const { snapshots } = await listResticSnapshots(calls, null, signal);
  const broken = recordsWithoutData(snapshots).find(({ id }) => suspects.has(id));
  return broken === undefined
    ? null
    : dataMissing(`the data of ${broken.id}, taken at ${broken.at}, was deleted`, calls.where);
}

const dataMissing = (what: string, where: string): Failure => ({
  code: "BACKUP_DATA_MISSING",
  definite: true,
  what,
  where,
  next: "take a new backup with 'outlast backup now', then find out what deleted files from the repository",
});

/** Stops at the first missing pack file. If that file held directory listings, restic would retry it for a minute and a half. */
async function checkUntilMissingPack(
  calls: ResticCalls,
  options: readonly string[],
  signal: AbortSignal,
): Promise<Pick<CommandResult, "code" | "stdout" | "stderr">> {
  const stop = new AbortController();
  let output = "";
  const onOutput = (text: string) => {
    output = (output + text).slice(-OUTPUT_MAX);
    if (MISSING_PACK.test(output)) stop.abort();
  };
  try {
    return await calls.read(["check", ...options], AbortSignal.any([signal, stop.signal]), {
      timeoutMs: RESTIC_LONG_TIMEOUT_MS,
      acceptedCode: CHECK_FAILED,
      onStderr: onOutput,
    });
  } catch (cause) {
    const finding = MISSING_PACK.exec(output)?.[0];
    if (signal.aborted || finding === undefined) throw cause;
    return { code: CHECK_FAILED, stdout: "", stderr: finding };
  }
}

async function checkUndisturbed(
  calls: ResticCalls,
  options: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const indexes = await listRepositoryFiles(calls, "index", signal);
    const { code, stdout, stderr } = await checkUntilMissingPack(calls, options, signal);
    if (code === 0) return;
    if (!(await wasDisturbed(calls, indexes, stdout + stderr, signal))) throw calls.fail(stderr || stdout);
  }
  throw new OutlastError({
    code: "REPOSITORY_BUSY",
    definite: false,
    what: `the repository could not be verified: retention deleted files during each of ${ATTEMPTS} attempts`,
    where: calls.where,
    next: "run 'outlast backup verify' again when retention has finished",
  });
}

/**
 * Whether `prune` replaced an index, which it does before it deletes packs, or `forget` removed a snapshot that the
 * check reports.
 */
async function wasDisturbed(
  calls: ResticCalls,
  indexesBefore: readonly string[],
  output: string,
  signal: AbortSignal,
): Promise<boolean> {
  const indexes = new Set(await listRepositoryFiles(calls, "index", signal));
  if (indexesBefore.some((id) => !indexes.has(id))) return true;
  const mentioned = [...output.matchAll(/(?:<snapshot\/|load snapshot )([0-9a-f]{8})/g)];
  if (mentioned.length === 0) return false;
  const present = new Set((await listRepositoryFiles(calls, "snapshots", signal)).map(shortSnapshotId));
  return mentioned.some(([, id = ""]) => !present.has(id));
}

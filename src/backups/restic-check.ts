// Verifies a repository without locking it, because the exclusive lock of `restic check` would stop WAL archiving for hours.
// Concurrent backups are harmless: restic writes packs, then the index, then the snapshot, and checks in the opposite order. Concurrent
// retention can make a check fail, so a failure counts only if retention cannot have caused it; otherwise the check is repeated.
import { OutlastError } from "../domain/outcome.ts";
import { LONG_MS, type ResticCalls } from "./restic-calls.ts";
import { listFiles, listSnapshots } from "./restic-listing.ts";
import { recordsWithoutData, shortId } from "./snapshot-references.ts";

const ATTEMPTS = 4;
const CHECK_FAILED = 1;

export async function checkRepository(calls: ResticCalls, part: string, signal: AbortSignal): Promise<void> {
  await checkRecords(calls, signal);
  // The structure comes first: when it reads data, restic retries a missing file for a long time.
  await checkUndisturbed(calls, [], signal);
  await checkUndisturbed(calls, [`--read-data-subset=${part}`], signal);
}

/** A listing is not atomic and can show a new record without its data, so a finding has to appear twice. */
async function checkRecords(calls: ResticCalls, signal: AbortSignal): Promise<void> {
  const find = async () => {
    const { snapshots, unreadable } = await listSnapshots(calls, null, signal);
    if (unreadable !== null) throw new OutlastError(unreadable);
    return recordsWithoutData(snapshots);
  };
  const suspects = new Set((await find()).map(({ id }) => id));
  const broken = suspects.size === 0 ? undefined : (await find()).find(({ id }) => suspects.has(id));
  if (broken === undefined) return;
  throw new OutlastError({
    code: "BACKUP_DATA_MISSING",
    definite: true,
    what: `the data of ${broken.id}, as it was at ${broken.at}, was deleted`,
    where: calls.where,
    next: "take a new backup with 'outlast backup now', then find out who deletes files in the repository",
  });
}

async function checkUndisturbed(
  calls: ResticCalls,
  options: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    const indexes = await listFiles(calls, "index", signal);
    const { code, stdout, stderr } = await calls.read(["check", ...options], signal, {
      timeoutMs: LONG_MS,
      acceptedCode: CHECK_FAILED,
    });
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

/** Whether `prune` replaced an index, which it does before it deletes packs, or `forget` removed a snapshot that the check complains about. */
async function wasDisturbed(
  calls: ResticCalls,
  indexesBefore: readonly string[],
  output: string,
  signal: AbortSignal,
): Promise<boolean> {
  const indexes = new Set(await listFiles(calls, "index", signal));
  if (indexesBefore.some((id) => !indexes.has(id))) return true;
  const mentioned = [...output.matchAll(/(?:<snapshot\/|load snapshot )([0-9a-f]{8})/g)];
  if (mentioned.length === 0) return false;
  const present = new Set((await listFiles(calls, "snapshots", signal)).map(shortId));
  return mentioned.some(([, id = ""]) => !present.has(id));
}

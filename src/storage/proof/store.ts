// Reads and writes proof records and schedules: one JSON file each, as NAME/ID.json in a directory or under an S3 prefix. Nothing here
// deletes a file, and backup retention does not know the location.
import { addAbortListener } from "node:events";
import { chmod, chown, readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { formatRepositoryLocation } from "../../core/backup.ts";
import { OutlastError } from "../../core/outcome.ts";
import {
  type DamagedRecord,
  type ProofRecord,
  type Proofs,
  type RecordsLocation,
  type ScheduleEntry,
  withoutEndedPlaceholders,
} from "../../core/api/proof-record.ts";
import { driverEnvironment } from "../../platform/runtime/directories.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import {
  fileSize,
  makeDirectory,
  readUserText,
  writeFileAtomic,
} from "../../platform/runtime/files/files.ts";
import { type BucketLocation, openBucket } from "../backup/s3/bucket.ts";
import { forEachConcurrently } from "../../platform/runtime/for-each-concurrently.ts";
import { decodeProof, encodeProof, fileOf, type ProofDocument } from "./encoding.ts";
import { readRemedy, writeRemedy } from "./remedies.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { foreignOwner } from "../../platform/runtime/files/file-owner.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";

const FILE_MAX_BYTES = 2 ** 20;
/** A test every hour for 20 years. */
const FILES_MAX = 200_000;
export const READABLE = 0o644;
const RECORD_FILE = /^[^./][^/]*\/[^./][^/]*\.json$/;

export interface ListedFile {
  readonly file: string;
  readonly bytes: number;
  readonly modified: string;
}

export interface RecordFiles {
  names(): Promise<readonly string[]>;
  /** `name` limits the listing to one plan or rehearsal, and `from` to the files that sort after it. */
  list(name: string | null, from: string): Promise<readonly ListedFile[]>;
  /** Throws if the location itself is missing. */
  has(file: string): Promise<boolean>;
  read(file: string): Promise<string>;
  write(file: string, text: string): Promise<void>;
}

async function namesIn(root: string, only: string | null): Promise<string[]> {
  const names: string[] = [];
  for (const name of await readdir(root))
    if (
      (only ?? name) === name &&
      name !== "lost+found" &&
      !name.startsWith(".") &&
      // An entry that cannot be examined fails when it is listed.
      (await stat(join(root, name)).catch(ifMissingOrForbidden(null)))?.isDirectory() !== false
    )
      names.push(name);
  return names;
}

/** The directory itself is never created: if it is missing, its file system may not be mounted. */
const directoryFiles = (root: string): RecordFiles => ({
  names: () => namesIn(root, null),
  async list(only, from) {
    const files: ListedFile[] = [];
    // A name that has recent files is known to exist.
    for (const name of only !== null && from !== "" ? [only] : await namesIn(root, only))
      for (const file of (await readdir(join(root, name))).map((each) => `${name}/${each}`)) {
        if (file < from || !RECORD_FILE.test(file)) continue;
        const { size, ctimeMs } = await stat(join(root, file));
        files.push({ file, bytes: size, modified: String(ctimeMs) });
      }
    return files;
  },
  has: (file) => stat(root).then(async () => (await fileSize(join(root, file))) !== null),
  read: (file) => readUserText(join(root, file)),
  async write(file, text) {
    const [path, { mode, gid }, owner] = [join(root, file), await stat(root), await foreignOwner(root)];
    // Several users write and read the records, so the location's permissions apply instead of the writer's umask.
    if ((await fileSize(dirname(path))) === null) {
      await makeDirectory(dirname(path));
      // A writer that is not in the location's group has access as its owner, or as any other user.
      await chown(dirname(path), owner?.uid ?? -1, gid).catch(ifMissingOrForbidden(undefined));
      await chmod(dirname(path), mode & 0o7777);
    }
    await writeFileAtomic(path, text);
    await chmod(path, READABLE);
  },
});

const queues = new Map<string, ReturnType<typeof serialQueue>>();

/**
 * A call to a network file system can hang, and cannot be cancelled. The caller stops waiting when `signal` aborts, and no other call
 * begins meanwhile, so that only one of Node's four file system threads is lost.
 */
function oneAtATime(root: string, signal: AbortSignal): RecordFiles {
  const files = directoryFiles(root);
  const inTurn = queues.get(root) ?? serialQueue();
  queues.set(root, inTurn);
  async function guarded<T>(operation: () => Promise<T>): Promise<T> {
    // A promise that all calls share would retain each of their results.
    const aborted = Promise.withResolvers<never>();
    using _listener = addAbortListener(signal, () => aborted.reject(signal.reason));
    const result = inTurn(() => {
      signal.throwIfAborted();
      return operation();
    });
    return await Promise.race([result, aborted.promise]);
  }
  return {
    names: () => guarded(() => files.names()),
    list: (name, from) => guarded(() => files.list(name, from)),
    has: (file) => guarded(() => files.has(file)),
    read: (file) => guarded(() => files.read(file)),
    write: (file, text) => guarded(() => files.write(file, text)),
  };
}

async function bucketFiles(location: BucketLocation, signal: AbortSignal): Promise<RecordFiles> {
  const bucket = await openBucket(location, driverEnvironment().env);
  return {
    names: async () => (await bucket.directories(signal)).filter((name) => !name.startsWith(".")),
    list: async (name, from) =>
      (await bucket.objects(name === null ? "" : `${name}/`, signal, from))
        .map(({ key, bytes, lastModified: modified }) => ({
          file: key.slice(bucket.prefix.length),
          bytes,
          modified,
        }))
        .filter(({ file }) => RECORD_FILE.test(file)),
    has: async (file) => (await bucket.objects(file, signal)).some(({ key }) => key === bucket.prefix + file),
    read: (file) => bucket.readText(file, signal),
    write: (file, text) => bucket.writeText(file, text, signal),
  };
}

export const openRecordFiles = async (
  location: RecordsLocation,
  signal: AbortSignal,
): Promise<RecordFiles> =>
  location.kind === "folder" ? oneAtATime(location.path, signal) : await bucketFiles(location, signal);

export function reasonOf(cause: unknown, signal: AbortSignal): string {
  if (signal.aborted) return "the location did not respond in time, or the command was interrupted";
  return cause instanceof OutlastError ? cause.failure.what : errorMessage(cause);
}

const unreadableError = (location: RecordsLocation, reason: string): OutlastError =>
  new OutlastError({
    code: "RECORDS_UNREADABLE",
    definite: true,
    what: `the proof records cannot be read: ${reason}`,
    where: formatRepositoryLocation(location),
    next: readRemedy(location),
  });

const byTime =
  <T extends { readonly id: string }>(timeOf: (item: T) => string) =>
  (a: T, b: T): number =>
    Date.parse(timeOf(a)) - Date.parse(timeOf(b)) || a.id.localeCompare(b.id);

/** Throws RECORDS_UNREADABLE if `reading` fails. */
export const whileReading = <T>(
  location: RecordsLocation,
  signal: AbortSignal,
  reading: () => Promise<T>,
): Promise<T> =>
  reading().catch((cause: unknown) => {
    throw unreadableError(location, reasonOf(cause, signal));
  });

/** A file that cannot be read counts as damaged. */
export async function readListedProofs(
  files: RecordFiles,
  listing: readonly ListedFile[],
  signal: AbortSignal,
): Promise<Proofs> {
  if (listing.length > FILES_MAX) throw new RangeError(`there are more than ${FILES_MAX} files`);
  const records: ProofRecord[] = [];
  const schedules: ScheduleEntry[] = [];
  const damaged: DamagedRecord[] = [];
  await forEachConcurrently(listing, async ({ file, bytes }) => {
    const document =
      bytes > FILE_MAX_BYTES
        ? "it is too large"
        : await files.read(file).then(decodeProof, (cause: unknown) => reasonOf(cause, signal));
    signal.throwIfAborted();
    if (typeof document === "string") damaged.push({ file, reason: document });
    else if (fileOf(document) !== file) damaged.push({ file, reason: `it is a copy of ${fileOf(document)}` });
    else if (document.kind === "ProofSchedule") schedules.push(document);
    else records.push(document);
  });
  return { records, schedules, damaged };
}

export const orderedProofs = ({ records, schedules, damaged }: Proofs): Proofs => ({
  records: withoutEndedPlaceholders(records).sort(byTime(({ start }) => start)),
  schedules: schedules.toSorted(byTime(({ since }) => since)),
  damaged: damaged.toSorted((a, b) => a.file.localeCompare(b.file)),
});

/** Reads everything, or what concerns the plan or rehearsal `name`. Throws RECORDS_UNREADABLE if the location cannot be listed. */
export const readProofs = (
  location: RecordsLocation,
  signal: AbortSignal,
  name: string | null = null,
): Promise<Proofs> =>
  whileReading(location, signal, async () => {
    const files = await openRecordFiles(location, signal);
    return orderedProofs(await readListedProofs(files, await files.list(name, ""), signal));
  });

/** Replaces a document with the same name and ID. Throws RECORD_NOT_STORED. */
export async function writeProof(
  location: RecordsLocation,
  document: ProofDocument,
  signal: AbortSignal,
): Promise<void> {
  const text = encodeProof(document);
  try {
    await (await openRecordFiles(location, signal)).write(fileOf(document), text);
  } catch (cause) {
    throw new OutlastError({
      code: "RECORD_NOT_STORED",
      definite: false,
      what: `the ${document.kind === "ProofRecord" ? "proof record" : "schedule"} could not be stored: ${reasonOf(cause, signal)}`,
      where: formatRepositoryLocation(location),
      next: writeRemedy(location),
      cause,
    });
  }
}

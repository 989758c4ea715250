// Reads the records of every name in a location, and remembers what an overview needs of them. A later reading lists only the files of
// the last days, whose IDs begin with their time. Older files are compared once an hour, and a change among them discards what was remembered.
import { join } from "node:path";
import {
  type DamagedRecord,
  type ProofRecord,
  type Proofs,
  type RecordsLocation,
  type ScheduleEntry,
} from "../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../core/backup.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { ifMissingOrForbidden, ifNotWritable } from "../../platform/runtime/files/expected-errors.ts";
import { makeDirectory, OWNER_ONLY, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { forEachConcurrently } from "../../platform/runtime/for-each-concurrently.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { digestOf, fileOf } from "../../storage/proof/encoding.ts";
import { findSetbacks, retestKey } from "../../storage/proof/retests.ts";
import { proofId } from "../../storage/proof/schedules.ts";
import {
  type ListedFile,
  openRecordFiles,
  orderedProofs,
  readListedProofs,
  reasonOf,
  type RecordFiles,
  whileReading,
} from "../../storage/proof/store.ts";

/** Of each test, watcher and kind of incident. */
export const RECORDS_KEPT = 30;
const RECENT_MS = 2 * 86_400_000;
const COMPARE_ALL_MS = 3_600_000;

interface Remembered extends Proofs {
  readonly comparedMs: number;
  /** Files from this one on are recent. */
  readonly from: string;
  readonly olderDigest: string;
  readonly recent: readonly ListedFile[];
}

/** Leaves out the records that can change neither the status nor a trend. Pure. */
function relevantRecords(records: readonly ProofRecord[]): ProofRecord[] {
  const kept = new Set([
    ...records.filter(({ placeholder }) => placeholder !== undefined),
    ...[...Map.groupBy(records, retestKey).values()].flatMap((series) => [
      ...series.slice(-RECORDS_KEPT),
      series.findLast(({ result }) => result.outcome === "passed"),
    ]),
    // Whether a retest counts can depend on the current configuration, so the failure stays with it.
    ...findSetbacks(records).flatMap(({ record, passedRetest }) =>
      record.result.outcome !== "failed" ||
      passedRetest?.versions.configuration === record.versions.configuration
        ? []
        : [record, passedRetest],
    ),
  ]);
  return records.filter((record) => kept.has(record));
}

const stampOf = ({ file, bytes, modified }: ListedFile): string => `${file} ${bytes} ${modified}`;
const olderDigestOf = (listing: readonly ListedFile[], from: string): string =>
  digestOf(
    listing
      .filter(({ file }) => file < from)
      .map(stampOf)
      .toSorted()
      .join(),
  );

async function readName(
  files: RecordFiles,
  name: string,
  known: Remembered | undefined,
  nowMs: number,
  signal: AbortSignal,
): Promise<Remembered> {
  const isQuick = known !== undefined && Math.abs(nowMs - known.comparedMs) < COMPARE_ALL_MS;
  const listing = await files.list(name, isQuick ? known.from : "");
  const listed = new Set(listing.map(({ file }) => file));
  const isStale =
    known !== undefined &&
    (known.recent.some(({ file }) => !listed.has(file)) ||
      (!isQuick && olderDigestOf(listing, known.from) !== known.olderDigest));
  if (isStale) return await readName(files, name, undefined, nowMs, signal);
  // An unreadable file may be readable now.
  const unread = new Set(known?.damaged.map(({ file }) => file));
  const unchanged = new Set(known?.recent.map(stampOf));
  const changed = listing.filter(
    (each) => unread.has(each.file) || (each.file >= (known?.from ?? "") && !unchanged.has(stampOf(each))),
  );
  if (isQuick && changed.length === 0) return known;
  const read = await readListedProofs(files, changed, signal);
  // A record that was left out may take the place of the damaged one.
  if (known !== undefined && read.damaged.some(({ file }) => !unread.has(file)))
    return await readName(files, name, undefined, nowMs, signal);
  const replaced = new Set(changed.map(({ file }) => file));
  const isKept = (each: ProofRecord | ScheduleEntry | DamagedRecord) =>
    !replaced.has("file" in each ? each.file : fileOf(each));
  const proofs = orderedProofs({
    records: [...(known?.records.filter(isKept) ?? []), ...read.records],
    schedules: [...(known?.schedules.filter(isKept) ?? []), ...read.schedules],
    damaged: [...(known?.damaged.filter(isKept) ?? []), ...read.damaged],
  });
  const from = isQuick
    ? known.from
    : `${name}/${proofId(new Date(nowMs - RECENT_MS).toISOString(), "", null).slice(0, 8)}`;
  return {
    ...proofs,
    records: relevantRecords(proofs.records),
    comparedMs: isQuick ? known.comparedMs : nowMs,
    from,
    olderDigest: isQuick ? known.olderDigest : olderDigestOf(listing, from),
    recent: listing.filter(({ file }) => file >= from),
  };
}

/** Whether the name's directory, or a file that is newer than all of its records, cannot be read. */
export const lacksLatest = ({ records, damaged }: Proofs): boolean =>
  damaged.some(({ file }) => records.every((record) => fileOf(record) < file));

/** The returned function throws RECORDS_UNREADABLE. */
export function overviewReader(location: RecordsLocation, cacheDirectory: string) {
  const directory = join(cacheDirectory, "overviews");
  const cacheFile = join(
    directory,
    `${digestOf([formatRepositoryLocation(location), outlastVersion()]).slice(-16)}.json`,
  );
  let remembered: ReadonlyMap<string, Remembered> | undefined;
  async function readCache(): Promise<Map<string, Remembered>> {
    const entries = parseJsonOrNull((await readText(cacheFile).catch(ifMissingOrForbidden(null))) ?? "");
    return new Map(Array.isArray(entries) ? entries : []);
  }
  return async (nowMs: number, signal: AbortSignal): Promise<ReadonlyMap<string, Proofs>> => {
    const earlier = (remembered ??= await readCache());
    const current = new Map<string, Remembered>();
    const unlisted = new Map<string, Proofs>();
    await whileReading(location, signal, async () => {
      const files = await openRecordFiles(location, signal);
      async function read(name: string): Promise<void> {
        try {
          current.set(name, await readName(files, name, earlier.get(name), nowMs, signal));
        } catch (cause) {
          signal.throwIfAborted();
          unlisted.set(name, {
            records: [],
            schedules: [],
            damaged: [{ file: `${name}/`, reason: reasonOf(cause, signal) }],
          });
        }
      }
      await forEachConcurrently(await files.names(), read, 8);
    });
    remembered = current;
    if ([...current].some(([name, entry]) => entry !== earlier.get(name)))
      await makeDirectory(directory)
        .then(() => writeFileAtomic(cacheFile, JSON.stringify([...current]), OWNER_ONLY))
        .catch(ifNotWritable(undefined));
    return new Map([...current, ...unlisted]);
  };
}

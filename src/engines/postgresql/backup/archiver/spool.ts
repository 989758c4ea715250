// The local directory in which received WAL waits to be archived. It holds one timeline of one branch, so WAL of
// diverged branches never mixes. A segment's file contains only the bytes received so far.
//
//   spool.json   identifies the cluster and branch; written before the first segment and removed first
//   wal/         the segments, and a compressed copy of each complete one that has been in a batch
//   batch/log/   the batch being archived: links to the compressed copies, and a padded copy of the last segment
import { copyFile, link, open, readFile, rename, rm, truncate, type FileHandle } from "node:fs/promises";
import { basename, join } from "node:path";
import * as z from "zod";
import {
  listDirectory,
  makeDirectory,
  readText,
  removeTree,
  fileSize,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { diskSpace } from "../../../../platform/runtime/files/disk-space.ts";
import { readSpoolDescription, spoolDescriptionFile } from "../../../backup/spool-description.ts";
import { requireSpoolSpace } from "../../../backup/spool-limit.ts";
import { spoolFailure } from "../../../backup/work-directory.ts";
import { historyFileOfBranch, lastTimeline } from "../../../backup/timeline-branch.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";
import { computeWalMark, type WalRange } from "../wal/mark.ts";
import { segmentFileLsn, parseSegmentFiles, walSegmentName, segmentStart } from "../wal/segments.ts";
import { compressSegments } from "../wal/compressed-segments.ts";
import { ZSTD_SUFFIX } from "../../../backup/compression/zstd-pieces.ts";
import { WAL_BATCH_DIR } from "../stored-layout.ts";

const spoolSchema = z.object({
  cluster: z.string(),
  version: z.string(),
  admin: z.string(),
  segmentBytes: z.number(),
  branch: z
    .array(z.object({ timeline: z.number(), from: z.number(), tag: z.string() }))
    .min(1)
    .readonly(),
  /** The fallback time for a batch that neither its WAL nor the catalogue can date. */
  openedUs: z.number(),
  /** The end of the server's WAL when its branch was identified. Marks beyond it have not been compared. */
  comparedTo: z.number().default(0),
  /** The end of the branch's archive at that time. A standby that was behind it may turn out to be on another branch. */
  archivedTo: z.number().default(0),
});

export type WalSpool = Readonly<z.infer<typeof spoolSchema>> & { readonly spoolDirectory: string };

export const walDirectory = (spoolDirectory: string) => join(spoolDirectory, "wal");

/** The spool that an earlier archiver left in `spoolDirectory`, if any. */
export async function findSpool(spoolDirectory: string): Promise<WalSpool | "unreadable" | null> {
  const description = await readSpoolDescription(spoolDirectory, spoolSchema);
  return description === null || description === "unreadable"
    ? description
    : { ...description, spoolDirectory };
}

export async function removeSpool(spoolDirectory: string): Promise<void> {
  await rm(spoolDescriptionFile(spoolDirectory), { force: true });
  await removeTree(walDirectory(spoolDirectory));
  await removeTree(join(spoolDirectory, "batch"));
}

/** Moves a spool into an empty directory on the same file system. An interruption never separates its WAL from its description. */
export async function moveSpool(spoolDirectory: string, target: string): Promise<void> {
  await writeFileAtomic(
    spoolDescriptionFile(target),
    (await readText(spoolDescriptionFile(spoolDirectory))) ?? "",
  );
  await rename(await makeDirectory(walDirectory(spoolDirectory), 0o700), walDirectory(target));
  await removeSpool(spoolDirectory);
}

/** Replaces the spool in `spoolDirectory` with an empty one. */
export async function createSpool({ spoolDirectory, ...description }: WalSpool): Promise<void> {
  await removeSpool(spoolDirectory);
  await makeDirectory(walDirectory(spoolDirectory), 0o700);
  await writeFileAtomic(spoolDescriptionFile(spoolDirectory), JSON.stringify(description));
}

export const spoolSegmentFile = (
  { spoolDirectory, branch, segmentBytes }: WalSpool,
  position: number,
): string =>
  join(walDirectory(spoolDirectory), walSegmentName(lastTimeline(branch).timeline, position, segmentBytes));

const segmentsIn = async ({ spoolDirectory, segmentBytes }: WalSpool): Promise<number[]> =>
  parseSegmentFiles(await listDirectory(walDirectory(spoolDirectory))).map((file) =>
    segmentFileLsn(file, segmentBytes),
  );

/** From the start of the first segment to the last received byte, including any hole. Null if nothing has been received. */
export async function receivedRange(spool: WalSpool): Promise<WalRange | null> {
  const starts = await segmentsIn(spool);
  const [from, last] = [starts[0], starts.at(-1)];
  if (from === undefined || last === undefined) return null;
  return { from, to: last + ((await fileSize(spoolSegmentFile(spool, last))) ?? 0) };
}

/** The other half is for the WAL that the slot then retains, if the server is on the same file system. */
const SPOOL_SHARE = 0.5;
/** A batch begins with a segment that is partly archived, so a smaller spool might never advance the archive. */
const SEGMENTS_MIN = 2;

async function createSegment(spool: WalSpool, position: number): Promise<FileHandle> {
  const { length } = await segmentsIn(spool);
  if (length >= SEGMENTS_MIN)
    await requireSpoolSpace(spool.spoolDirectory, length * spool.segmentBytes, SPOOL_SHARE);
  return await open(spoolSegmentFile(spool, position), "wx", 0o600);
}

/** Appends WAL from the segment boundary `from` on. A complete segment is flushed to disk before `onWritten` passes its end. */
export async function fillSpool(
  spool: WalSpool,
  from: number,
  wal: AsyncIterable<Buffer>,
  onWritten: (position: number) => void,
): Promise<void> {
  const { segmentBytes } = spool;
  let position = from;
  let file: FileHandle | null = null;
  try {
    for await (const bytes of wal)
      for (let offset = 0; offset < bytes.length; ) {
        file ??= await createSegment(spool, position);
        const length = Math.min(bytes.length - offset, segmentBytes - (position % segmentBytes));
        const { bytesWritten } = await file.write(bytes, offset, length);
        offset += bytesWritten;
        position += bytesWritten;
        if (position % segmentBytes === 0) {
          await file.datasync();
          await file.close();
          file = null;
        }
        onWritten(position);
      }
    await file?.datasync();
  } catch (cause) {
    throw spoolFailure(cause, spool.spoolDirectory, "WAL");
  } finally {
    await file?.close();
  }
}

/** From the start of the first segment to the first hole or the last received byte. Null if nothing has been received. */
export async function contiguousRange(spool: WalSpool): Promise<WalRange | null> {
  const starts = await segmentsIn(spool);
  const [from] = starts;
  if (from === undefined) return null;
  let to = from;
  for (const start of starts) {
    if (start !== to) break;
    to += (await fileSize(spoolSegmentFile(spool, start))) ?? 0;
  }
  return { from, to };
}

/** A backlog must be archived even if its copies would take the server's share of the disk, so its files may be returned as they are. */
async function compressedCopies(
  { spoolDirectory, segmentBytes }: WalSpool,
  files: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const present = new Set(await listDirectory(walDirectory(spoolDirectory)));
  const hasCopy = (file: string) => present.has(basename(file) + ZSTD_SUFFIX);
  const backlog = files.filter((file) => !hasCopy(file));
  const hasRoom =
    (await diskSpace(spoolDirectory)).freeBytes >= (files.length + backlog.length) * segmentBytes;
  if (hasRoom) await compressSegments(backlog, signal);
  return files.map((file) => (hasRoom || hasCopy(file) ? file + ZSTD_SUFFIX : file));
}

/** Returns a directory with a `contiguousRange`, which does not change while WAL keeps arriving. */
export async function stageBatch(
  spool: WalSpool,
  range: WalRange,
  mayCompress: boolean,
  signal: AbortSignal,
): Promise<string> {
  const { spoolDirectory, branch, segmentBytes } = spool;
  const directory = join(spoolDirectory, "batch", WAL_BATCH_DIR);
  await removeTree(directory);
  await makeDirectory(directory, 0o700);
  const { timeline } = lastTimeline(branch);
  if (branch.length > 1)
    await writeFileAtomic(join(directory, timelineHistoryFile(timeline)), historyFileOfBranch(branch));
  const completeTo = segmentStart(range.to, segmentBytes);
  const complete = (await segmentsIn(spool))
    .filter((start) => start < completeTo)
    .map((start) => spoolSegmentFile(spool, start));
  for (const file of mayCompress ? await compressedCopies(spool, complete, signal) : complete)
    await link(file, join(directory, basename(file)));
  if (range.to > completeTo) {
    // Left plain, it shares its beginning with the previous batch.
    const partial = join(directory, `${walSegmentName(timeline, completeTo, segmentBytes)}.partial`);
    await copyFile(spoolSegmentFile(spool, completeTo), partial);
    await truncate(partial, range.to - completeTo);
    await truncate(partial, segmentBytes);
  }
  return directory;
}

/** Removes the segments before the one that contains `position`. */
export async function trimSpool(spool: WalSpool, position: number): Promise<void> {
  for (const start of await segmentsIn(spool)) {
    if (start >= segmentStart(position, spool.segmentBytes)) return;
    await rm(spoolSegmentFile(spool, start) + ZSTD_SUFFIX, { force: true });
    await rm(spoolSegmentFile(spool, start));
  }
}

/** The range lies within one segment. */
export async function spooledWalMark(spool: WalSpool, { from, to }: WalRange): Promise<string> {
  const start = segmentStart(from, spool.segmentBytes);
  return computeWalMark(
    (await readFile(spoolSegmentFile(spool, from))).subarray(from - start, to - start),
    from,
  );
}

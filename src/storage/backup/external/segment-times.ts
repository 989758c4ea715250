// Reads the commit times in an archived WAL segment. The repository does not record them, so the segment is fetched once and the result cached.
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { scanWal } from "../../../engines/postgresql/backup/wal/records.ts";
import type { ArchivedSegment, ExternalCluster, WalSource } from "./contract.ts";
import { withScanDirectory } from "./scan-directory.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";

/** initdb's default. It is assumed only if the archive is empty. */
const DEFAULT_SEGMENT_BYTES = 16 * 2 ** 20;

const timesSchema = z.object({
  segmentBytes: z.number(),
  /** The earliest and the latest transaction or restore point that begins in the segment, in microseconds since 1970. */
  firstUs: z.number().nullable(),
  lastUs: z.number().nullable(),
  /** The time of the latest transaction, ignoring restore points. */
  lastCommitUs: z.number().nullable(),
  /** The promotion that began the segment's own timeline. `firstUs` then counts only what follows it. */
  promotionUs: z.number().nullable(),
});
export type SegmentTimes = z.output<typeof timesSchema>;

export interface SegmentScan {
  readonly segment: ArchivedSegment;
  /** The segment after it on the same timeline, in which its last record may end. */
  readonly next: ArchivedSegment | null;
  /** Records that end after this LSN are left out. */
  readonly untilLsn: number;
}

export const segmentTimeline = (name: string): number => Number.parseInt(name.slice(0, 8), 16);

export const segmentStartLsn = (name: string, segmentBytes: number): number =>
  Number.parseInt(name.slice(8, 16), 16) * 2 ** 32 + Number.parseInt(name.slice(16), 16) * segmentBytes;

export async function readSegmentTimes(
  source: WalSource,
  { segment, next, untilLsn }: SegmentScan,
  signal: AbortSignal,
): Promise<SegmentTimes> {
  const cache = await makeDirectory(source.scanCacheDirectory, 0o700);
  const key = createHash("sha1").update(`${segment.name} ${segment.checksum} ${next?.checksum} ${untilLsn}`);
  const file = join(cache, `${key.digest("hex")}.json`);
  const cached = cachedTimes(await readText(file));
  if (cached !== null) return cached;
  return await withScanDirectory(cache, async (directory) => {
    await source.fetchSegments(next === null ? [segment] : [segment, next], directory, signal);
    const times = await scan(directory, segment.name, untilLsn, signal);
    await writeFileAtomic(file, JSON.stringify(times));
    return times;
  });
}

/** The segment size is not always recorded, so it is taken from the newest segment, which is read anyway. */
export async function clusterSegmentBytes(
  source: WalSource,
  { segments }: ExternalCluster,
  signal: AbortSignal,
): Promise<number> {
  const segment = segments.get([...segments.keys()].reduce((a, b) => (a > b ? a : b), ""));
  if (segment === undefined) return DEFAULT_SEGMENT_BYTES;
  const scan = { segment, next: null, untilLsn: Number.POSITIVE_INFINITY };
  return (await readSegmentTimes(source, scan, signal)).segmentBytes;
}

/** A damaged cache file counts as absent. */
function cachedTimes(json: string | null): SegmentTimes | null {
  return timesSchema.safeParse(parseJsonOrNull(json ?? "")).data ?? null;
}

async function scan(
  directory: string,
  name: string,
  untilLsn: number,
  signal: AbortSignal,
): Promise<SegmentTimes> {
  const { size: segmentBytes } = await stat(join(directory, name));
  const timeline = segmentTimeline(name);
  const from = segmentStartLsn(name, segmentBytes);
  const times: SegmentTimes = {
    segmentBytes,
    firstUs: null,
    lastUs: null,
    lastCommitUs: null,
    promotionUs: null,
  };
  const wal = { directory, branch: [{ timeline, from: 0, tag: "" }], segmentBytes };
  await scanWal(wal, { from, untilLsn, signal }, (event) => {
    if (event.lsn >= from + segmentBytes) return "stop";
    if (event.kind === "promotion" && event.timeline === timeline) {
      times.promotionUs = event.atUs;
      times.firstUs = null;
    }
    if (event.kind === "transaction" || event.kind === "restore-point") {
      times.firstUs = Math.min(event.atUs, times.firstUs ?? event.atUs);
      times.lastUs = Math.max(event.atUs, times.lastUs ?? event.atUs);
    }
    if (event.kind === "transaction") times.lastCommitUs = Math.max(event.atUs, times.lastCommitUs ?? 0);
    return undefined;
  });
  return times;
}

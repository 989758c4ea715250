// Reads the records of a directory of WAL segments and reports those that matter for recovery targets. The formats are those of
// xlog_internal.h, xlogrecord.h and xact.h in PostgreSQL 13 to 18, on little-endian machines with 8-byte alignment.
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { TimelineHistory } from "../../../../core/backup.ts";
import { branchAt, lastTimeline } from "../../../backup/timeline-branch.ts";
import { walSegmentName } from "./segments.ts";
import { decodeWalEvent, isWalEventRecord, WAL_RECORD_HEADER_BYTES, type WalEvent } from "./events.ts";

// CRC-32C (Castagnoli), the checksum of WAL records. Node's zlib has only CRC-32.

const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

function crc32c(parts: readonly Uint8Array[]): number {
  let crc = -1;
  for (const part of parts) for (const byte of part) crc = (TABLE[(crc ^ byte) & 0xff] ?? 0) ^ (crc >>> 8);
  return ~crc >>> 0;
}

export interface WalDirectory {
  /** A segment may have the suffix `.partial`. */
  readonly directory: string;
  /** Decides which timeline's file is read for each segment, by PostgreSQL's rule: the newest timeline that begins before its end. */
  readonly branch: TimelineHistory;
  readonly segmentBytes: number;
}

export interface WalScan {
  /** The start of a record, or a page boundary: the scan then begins with the first record that starts on or after that page. */
  readonly from: number;
  /** Records that end after this LSN are not read. */
  readonly untilLsn: number;
  readonly signal: AbortSignal;
}

const SHORT_PAGE_HEADER_BYTES = 24;
const LONG_PAGE_HEADER_BYTES = 40;
/** XLP_FIRST_IS_CONTRECORD: the page begins with the rest of a record. */
const CONTINUES = 0x1;
/** XLP_FIRST_IS_OVERWRITE_CONTRECORD: a crash truncated the previous record, and the WAL continues here without it. */
const OVERWRITES = 0x8;
const READ_BYTES = 2 ** 20;
/** XLogRecordMaxSize. */
const RECORD_MAX_BYTES = 1020 * 2 ** 20;
const CRC_OFFSET = 20;
const XLOG_SWITCH = 0x40;

const aligned = (position: number): number => Math.ceil(position / 8) * 8;

/** The checksum that belongs in the header of a complete record. */
export const walRecordCrc = (record: Buffer): number =>
  crc32c([record.subarray(WAL_RECORD_HEADER_BYTES), record.subarray(0, CRC_OFFSET)]);

export interface WalRead {
  /** Where the first unread record begins. */
  readonly next: number;
  /** Where the last record that was read begins; null if there was none. */
  readonly lastLsn: number | null;
  /** False if a missing segment, a damaged record or the end of the WAL came before `untilLsn` and before "stop". */
  readonly isComplete: boolean;
}

/** Like `readWalEvents`, for callers that only need to know where the scan ended. */
export const scanWal = async (...scan: Parameters<typeof readWalEvents>): Promise<number> =>
  (await readWalEvents(...scan)).next;

/** Calls `visit` for each event, in WAL order, until it returns "stop". */
export const readWalEvents = (
  wal: WalDirectory,
  scan: WalScan,
  visit: (event: WalEvent) => "stop" | undefined,
): Promise<WalRead> =>
  readWalRecords(wal, scan, isWalEventRecord, (...record) => {
    const event = decodeWalEvent(...record);
    return event === null ? undefined : visit(event);
  });

/** Decides from the record header at `offset`. */
type RecordFilter = (bytes: Buffer, offset: number) => boolean;

/** Calls `visit` for each complete record that `filter` selects, in WAL order, until it returns "stop". */
export async function readWalRecords(
  wal: WalDirectory,
  { from, untilLsn, signal }: WalScan,
  filter: RecordFilter,
  visit: (...record: Parameters<typeof decodeWalEvent>) => "stop" | undefined,
): Promise<WalRead> {
  const wants: RecordFilter = (bytes, header) => isSwitch(bytes, header) || filter(bytes, header);
  const { segmentBytes } = wal;
  await using reader = openReader(wal);
  let next = from;
  let record: OpenRecord | null = null;
  let position = from;
  let lastLsn: number | null = null;
  const complete = (): WalRead => ({ next, lastLsn, isComplete: true });
  // PostgreSQL reports the insert position at the start of a page as the one after its header, before that page is written.
  const broken = (): WalRead => ({
    next,
    lastLsn,
    isComplete: untilLsn - next <= (next % 1_024 === 0 ? LONG_PAGE_HEADER_BYTES : 0),
  });
  while (position < untilLsn) {
    signal.throwIfAborted();
    const chunk = await reader.read(position);
    if (chunk === null) return broken();
    const { bytes, start, pageBytes } = chunk;
    while (position < untilLsn && position < start + bytes.length) {
      const pageLsn = position - (position % pageBytes);
      const page = bytes.subarray(pageLsn - start, pageLsn - start + pageBytes);
      if (page.length < SHORT_PAGE_HEADER_BYTES || Number(page.readBigUInt64LE(8)) !== pageLsn)
        return broken();
      let at = position - pageLsn;
      if (at === 0) {
        at = pageLsn % segmentBytes === 0 ? LONG_PAGE_HEADER_BYTES : SHORT_PAGE_HEADER_BYTES;
        const flags = page.readUInt16LE(2);
        const restBytes = flags & CONTINUES ? page.readUInt32LE(16) : 0;
        if (flags & OVERWRITES) record = null;
        else if (record !== null && restBytes !== record.remainingBytes) return broken();
        else if (record === null && restBytes > 0) at = aligned(at + restBytes); // It began before `from`.
      }
      position = pageLsn + pageBytes;
      while (at < page.length) {
        if (record === null) {
          if (pageLsn + at >= untilLsn) return complete();
          const totalBytes = page.readUInt32LE(at);
          if (totalBytes < WAL_RECORD_HEADER_BYTES || totalBytes > RECORD_MAX_BYTES) return broken();
          record = { lsn: pageLsn + at, remainingBytes: totalBytes, parts: [], starts: [], isWanted: null };
        }
        const partBytes = Math.min(record.remainingBytes, page.length - at);
        if (pageLsn + at + partBytes > untilLsn) return complete();
        collect(record, page, pageLsn, at, partBytes, wants);
        at = aligned(at + partBytes);
        if (record.remainingBytes > 0) continue;
        const { lsn, parts, starts, isWanted } = record;
        record = null;
        if (isWanted !== true) {
          [lastLsn, next] = [lsn, pageLsn + at];
          continue;
        }
        const recordBytes = Buffer.concat(parts);
        if (walRecordCrc(recordBytes) !== recordBytes.readUInt32LE(CRC_OFFSET)) return broken();
        [lastLsn, next] = [lsn, pageLsn + at];
        if (isSwitch(recordBytes, 0)) {
          next = Math.ceil(next / segmentBytes) * segmentBytes;
          position = next;
          break;
        }
        if (visit(recordBytes, lsn, next, (offset) => positionIn(parts, starts, offset)) === "stop")
          return complete();
      }
    }
  }
  return complete();
}

function positionIn(parts: readonly Buffer[], starts: readonly number[], offset: number): number {
  let left = offset;
  for (const [at, { length }] of parts.entries()) {
    if (left < length) return (starts[at] ?? 0) + left;
    left -= length;
  }
  throw new RangeError("the offset is outside the record");
}

interface OpenRecord {
  readonly lsn: number;
  remainingBytes: number;
  parts: Buffer[];
  /** The LSN of each part. */
  starts: number[];
  /** Null until the header, which may span two pages, is complete. */
  isWanted: boolean | null;
}

const isSwitch = (bytes: Buffer, at: number): boolean =>
  bytes[at + 17] === 0 && ((bytes[at + 16] ?? 0) & 0xf0) === XLOG_SWITCH;

/** Keeps the bytes of wanted records only. Most records are skipped by their header, without a copy. */
function collect(
  record: OpenRecord,
  page: Buffer,
  pageLsn: number,
  at: number,
  partBytes: number,
  wants: RecordFilter,
): void {
  record.remainingBytes -= partBytes;
  if (record.isWanted === null && record.parts.length === 0 && partBytes >= WAL_RECORD_HEADER_BYTES)
    record.isWanted = wants(page, at);
  if (record.isWanted === false) return;
  record.parts.push(Buffer.from(page.subarray(at, at + partBytes)));
  record.starts.push(pageLsn + at);
  if (record.isWanted === null && record.parts.length > 1)
    record.isWanted = wants(Buffer.concat(record.parts), 0);
}

/** The file that recovery along `branch` reads for the segment that contains `position`. */
export function segmentNameOnBranch(
  { branch, segmentBytes }: Omit<WalDirectory, "directory">,
  position: number,
): string {
  const lastByte = position - (position % segmentBytes) + segmentBytes - 1;
  return walSegmentName(lastTimeline(branchAt(branch, lastByte)).timeline, position, segmentBytes);
}

async function openSegment(wal: WalDirectory, position: number): Promise<FileHandle | null> {
  const file = join(wal.directory, segmentNameOnBranch(wal, position));
  for (const path of [file, `${file}.partial`])
    try {
      return await open(path, "r");
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOENT") throw cause;
    }
  return null;
}

function openReader(wal: WalDirectory) {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  let current: { readonly start: number; readonly file: FileHandle; pageBytes: number } | null = null;
  return {
    /** The bytes around `position`, valid until the next call. Null if the segment is missing or has not been written that far. */
    async read(position: number) {
      const segmentStart = position - (position % wal.segmentBytes);
      if (current?.start !== segmentStart) {
        await current?.file.close();
        const file = await openSegment(wal, position);
        current = file === null ? null : { start: segmentStart, file, pageBytes: 0 };
        if (current === null) return null;
        const { bytesRead } = await current.file.read(buffer, 0, LONG_PAGE_HEADER_BYTES, 0);
        if (bytesRead === LONG_PAGE_HEADER_BYTES) current.pageBytes = buffer.readUInt32LE(36);
      }
      const { file, pageBytes } = current;
      if (pageBytes < 1_024 || READ_BYTES % pageBytes !== 0) return null;
      const start = position - (position % READ_BYTES);
      const { bytesRead } = await file.read(buffer, 0, READ_BYTES, start - segmentStart);
      // A spool's last segment ends within a page.
      const bytes = buffer.subarray(0, Math.ceil(bytesRead / pageBytes) * pageBytes).fill(0, bytesRead);
      return start + bytes.length > position ? { bytes, start, pageBytes } : null;
    },
    [Symbol.asyncDispose]: async () => await current?.file.close(),
  };
}

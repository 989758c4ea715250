// Finds where the complete transactions of a received binlog file end. The file can stop at any byte, and after a power failure it
// can have holes. The event formats are those of MariaDB's sql/log_event.h.
import { open } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { GTID_EVENT, HEADER_BYTES, MAGIC_BYTES } from "./stop-points.ts";

const EVENT = { query: 2, stop: 3, rotate: 4, format: 15, xid: 16, xaPrepare: 38, compressedQuery: 165 };
const CHECKSUM_BYTES = 4;
/** The format description has the checksum algorithm just before its own checksum. */
const CRC32_ALGORITHM = 1;
/** In a GTID event, the flags follow the sequence number and the domain. */
const GTID_FLAGS_OFFSET = HEADER_BYTES + 12;
/** The transaction is one statement without a COMMIT, as DDL is. */
const STANDALONE_FLAG = 1;
const CHUNK_BYTES = 2 ** 20;

export interface CompleteTransactions {
  /** The offset after the last complete transaction; null if there is none. */
  readonly end: number | null;
  /** "closed": the server ended the file here. "open": more was to follow. "damaged": an event is invalid. */
  readonly state: "closed" | "open" | "damaged";
}

/** `event` is without its checksum. The text of a query follows the NUL that ends the database's name. */
function endsTransaction(event: Buffer, isStandalone: boolean): boolean {
  const kind = event.readUInt8(4);
  if (kind === EVENT.xid || kind === EVENT.xaPrepare) return true;
  if (kind !== EVENT.query && kind !== EVENT.compressedQuery) return false;
  const tail = event.subarray(-9).toString("latin1");
  return isStandalone || tail.endsWith("\0COMMIT") || tail === "\0ROLLBACK";
}

export async function findCompleteTransactions(
  path: string,
  signal: AbortSignal,
): Promise<CompleteTransactions> {
  await using file = await open(path, "r");
  const { size } = await file.stat();
  let offset = MAGIC_BYTES;
  let unread = Buffer.alloc(0);
  async function readAtLeast(length: number): Promise<boolean> {
    signal.throwIfAborted();
    if (offset + length > size) return false;
    const buffer = Buffer.allocUnsafe(Math.max(length, CHUNK_BYTES));
    unread = buffer.subarray(0, (await file.read(buffer, 0, buffer.length, offset)).bytesRead);
    return unread.length >= length;
  }
  let end: number | null = null;
  let [hasChecksums, isStandalone, isClosed] = [false, false, false];
  while (unread.length >= HEADER_BYTES || (await readAtLeast(HEADER_BYTES))) {
    const [kind, length] = [unread.readUInt8(4), unread.readUInt32LE(9)];
    // The header also has the event's end, modulo 2^32. Some events have 0 there.
    const isPlaced = [0, (offset + length) % 2 ** 32].includes(unread.readUInt32LE(13));
    if (length < HEADER_BYTES || !isPlaced) return { end, state: "damaged" };
    if (unread.length < length && !(await readAtLeast(length))) return { end, state: "open" };
    const event = unread.subarray(0, hasChecksums ? length - CHECKSUM_BYTES : length);
    if (hasChecksums && crc32(event) !== unread.readUInt32LE(event.length)) return { end, state: "damaged" };
    unread = unread.subarray(length);
    offset += length;
    if (kind === EVENT.format) hasChecksums = event.at(-CHECKSUM_BYTES - 1) === CRC32_ALGORITHM;
    if (kind === GTID_EVENT) isStandalone = ((event[GTID_FLAGS_OFFSET] ?? 0) & STANDALONE_FLAG) !== 0;
    if (endsTransaction(event, isStandalone)) end = offset;
    isClosed = kind === EVENT.rotate || kind === EVENT.stop;
  }
  return { end, state: isClosed ? "closed" : "open" };
}

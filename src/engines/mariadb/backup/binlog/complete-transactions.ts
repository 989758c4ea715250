// Finds where the complete transactions of a received binlog file end. The file can stop at any byte, and after a power failure it
// can have holes. The event formats are those of MariaDB's sql/log_event.h.
import { open } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { GTID_EVENT, HEADER_BYTES, MAGIC_BYTES } from "./stop-points.ts";

const EVENT = {
  query: 2,
  stop: 3,
  rotate: 4,
  format: 15,
  xid: 16,
  xaPrepare: 38,
  gtidList: 163,
  compressedQuery: 165,
};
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
  /** "closed": the server ended the file here. "open": more may have followed. "damaged": an event is invalid or incomplete. */
  readonly state: "closed" | "open" | "damaged";
  /** The last GTID of each domain and server, before the file and after its complete transactions. Equal states are equal strings. */
  readonly gtids: { readonly before: string; readonly after: string };
}

/** A domain and server, and a sequence number. */
type Gtid = readonly [origin: string, sequence: bigint];

const formatGtids = (gtids: Iterable<Gtid>): string =>
  Array.from(gtids, ([origin, sequence]) => `${origin}-${sequence}`)
    .sort()
    .join();

/** The list has a count of 4 bytes, and then a domain (4), server (4) and sequence number (8) for each GTID. */
function parseGtidList(event: Buffer): Gtid[] {
  const gtids: Gtid[] = [];
  for (let at = HEADER_BYTES + 4; at + 16 <= event.length; at += 16)
    gtids.push([`${event.readUInt32LE(at)}-${event.readUInt32LE(at + 4)}`, event.readBigUInt64LE(at + 8)]);
  return gtids;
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
    const buffer = Buffer.allocUnsafe(Math.max(length, Math.min(CHUNK_BYTES, size - offset)));
    unread = buffer.subarray(0, (await file.read(buffer, 0, buffer.length, offset)).bytesRead);
    return unread.length >= length;
  }
  let end: number | null = null;
  let [hasChecksums, isStandalone, isClosed] = [false, false, false];
  let listed: Gtid[] = [];
  let current: Gtid | null = null;
  const completed = new Map<string, bigint>();
  const resultOf = (state: CompleteTransactions["state"]): CompleteTransactions => ({
    end,
    state,
    gtids: { before: formatGtids(listed), after: formatGtids(new Map([...listed, ...completed])) },
  });
  while (unread.length >= HEADER_BYTES || (await readAtLeast(HEADER_BYTES))) {
    const [kind, length] = [unread.readUInt8(4), unread.readUInt32LE(9)];
    if (length < (kind === GTID_EVENT ? GTID_FLAGS_OFFSET + 1 : HEADER_BYTES)) return resultOf("damaged");
    // A truncated event is indistinguishable from one with a corrupt length.
    if (unread.length < length && !(await readAtLeast(length))) return resultOf("damaged");
    const event: Buffer = unread.subarray(0, length - (hasChecksums ? CHECKSUM_BYTES : 0));
    if (hasChecksums && crc32(event) !== unread.readUInt32LE(event.length)) return resultOf("damaged");
    if (kind === EVENT.format) hasChecksums = event.at(-CHECKSUM_BYTES - 1) === CRC32_ALGORITHM;
    if (kind === EVENT.gtidList) listed = parseGtidList(event);
    if (kind === GTID_EVENT) {
      isStandalone = (unread.readUInt8(GTID_FLAGS_OFFSET) & STANDALONE_FLAG) !== 0;
      const [domain, server] = [unread.readUInt32LE(HEADER_BYTES + 8), unread.readUInt32LE(5)];
      current = [`${domain}-${server}`, unread.readBigUInt64LE(HEADER_BYTES)];
    }
    unread = unread.subarray(length);
    offset += length;
    if (current !== null && endsTransaction(event, isStandalone)) {
      end = offset;
      completed.set(...current);
    }
    isClosed = kind === EVENT.rotate || kind === EVENT.stop;
  }
  return resultOf(offset < size ? "damaged" : isClosed ? "closed" : "open");
}

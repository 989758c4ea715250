// Reads the events between two binlog positions, across files. The files must not be encrypted.
import { open } from "node:fs/promises";
import { decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { type BinlogEventHeader, binlogHeaderParser, HEADER_BYTES, MAGIC_BYTES } from "./stop-points.ts";

const LENGTH_AT = 9;
const CHECKSUM_BYTES = 4;
const CHUNK_BYTES = 2 ** 20;

/** Both positions lie between transactions. */
export interface BinlogRange {
  readonly from: number;
  readonly to: number;
}

export interface BinlogEvent extends Pick<BinlogEventHeader, "kind" | "server"> {
  readonly position: number;
  /** Without the common header and the checksum. */
  readonly body: Buffer;
}

/** Yields about a megabyte of events at a time. An incomplete last event of a file, which a crash can leave, is ignored. */
export async function* eventsInRange(
  pathOf: (file: number) => string,
  range: BinlogRange,
  signal: AbortSignal,
): AsyncGenerator<readonly BinlogEvent[]> {
  const [first, last] = [decodeBinlogPosition(range.from), decodeBinlogPosition(range.to)];
  for (let { file } = first; file <= last.file; file += 1) {
    await using handle = await open(pathOf(file), "r");
    const read = async (offset: number, length: number) =>
      (await handle.read(Buffer.alloc(length), 0, length, offset)).buffer;
    const start = file === first.file ? first.offset : 0;
    const end = Math.min((await handle.stat()).size, file === last.file ? last.offset : Infinity);
    if (end < MAGIC_BYTES + HEADER_BYTES) continue;
    // The format description ends with the checksum algorithm and its own checksum.
    const formatEnd = MAGIC_BYTES + (await read(MAGIC_BYTES, HEADER_BYTES)).readUInt32LE(LENGTH_AT);
    const checksumBytes = (await read(formatEnd - CHECKSUM_BYTES - 1, 1))[0] === 0 ? 0 : CHECKSUM_BYTES;
    const headers: BinlogEventHeader[] = [];
    const parse = binlogHeaderParser((header) => headers.push(header), start);
    for (let chunkOffset = start; chunkOffset < end; chunkOffset += CHUNK_BYTES) {
      signal.throwIfAborted();
      const chunk = await read(chunkOffset, Math.min(CHUNK_BYTES, end - chunkOffset));
      parse(chunk);
      const events: BinlogEvent[] = [];
      for (const { kind, server, offset, length } of headers.splice(0)) {
        if (offset + length > end) continue;
        const index = offset - chunkOffset;
        const isInChunk = index >= 0 && index + length <= chunk.length;
        const bytes = isInChunk ? chunk.subarray(index, index + length) : await read(offset, length);
        const body = bytes.subarray(HEADER_BYTES, length - checksumBytes);
        events.push({ kind, server, position: encodeBinlogPosition({ file, offset }), body });
      }
      yield events;
    }
  }
}

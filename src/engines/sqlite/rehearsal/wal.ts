// Detects damage in a write-ahead log. SQLite reports none: it ignores everything from the first frame whose checksum is wrong.
// The layout is that of https://sqlite.org/fileformat.html#the_write_ahead_log.
import type { FileHandle } from "node:fs/promises";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;

/**
 * Whether SQLite, which accepted `acceptedFrames`, ignored a commit or a cut frame of the current log. Intact logs also end with
 * ignored frames: uncommitted ones, and those from before the log's last reset, which have other salts.
 */
export async function hasIgnoredCommit(
  wal: FileHandle,
  pageBytes: number,
  acceptedFrames: number,
): Promise<boolean> {
  const { size } = await wal.stat();
  if (size < HEADER_BYTES) return size > 0;
  const read = async (position: number, bytes: number) =>
    (await wal.read(Buffer.alloc(bytes), 0, bytes, position)).buffer;
  const salts = await read(16, 8);
  const frameBytes = FRAME_HEADER_BYTES + pageBytes;
  for (let at = HEADER_BYTES + acceptedFrames * frameBytes; at < size; at += frameBytes) {
    const frame = await read(at, FRAME_HEADER_BYTES);
    const isCurrent =
      acceptedFrames === 0 || // The header itself may be damaged.
      size - at < FRAME_HEADER_BYTES ||
      frame.readUInt32BE(8) === salts.readUInt32BE(0) ||
      frame.readUInt32BE(12) === salts.readUInt32BE(4);
    if (isCurrent && (frame.readUInt32BE(4) !== 0 || at + frameBytes > size)) return true;
  }
  return false;
}

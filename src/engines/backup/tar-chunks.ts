// Splits a tar stream into pieces that the repository can deduplicate after compression. A large file always starts a
// new piece and is split at the same offsets, so its pieces do not depend on what precedes it.
import { PIECE_BYTES } from "./zstd-pieces.ts";

const BLOCK_BYTES = 512;
const NAME_BYTES = 100;
const SIZE = { at: 124, end: 136 } as const;
const TYPE_FLAG_OFFSET = 156;
/** A smaller file shares a piece with its neighbours. */
const LARGE_BYTES = 2 ** 16;

/** Reads into the buffer, and returns the number of bytes, which is 0 only at the end of the stream. */
export type ReadBytes = (into: Buffer) => number;

export interface TarChunk {
  /** Valid until the next piece is requested. Copying and allocating would cost as much as compressing. */
  readonly bytes: Buffer;
  /** The rest of the stream after this piece is a valid tar of its own. */
  readonly endsFile: boolean;
}

/** A small member whose content the caller needs. */
export interface WantedMember {
  readonly name: string;
  onContent(part: Buffer): void;
}

export function* splitTar(read: ReadBytes, wanted?: WantedMember): Generator<TarChunk> {
  const piece = Buffer.allocUnsafeSlow(PIECE_BYTES + LARGE_BYTES + BLOCK_BYTES);
  let [length, endsFile] = [0, false];
  function append(bytes: number): Buffer {
    const [start, end] = [length, length + bytes];
    for (let count = -1; length < end && count !== 0; length += count)
      count = read(piece.subarray(length, end));
    return piece.subarray(start, length);
  }
  while (true) {
    const pendingBytes = length;
    const header = append(BLOCK_BYTES);
    const { name, bytes, paddedBytes, isFile } = parseHeader(header);
    const isLarge = paddedBytes >= LARGE_BYTES;
    if (pendingBytes > 0 && (header.length === 0 || isLarge || pendingBytes >= PIECE_BYTES)) {
      yield { bytes: piece.subarray(0, pendingBytes), endsFile };
      length = header.copy(piece);
    }
    if (header.length === 0) return;
    endsFile = bytes > 0 && isFile;
    for (let offset = 0; offset < paddedBytes; offset += PIECE_BYTES) {
      const content = append(Math.min(PIECE_BYTES, paddedBytes - offset));
      if (name === wanted?.name) wanted?.onContent(content.subarray(0, bytes - offset));
      if (!isLarge || length === 0) break;
      yield { bytes: piece.subarray(0, length), endsFile: endsFile && offset + PIECE_BYTES >= paddedBytes };
      length = 0;
    }
  }
}

/** A block that is not a header counts as an empty member, since splitting elsewhere is harmless. */
function parseHeader(header: Buffer) {
  const size = Number.parseInt(header.toString("latin1", SIZE.at, SIZE.end).replaceAll("\0", " "), 8);
  const bytes = Number.isSafeInteger(size) && size > 0 ? size : 0;
  return {
    name: header.toString("latin1", 0, NAME_BYTES).split("\0", 1)[0],
    bytes,
    paddedBytes: Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES,
    // Other header types may describe the member that follows.
    isFile: header[TYPE_FLAG_OFFSET] === 0x30 || header[TYPE_FLAG_OFFSET] === 0,
  };
}

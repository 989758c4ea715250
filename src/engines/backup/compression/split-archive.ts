// Splits a tar or xbstream archive into pieces that the repository can deduplicate after compression. A large member always starts a
// new piece and is split at the same offsets, so its pieces do not depend on what precedes it. Splitting elsewhere only costs space.
import { PIECE_BYTES } from "./zstd-pieces.ts";

/** A smaller member shares a piece with its neighbours. */
const LARGE_BYTES = 2 ** 16;
const HEADER_MAX_BYTES = 1_024;

export interface ArchivePiece {
  /** Valid until the next piece is requested. */
  readonly bytes: Buffer;
  /** The rest of the stream after this piece is a valid archive of its own. */
  readonly endsFile: boolean;
}

/** A member whose content the caller needs. */
export interface WantedMember {
  readonly name: string;
  onContent(part: Buffer): void;
}

interface Member {
  readonly name: string;
  readonly bytes: number;
  readonly paddedBytes: number;
  readonly endsFile: boolean;
}

/** Returns the next bytes of the stream. They are fewer only at its end. */
type Take = (bytes: number) => Buffer;

const TAR = { blockBytes: 512, nameBytes: 100, sizeAt: 124, sizeEnd: 136, typeAt: 156 } as const;

/** A block that is not a header counts as an empty member. */
function readTarHeader(take: Take): Member {
  const header = take(TAR.blockBytes);
  const size = Number.parseInt(header.toString("latin1", TAR.sizeAt, TAR.sizeEnd).replaceAll("\0", " "), 8);
  const bytes = Number.isSafeInteger(size) && size > 0 ? size : 0;
  return {
    name: header.toString("latin1", 0, TAR.nameBytes).split("\0", 1)[0] ?? "",
    bytes,
    paddedBytes: Math.ceil(bytes / TAR.blockBytes) * TAR.blockBytes,
    // Other types than a file's may describe the member that follows.
    endsFile: bytes > 0 && (header[TAR.typeAt] === 0x30 || header[TAR.typeAt] === 0),
  };
}

/** The layout of a chunk's header in mariadb-backup's xbstream_write.cc: magic, flags, type and path length; the path; the payload's length, offset and checksum. */
const XBSTREAM = {
  start: /^XBSTCK01.[PE]/s,
  typeAt: 9,
  pathLengthAt: 10,
  startBytes: 14,
  pathMaxBytes: 512,
  payloadFieldBytes: 20,
} as const;

/** Everything after a chunk of another type, such as a rename, counts as one member. */
function readXbstreamHeader(take: Take): Member {
  const member = (bytes: number): Member => ({ name: "", bytes, paddedBytes: bytes, endsFile: false });
  const start = take(XBSTREAM.startBytes);
  const isKnown = start.length === XBSTREAM.startBytes && XBSTREAM.start.test(start.toString("latin1"));
  const pathBytes = isKnown ? start.readUInt32LE(XBSTREAM.pathLengthAt) : Infinity;
  if (pathBytes > XBSTREAM.pathMaxBytes) return member(Infinity);
  take(pathBytes);
  if (start[XBSTREAM.typeAt] === "E".charCodeAt(0)) return member(0);
  const fields = take(XBSTREAM.payloadFieldBytes);
  return member(fields.length < XBSTREAM.payloadFieldBytes ? 0 : Number(fields.readBigUInt64LE()));
}

const HEADER_READERS = { tar: readTarHeader, xbstream: readXbstreamHeader } as const;
export type ArchiveFormat = keyof typeof HEADER_READERS;

/** `read` fills the start of a buffer, and returns the number of bytes, which is 0 only at the end of the stream. */
export function* splitArchive(
  format: ArchiveFormat,
  read: (into: Buffer) => number,
  wanted?: WantedMember,
): Generator<ArchivePiece> {
  const piece = Buffer.allocUnsafeSlow(PIECE_BYTES + LARGE_BYTES + 2 * HEADER_MAX_BYTES);
  let [length, endsFile] = [0, false];
  function take(bytes: number): Buffer {
    const [start, end] = [length, length + bytes];
    for (let count = -1; length < end && count !== 0; length += count)
      count = read(piece.subarray(length, end));
    return piece.subarray(start, length);
  }
  while (true) {
    const pendingBytes = length;
    const member = HEADER_READERS[format](take);
    const [isEnd, isLarge] = [length === pendingBytes, member.paddedBytes >= LARGE_BYTES];
    if (pendingBytes > 0 && (isEnd || isLarge || pendingBytes >= PIECE_BYTES)) {
      yield { bytes: piece.subarray(0, pendingBytes), endsFile };
      length = piece.copy(piece, 0, pendingBytes, length);
    }
    if (isEnd) return;
    endsFile = member.endsFile;
    for (let offset = 0; offset < member.paddedBytes; offset += PIECE_BYTES) {
      const content = take(Math.min(PIECE_BYTES, member.paddedBytes - offset));
      if (member.name === wanted?.name) wanted.onContent(content.subarray(0, member.bytes - offset));
      if (!isLarge || length === 0) break;
      const isLast = offset + PIECE_BYTES >= member.paddedBytes;
      yield { bytes: piece.subarray(0, length), endsFile: endsFile && isLast };
      length = 0;
    }
  }
}

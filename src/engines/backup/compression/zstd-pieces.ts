// Compresses data in independent pieces, so that equal pieces yield equal bytes, which the repository deduplicates. `zstd -d` reads the
// result as one file. A skippable frame before each piece holds its length, because Node's zstd stream loses the data that follows a short frame.
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { releaseBuffers } from "../../../platform/runtime/pipeline/release-buffers.ts";

/** Ends the name of a compressed file. */
export const ZSTD_SUFFIX = ".zst";
/** A few hundred kilobytes after compression, so that one repository chunk holds one or two pieces. */
export const PIECE_BYTES = 2 ** 20;
/** The magic number of a skippable frame (RFC 8878, 3.1.2). pzstd writes the same frames. */
const SKIPPABLE_FRAME = 0x184d2a50;
const HEADER_BYTES = 12;
/** One output buffer suffices for a piece, which may be a little longer than usual. */
const OPTIONS = { chunkSize: PIECE_BYTES + 2 ** 17 };
/** The fastest level that still halves most databases. */
const COMPRESSION_OPTIONS = { ...OPTIONS, params: { [constants.ZSTD_c_compressionLevel]: 1 } };

export function* compressPiece(piece: Buffer): Generator<Uint8Array> {
  releaseBuffers(OPTIONS.chunkSize);
  const compressed = zstdCompressSync(piece, COMPRESSION_OPTIONS);
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(SKIPPABLE_FRAME, 0);
  header.writeUInt32LE(4, 4);
  header.writeUInt32LE(compressed.length, 8);
  yield header;
  yield compressed;
}

/** Throws a RangeError if the stream ends within a piece. */
export async function* decompressPieces(
  compressed: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<Buffer> {
  let [parts, bytes, neededBytes]: [Buffer[], number, number] = [[], 0, HEADER_BYTES];
  for await (const chunk of compressed) {
    parts.push(chunk);
    bytes += chunk.length;
    if (bytes < neededBytes) continue;
    let rest = Buffer.concat(parts);
    for (neededBytes = pieceEnd(rest); neededBytes <= rest.length; neededBytes = pieceEnd(rest)) {
      releaseBuffers(OPTIONS.chunkSize);
      yield zstdDecompressSync(rest.subarray(HEADER_BYTES, neededBytes), OPTIONS);
      rest = rest.subarray(neededBytes);
    }
    [parts, bytes] = [[rest], rest.length];
  }
  if (bytes > 0) throw new RangeError("the compressed data is truncated");
}

/** How many bytes the first piece needs, as far as these show. */
function pieceEnd(bytes: Buffer): number {
  if (bytes.length < HEADER_BYTES) return HEADER_BYTES;
  if (bytes.readUInt32LE(0) !== SKIPPABLE_FRAME)
    throw new RangeError("the compressed data has an invalid header");
  return HEADER_BYTES + bytes.readUInt32LE(8);
}

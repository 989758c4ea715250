// Compresses an archive before the repository receives it, which reduces the time spent on hashing, encrypting and reading back.
import type { ArchivePiece } from "./split-archive.ts";
import { compressPiece } from "./zstd-pieces.ts";

/**
 * Parts grow with the backup: each part costs a restore one process start, and an interruption loses at most one part.
 */
const PART_GROWTH_RATIO = 1 / 8;

/**
 * Yields "next-part" between parts. Each part is an archive of its own, and all but the last hold at least `partBytes`
 * before compression.
 */
export function* compressArchive(
  pieces: Iterable<ArchivePiece>,
  partBytes: number,
): Generator<Uint8Array | "next-part"> {
  let [bytes, partEnd] = [0, partBytes];
  let isFull = false;
  for (const { bytes: chunk, endsFile } of pieces) {
    if (isFull) {
      yield "next-part";
      partEnd = bytes + Math.max(partBytes, bytes * PART_GROWTH_RATIO);
    }
    yield* compressPiece(chunk);
    bytes += chunk.length;
    isFull = endsFile && bytes >= partEnd;
  }
}

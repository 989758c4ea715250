// Compresses a tar stream before the repository receives it, which reduces the time spent on hashing, encrypting and reading back.
import type { TarChunk } from "./tar-chunks.ts";
import { compressPiece } from "./zstd-pieces.ts";

/**
 * Parts grow with the backup: each part costs a restore one process start, and an interruption loses at most one part.
 */
const PART_GROWTH_RATIO = 1 / 8;

/**
 * Yields "next-part" between parts. Each part is a tar of its own, and all but the last hold at least `partBytes`
 * before compression.
 */
export function* compressTar(
  tar: Iterable<TarChunk>,
  partBytes: number,
): Generator<Uint8Array | "next-part"> {
  let [bytes, partEnd] = [0, partBytes];
  let isFull = false;
  for (const { bytes: chunk, endsFile } of tar) {
    if (isFull) {
      yield "next-part";
      partEnd = bytes + Math.max(partBytes, bytes * PART_GROWTH_RATIO);
    }
    yield* compressPiece(chunk);
    bytes += chunk.length;
    isFull = endsFile && bytes >= partEnd;
  }
}

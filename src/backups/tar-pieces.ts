// A stream of tar in pieces that are the same again wherever the same files are in it, whatever comes before them: a large file begins one
// of its own, and is cut at the same places each time. What is made of each piece alone, a repository then keeps once.
import { inParts, joined, type Parts } from "./in-parts.ts";

export const BLOCK = 512;
const SIZE = { at: 124, end: 136 } as const;
/** Some hundred kilobytes when they are packed, of which a repository keeps one or two together. */
const PIECE_BYTES = 2 ** 20;
/** A smaller file shares a piece with its neighbours. */
const LARGE_BYTES = 2 ** 16;
/** No piece is longer. */
export const PIECE_MAX_BYTES = PIECE_BYTES + LARGE_BYTES + BLOCK;

const KIND_AT = 156;
/** Other kinds of headers may say something of the member that follows. */
const isFile = (header: Buffer): boolean => header[KIND_AT] === 0x30 || header[KIND_AT] === 0;

export interface Piece {
  readonly parts: Parts;
  /** What follows it is a tar by itself. */
  readonly endsFile: boolean;
}

export async function* tarPieces(tar: AsyncIterable<Buffer>): AsyncGenerator<Piece> {
  await using input = inParts(tar);
  let small: Buffer[] = [];
  let smallBytes = 0;
  let endsFile = false;
  while (true) {
    const header = joined(await input.take(BLOCK));
    const { filled: bytes } = contentBytes(header);
    if (smallBytes > 0 && (header.length === 0 || bytes >= LARGE_BYTES || smallBytes >= PIECE_BYTES)) {
      yield { parts: small, endsFile };
      [small, smallBytes] = [[], 0];
    }
    if (header.length === 0) return;
    endsFile = bytes > 0 && isFile(header);
    if (bytes < LARGE_BYTES) {
      small.push(header, ...(await input.take(bytes)));
      smallBytes += BLOCK + bytes;
      continue;
    }
    for (let left = bytes; left > 0; left -= PIECE_BYTES) {
      const parts = await input.take(Math.min(PIECE_BYTES, left));
      if (left === bytes) parts.unshift(header);
      if (parts.length > 0) yield { parts, endsFile: endsFile && left <= PIECE_BYTES };
    }
  }
}

/** `filled`: with what fills its last block. Of what is no header: 0, as a cut at another place harms nothing. */
export function contentBytes(header: Buffer): { readonly bytes: number; readonly filled: number } {
  const bytes = Number.parseInt(header.toString("latin1", SIZE.at, SIZE.end).replaceAll("\0", " "), 8);
  if (!Number.isSafeInteger(bytes) || bytes <= 0) return { bytes: 0, filled: 0 };
  return { bytes, filled: Math.ceil(bytes / BLOCK) * BLOCK };
}

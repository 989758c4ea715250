// A worker thread that compresses or unpacks one WAL file for each request (compressed-segments.ts).
import {
  closeSync,
  createReadStream,
  fchownSync,
  fdatasyncSync,
  openSync,
  readSync,
  writeFileSync,
} from "node:fs";
import type { FileOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { handleThreadRequests } from "../../../../platform/runtime/threads.ts";
import { compressPiece, decompressPieces, PIECE_BYTES } from "../../../backup/compression/zstd-pieces.ts";

export interface SegmentRequest {
  /** A compressed file is also flushed to disk. */
  readonly action: "compress" | "decompress" | "copy";
  readonly source: string;
  /** It must not exist. */
  readonly target: string;
  readonly owner: FileOwner | null;
}

const piece = Buffer.allocUnsafeSlow(PIECE_BYTES);

function openFile(path: string, flags: string) {
  const fd = openSync(path, flags, 0o600);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}

function* piecesOf(path: string, convert: (piece: Buffer) => Iterable<Uint8Array>): Generator<Uint8Array> {
  using input = openFile(path, "r");
  for (let bytes = readSync(input.fd, piece); bytes > 0; bytes = readSync(input.fd, piece))
    yield* convert(piece.subarray(0, bytes));
}

function contentOf({ action, source }: SegmentRequest): Iterable<Uint8Array> | AsyncIterable<Uint8Array> {
  if (action === "decompress") return decompressPieces(createReadStream(source));
  return piecesOf(source, action === "copy" ? (bytes) => [bytes] : compressPiece);
}

handleThreadRequests(async (message) => {
  const request = message as SegmentRequest;
  using output = openFile(request.target, "wx");
  if (request.owner !== null) fchownSync(output.fd, request.owner.uid, request.owner.gid);
  for await (const bytes of contentOf(request)) {
    writeFileSync(output.fd, bytes);
    // A minor collection does not free zlib's output. Detaching it does, which halves the memory of a restore.
    if (request.action !== "copy") (bytes.buffer as ArrayBuffer).transfer(0);
  }
  if (request.action === "compress") fdatasyncSync(output.fd);
});

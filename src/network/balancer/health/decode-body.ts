// Decodes the body of an HTTP response as browsers do.
import { pipeline, Readable, type Transform } from "node:stream";
import { createBrotliDecompress, createInflateRaw, createUnzip, createZstdDecompress } from "node:zlib";

type CreateDecoder = (firstByte: number) => Transform;

const DECODERS = new Map<string, CreateDecoder>([
  ["gzip", () => createUnzip()],
  ["x-gzip", () => createUnzip()],
  // Some servers omit the zlib header, whose low four bits are 8 (RFC 9110 §8.4.1.2).
  ["deflate", (firstByte) => ((firstByte & 0x0f) === 8 ? createUnzip() : createInflateRaw())],
  ["br", () => createBrotliDecompress()],
  ["zstd", () => createZstdDecompress()],
]);
/** Each decoder holds a window in memory. */
const ENCODINGS_MAX = 5;

/** An empty body is valid in every encoding. */
async function* decode(source: AsyncIterable<Buffer>, create: CreateDecoder): AsyncIterable<Buffer> {
  const rest = source[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done === true) return;
  const decoder = create(first.value[0] ?? 0);
  decoder.write(first.value);
  // The decoder is destroyed with the error of either stream, which the iteration then throws.
  yield* pipeline(Readable.from({ [Symbol.asyncIterator]: () => rest }), decoder, () => undefined);
}

/** Unknown encodings are ignored. The iteration throws if the body is cut short or cannot be decoded. */
export function decodeBody(body: AsyncIterable<Buffer>, contentEncoding: string): AsyncIterable<Buffer> {
  const decoders = contentEncoding
    .split(",")
    .flatMap((name) => DECODERS.get(name.trim().toLowerCase()) ?? []);
  if (decoders.length > ENCODINGS_MAX)
    throw new RangeError(`the response has more than ${ENCODINGS_MAX} content encodings`);
  return decoders.reduceRight(decode, body);
}

// Decodes text files with a byte-order mark (BOM), in UTF-8 or UTF-16, as Windows editors and shells write them. All
// file readers share this code.

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

const BOMS = [
  { encoding: "utf-8", bytes: [0xef, 0xbb, 0xbf] },
  { encoding: "utf-16le", bytes: [0xff, 0xfe] },
  { encoding: "utf-16be", bytes: [0xfe, 0xff] },
] as const satisfies readonly { readonly encoding: Encoding; readonly bytes: readonly number[] }[];
const BOM_BYTES_MAX = 3;

/** Detects the encoding from the BOM. A file without one is UTF-8. */
const detectBom = (
  beginning: Uint8Array,
): { readonly encoding: Encoding; readonly bytes: readonly number[] } =>
  BOMS.find(({ bytes }) => bytes.every((byte, index) => beginning[index] === byte)) ?? {
    encoding: "utf-8",
    bytes: [],
  };

/** Decodes a whole file, without its BOM. Invalid sequences become U+FFFD. */
export function decodeText(raw: Buffer): string {
  const { encoding, bytes } = detectBom(raw);
  if (encoding === "utf-8") return raw.toString("utf8", bytes.length);
  return new TextDecoder(encoding).decode(raw);
}

/** Converts a file with a BOM to UTF-8 without one. A file without a BOM may be binary, and is returned unchanged. */
export const stripBom = (raw: Buffer): Buffer =>
  detectBom(raw).bytes.length === 0 ? raw : Buffer.from(decodeText(raw));

/** Streams a file as UTF-8 without a BOM. Calls `refuse`, which throws, if UTF-16 input is invalid or truncated. */
export async function* transcodeToUtf8(
  chunks: AsyncIterable<Buffer>,
  refuse: (what: string) => never,
): AsyncGenerator<Buffer> {
  let beginning: Buffer | null = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  const decoded = (chunk: Buffer, stream: boolean): Buffer => {
    if (decoder === null) return chunk;
    try {
      return Buffer.from(decoder.decode(chunk, { stream }));
    } catch (cause) {
      if (!(cause instanceof TypeError)) throw cause;
      return refuse(`the ${decoder.encoding.toUpperCase()} text is invalid or truncated`);
    }
  };
  const begin = (chunk: Buffer): Buffer => {
    beginning = null;
    const { encoding, bytes } = detectBom(chunk);
    if (encoding !== "utf-8") decoder = new TextDecoder(encoding, { fatal: true });
    return decoded(chunk.subarray(bytes.length), true);
  };
  for await (const chunk of chunks) {
    if (beginning === null) yield decoded(chunk, true);
    else if (beginning.length + chunk.length >= BOM_BYTES_MAX)
      yield begin(beginning.length === 0 ? chunk : Buffer.concat([beginning, chunk]));
    else beginning = Buffer.concat([beginning, chunk]);
  }
  if (beginning !== null && beginning.length > 0) yield begin(beginning);
  if (decoder !== null) decoded(Buffer.alloc(0), false);
}

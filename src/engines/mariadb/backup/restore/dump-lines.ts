// Splits a dump into lines for filters, without holding a long line in memory.

/** Enough for two 64-character names and the surrounding text. */
const COMMENT_MAX_BYTES = 1_024;
const LINE_END = 0x0a;

/**
 * Yields all bytes in chunks. `line` is the chunk's text if it is a complete short line and `matters` returns true, and
 * empty otherwise.
 */
export async function* dumpLines(stream: AsyncIterable<Buffer>, matters: () => boolean) {
  let held: Buffer = Buffer.alloc(0);
  let isWithin = false;
  for await (const chunk of stream) {
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
    while (held.length > 0) {
      const end = matters() ? held.indexOf(LINE_END) + 1 : 0;
      const mayBeShort = matters() && !isWithin && (end || held.length) <= COMMENT_MAX_BYTES;
      if (mayBeShort && end === 0) break;
      const bytes = held.subarray(0, end || held.length);
      [held, isWithin] = [held.subarray(bytes.length), end === 0];
      yield { bytes, line: mayBeShort ? bytes.toString() : "" };
    }
  }
  if (held.length > 0) yield { bytes: held, line: "" };
}

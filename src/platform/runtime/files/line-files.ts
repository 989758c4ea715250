// Streams line-oriented files (plain, gzip or zstd). They are read in batches and written through a bounded buffer.
import { createReadStream, createWriteStream } from "node:fs";
import { open, stat } from "node:fs/promises";
import { PassThrough, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip, createZstdCompress, createZstdDecompress } from "node:zlib";
import { decodeText, InvalidUtf8Error } from "./text-encoding.ts";

export interface LineBatch {
  /** Without their line ends. */
  readonly lines: readonly string[];
  /** The 1-based number of the first line. */
  readonly firstLine: number;
  /** false if the file ended without a newline, so that its last line may be truncated. */
  readonly isTerminated: boolean;
}

const CHUNK_BYTES = 1024 * 1024;

type Compression = "gzip" | "zstd";

/**
 * Detects the compression at this offset. Returns null for none, and "nothing" for zeros, which may pad a gzip file.
 */
async function compressionAt(path: string, offset: number): Promise<Compression | "nothing" | null> {
  const file = await open(path, "r");
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(4), 0, 4, offset);
    const magic = buffer.subarray(0, bytesRead).toString("hex");
    if (magic.startsWith("1f8b")) return "gzip";
    // The pattern matches zstd's skippable frames, in which some compressors store metadata or an index.
    if (magic === "28b52ffd" || (offset > 0 && /^5[0-9a-f]2a4d18$/.test(magic))) return "zstd";
    return /^0*$/.test(magic) ? "nothing" : null;
  } finally {
    await file.close();
  }
}

/** Rejects anything but regular files, because they are read more than once, and opening a pipe may block forever. */
async function sizeOf(path: string): Promise<number> {
  const stats = await stat(path);
  if (stats.isFile()) return stats.size;
  throw new RangeError(`it is ${stats.isDirectory() ? "a directory" : "not a regular file"}`);
}

/** Yields the decompressed bytes of a file, which may consist of several concatenated compressed streams. */
async function* readChunks(path: string, refuse: (what: string) => never): AsyncGenerator<Buffer> {
  const size = await sizeOf(path);
  const compression = await compressionAt(path, 0);
  if (compression !== "gzip" && compression !== "zstd") {
    for await (const data of createReadStream(path, { highWaterMark: CHUNK_BYTES })) yield data as Buffer;
    return;
  }
  for (let offset = 0; offset < size; ) {
    const next = await compressionAt(path, offset);
    if (next === "nothing" && compression === "gzip") return;
    if (next !== compression) refuse("unexpected data follows the compressed stream");
    const options = { chunkSize: CHUNK_BYTES };
    const decompressor = next === "gzip" ? createGunzip(options) : createZstdDecompress(options);
    const source = createReadStream(path, { start: offset, highWaterMark: CHUNK_BYTES });
    source.on("error", (error) => decompressor.destroy(error));
    try {
      for await (const data of source.pipe(decompressor)) yield data as Buffer;
    } catch (cause) {
      const code = (cause as NodeJS.ErrnoException).code ?? "";
      if (code.startsWith("Z_") || code.startsWith("ZSTD_") || code === "ERR_BUFFER_TOO_LARGE")
        refuse(`the compressed data is corrupt or truncated (${code})`);
      throw cause;
    } finally {
      source.destroy();
    }
    if (decompressor.bytesWritten === 0) refuse("the compressed data is corrupt or truncated");
    offset += decompressor.bytesWritten; // the compressed bytes consumed
  }
}

/** Why a file is unreadable, with the number of the line being read. */
export interface LineError {
  readonly line: number;
  readonly what: string;
}

/** Returns the first decompressed chunk; empty for an empty file. */
export async function readFirstChunk(path: string, refuse: (what: string) => never): Promise<Buffer> {
  for await (const chunk of readChunks(path, refuse)) return chunk;
  return Buffer.alloc(0);
}

/** Padding after the data, so that word-sized reads need not stop short of the end. */
const PADDING = 32;

/** Accumulates chunks in one reusable buffer, which grows for very long lines. */
function chunkBuffer() {
  // Includes the padding, so that a line at a power-of-two limit does not cause one more doubling.
  let memory: Buffer<ArrayBuffer> = Buffer.alloc(2 * CHUNK_BYTES + PADDING);
  let size = 0;
  return {
    get size() {
      return size;
    },
    add(chunk: Buffer) {
      if (size + chunk.length + PADDING > memory.length) {
        const wider = Buffer.alloc(Math.max(2 * memory.length, size + chunk.length + PADDING));
        memory.copy(wider, 0, 0, size);
        memory.buffer.transfer(0); // free it now instead of waiting for the garbage collector
        memory = wider;
      }
      chunk.copy(memory, size);
      size += chunk.length;
    },
    /** Returns the bytes added since the last call. They are valid until the next `add`. */
    take(): Buffer {
      const bytes = memory.subarray(0, size);
      size = 0;
      return bytes;
    },
  };
}

export interface ByteBatch {
  /** Whole lines, without the final newline. Valid until the next batch is requested. */
  readonly bytes: Buffer;
  /** false if the file ended without a newline, so that its last line may be truncated. */
  readonly isTerminated: boolean;
}

/**
 * Yields the lines of a file as bytes, in batches of about 1 MiB. A line longer than `lineBytesMax`, or corrupt
 * compressed data, is reported to `refuse`, which throws. File system errors are passed through.
 */
export async function* readByteBatches(
  path: string,
  lineBytesMax: number,
  refuse: (what: string) => never,
): AsyncGenerator<ByteBatch> {
  const lines = chunkBuffer();
  for await (const chunk of readChunks(path, refuse)) {
    const end = chunk.lastIndexOf(10);
    if (end < 0) {
      if (lines.size + chunk.length > lineBytesMax) refuse(`the line has more than ${lineBytesMax} bytes`);
      lines.add(chunk);
      continue;
    }
    lines.add(chunk.subarray(0, end));
    yield { bytes: lines.take(), isTerminated: true };
    lines.add(chunk.subarray(end + 1));
  }
  if (lines.size > 0) yield { bytes: lines.take(), isTerminated: false };
}

/** Reports invalid UTF-8 to `refuse`, which throws. */
export function decodeLineBytes(bytes: Uint8Array, refuse: (what: string) => never): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    if (!(cause instanceof InvalidUtf8Error)) throw cause;
    return refuse(cause.message);
  }
}

/** Like `readByteBatches`, but yields text. */
export async function* readLineBatches(
  path: string,
  lineBytesMax: number,
  refuse: (fault: LineError) => never,
): AsyncGenerator<LineBatch> {
  let line = 1;
  const refuseHere = (what: string): never => refuse({ line, what });
  for await (const { bytes, isTerminated } of readByteBatches(path, lineBytesMax, refuseHere)) {
    const lines: string[] = [];
    for (let start = 0; start <= bytes.length; line += 1) {
      const next = bytes.indexOf(10, start);
      const end = next < 0 ? bytes.length : next;
      lines.push(decodeLineBytes(bytes.subarray(start, end), refuseHere));
      start = end + 1;
    }
    yield { lines, firstLine: line - lines.length, isTerminated };
  }
}

export interface LineWriter extends AsyncDisposable {
  /** Writes one line, given without its newline. Throws if an earlier write failed or the buffer is full. */
  write(line: string): void;
  /**
   * Resolves when nearly everything written so far has reached the file. For callers that write faster than the disk.
   */
  drain(): Promise<void>;
  /** Flushes and closes the file. Rejects if any write failed. */
  close(): Promise<void>;
}

const FLUSH_BYTES = 64 * 1024;
const FLUSH_MS = 100;

/**
 * Creates a line file, compressed if its name ends in `.gz` or `.zst`. Rejects with EEXIST if the file exists. At most
 * `bufferBytesMax` bytes are buffered.
 */
export async function openLineWriter(path: string, bufferBytesMax = 64 * 1024 * 1024): Promise<LineWriter> {
  const file = await open(path, "wx");
  const target = createWriteStream(path, { fd: file.fd, autoClose: false });
  const compressor = path.endsWith(".gz")
    ? createGzip({ level: 4 })
    : path.endsWith(".zst")
      ? createZstdCompress()
      : new PassThrough();
  const input = compressor as unknown as Writable;
  let failure: unknown = null;
  const finished = pipeline(compressor, target).catch((cause: unknown) => {
    failure = cause;
  });
  let lines: string[] = [];
  let size = 0;
  let pendingBytes = 0;
  let timer: NodeJS.Timeout | null = null;
  let closing: Promise<void> | null = null;

  const flush = () => {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    if (lines.length === 0 || failure !== null) return;
    const chunk = Buffer.from(`${lines.join("\n")}\n`);
    lines = [];
    size = 0;
    pendingBytes += chunk.length;
    input.write(chunk, () => {
      pendingBytes -= chunk.length;
    });
  };
  const finish = async () => {
    flush();
    input.end();
    await finished;
    await file.close();
    if (failure !== null) throw failure;
  };
  const close = () => {
    closing ??= finish();
    return closing;
  };
  return {
    write(line) {
      if (failure !== null) throw failure;
      if (closing !== null) throw new RangeError(`write after close: ${path}`);
      if (pendingBytes + target.writableLength + size > bufferBytesMax)
        throw new RangeError(`more than ${bufferBytesMax} bytes are waiting to be written to ${path}`);
      lines.push(line);
      size += line.length + 1;
      if (size >= FLUSH_BYTES) flush();
      else timer ??= setTimeout(flush, FLUSH_MS);
    },
    drain() {
      flush();
      return new Promise((resolve, reject) => {
        if (failure !== null) return reject(failure as Error);
        input.write(Buffer.alloc(0), (error) => (error ? reject(error) : resolve()));
      });
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** Truncates the incomplete last line that a killed process may leave. Only for uncompressed files. */
export async function truncatePartialLine(path: string): Promise<void> {
  const file = await open(path, "r+");
  try {
    let { size } = await file.stat();
    const chunk = Buffer.alloc(64 * 1024);
    while (size > 0) {
      const from = Math.max(0, size - chunk.length);
      const { bytesRead } = await file.read(chunk, 0, size - from, from);
      const end = chunk.subarray(0, bytesRead).lastIndexOf(0x0a);
      if (end >= 0) return await file.truncate(from + end + 1);
      size = from;
    }
    await file.truncate(0);
  } finally {
    await file.close();
  }
}

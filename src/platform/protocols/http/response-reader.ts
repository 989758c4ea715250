// Reads one HTTP/1.1 response to a request other than HEAD or CONNECT (RFC 9112 §6.3). Pure.
import type { HttpResponse } from "./request.ts";

const LINE_MAX_BYTES = 16 * 1024;
const INTERIM_RESPONSES_MAX = 8;
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-5]\d\d)(?: |$)/;
const CHUNK_SIZE = /^[\da-f]{1,12}(?=$|\s*;)/i;

export interface ReadResponse {
  readonly response: HttpResponse;
  /** Whether the connection can carry another request. */
  readonly isReusable: boolean;
}

/** Yields when it needs input, and is resumed with the next bytes, or with null at the end of the stream. */
type Reading<T> = Generator<void, T, Buffer | null>;
export type ResponseReader = Reading<ReadResponse>;

interface Input {
  unread: Buffer;
  readonly body: Buffer[];
  bodyBytes: number;
  readonly maxBytes: number;
}

const invalid = (what: string): Error =>
  Object.assign(new Error(`invalid HTTP response: ${what}`), { code: "BAD_ANSWER" });

export const connectionClosedError = (): Error =>
  Object.assign(new Error("the connection closed before the response was complete"), {
    code: "CONNECTION_CLOSED",
  });

/** `next` throws if the response is invalid or incomplete, or if its body exceeds `maxBytes`. */
export function* responseReader(firstBytes: Buffer, maxBytes: number): ResponseReader {
  const input: Input = { unread: firstBytes, body: [], bodyBytes: 0, maxBytes };
  for (let interim = 0; interim <= INTERIM_RESPONSES_MAX; interim += 1) {
    const { status, headers, isPersistent } = parseHead(yield* readUntil(input, "\r\n\r\n"));
    if (status === 101) throw invalid("the server switched to another protocol");
    if (status < 200) continue;
    const isDelimited = status === 204 || status === 304 || (yield* readBody(input, headers));
    return {
      response: { status, headers, text: Buffer.concat(input.body).toString() },
      isReusable: isPersistent && isDelimited && input.unread.length === 0,
    };
  }
  throw invalid("too many interim responses");
}

function parseHead(head: string): { status: number; headers: Record<string, string>; isPersistent: boolean } {
  const lines = head.split("\r\n");
  const statusLine = STATUS_LINE.exec(lines.shift() ?? "");
  if (statusLine === null) throw invalid("no status line");
  const headers: Record<string, string> = {};
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon < 1) throw invalid("a header has no name");
    const name = line.slice(0, colon).toLowerCase();
    const value = line.slice(colon + 1).trim();
    headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}, ${value}` : value;
  }
  const isPersistent = statusLine[1] === "1" && !/\bclose\b/i.test(headers["connection"] ?? "");
  return { status: Number(statusLine[2]), headers, isPersistent };
}

/** Returns false if only the end of the stream marked the end of the body. */
function* readBody(input: Input, headers: Readonly<Record<string, string>>): Reading<boolean> {
  const { "content-length": length, "transfer-encoding": encoding } = headers;
  if (encoding !== undefined) {
    if (encoding.toLowerCase() !== "chunked" || length !== undefined) throw invalid("bad Transfer-Encoding");
    yield* readChunks(input);
  } else if (length !== undefined) {
    if (!/^\d{1,15}$/.test(length)) throw invalid("bad Content-Length");
    yield* readBytes(input, Number(length));
  } else {
    for (let bytes: Buffer | null = input.unread; bytes !== null; bytes = yield) appendToBody(input, bytes);
    return false;
  }
  return true;
}

function* readChunks(input: Input): Reading<void> {
  for (;;) {
    const size = Number.parseInt(CHUNK_SIZE.exec(yield* readUntil(input, "\r\n"))?.[0] ?? "", 16);
    if (Number.isNaN(size)) throw invalid("bad chunk size");
    if (size === 0) break;
    yield* readBytes(input, size);
    if ((yield* readUntil(input, "\r\n")) !== "") throw invalid("a chunk is longer than its size");
  }
  for (let trailerBytes = 0; trailerBytes <= LINE_MAX_BYTES; ) {
    const trailer = yield* readUntil(input, "\r\n");
    if (trailer === "") return;
    trailerBytes += trailer.length;
  }
  throw invalid("the trailers are too long");
}

function* readBytes(input: Input, count: number): Reading<void> {
  for (let missing = count; missing > 0; ) {
    if (input.unread.length === 0) yield* receive(input);
    const bytes = input.unread.subarray(0, missing);
    appendToBody(input, bytes);
    input.unread = input.unread.subarray(bytes.length);
    missing -= bytes.length;
  }
}

function* readUntil(input: Input, delimiter: string): Reading<string> {
  for (;;) {
    const { unread } = input;
    const at = unread.indexOf(delimiter, 0, "latin1");
    if ((at < 0 ? unread.length : at + delimiter.length) > LINE_MAX_BYTES)
      throw invalid("the headers are too long");
    if (at >= 0) {
      input.unread = unread.subarray(at + delimiter.length);
      return unread.toString("latin1", 0, at);
    }
    yield* receive(input);
  }
}

function* receive(input: Input): Reading<void> {
  const bytes = yield;
  if (bytes === null) throw connectionClosedError();
  input.unread = input.unread.length === 0 ? bytes : Buffer.concat([input.unread, bytes]);
}

function appendToBody(input: Input, bytes: Buffer): void {
  input.bodyBytes += bytes.length;
  if (input.bodyBytes > input.maxBytes)
    throw new RangeError(`the response is larger than ${input.maxBytes} bytes`);
  input.body.push(bytes);
}

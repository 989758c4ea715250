// Collects one HTTP/1.1 response to a request other than HEAD or CONNECT from http-parser-js, and limits its size. Pure.
import { HTTPParser } from "http-parser-js";
import type { HttpResponse } from "./request.ts";

/** Limits everything between two parts of the body: headers, interim responses, chunk sizes and trailers. */
const FRAMING_MAX_BYTES = 16 * 1024;

export interface ReadResponse {
  readonly response: HttpResponse;
  /** Whether the connection can carry another request. */
  readonly isReusable: boolean;
}

/**
 * Takes the next bytes, or null at the end of the stream. Returns null until the response is complete. Throws if the
 * response is invalid, incomplete or too large.
 */
export type ResponseReader = (bytes: Buffer | null) => ReadResponse | null;

const invalid = (what: string): Error =>
  Object.assign(new Error(`invalid HTTP response: ${what}`), { code: "BAD_ANSWER" });

export const connectionClosedError = (): Error =>
  Object.assign(new Error("the connection closed before the response was complete"), {
    code: "CONNECTION_CLOSED",
  });

/** Takes alternating names and values. */
function joinHeaders(raw: readonly string[]): Record<string, string> {
  const headers: Record<string, string> = {};
  for (let at = 0; at < raw.length; at += 2) {
    const [name, value] = [(raw[at] ?? "").toLowerCase(), raw[at + 1] ?? ""];
    headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}, ${value}` : value;
  }
  return headers;
}

/** `maxBytes` limits the body. */
export function responseReader(maxBytes: number): ResponseReader {
  const parser = new HTTPParser(HTTPParser.RESPONSE);
  const body: Buffer[] = [];
  let [bodyBytes, framingBytes] = [0, 0];
  let [status, isReusable] = [0, false];
  let headers: Record<string, string> = {};
  let response: HttpResponse | null = null;

  parser[HTTPParser.kOnHeadersComplete] = (head) => {
    status = head.statusCode;
    headers = joinHeaders(head.headers);
    isReusable = head.shouldKeepAlive && response === null; // A second response answers no request.
    if (status === 101) throw invalid("the server switched to another protocol");
    if ("transfer-encoding" in headers && "content-length" in headers)
      throw invalid("its length is ambiguous");
  };
  parser[HTTPParser.kOnBody] = (chunk) => {
    framingBytes = 0;
    bodyBytes += chunk.length;
    if (bodyBytes > maxBytes) throw new RangeError(`the response is larger than ${maxBytes} bytes`);
    body.push(chunk);
  };
  parser[HTTPParser.kOnMessageComplete] = () => {
    if (status >= 200) response ??= { status, headers, text: Buffer.concat(body).toString() };
  };

  return (bytes) => {
    framingBytes += bytes?.length ?? 0;
    const result = bytes === null ? parser.finish() : parser.execute(bytes);
    if (response !== null) return { response, isReusable: isReusable && !(result instanceof Error) };
    if (bytes === null) throw connectionClosedError();
    if (result instanceof Error) throw invalid((result as NodeJS.ErrnoException).code ?? result.message);
    if (framingBytes > FRAMING_MAX_BYTES) throw invalid("the headers are too long");
    return null;
  };
}

// Runs a command in a container through the API server, which streams the output over a WebSocket (RFC 6455) with the
// subprotocol v4.channel.k8s.io. The first byte of each message names its stream. The client never sends a frame.
import { randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { addAbortSignal, type Duplex } from "node:stream";
import * as z from "zod";
import { type HttpRequestOptions, https } from "../../platform/protocols/http/request.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";

export interface ExecOutput {
  readonly stdout: string;
  readonly stderr: string;
  /** Why the command could not run or did not exit with 0. Null if it succeeded. */
  readonly failure: string | null;
}

const CHANNELS = { stdout: 1, stderr: 2, status: 3 } as const;
const FIRST_CONTROL_OPCODE = 8;
const STREAM_MAX_BYTES = 1024 * 1024;

const status = z.object({ status: z.string(), message: z.string().default("the command failed") });

/** Yields the complete messages in `bytes`. A server's frames are not masked. */
function* messagesOf(bytes: Buffer): Generator<Buffer> {
  let fragments: Buffer[] = [];
  for (let offset = 0; offset + 2 <= bytes.length; ) {
    const firstByte = bytes.readUInt8(offset);
    const lengthCode = bytes.readUInt8(offset + 1) & 0x7f;
    const start = offset + (lengthCode === 127 ? 10 : lengthCode === 126 ? 4 : 2);
    if (start > bytes.length) return;
    const length =
      lengthCode === 127
        ? Number(bytes.readBigUInt64BE(offset + 2))
        : lengthCode === 126
          ? bytes.readUInt16BE(offset + 2)
          : lengthCode;
    offset = start + length;
    if (offset > bytes.length) return;
    if ((firstByte & 0x0f) >= FIRST_CONTROL_OPCODE) continue; // A control frame, which may come between fragments.
    fragments.push(bytes.subarray(start, offset));
    if ((firstByte & 0x80) === 0) continue;
    yield Buffer.concat(fragments);
    fragments = [];
  }
}

/** Pure. Returns null until `bytes` includes the command's status, which is sent after all of its output. */
export function parseExecStream(bytes: Buffer): ExecOutput | null {
  const messages = [...messagesOf(bytes)];
  const textOf = (channel: number): string =>
    Buffer.concat(messages.filter(([first]) => first === channel).map((each) => each.subarray(1))).toString();
  const result = status.safeParse(parseJsonOrNull(textOf(CHANNELS.status))).data;
  if (result === undefined) return null;
  const failure = result.status === "Success" ? null : result.message;
  return { stdout: textOf(CHANNELS.stdout), stderr: textOf(CHANNELS.stderr), failure };
}

async function readBounded<T>(
  stream: AsyncIterable<Buffer>,
  parse: (bytes: Buffer) => T | null,
  head: Buffer,
) {
  let bytes = head;
  let parsed = parse(bytes);
  if (parsed === null)
    for await (const chunk of stream) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > STREAM_MAX_BYTES)
        throw new RangeError(`the output is larger than ${STREAM_MAX_BYTES} bytes`);
      parsed = parse(bytes);
      if (parsed !== null) break;
    }
  return { bytes, parsed };
}

/** Returns the HTTP response if the server refuses. Rejects if the stream ends without the command's status. */
export async function execOverWebSocket(
  url: string,
  { headers, ca, signal }: Pick<HttpRequestOptions, "headers" | "ca"> & { readonly signal: AbortSignal },
): Promise<ExecOutput | { readonly status: number; readonly text: string }> {
  const upgrade = {
    accept: "*/*", // The kubelet answers 406 to a request for JSON.
    connection: "Upgrade",
    upgrade: "websocket",
    "sec-websocket-version": "13",
    "sec-websocket-key": randomBytes(16).toString("base64"),
    "sec-websocket-protocol": "v4.channel.k8s.io",
  };
  const opened = await new Promise<IncomingMessage | { socket: Duplex; head: Buffer }>((resolve, reject) => {
    https
      .request(url, { headers: { ...headers, ...upgrade }, ca, signal, agent: false }, resolve)
      .on("upgrade", (_response, socket, head) => resolve({ socket, head }))
      .on("error", reject)
      .end();
  });
  if (!("head" in opened)) {
    const { bytes } = await readBounded(opened, () => null, Buffer.alloc(0));
    return { status: opened.statusCode ?? 0, text: bytes.toString() };
  }
  const { socket, head } = opened;
  try {
    const { parsed } = await readBounded(addAbortSignal(signal, socket), parseExecStream, head);
    if (parsed === null) throw new Error("the connection closed before the command had ended");
    return parsed;
  } finally {
    socket.destroy();
  }
}

// Runs a command in a container through the API server, which streams the output over a WebSocket with the subprotocol
// v4.channel.k8s.io. The first byte of each message names its stream.
import * as z from "zod";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import {
  type HttpRequestOptions,
  type HttpResponse,
  readResponse,
} from "../../platform/protocols/http/request.ts";

export interface ExecOutput {
  readonly stdout: string;
  readonly stderr: string;
  /** Why the command could not run or did not exit with 0. Null if it succeeded. */
  readonly failure: string | null;
}

const CHANNELS = { stdout: 1, stderr: 2, status: 3 } as const;
const STREAM_MAX_BYTES = 1024 * 1024;

const status = z.object({ status: z.string(), message: z.string().default("the command failed") });

/** Returns null until `messages` includes the command's status, which is sent after all of its output. */
function parseExecMessages(messages: readonly Buffer[]): ExecOutput | null {
  const textOf = (channel: number): string =>
    Buffer.concat(messages.filter(([first]) => first === channel).map((each) => each.subarray(1))).toString();
  const result = status.safeParse(parseJsonOrNull(textOf(CHANNELS.status))).data;
  if (result === undefined) return null;
  const failure = result.status === "Success" ? null : result.message;
  return { stdout: textOf(CHANNELS.stdout), stderr: textOf(CHANNELS.stderr), failure };
}

/** Returns the HTTP response if the server refuses. Rejects if the stream ends without the command's status. */
export async function execOverWebSocket(
  url: string,
  { headers, ca, signal }: Pick<HttpRequestOptions, "headers" | "ca"> & { readonly signal: AbortSignal },
): Promise<ExecOutput | HttpResponse> {
  const { WebSocket } = await import("ws");
  signal.throwIfAborted();
  const socket = new WebSocket(url, "v4.channel.k8s.io", {
    headers: { ...headers, accept: "*/*" }, // The kubelet answers 406 to a request for JSON.
    ca,
    maxPayload: STREAM_MAX_BYTES,
    perMessageDeflate: false,
  });
  const { promise, resolve, reject } = Promise.withResolvers<ExecOutput | HttpResponse>();
  const messages: Buffer[] = [];
  let bytes = 0;
  socket.on("message", (message: Buffer) => {
    bytes += message.length;
    if (bytes > STREAM_MAX_BYTES)
      return reject(new RangeError(`the output is larger than ${STREAM_MAX_BYTES} bytes`));
    if (message.length > 1) messages.push(message);
    const output = message[0] === CHANNELS.status ? parseExecMessages(messages) : null;
    if (output !== null) resolve(output);
  });
  socket.on("unexpected-response", (_request, response) => {
    readResponse(response, STREAM_MAX_BYTES).then(resolve, reject);
  });
  socket.on("error", reject);
  socket.on("close", () => reject(new Error("the connection closed before the command had ended")));
  const abort = (): void => reject(signal.reason);
  signal.addEventListener("abort", abort);
  try {
    return await promise;
  } finally {
    signal.removeEventListener("abort", abort);
    socket.terminate();
  }
}

// Sends HTTP/1.1 requests with node:http. Most of Outlast's HTTP clients are built on it. It never retries and never
// follows a redirect. Without an `agent`, Node's global one is used, which honours NODE_USE_ENV_PROXY.
//
// The global `fetch` is avoided, because it adds 15 MB to a process (Node.js 24) and hides its connections.
import type { Agent, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import type { SecureContext } from "node:tls";

/** Use this instead of importing node:http. An import evaluates its lazy WebSocket export, which costs 7 MB and 30 ms. */
export const http = process.getBuiltinModule("node:http");
export const https = process.getBuiltinModule("node:https");

export interface HttpRequestOptions extends Omit<RequestOptions, "headers"> {
  readonly headers?: Readonly<Record<string, string>>;
  readonly secureContext?: SecureContext | undefined;
  readonly body?: string | Readable | null;
  /** Fails the request if its socket is idle for this long. */
  readonly idleTimeout?: { readonly ms: number; readonly message: string };
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** For servers that are not Outlast's, some of which reject a request without these headers. */
export const DEFAULT_HEADERS = { accept: "*/*", "user-agent": "node" } as const;

/** The options that POST a JSON text. */
export const jsonPost = (body: string, headers: HttpRequestOptions["headers"] = {}): HttpRequestOptions => ({
  method: "POST",
  headers: { "content-type": "application/json", ...headers },
  body,
});

function send(
  url: string | URL,
  { body = null, headers = {}, idleTimeout, ...options }: HttpRequestOptions,
  onResponse: (response: IncomingMessage) => void,
  onError: (cause: Error) => void,
): void {
  const target = typeof url === "string" ? new URL(url) : url;
  const length = typeof body === "string" ? { "content-length": Buffer.byteLength(body) } : {};
  const request = (target.protocol === "https:" ? https : http).request(
    target,
    { ...options, headers: { ...headers, ...length }, ...(idleTimeout && { timeout: idleTimeout.ms }) },
    onResponse,
  );
  request.on("error", onError);
  // Without a listener, a 101 response would end the request without any event.
  request.on("upgrade", (_response, socket) => {
    socket.destroy();
    onError(new Error("the server switched to another protocol"));
  });
  if (idleTimeout !== undefined) request.on("timeout", () => request.destroy(new Error(idleTimeout.message)));
  if (body === null || typeof body === "string") request.end(body ?? undefined);
  else body.on("error", (cause) => request.destroy(cause)).pipe(request);
}

/** Resolves when the headers have arrived. The caller must consume or destroy the response. */
export const openHttpResponse = (url: string | URL, options: HttpRequestOptions): Promise<IncomingMessage> =>
  new Promise((resolve, reject) => send(url, options, resolve, reject));

/** Resolves to the status code, and closes the connection without reading the body. */
export async function requestStatus(url: string | URL, options: HttpRequestOptions): Promise<number> {
  const response = await openHttpResponse(url, options);
  response.destroy();
  return response.statusCode ?? 0;
}

/** Rejects with the socket's error, or with RangeError if the body exceeds `maxBytes`. */
export const readResponse = (response: IncomingMessage, maxBytes: number): Promise<HttpResponse> =>
  new Promise((resolve, reject) => {
    const { statusCode: status = 0, headers } = response;
    const chunks: Buffer[] = [];
    let bytes = 0;
    response.on("error", reject);
    response.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= maxBytes) return void chunks.push(chunk);
      reject(new RangeError(`the response is larger than ${maxBytes} bytes`));
      response.destroy();
    });
    response.on("end", () => resolve({ status, headers, text: Buffer.concat(chunks).toString() }));
  });

/** Reads the whole response. Rejects like `readResponse`, and on abort. */
export const requestText = (
  url: string | URL,
  options: HttpRequestOptions,
  maxBytes: number,
): Promise<HttpResponse> =>
  new Promise((resolve, reject) =>
    send(url, options, (response) => void readResponse(response, maxBytes).then(resolve, reject), reject),
  );

/**
 * An agent that has this socket and can never open another, so that a measurement client knows which connection
 * carried a request. It closes the idle socket shortly before the timeout that the server announces in `Keep-Alive`.
 */
export function pinnedAgent(origin: URL, socket: Socket): Agent {
  const agent = new (origin.protocol === "https:" ? https : http).Agent({
    keepAlive: true,
    // With the default of 1 s, TCP keep-alive would detect a partition sooner than an ordinary client does.
    keepAliveMsecs: 60_000,
    maxSockets: 1,
    timeout: 600_000,
  });
  let isSocketUsed = false;
  agent.createConnection = (_options, done) => {
    if (isSocketUsed || socket.destroyed) {
      done?.(new Error("the connection has ended"), socket);
      return undefined;
    }
    isSocketUsed = true;
    return socket;
  };
  return agent;
}

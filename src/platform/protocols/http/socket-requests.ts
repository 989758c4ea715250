// Sends HTTP/1.1 requests directly on a socket, one at a time and each only once. It is for the requests that a load
// generator or a gateway repeats many times a second, where node:http's client is the main cost (docs/adr/0041).
import type { Socket } from "node:net";
import type { HttpResponse } from "./request.ts";
import { connectionClosedError, type ResponseReader, responseReader } from "./response-reader.ts";

/** An idle connection is closed this long before the server would close it, so that no request crosses the close. */
const KEEP_ALIVE_MARGIN_S = 1;

export interface JsonRequest {
  readonly method: "GET" | "PUT" | "POST";
  readonly path: string;
  /** A JSON text. */
  readonly body: string | null;
  /** Numbers only, so that nothing needs escaping. */
  readonly headers?: Readonly<Record<string, number>>;
}

/** Rejects with the socket's error. After any failure, the socket is destroyed. Destroying it ends a pending request. */
export type SendRequest = (request: JsonRequest) => Promise<HttpResponse>;

function formatRequest({ method, path, body, headers = {} }: JsonRequest, host: string): string {
  const target = path.replaceAll(/[^!-~]+/g, encodeURIComponent);
  let head = `${method} ${target} HTTP/1.1\r\nhost: ${host}\r\naccept: application/json\r\n`;
  for (const [name, value] of Object.entries(headers)) head += `${name}: ${value}\r\n`;
  return body === null
    ? `${head}\r\n`
    : `${head}content-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}

/** The socket may still be connecting. `host` is the value of the Host header. */
export function socketRequests(socket: Socket, host: string, maxBytes: number): SendRequest {
  let pending: PromiseWithResolvers<HttpResponse> | null = null;
  let reader: ResponseReader | null = null;

  function close(cause: unknown): void {
    socket.destroy();
    pending?.reject(cause);
    pending = null;
  }

  function followKeepAlive({ headers }: HttpResponse): void {
    const announcedS = /\btimeout=(\d{1,6})\b/.exec(String(headers["keep-alive"]))?.[1];
    if (announcedS === undefined) return;
    const idleMs = (Number(announcedS) - KEEP_ALIVE_MARGIN_S) * 1000;
    if (idleMs > 0) socket.setTimeout(idleMs);
    else socket.destroy();
  }

  function receive(bytes: Buffer | null): void {
    if (pending === null) return close(connectionClosedError());
    try {
      reader ??= responseReader(maxBytes);
      const read = reader(bytes);
      if (read === null) return;
      if (!read.isReusable) socket.destroy();
      else if (socket.timeout === undefined) followKeepAlive(read.response);
      pending.resolve(read.response);
      pending = null;
      reader = null;
    } catch (cause) {
      close(cause);
    }
  }

  socket.on("data", receive).on("error", close);
  socket.on("end", () => receive(null));
  socket.on("close", () => pending !== null && close(connectionClosedError()));
  socket.on("timeout", () => pending === null && socket.destroy());
  return (request) => {
    if (socket.destroyed) return Promise.reject(connectionClosedError());
    if (pending !== null) throw new RangeError("a connection carries only one request at a time");
    pending = Promise.withResolvers();
    socket.write(formatRequest(request, host));
    return pending.promise;
  };
}

export interface PersistentConnection {
  /** Connects first if necessary. */
  readonly send: SendRequest;
  /** Fails a pending request with this message. The next request connects again. */
  close(reason: string): void;
}

export function persistentConnection(
  dial: () => Socket,
  host: string,
  maxBytes: number,
): PersistentConnection {
  let current: { readonly socket: Socket; readonly send: SendRequest } | null = null;
  return {
    async send(request) {
      if (current === null || current.socket.destroyed) {
        const socket = dial().setNoDelay(true);
        current = { socket, send: socketRequests(socket, host, maxBytes) };
      }
      return await current.send(request);
    },
    close: (reason) => void current?.socket.destroy(new Error(reason)),
  };
}

// JSON calls to a local process, over a Unix socket that only its user can open.
import { chmod } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { errorMessage } from "../../runtime/error-message.ts";
import { OWNER_ONLY, removeTree } from "../../runtime/files/files.ts";
import { http, jsonPost, requestText } from "../http/request.ts";

/** Method name → its input and output types. */
type Methods = object;
type Input<M, Name extends keyof M> = M[Name] extends { input: infer T } ? T : never;
type Output<M, Name extends keyof M> = M[Name] extends { output: infer T } ? T : never;

export type RpcHandlers<M extends Methods> = {
  readonly [Name in keyof M]: (input: Input<M, Name>) => Promise<Output<M, Name>>;
};

const BODY_MAX_BYTES = 1024 * 1024;

async function readBody(message: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > BODY_MAX_BYTES) throw new RangeError("request too large");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Serves the methods. `onResponded` is called after a response has been sent. */
export async function serveSocketRpc<M extends Methods>(
  path: string,
  handlers: RpcHandlers<M>,
  onResponded: (method: keyof M) => void = () => undefined,
): Promise<AsyncDisposable> {
  const answer = async (
    request: IncomingMessage,
    name: string,
  ): Promise<{ status: number; body: unknown }> => {
    if (!Object.hasOwn(handlers, name)) return { status: 404, body: { error: `unknown method ${name}` } };
    try {
      const call = handlers[name as keyof M] as (input: unknown) => Promise<unknown>;
      return { status: 200, body: await call(JSON.parse((await readBody(request)) || "{}")) };
    } catch (error) {
      return { status: 409, body: { error: errorMessage(error) } };
    }
  };
  const server = http.createServer((request, response) => {
    const name = (request.url ?? "").replace(/^\/v1\//, "");
    void answer(request, name).then(({ status, body }) => {
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
      response.once("close", () => {
        if (status !== 404) onResponded(name as keyof M);
      });
    });
  });
  server.requestTimeout = 0; // some calls wait until a process exits
  // Only callers close idle connections. One that was stalled would not notice a close before its next call, which is not retried.
  server.keepAliveTimeout = 0;
  await removeTree(path); // a stale socket of a killed process
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(path, resolve);
  });
  await chmod(path, OWNER_ONLY);
  return {
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      server.close();
    },
  };
}

/** A failed call. If `definite`, the server responded with an error; otherwise the outcome is unknown. */
export class RpcError extends Error {
  readonly definite: boolean;
  constructor(message: string, definite: boolean, cause?: unknown) {
    super(message, { cause });
    this.definite = definite;
  }
}

/** If `withinMs` is null, there is no timeout. Rejects with RpcError. */
export async function callSocketRpc<M extends Methods, Name extends keyof M & string>(
  path: string,
  method: Name,
  input: Input<M, Name>,
  { signal, withinMs }: { readonly signal?: AbortSignal | undefined; readonly withinMs: number | null },
): Promise<Output<M, Name>> {
  const request = {
    ...jsonPost(JSON.stringify(input)),
    socketPath: path,
    signal,
    ...(withinMs === null
      ? {}
      : { idleTimeout: { ms: withinMs, message: `no answer within ${withinMs / 1000} s` } }),
  };
  const { status, text } = await requestText(`http://localhost/v1/${method}`, request, Infinity).catch(
    (cause: Error) => {
      const cancelled = signal?.aborted === true;
      throw new RpcError(
        cancelled ? "the request was cancelled before a response arrived" : cause.message,
        false,
        cause,
      );
    },
  );
  const parsed = JSON.parse(text) as { error?: string } | null;
  if (status !== 200) throw new RpcError(parsed?.error ?? text, true);
  return parsed as Output<M, Name>;
}

// Serves a member's API (core/api/tunnel.ts) on its overlay address and on a socket in its directory.
import { once } from "node:events";
import { open, rename } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import type { ListenOptions } from "node:net";
import { formatMetrics, METRICS_CONTENT_TYPE, type MetricSample } from "../../core/api/metrics-text.ts";
import {
  type KeyRotation,
  rotateRequestSchema,
  TUNNEL_ROUTES,
  type TunnelPath,
  type TunnelProblem,
  type TunnelStatus,
} from "../../core/api/tunnel.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import type { Outcome } from "../../core/outcome.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { http } from "../../platform/protocols/http/request.ts";
import { newId } from "../../platform/runtime/random.ts";
import { TUNNEL_STATUS_PORT } from "./member.ts";
import { listenError } from "./sockets.ts";
import { tunnelSocketPath } from "./tunnel-client.ts";

const BODY_MAX_BYTES = 1_024;
const CONNECTIONS_MAX = 64;
const REQUEST_TIMEOUT_MS = 5_000;

export interface TunnelApiOptions {
  readonly member: string;
  readonly directory: string;
  readonly hosts: readonly string[];
  status(): Promise<TunnelStatus>;
  metrics(): Promise<readonly MetricSample[]>;
  /** Why this member cannot carry traffic, or null. Its peers do not matter. */
  unready(): TunnelProblem | null;
  /** Null if the member has no link to this peer. */
  measure(peer: string): Promise<TunnelPath> | null;
  isAuthorised(replace: string, proof: Buffer): boolean;
  rotate(replace: string): Promise<Outcome<KeyRotation>>;
}

type Reply = readonly [status: number, body: object | string];

async function readBody(request: IncomingMessage): Promise<unknown> {
  if (!(Number(request.headers["content-length"]) <= BODY_MAX_BYTES)) return null;
  return parseJsonOrNull(Buffer.concat(await request.toArray()).toString());
}

async function answer(api: TunnelApiOptions, request: IncomingMessage): Promise<Reply> {
  const problem = (status: number, code: ErrorCode, what: string, next: string): Reply => [
    status,
    { code, what, where: `member ${api.member}`, next },
  ];
  const [path, query] = (request.url ?? "").split("?");
  switch (`${request.method} ${path}`) {
    case `GET ${TUNNEL_ROUTES.status}`:
      return [200, await api.status()];
    case `GET ${TUNNEL_ROUTES.metrics}`:
      return [200, formatMetrics(await api.metrics())];
    case `GET ${TUNNEL_ROUTES.ready}`: {
      const unready = api.unready();
      return unready === null ? [200, { ready: true }] : [503, unready];
    }
    case `GET ${TUNNEL_ROUTES.path}`: {
      const peer = new URLSearchParams(query).get("peer") ?? "";
      const measured = await api.measure(peer);
      if (measured !== null) return [200, measured];
      const what = `${api.member} has no link to ${JSON.stringify(peer)}`;
      return problem(404, "TUNNEL_MEMBER_MISMATCH", what, "give every member the same configuration");
    }
    case `POST ${TUNNEL_ROUTES.rotate}`: {
      const { data } = rotateRequestSchema.safeParse(await readBody(request));
      if (data === undefined)
        return problem(400, "USAGE", "the request is malformed", "use 'outlast eastwest rotate'");
      if (!api.isAuthorised(data.replace, Buffer.from(data.proof, "base64"))) {
        const what = `the request is not signed with the secret of ${api.member}`;
        return problem(403, "TUNNEL_SECRET_MISMATCH", what, "use the secret file that the member has");
      }
      const outcome = await api.rotate(data.replace);
      return outcome.kind === "done"
        ? [200, outcome.value]
        : [outcome.kind === "failed" ? 409 : 504, outcome.failure];
    }
    default:
      return problem(404, "USAGE", "there is no such route", `use GET ${TUNNEL_ROUTES.status}`);
  }
}

async function listen(api: TunnelApiOptions, at: ListenOptions, where: string): Promise<AsyncDisposable> {
  const limits = { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS };
  const server = http.createServer(limits, (request, response) => {
    const send = ([status, body]: Reply) => {
      const [type, text] =
        typeof body === "string" ? [METRICS_CONTENT_TYPE, body] : ["application/json", JSON.stringify(body)];
      response.writeHead(status, { "content-type": type }).end(text);
    };
    answer(api, request).then(send, (cause: unknown) =>
      send([500, { code: "TUNNEL_UNAVAILABLE", what: String(cause), where, next: "check the tunnel's log" }]),
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  server.listen(at);
  await once(server, "listening").catch((cause: Error) => {
    throw listenError(where, cause);
  });
  return {
    async [Symbol.asyncDispose]() {
      const closed = once(server, "close");
      server.close().closeAllConnections();
      await closed;
    },
  };
}

/** Throws TUNNEL_DEVICE_FAILED. */
export async function startTunnelApi(api: TunnelApiOptions): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const path = tunnelSocketPath(stack.use(await open(api.directory)).fd);
  // Closing a server deletes the path that it was bound to, which by then may be a successor's socket.
  const temporary = `${path}.${newId().slice(0, 8)}`;
  stack.use(await listen(api, { path: temporary }, api.directory));
  await rename(temporary, path);
  // A wildcard address includes the overlay address, and cannot be bound beside it.
  const hasIpv4Wildcard = api.hosts.includes("0.0.0.0");
  const hosts = api.hosts.includes("::")
    ? ["::"]
    : api.hosts.filter((host) => !hasIpv4Wildcard || host === "0.0.0.0" || host.includes(":"));
  for (const host of new Set(hosts))
    stack.use(await listen(api, { host, port: TUNNEL_STATUS_PORT }, hostPort(host, TUNNEL_STATUS_PORT)));
  return stack.move();
}

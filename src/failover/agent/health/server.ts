// Serves the health endpoints over plain HTTP. A port that cannot be opened is reported and tried again; it never stops the database.
import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { hostPort } from "../../../core/text/host-port.ts";
import { http } from "../../../platform/protocols/http/request.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { HealthResponse } from "./checks.ts";

export interface HealthServerOptions {
  readonly address: string;
  readonly port: number;
  readonly answer: (path: string, query: URLSearchParams) => Promise<HealthResponse>;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
  readonly log: Pick<Log, "warning">;
}

export const HEALTH_CONNECTIONS_MAX = 128;
const CONNECTION_LIFE_MS = 5_000;
const LISTEN_RETRY_MS = 1_000;
const METHODS = ["GET", "HEAD", "OPTIONS"];

/** Resolves after the first attempt to listen. */
export async function startHealthServer(options: HealthServerOptions): Promise<AsyncDisposable> {
  const { address, port, problems, clock, log } = options;
  const stop = new AbortController();
  // HAProxy's checks have no Host header unless one is configured.
  const server = http.createServer({ requireHostHeader: false }, (request, response) => {
    respond(request, response, options).catch((cause: unknown) => {
      log.warning(`health check failed: ${String(cause)}`);
      response.destroy();
    });
  });
  boundConnections(server);
  server.on("error", (cause) => {
    if (server.listening) log.warning(`health port ${hostPort(address, port)}: ${cause.message}`);
  });

  async function listen(): Promise<void> {
    try {
      await once(server.listen(port, address), "listening");
      problems.report("health port", []);
    } catch (cause) {
      problems.report("health port", [unavailable(options, cause as NodeJS.ErrnoException)]);
    }
  }

  await listen();
  const retries = (async () => {
    while (!server.listening) {
      await clock.sleep(LISTEN_RETRY_MS, stop.signal);
      if (stop.signal.aborted) return;
      await listen();
    }
  })();
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await retries;
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

async function respond(
  { method = "", url = "/" }: IncomingMessage,
  response: ServerResponse,
  { answer }: HealthServerOptions,
): Promise<void> {
  const headers = { allow: METHODS.join(", "), "cache-control": "no-store", connection: "close" };
  if (!METHODS.includes(method)) return void response.writeHead(405, headers).end();
  const [path = "/", ...query] = url.split("?");
  const { code, body } = await answer(path, new URLSearchParams(query.join("?")));
  const text = method === "OPTIONS" ? "" : `${JSON.stringify(body)}\n`;
  response
    .writeHead(code, {
      ...headers,
      "content-type": "application/json",
      "content-length": Buffer.byteLength(text),
    })
    .end(text);
}

/** At the limit the oldest connection is closed, not the newest, so that idle clients cannot make a healthy site look down. */
function boundConnections(server: Server): void {
  const open = new Set<Socket>();
  server.on("connection", (socket) => {
    const [oldest] = open;
    if (oldest !== undefined && open.size >= HEALTH_CONNECTIONS_MAX) open.delete(oldest.destroy());
    open.add(socket);
    const expiry = setTimeout(() => socket.destroy(), CONNECTION_LIFE_MS);
    socket.once("close", () => {
      clearTimeout(expiry);
      open.delete(socket);
    });
  });
}

const unavailable = ({ address, port }: HealthServerOptions, cause: NodeJS.ErrnoException): Problem =>
  failing(
    "HEALTH_PORT_UNAVAILABLE",
    `load balancers cannot check this site: listening on ${hostPort(address, port)} failed (${cause.code ?? cause.message})`,
    cause.code === "EADDRINUSE"
      ? `stop the process that uses port ${port} ('ss -ltnp' names it); the agent tries again every second`
      : "set spec.health.port to a free port above 1023, and restart the agent",
  );

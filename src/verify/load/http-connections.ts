// Manages HTTP connections, each with at most one request in flight. A request is sent only once.
//
// A request ends at its deadline, but its connection waits a little longer for the response, and is then reused. Opening
// and closing a connection costs more than a request. If every timeout caused that, a machine that was briefly overloaded
// would have more work than before, and would stay overloaded. The front-end thus sees no closed connection, so each request
// states its time limit. Otherwise a front-end with a backlog would work only for requests that have already timed out.
import { connect, type Socket } from "node:net";
import { TIMEOUT_HEADER } from "../../core/api/ledger.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { type SendRequest, socketRequests } from "../../platform/protocols/http/socket-requests.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { LedgerHttpExchange, LedgerHttpRequest } from "./classify-http.ts";

const HTTP_CONNECTIONS_MAX = 4_096;
/** How long after the deadline a connection waits for its response. */
const LINGER_MS = 3_000;
/** The front-end gives up this much later than the client, so that a timeout is recorded as the client's. */
const TIMEOUT_MARGIN_MS = 50;

export interface HttpConnections extends AsyncDisposable {
  /** Resolves by the deadline (Clock.nowMs) and never rejects. */
  exchange(address: string, request: LedgerHttpRequest, deadlineAtMs: number): Promise<LedgerHttpExchange>;
  /** Closes the idle connections to an address now, and the busy ones after their response. */
  drop(address: string): void;
  openCount(): number;
}

interface Connection {
  readonly socket: Socket;
  readonly send: SendRequest;
  readonly address: string;
  connected: boolean;
  busy: boolean;
  dropped: boolean;
}

export function startHttpConnections(port: number, clock: Clock): HttpConnections {
  const connections = new Set<Connection>();
  /** The connections whose request has timed out, oldest first. */
  const lingering = new Set<Connection>();
  const idle = new Map<string, Connection[]>();

  const discard = (connection: Connection) => {
    lingering.delete(connection);
    if (!connections.delete(connection)) return;
    const rest = idle.get(connection.address)?.filter((other) => other !== connection) ?? [];
    idle.set(connection.address, rest);
    connection.socket.destroy(); // this fails a pending request
  };

  const dial = (address: string): Connection | null => {
    if (connections.size >= HTTP_CONNECTIONS_MAX) {
      const [oldest] = lingering;
      if (oldest === undefined) return null;
      discard(oldest);
    }
    // The request's deadline also ends the connection attempt.
    const socket = connect({ host: address, port, noDelay: true });
    const connection: Connection = {
      socket,
      send: socketRequests(socket, hostPort(address, port), Infinity),
      address,
      connected: false,
      busy: false,
      dropped: false,
    };
    socket.once("connect", () => {
      connection.connected = true;
    });
    // A pending request receives the error itself.
    for (const event of ["error", "end", "close"]) socket.on(event, () => discard(connection));
    connections.add(connection);
    return connection;
  };

  async function send(
    connection: Connection,
    request: LedgerHttpRequest,
    deadlineAtMs: number,
  ): Promise<LedgerHttpExchange> {
    connection.busy = true;
    const timeoutMs = Math.max(0, Math.ceil(deadlineAtMs - clock.nowMs())) + TIMEOUT_MARGIN_MS;
    try {
      const response = await connection.send({ ...request, headers: { [TIMEOUT_HEADER]: timeoutMs } });
      connection.busy = false;
      lingering.delete(connection);
      if (connection.dropped || !connection.socket.writable) discard(connection);
      else if (connections.has(connection)) push(connection);
      return { kind: "answer", ...response };
    } catch (cause) {
      discard(connection);
      return connection.connected ? { kind: "no-answer", code: codeOf(cause) } : notSent(codeOf(cause));
    }
  }

  const exchange: HttpConnections["exchange"] = (address, request, deadlineAtMs) => {
    const connection = idle.get(address)?.pop() ?? dial(address);
    if (connection === null) return Promise.resolve(notSent("TOO_MANY_CONNECTIONS"));
    return new Promise((resolve) => {
      const giveUp = () => {
        // Node.js counts timers in whole milliseconds, so one can fire up to 2 ms early.
        const leftMs = deadlineAtMs - clock.nowMs();
        if (leftMs > 0) {
          timer = setTimeout(giveUp, Math.ceil(leftMs));
          return;
        }
        if (connection.connected) {
          lingering.add(connection);
          timer = setTimeout(() => discard(connection), LINGER_MS);
          return resolve({ kind: "no-answer", code: "DEADLINE" });
        }
        discard(connection); // Otherwise the request could still be sent.
        resolve(notSent("CONNECT_TIMEOUT"));
      };
      let timer = setTimeout(giveUp, Math.max(0, deadlineAtMs - clock.nowMs()));
      void send(connection, request, deadlineAtMs).then((result) => {
        clearTimeout(timer);
        resolve(result);
      });
    });
  };
  const push = (connection: Connection) => {
    const list = idle.get(connection.address);
    if (list === undefined) idle.set(connection.address, [connection]);
    else list.push(connection);
  };

  return {
    exchange,
    drop: (address) => {
      for (const connection of connections) {
        if (connection.address !== address) continue;
        if (connection.busy) connection.dropped = true;
        else discard(connection);
      }
    },
    openCount: () => connections.size,
    [Symbol.asyncDispose]: async () => {
      for (const connection of connections) discard(connection);
    },
  };
}

const notSent = (code: string): LedgerHttpExchange => ({ kind: "not-sent", code });

function codeOf(cause: unknown): string {
  const { code } = cause as NodeJS.ErrnoException;
  return typeof code === "string" ? code : "BROKEN";
}

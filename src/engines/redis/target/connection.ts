// Implements one connection to one Redis server. The driver only speaks the protocol over a socket that Outlast owns:
// it never reconnects, queues or resends a command.
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { AbstractConnector, Redis } from "ioredis";
import { hostPort } from "../../../core/text/host-port.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { UNTRUSTED_CERTIFICATE } from "../../shared/failures.ts";
import { classifyRedisError, isDefiniteRedisError } from "./errors.ts";
import type { RedisAddress } from "./connection-config.ts";

export type RedisCommand = readonly [name: string, ...args: string[]];
/** A server error is a reply like any other. */
export type RedisReply = string | number | null | Error | readonly RedisReply[];

export interface RedisConnection {
  /**
   * Sends the commands once, pipelined, and returns one reply for each. If any is missing, the outcome is unknown and
   * the connection is closed.
   */
  send(commands: readonly RedisCommand[], signal: AbortSignal): Promise<Outcome<readonly RedisReply[]>>;
  ended(): boolean;
  end(): void;
}

export const formatRedisAddress = ({ host, port }: RedisAddress): string =>
  host.startsWith("/") ? host : hostPort(host, port);

/** Throws the system's error or the signal's reason. */
async function openSocket(
  { host, port }: RedisAddress,
  tls: ConnectionOptions | null,
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted();
  const isUnixSocket = host.startsWith("/");
  const endpoint = isUnixSocket ? { path: host } : { host, port };
  const secure = tls !== null && !isUnixSocket;
  const socket = secure
    ? connectTls({ ...endpoint, ...tls, ...(isIP(host) === 0 ? { servername: host } : {}) })
    : connect(endpoint);
  socket.setNoDelay(true);
  let abort = () => {};
  let isTcpConnected = false;
  socket.once("connect", () => {
    isTcpConnected = true;
  });
  try {
    return await new Promise((resolve, reject) => {
      // A server without TLS takes the ClientHello for an incomplete command, and waits for the rest.
      abort = () =>
        reject(
          isTcpConnected
            ? Object.assign(new Error("no response to the TLS handshake"), { code: "EPROTO" })
            : signal.reason,
        );
      signal.addEventListener("abort", abort, { once: true });
      socket.once("error", reject);
      socket.once(secure ? "secureConnect" : "connect", () => resolve(socket));
    });
  } catch (cause) {
    socket.on("error", () => undefined); // ignore further errors
    socket.destroy();
    throw cause;
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** Settings that disable all of the driver's automatic behaviour. */
const NO_AUTOMATIC_BEHAVIOUR = {
  lazyConnect: true,
  retryStrategy: () => null,
  reconnectOnError: null,
  autoResendUnfulfilledCommands: false,
  maxRetriesPerRequest: null,
  enableOfflineQueue: false,
  enableReadyCheck: false,
  disableClientInfo: true,
  maintNotifications: "disabled",
  protocol: 2,
} as const;

/** A failure is always definite, because no request has been sent yet. */
export async function openRedisConnection(
  address: RedisAddress,
  tls: ConnectionOptions | null,
  where: string,
  signal: AbortSignal,
): Promise<Outcome<RedisConnection>> {
  let socket: Socket;
  let redis: Redis;
  try {
    socket = await openSocket(address, tls, signal);
    class ExistingSocketConnector extends AbstractConnector {
      constructor() {
        super(0);
      }
      connect = () => Promise.resolve(socket);
    }
    redis = new Redis({ ...NO_AUTOMATIC_BEHAVIOUR, Connector: ExistingSocketConnector });
    redis.on("error", () => undefined); // the next caller finds the connection closed
    await redis.connect();
  } catch (cause) {
    return { kind: "failed", failure: connectFailure(cause, address, where, signal) };
  }
  const ended = () => socket.destroyed || redis.status !== "ready";
  return done({
    ended,
    end: () => void socket.destroy(),
    async send(commands, signal) {
      const failed = (code: ErrorCode, definite: boolean, what: string): Outcome<never> => ({
        kind: definite ? "failed" : "unknown",
        failure: { code, definite, what, where, next: "check the server and the network path to it" },
      });
      if (signal.aborted) return failed("NOT_SENT", true, "the request was cancelled before it was sent");
      if (ended()) return failed("NOT_SENT", true, "the connection closed before the request was sent");
      const abort = () => void socket.destroy();
      signal.addEventListener("abort", abort, { once: true });
      try {
        socket.cork();
        const replies = commands.map(([name, ...args]) =>
          redis.call(name, ...args).catch((cause: Error) => {
            if (cause.name === "ReplyError") return cause;
            throw cause;
          }),
        );
        socket.uncork();
        return done((await Promise.all(replies)) as RedisReply[]);
      } catch (cause) {
        socket.destroy(); // a late reply would be attributed to the next command
        return signal.aborted
          ? failed("DEADLINE", false, `timed out waiting for a response from ${formatRedisAddress(address)}`)
          : failed(
              "CONNECTION_LOST",
              false,
              `no response from ${formatRedisAddress(address)}: ${errorMessage(cause)}`,
            );
      } finally {
        signal.removeEventListener("abort", abort);
      }
    },
  });
}

/** Sends one command, and converts an error reply into a failure. */
export async function sendRedisCommand(
  connection: Pick<RedisConnection, "send">,
  command: RedisCommand,
  where: string,
  signal: AbortSignal,
): Promise<Outcome<Exclude<RedisReply, Error>>> {
  const result = await connection.send([command], signal);
  if (result.kind !== "done") return result;
  const reply = result.value[0] ?? null;
  return reply instanceof Error ? redisErrorOutcome(reply, where) : done(reply);
}

export type FailedOutcome = Extract<Outcome<never>, { readonly failure: Failure }>;

export const redisErrorOutcome = ({ message }: Error, where: string): FailedOutcome => ({
  kind: isDefiniteRedisError(message) ? "failed" : "unknown",
  failure: classifyRedisError(message, where),
});

const CONNECT_ERRORS: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  ENOTFOUND: ["NO_SUCH_HOST", "check that the host name is correct and resolves on this machine"],
  ECONNREFUSED: ["CONNECTION_REFUSED", "check the host and port, and that the server is listening"],
  EPROTO: ["NO_TLS", "the server does not seem to use TLS: use redis:// instead of rediss://"],
};

function connectFailure(cause: unknown, address: RedisAddress, where: string, signal: AbortSignal): Failure {
  const { code: rawCode = "", message } = cause as { readonly code?: unknown; readonly message: string };
  const systemCode = typeof rawCode === "string" ? rawCode : "";
  const [code, next]: readonly [ErrorCode, string] = UNTRUSTED_CERTIFICATE.test(systemCode)
    ? ["CERTIFICATE_NOT_TRUSTED", "specify the CA certificate with ?ssl_ca_certs=FILE"]
    : (CONNECT_ERRORS[systemCode] ??
      (signal.aborted
        ? ["DEADLINE", "check the host and port, and that no firewall drops the packets"]
        : ["NO_CONNECTION", "check the host and port, and that the server is running"]));
  return {
    code,
    definite: true,
    what: `${formatRedisAddress(address)}: ${message || systemCode}`,
    where,
    next,
  };
}

// The client for Outlast's own components. Over TLS, it presents this process's certificate and checks the server's for
// revocation.
import { AsyncLocalStorage } from "node:async_hooks";
import type { Agent } from "node:http";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { unbracketed } from "../../../core/text/host-port.ts";
import { checkServerCertificate, clientTlsContext } from "../../certificates/tls-identity.ts";
import { systemClock } from "../../runtime/clock.ts";
import { http, type HttpRequestOptions, type HttpResponse, jsonPost, requestText } from "./request.ts";
import { newTlsAgent, sharedTlsAgent } from "./tls-pool.ts";

/** Connections are reused. Idle ones do not keep the process alive. */
const agent = new http.Agent({ keepAlive: true });
/** An agent with a single connection, for requests that the server must recognise as one session. */
export const singleConnectionAgent = (url: string): Agent =>
  url.startsWith("https:") ? newTlsAgent(1) : new http.Agent({ keepAlive: true, maxSockets: 1 });
const RESPONSE_MAX_BYTES = 4 * 1024 * 1024;

export interface JsonResponse {
  readonly status: number;
  readonly body: unknown;
}

/** Opens a TCP connection to a component that this process cannot reach directly. Rejects when the signal aborts. */
export type Connector = (
  target: { readonly host: string; readonly port: number },
  signal: AbortSignal | undefined,
) => Promise<Socket>;

const connectorScope = new AsyncLocalStorage<Connector>();

/** Runs `action` so that each of its requests to a component uses a new connection from `connector`. */
export const withConnector = <T>(connector: Connector, action: () => Promise<T>): Promise<T> =>
  connectorScope.run(connector, action);

async function requestThrough(
  connector: Connector,
  url: URL,
  options: HttpRequestOptions,
  maxBytes: number,
): Promise<HttpResponse> {
  const host = unbracketed(url.hostname);
  const socket = await connector({ host, port: Number(url.port) }, options.signal);
  const secureContext = clientTlsContext() ?? undefined;
  const createConnection = () =>
    url.protocol === "https:"
      ? connectTls({ socket, host, secureContext, checkServerIdentity: checkServerCertificate })
      : socket;
  try {
    return await requestText(url, { ...options, agent: undefined, createConnection }, maxBytes);
  } finally {
    socket.destroy();
  }
}

/** Sends a request to another Outlast component, over TLS if the URL starts with "https:". */
export function requestComponent(
  url: string,
  options: HttpRequestOptions,
  maxBytes = RESPONSE_MAX_BYTES,
): Promise<HttpResponse> {
  const connector = connectorScope.getStore();
  if (connector !== undefined) return requestThrough(connector, new URL(url), options, maxBytes);
  if (!url.startsWith("https:")) return requestText(url, { agent, ...options }, maxBytes);
  const secureContext = clientTlsContext() ?? undefined;
  const tlsAgent = options.agent ?? sharedTlsAgent(systemClock.nowMs());
  return requestText(url, { ...options, agent: tlsAgent, secureContext }, maxBytes);
}

/**
 * If `json` is given, it is POSTed. An empty body yields null. Rejects on an incomplete or non-JSON response, or on
 * abort.
 */
export async function requestJson(
  url: string,
  signal: AbortSignal,
  json?: unknown,
  headers: Readonly<Record<string, string>> = {},
  through: { readonly agent?: Agent } = {},
): Promise<JsonResponse> {
  const request =
    json === undefined
      ? { headers: { accept: "application/json", ...headers } }
      : jsonPost(JSON.stringify(json), headers);
  const { status, text } = await requestComponent(url, { ...request, signal, ...through });
  return { status, body: text === "" ? null : JSON.parse(text) };
}

/** Returns the body regardless of the status. */
export const requestJsonBody = async (url: string, signal: AbortSignal, json?: unknown): Promise<unknown> =>
  (await requestJson(url, signal, json)).body;

/** Extracts the underlying network error from a failed request. */
export function requestErrorMessage(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause);
  const { cause: inner } = cause;
  if ([cause, inner].some((each) => each instanceof Error && each.name === "TimeoutError"))
    return "no answer in time";
  // OpenSSL's reason, without its source locations.
  const { reason } = cause as { readonly reason?: unknown };
  if (typeof reason === "string" && reason !== "") return reason;
  return inner instanceof Error ? inner.message : cause.message;
}

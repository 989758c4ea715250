// Probes one address of an application that Outlast does not run, over TCP, HTTP or HTTPS.
//
// Each probe opens a new connection, as a new client would: a connection that is kept alive would hide a full accept
// queue or an expired certificate. Redirects are not followed, and no proxy is used.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { SecureContext } from "node:tls";
import * as z from "zod";
import { siteHealthReportSchema } from "../../../core/api/balancer.ts";
import type { HealthCheck, HttpHealthCheck } from "../../../core/plan/plan.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { requestErrorMessage } from "../../../platform/protocols/http/client.ts";
import { openHttpResponse } from "../../../platform/protocols/http/request.ts";
import { familyOf } from "../../../platform/protocols/ip-address.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { decodeBody } from "./decode-body.ts";

/** The expected text must be within this many bytes of the body's start. */
export const BODY_SEARCH_BYTES = 64 * 1024;
/** A longer body counts as complete, so that a check cannot saturate a link. */
export const BODY_READ_BYTES = 1024 * 1024;

/** Node's default of 16 KiB would fail an application with large cookies or security policies, which browsers accept. */
const HEADERS_MAX_BYTES = 256 * 1024;

const errorRatioField = z.object({ errorRatio: z.unknown() });

/** This machine has no address of the target's family, which says nothing about the target. */
const NO_ADDRESS_CODES = ["EADDRNOTAVAIL", "EAFNOSUPPORT"];

export type AddressProbeResult = { readonly address: string; readonly because: string } & (
  | { readonly kind: "passed"; readonly connectMs: number; readonly errorRatio?: number }
  | { readonly kind: "failed" | "unchecked" }
);

export interface AddressProbeOptions {
  readonly check: HealthCheck;
  readonly port: number;
  /** The name that clients use. It is the default for the Host header, SNI and certificate verification. */
  readonly hostname: string;
  /** Holds the trusted CAs. Null unless the check uses TLS. */
  readonly secureContext: SecureContext | null;
  /** Whether to read `errorRatio` from a JSON response, for a gradual return. */
  readonly wantsErrorRatio: boolean;
  readonly clock: Clock;
}

interface Verdict {
  readonly passed: boolean;
  readonly because: string;
  readonly errorRatio?: number;
}

/** Never rejects, and leaves no connection open. */
export async function probeAddress(
  address: string,
  options: AddressProbeOptions,
  signal: AbortSignal,
): Promise<AddressProbeResult> {
  const { check, port, clock } = options;
  using sockets = new DisposableStack();
  // An error reaches the request or the handshake that uses the socket. A later one is of no interest.
  const adopt = (socket: Socket): Socket =>
    sockets.adopt(
      socket.on("error", () => undefined),
      () => socket.destroy(),
    );
  try {
    const startMs = clock.nowMs();
    const tcpSocket = adopt(await dialSocket(address, port, null, null, signal));
    const connectMs = clock.nowMs() - startMs;
    if (check.kind === "tcp") return { kind: "passed", address, because: "port open", connectMs };
    const host = check.host ?? options.hostname;
    const tls = {
      socket: tcpSocket,
      servername: host,
      secureContext: options.secureContext ?? undefined,
      rejectUnauthorized: check.tls?.verify !== false,
    };
    const socket =
      check.tls === undefined ? tcpSocket : adopt(await dialSocket(address, port, tls, "http/1.1", signal));
    const response = await openHttpResponse(`http://${host}`, {
      createConnection: () => socket,
      path: check.path,
      maxHeaderSize: HEADERS_MAX_BYTES,
      headers: {
        host: port === (check.tls === undefined ? 80 : 443) ? host : `${host}:${port}`,
        accept: "*/*",
        "user-agent": "outlast-health-check",
      },
      signal,
    });
    const { passed, ...verdict } = await evaluateResponse(response, check, options.wantsErrorRatio);
    return passed
      ? { kind: "passed", address, connectMs, ...verdict }
      : { kind: "failed", address, ...verdict };
  } catch (cause) {
    if (signal.aborted) return { kind: "failed", address, because: String(signal.reason) };
    const { code = "" } = cause as NodeJS.ErrnoException;
    const isLocal =
      code === "ENETUNREACH" ? !(await hasRoute(address, port)) : NO_ADDRESS_CODES.includes(code);
    return isLocal
      ? { kind: "unchecked", address, because: `no route from this machine (${code})` }
      : { kind: "failed", address, because: requestErrorMessage(cause) };
  }
}

/**
 * ENETUNREACH can also come from a router, by ICMP, when the target's network has disappeared. Connecting a UDP socket
 * tells the two apart, because it only consults this machine's routing table and sends nothing.
 */
export async function hasRoute(address: string, port: number): Promise<boolean> {
  const socket = createSocket(familyOf(address) === 6 ? "udp6" : "udp4");
  const connected = once(socket, "connect").then(
    () => true,
    // oxlint-disable-next-line outlast/no-discarded-error -- The caller reports the error of its own connection.
    () => false,
  );
  socket.connect(port, address);
  const isRouted = await connected;
  socket.close();
  return isRouted;
}

async function evaluateResponse(
  response: IncomingMessage,
  check: HttpHealthCheck,
  wantsErrorRatio: boolean,
): Promise<Verdict> {
  const { statuses, contains } = check;
  const status = response.statusCode ?? 0;
  if (!(statuses?.includes(status) ?? (status >= 200 && status <= 299))) {
    const hint = status >= 300 && status <= 399 ? " (redirects are not followed)" : "";
    return { passed: false, because: `HTTP ${status}, expected ${statuses?.join(" or ") ?? "2xx"}${hint}` };
  }
  const because = `HTTP ${status}`;
  const readsJson = wantsErrorRatio && /\bjson\b/i.test(response.headers["content-type"] ?? "");
  const body = await readBodyStart(response, contains);
  if (contains !== undefined && !body.includes(contains))
    return {
      passed: false,
      because: `${because}, but the body does not contain ${JSON.stringify(contains)}`,
    };
  if (contains === undefined && !readsJson) return { passed: true, because };
  const reported = readsJson ? errorRatioField.safeParse(parseJsonOrNull(body.toString())).data : undefined;
  // 0 ÷ 0 is null in JSON.
  const ratio = siteHealthReportSchema.shape.errorRatio.safeParse(reported?.errorRatio ?? 0);
  return ratio.success
    ? { passed: true, because, errorRatio: ratio.data ?? 0 }
    : { passed: true, because: `${because}, but errorRatio is not a number from 0 to 1`, errorRatio: 1 };
}

/**
 * Returns the first BODY_SEARCH_BYTES of the body. Throws if it is cut short or cannot be decoded within
 * BODY_READ_BYTES. A stream of events has no end, so it is read only until `text` has occurred.
 */
async function readBodyStart(response: IncomingMessage, text: string | undefined): Promise<Buffer> {
  const { "content-type": type = "", "content-encoding": encoding = "" } = response.headers;
  const isEndless = /^text\/event-stream\b/i.test(type) && response.headers["content-length"] === undefined;
  if (isEndless && text === undefined) return Buffer.alloc(0);
  let bodyStart = Buffer.alloc(0);
  let bytes = 0;
  for await (const chunk of decodeBody(response, encoding)) {
    if (bytes < BODY_SEARCH_BYTES)
      bodyStart = Buffer.concat([bodyStart, chunk.subarray(0, BODY_SEARCH_BYTES - bytes)]);
    bytes += chunk.length;
    if (isEndless ? bytes >= BODY_SEARCH_BYTES || bodyStart.includes(text ?? "") : bytes >= BODY_READ_BYTES)
      break;
  }
  return bodyStart;
}

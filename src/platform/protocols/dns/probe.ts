// Tests whether a zone's authoritative server can be reached over one transport. The query is for the zone's SOA record,
// which a server can answer without a route.
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { addAbortSignal } from "node:stream";
import { AUTHORITATIVE_ANSWER, decode, encode, RECURSION_AVAILABLE, TRUNCATED_RESPONSE } from "dns-packet";
import { errorMessage } from "../../runtime/error-message.ts";
import { withTimeout } from "../../runtime/with-timeout.ts";
import { familyOf } from "../ip-address.ts";
import { dialSocket } from "../tcp/dial.ts";
import type { DnsTransport } from "./response.ts";
import { frameDnsMessage, newDnsFrameReader } from "./tcp-framing.ts";
import { rcodeName } from "./update/messages.ts";

const HEADER_BYTES = 12;
const IS_RESPONSE = 0x8000;
/** The datagrams are spread over the timeout, so that packet loss does not look like a firewall. */
const UDP_ATTEMPTS = 4;

export interface DnsProbeTarget {
  /** An IP address. */
  readonly address: string;
  readonly port: number;
  readonly zone: string;
  /** The name that this server puts first in the zone's SOA record (MNAME). */
  readonly serverName: string;
}

/** "unknown": nothing came back in time. */
export type DnsReachability =
  | { readonly kind: "reached" }
  | { readonly kind: "failed" | "unknown"; readonly because: string };

/** Never rejects. */
export const probeDnsServer = (
  target: DnsProbeTarget,
  transport: DnsTransport,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<DnsReachability> =>
  withTimeout(timeoutMs, signal, async (bounded): Promise<DnsReachability> => {
    try {
      const query = encode({ id: randomInt(0x10000), questions: [{ type: "SOA", name: target.zone }] });
      const response = await (transport === "udp"
        ? exchangeOverUdp(target, query, timeoutMs / UDP_ATTEMPTS, bounded)
        : exchangeOverTcp(target, query, bounded));
      return evaluateResponse(query, response, target.serverName);
    } catch (cause) {
      return bounded.aborted
        ? { kind: "unknown", because: `no response within ${timeoutMs} ms` }
        : { kind: "failed", because: (cause as NodeJS.ErrnoException).code ?? errorMessage(cause) };
    }
  });

function evaluateResponse(query: Buffer, response: Buffer, serverName: string): DnsReachability {
  const flags = response.length < HEADER_BYTES ? 0 : response.readUInt16BE(2);
  if ((flags & IS_RESPONSE) === 0 || response.readUInt16BE(0) !== query.readUInt16BE(0))
    return { kind: "failed", because: "the reply is not a response to the query" };
  // A resolver that intercepts the port is authoritative for its local data, but Outlast never offers recursion.
  if ((flags & RECURSION_AVAILABLE) !== 0)
    return { kind: "failed", because: "a recursive resolver responds in its place" };
  // A rate limit truncates responses.
  if ((flags & TRUNCATED_RESPONSE) !== 0) return { kind: "reached" };
  if ((flags & AUTHORITATIVE_ANSWER) === 0)
    return { kind: "failed", because: `the response, ${rcodeName(response)}, is not authoritative` };
  // A server for a parent zone puts its SOA record into the authority section.
  const { answers = [], authorities = [] } = decode(response);
  const isOtherServer = [...answers, ...authorities].some(
    (record) => record.type === "SOA" && record.data.mname.toLowerCase() !== serverName.toLowerCase(),
  );
  return isOtherServer
    ? { kind: "failed", because: "another authoritative server responds in its place" }
    : { kind: "reached" };
}

async function exchangeOverUdp(
  { address, port }: DnsProbeTarget,
  query: Buffer,
  resendMs: number,
  signal: AbortSignal,
): Promise<Buffer> {
  await using socket = createSocket(`udp${familyOf(address)}`);
  socket.connect(port, address);
  await once(socket, "connect"); // This only consults the routing table.
  const send = () => socket.send(query, (error) => error !== null && socket.emit("error", error));
  return await new Promise((resolve, reject) => {
    const timer = setInterval(send, resendMs);
    const fail = (cause: unknown) => {
      clearInterval(timer);
      reject(cause);
    };
    signal.addEventListener("abort", () => fail(signal.reason), { once: true });
    socket.on("error", fail).once("message", (response) => {
      clearInterval(timer);
      resolve(response);
    });
    if (signal.aborted) fail(signal.reason);
    else send();
  });
}

async function exchangeOverTcp(
  { address, port }: DnsProbeTarget,
  query: Buffer,
  signal: AbortSignal,
): Promise<Buffer> {
  const socket = addAbortSignal(signal, await dialSocket(address, port, null, null, signal));
  socket.write(frameDnsMessage(query));
  const readFrames = newDnsFrameReader();
  // Leaving the loop in any way destroys the socket.
  for await (const chunk of socket) {
    const [response] = readFrames(chunk as Buffer);
    if (response !== undefined) return response;
  }
  throw new Error("the connection was closed without a response");
}

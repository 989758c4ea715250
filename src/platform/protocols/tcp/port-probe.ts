// Probes a port with a new connection, and tells a path that is blocked from a server that is only slow.
import type { Socket } from "node:net";
import { dialSocket } from "./dial.ts";

export type PortProbeResult =
  | {
      /** "connected" if the protocol is unknown, so that only the TCP handshake was checked. */
      readonly kind: "reply" | "connected";
      /** The server may have logged or counted the probe as a failed connection, so it must not be repeated often. */
      readonly leavesTrace?: boolean;
    }
  /** No TCP connection was established. */
  | {
      readonly kind: "unreachable";
      readonly cause: string;
      /** The answer was a TCP reset, as from a closed fence. Firewalls usually drop packets or answer by ICMP. */
      readonly isReset?: boolean;
    }
  /** The server accepted the connection but did not reply in time, or the probe could not be made because of `error`. */
  | { readonly kind: "inconclusive"; readonly wasConnected?: boolean; readonly error?: string };

/** Never rejects, and resolves as soon as the signal aborts. */
export type PortProbe = (address: string, port: number, signal: AbortSignal) => Promise<PortProbeResult>;

export const CONNECTION_REFUSED = "connection refused";

const NETWORK_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: CONNECTION_REFUSED,
  ECONNRESET: "connection reset",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network unreachable",
  EACCES: "administratively prohibited",
  EPERM: "administratively prohibited",
  ETIMEDOUT: "connection timed out",
};

/** Other errors than those of the network, such as a lack of file descriptors, say nothing about the path. */
export function connectionFailure(code: string): PortProbeResult {
  const cause = NETWORK_ERRORS[code];
  if (cause === undefined) return { kind: "inconclusive", error: `connect failed with ${code}` };
  return { kind: "unreachable", cause, ...(code.startsWith("ECONN") && { isReset: true }) };
}

/** `exchange` runs on the open connection, which is closed when it resolves or the signal aborts. */
export const portProbe =
  (exchange: (socket: Socket, address: string) => Promise<PortProbeResult>): PortProbe =>
  async (address, port, signal) => {
    let socket: Socket;
    try {
      socket = await dialSocket(address, port, null, null, signal);
    } catch (error) {
      return connectionFailure(signal.aborted ? "ETIMEDOUT" : ((error as NodeJS.ErrnoException).code ?? ""));
    }
    const close = () => void socket.destroy();
    socket.on("error", close);
    signal.addEventListener("abort", close, { once: true });
    try {
      const result = await exchange(socket, address);
      return result.kind === "inconclusive" ? { ...result, wasConnected: true } : result;
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  };

/** Resolves to the first bytes that the server sends, or to null if the connection closes before. */
export const firstBytes = (socket: Socket): Promise<Buffer | null> =>
  new Promise((resolve) => {
    socket.once("data", resolve).once("close", () => resolve(null));
  });

/** Checks only the TCP handshake. */
export const probeConnection: PortProbe = portProbe(async () => ({ kind: "connected" }));

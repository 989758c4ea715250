// Sends tickets and confirmations as loopback datagrams, which no process receives. Output rules turn valid ones into
// set elements and drop the rest, which the sender sees as EPERM.
import { createSocket, type Socket, type SocketOptions } from "node:dgram";
import { DATAGRAM_ADDRESS } from "./rules.ts";

/** RFC 863. The fence has no rule for this port. */
const DISCARD_PORT = 9;

export type DatagramResult = "passed" | "refused" | { readonly error: Error };

export interface FenceDatagrams extends AsyncDisposable {
  /** "passed" means only that no rule refused the datagram. If the rules are missing, everything passes. */
  send(port: number, nonce: number, mark: number): Promise<DatagramResult>;
  /** Whether another table drops loopback datagrams at present. A refusal then says nothing about the fence's verdict. */
  isLoopbackBlocked(): Promise<boolean>;
}

/** Encodes the nonce and the epoch's mark, both little-endian. The rules read them at fixed offsets. */
function encodeFenceDatagram(nonce: number, mark: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt32LE(nonce, 0);
  bytes.writeUInt32LE(mark, 4);
  return bytes;
}

/** Wraps a nonce to the datagram's 32 bits. A ticket expires long before its value recurs, 4 billion renewals later. */
export function wireNonce(nonce: number): number {
  if (!Number.isSafeInteger(nonce) || nonce < 1) throw new RangeError(`not a nonce: ${nonce}`);
  return ((nonce - 1) % 0xffffffff) + 1;
}

function ownSocket(): Socket {
  // Skip the name lookup, because several datagrams a second go to one fixed address.
  const lookup = (host: string, _: unknown, callback: (error: null, address: string, family: 4) => void) =>
    callback(null, host, 4);
  return createSocket({ type: "udp4", lookup } as SocketOptions);
}

/** Takes ownership of the socket, whose network namespace is that of the fence. */
export function openFenceDatagrams(socket: Socket = ownSocket()): FenceDatagrams {
  socket.unref();
  socket.on("error", () => undefined); // each send's callback reports its error
  const send: FenceDatagrams["send"] = (port, nonce, mark) =>
    new Promise((resolve) => {
      socket.send(encodeFenceDatagram(nonce, mark), port, DATAGRAM_ADDRESS, (error) => {
        if (error === null) return resolve("passed");
        resolve((error as NodeJS.ErrnoException).code === "EPERM" ? "refused" : { error });
      });
    });
  return {
    send,
    isLoopbackBlocked: async () => (await send(DISCARD_PORT, 0, 0)) === "refused",
    [Symbol.asyncDispose]: () => new Promise((resolve) => socket.close(() => resolve())),
  };
}

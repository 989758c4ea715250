// A TCP proxy in front of a repository's server, which can hold a transfer in the middle and then fail.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export type FaultyLink = Awaited<ReturnType<typeof startFaultyLink>>;

/** Listens on another port of `host`. */
export async function startFaultyLink(host: string, serverPort: number) {
  const sockets = new Set<Socket>();
  let isHeld = false;
  let trigger = { remainingBytes: Infinity, reached: () => {} };

  function hold(): void {
    isHeld = true;
    for (const socket of sockets) socket.pause();
  }
  function forward(from: Socket, to: Socket): void {
    sockets.add(from);
    from.on("error", () => to.destroy());
    from.on("close", () => {
      sockets.delete(from);
      to.end();
    });
    from.on("data", (chunk: Buffer) => {
      to.write(chunk);
      trigger.remainingBytes -= chunk.length;
      if (trigger.remainingBytes > 0) return;
      trigger.remainingBytes = Infinity;
      hold();
      trigger.reached();
    });
    if (isHeld) from.pause();
  }
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host, port: serverPort, noDelay: true });
    forward(client, upstream);
    forward(upstream, client);
  });
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as AddressInfo;
  function disconnect(): void {
    for (const socket of sockets) socket.destroy();
  }
  function stop(): void {
    server.close();
    disconnect();
  }
  return {
    port,
    hold,
    /** Resolves when so many more bytes have passed. The link is then held. */
    holdAfter: (remainingBytes: number) =>
      new Promise<void>((reached) => {
        trigger = { remainingBytes, reached };
      }),
    release(): void {
      isHeld = false;
      for (const socket of sockets) socket.resume();
    },
    disconnect,
    stop,
    /** Serves new connections. Held ones stay silent for ever, as after a firewall has lost its state. */
    async reopen(): Promise<void> {
      isHeld = false;
      if (!server.listening) await once(server.listen(port, host), "listening");
    },
    [Symbol.dispose]: stop,
  };
}

// Relays TCP connections to a server, and breaks them once the server has sent a given number of bytes.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type NetConnectOpts, type Socket } from "node:net";

export const RELAY_HOST = "127.0.0.1";

export interface Relay extends Disposable {
  readonly port: number;
  readonly sentBytes: () => number;
}

/** Connections that are made after the break are left alone, as after a real one. */
export async function startRelay(target: NetConnectOpts, breakAtBytes: number): Promise<Relay> {
  const sockets = new Set<Socket>();
  let sentBytes = 0;
  const listener = createServer((client) => {
    const server = connect(target);
    for (const socket of [client, server]) {
      sockets.add(socket);
      socket.on("error", () => [client, server].map((each) => each.destroy()));
    }
    client.pipe(server);
    server.on("end", () => client.end());
    server.on("data", (chunk: Buffer) => {
      const leftBytes = breakAtBytes - sentBytes;
      sentBytes += chunk.length;
      if (leftBytes < 0 || leftBytes >= chunk.length) return void client.write(chunk);
      sockets.delete(client);
      client.end(chunk.subarray(0, leftBytes));
      for (const socket of sockets) socket.destroy();
    });
  });
  await once(listener.listen(0, RELAY_HOST), "listening");
  return {
    port: (listener.address() as AddressInfo).port,
    sentBytes: () => sentBytes,
    [Symbol.dispose]() {
      listener.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type ListenOptions } from "node:net";
import { test } from "node:test";
import { hasListener } from "./listening-ports.ts";

async function listen(options: ListenOptions) {
  const server = createServer().listen({ port: 0, ...options });
  await once(server, "listening");
  return {
    server,
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => void server.close(),
  };
}

test("a listener counts only on its own address, and is not contacted", async () => {
  using listener = await listen({ host: "127.0.0.2" });
  const { server, port } = listener;
  server.on("connection", () => assert.fail("the listener was contacted"));
  assert.deepEqual(
    [await hasListener("127.0.0.2", port), await hasListener("127.0.0.3", port)],
    [true, false],
  );
  using _freeAgain = await listen({ host: "127.0.0.3", port });
});

test("listeners are found in every form of address", async () => {
  for (const [bound, host, expected] of [
    ["0.0.0.0", "127.0.0.2", true],
    ["::ffff:127.0.0.2", "127.0.0.2", true],
    ["::ffff:127.0.0.3", "127.0.0.2", false],
    ["::1", "0:0::1", true],
    ["::", "::1", true],
    ["0.0.0.0", "::1", false],
  ] as const) {
    using listener = await listen({ host: bound });
    assert.equal(await hasListener(host, listener.port), expected, `${bound} for ${host}`);
  }
});

test("a listener on [::] counts for IPv4 unless it is for IPv6 only", async () => {
  for (const ipv6Only of [false, true]) {
    using listener = await listen({ host: "::", ipv6Only });
    assert.equal(await hasListener("127.0.0.2", listener.port), !ipv6Only);
  }
});

test("a connection that outlives its listener does not count", async (t) => {
  const { server, port } = await listen({ host: "127.0.0.2" });
  const client = connect(port, "127.0.0.2");
  t.after(() => client.destroy());
  await once(server, "connection");
  server.close();
  assert.equal(await hasListener("127.0.0.2", port), false);
});

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { probeHalfOpen } from "../../src/platform/protocols/tcp/half-open-probe.ts";

test("a half-open probe tells an open port from a closed one, and the server accepts no connection", async (t) => {
  const server = createServer((socket) => socket.end());
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = server.address() as AddressInfo;
  const accepted = once(server, "connection").then(([socket]) => socket.remotePort);
  assert.deepEqual(await probeHalfOpen("127.0.0.1", port, t.signal), { kind: "connected" });

  // Connections are accepted in order, so the probe would come before this one.
  const client = connect(port, "127.0.0.1");
  await once(client, "connect");
  const { localPort } = client;
  assert.equal(await accepted, localPort);
  client.destroy();

  await once(server.close(), "close");
  const refused = { kind: "unreachable", cause: "connection refused", isReset: true };
  assert.deepEqual(await probeHalfOpen("127.0.0.1", port, t.signal), refused);
});

test("a probe that cannot run gives Perl's error", async (t) => {
  process.env["PERL5OPT"] = "-MNoSuchModule";
  t.after(() => delete process.env["PERL5OPT"]);
  const server = createServer();
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const result = await probeHalfOpen("127.0.0.1", (server.address() as AddressInfo).port, t.signal);
  assert.match(JSON.stringify(result), /"inconclusive".*NoSuchModule/);
});

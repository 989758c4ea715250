// Tests that a TLS handshake does not keep a caller with a short timeout from reaching a distant component.
import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { createServer } from "node:net";
import { test } from "node:test";
import { newJoinToken, parseJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { TOKEN_HOLDER } from "../../../src/platform/certificates/holders.ts";
import { identityFromToken } from "../../../src/platform/certificates/read-credentials.ts";
import { serverTlsOptions, setTlsIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { componentConnection } from "../../../src/platform/protocols/http/component-connection.ts";
import { https } from "../../../src/platform/protocols/http/request.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";

const REQUEST = { method: "GET", path: "/", body: null } as const;
const TIMEOUT_MS = 300;

test("a connection outlives a timeout during its handshake, but not for ever", async (t) => {
  const token = parseJoinToken(newJoinToken("shop"), "shop", "the test");
  const now = new Date(clock.wall());
  setTlsIdentity(
    await identityFromToken(token, {
      directory: "/nonexistent",
      workload: "shop",
      holder: TOKEN_HOLDER,
      now,
    }),
  );
  const component = https.createServer(serverTlsOptions() ?? {}, (_request, response) => response.end("ok"));
  // The listener holds each connection until the test hands it to the component.
  await using listener = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const connection = componentConnection("127.0.0.1", (listener.address() as AddressInfo).port, 1_024);

  async function timeOutInHandshake(): Promise<Socket> {
    const response = connection.send(REQUEST);
    const [socket] = (await once(listener, "connection")) as [Socket];
    await clock.sleep(TIMEOUT_MS);
    connection.close("timed out");
    await assert.rejects(response, /timed out/);
    return socket;
  }

  await once((await timeOutInHandshake()).resume(), "close", { signal: t.signal });

  component.emit("connection", await timeOutInHandshake());
  listener.on("connection", (socket) => socket.destroy());
  assert.equal((await connection.send(REQUEST)).text, "ok");
  connection.close("stopped");
});

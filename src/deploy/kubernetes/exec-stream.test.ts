// Runs a command through the API client against a scripted WebSocket server.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { type ServerOptions, type WebSocket, WebSocketServer } from "ws";
import { issueCa, issueCertificate } from "../../platform/certificates/issue.ts";
import { kubernetesClient } from "./api-client.ts";

const term = { from: new Date(), days: 1 };
const authority = await issueCa("test", term);
const holder = { name: "server", directory: "server", addresses: ["127.0.0.1"], dnsNames: [] };
const { certificate, key } = await issueCertificate(holder, "test", authority, term);

const message = (channel: number, payload: string | Buffer): Buffer =>
  Buffer.concat([Buffer.from([channel]), Buffer.from(payload)]);
const SUCCESS = message(3, '{"status":"Success"}');

/** Disposing of the server waits for its connections, so every test also shows that the client closes its own. */
async function exec(
  act: (socket: WebSocket) => void,
  { ca = authority.certificate, token = "secret", timeoutMs = 30_000 } = {},
) {
  await using server = createServer({ cert: certificate, key });
  const verifyClient: ServerOptions["verifyClient"] = ({ req: { headers } }, done) =>
    done(
      headers.authorization === "Bearer secret" && headers.accept === "*/*",
      403,
      '{"reason":"Forbidden"}',
    );
  new WebSocketServer({ server, verifyClient }).on("connection", (socket) => {
    assert.equal(socket.protocol, "v4.channel.k8s.io");
    act(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const client = kubernetesClient({
    server: `https://127.0.0.1:${port}`,
    authority: ca,
    token: async () => token,
  });
  const target = { namespace: "shop", pod: "db-0", container: "db", timeoutMs };
  return await client.exec(target, ["true"], new AbortController().signal);
}

const sending =
  (...messages: readonly Buffer[]) =>
  (socket: WebSocket): void => {
    for (const each of messages) socket.send(each);
    socket.close();
  };

test("the streams are separated and joined, and the status gives the result", async () => {
  const text = Buffer.from("é");
  const output = [
    message(1, ""),
    message(1, text.subarray(0, 1)),
    message(2, "warning"),
    message(1, text.subarray(1)),
  ];
  const expected = { stdout: "é", stderr: "warning" };
  assert.deepEqual(await exec(sending(...output, SUCCESS)), { ...expected, failure: null });
  const failure = [message(3, '{"status":"Failure",'), message(3, '"message":"exit code 7"}')];
  assert.deepEqual(await exec(sending(...output, ...failure)), { ...expected, failure: "exit code 7" });
});

test("a refusal is returned with its status and body", async () => {
  assert.deepEqual(await exec(sending(SUCCESS), { token: "other" }), {
    status: 403,
    body: { reason: "Forbidden" },
  });
});

test("a stream that is cut, too large or silent has no result", async () => {
  await assert.rejects(exec(sending(message(1, "done"))), /closed before the command had ended/);
  const half = message(1, "x".repeat(600_000));
  await assert.rejects(exec(sending(half, half, SUCCESS)), /larger than 1048576 bytes/);
  await assert.rejects(exec(sending(Buffer.concat([half, half]), SUCCESS)), /Max payload size/);
  await assert.rejects(
    exec(() => undefined, { timeoutMs: 200 }),
    /aborted/,
  );
});

test("a server of another CA is not trusted", async () => {
  const { certificate: ca } = await issueCa("other", term);
  await assert.rejects(exec(sending(SUCCESS), { ca }), /certificate/);
});

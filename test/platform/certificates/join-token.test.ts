// Tests the join token: what it rejects, and that the certificates of separate processes trust each other in real handshakes.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, createServer } from "node:tls";
import fc from "fast-check";
import { parseTunnelSecrets } from "../../../src/network/east-west/secret.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import {
  newJoinToken,
  parseJoinToken,
  tunnelSecretOf,
} from "../../../src/platform/certificates/join-token.ts";
import { readCredentials } from "../../../src/platform/certificates/read-credentials.ts";
import type { TlsIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { STORE_ACCESS_NAME } from "../../../src/platform/certificates/token-certificates.ts";
import { tokenForMachine, writeJoinToken } from "../../../src/platform/certificates/token-directory.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";

const DAY_MS = 86_400_000;
const root = await mkdtemp(join(tmpdir(), "outlast-join-token-"));
after(() => removeTree(root));
const example = await loadPlan("examples/etcd.yaml");
const plan = {
  ...example,
  sites: example.sites.map((site, at) => ({ ...site, address: `192.0.2.${at + 1}` })),
  regions: example.regions.map((region, at) => ({ ...region, gateway: `192.0.2.${at + 11}` })),
};
const region = plan.regions[0]?.name ?? "";
const text = newJoinToken(plan.name);

async function machine(token: string): Promise<string> {
  const directory = await mkdtemp(join(root, "machine-"));
  await writeJoinToken(directory, token);
  return directory;
}
function request(directory: string, name: string, daysAhead = 0) {
  const holder = certificateHolders(plan).find((each) => each.name === name);
  assert.ok(holder !== undefined);
  return { directory, workload: plan.name, holder, now: new Date(Date.now() + daysAhead * DAY_MS) };
}
const identityOf = async (token: string, name: string, daysAhead = 0) =>
  (await readCredentials(request(await machine(token), name, daysAhead))).identity;

/** Whether the server's greeting arrives, which takes the consent of both sides. */
async function handshakes(client: TlsIdentity, server: TlsIdentity): Promise<boolean> {
  const pems = ({ authority, certificate, key }: TlsIdentity) => ({ ca: authority, cert: certificate, key });
  const listener = createServer({ ...pems(server), requestCert: true }, (socket) =>
    socket
      .resume()
      .on("error", () => socket.destroy())
      .end("hello"),
  );
  listener.on("tlsClientError", (_, socket) => socket.destroy());
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const socket = connect({
    ...pems(client),
    host: "127.0.0.1",
    port: (listener.address() as { port: number }).port,
  });
  const isGreeted = await new Promise<boolean>((resolve) => {
    socket
      .on("data", () => resolve(true))
      .on("error", () => resolve(false))
      .on("close", () => resolve(false));
  });
  socket.destroy();
  listener.close();
  return isGreeted;
}

test("a token with any character changed, or cut short, is rejected without being quoted", () => {
  const secret = text.split(".")[3] ?? "";
  const position = fc.nat(text.trim().length - 1);
  const damaged = fc.oneof(
    position.map((at) => text.slice(0, at)),
    position.map((at) => `${text.slice(0, at)}${text[at] === "0" ? "1" : "0"}${text.slice(at + 1)}`),
  );
  fc.assert(
    fc.property(damaged, (input) =>
      assert.throws(
        () => parseJoinToken(input, plan.name, "file"),
        ({ failure }) => failure.code === "JOIN_TOKEN_INVALID" && !failure.what.includes(secret.slice(0, 8)),
      ),
    ),
  );
  assert.throws(() => parseJoinToken(text, "other", "file"), /belongs to the workload ledger, not to other/);
});

test("a token that was wrapped, indented or saved on Windows is the same token", async () => {
  const mangled = `\uFEFF  ${text.slice(0, 40)}\r\n  ${text.slice(40).trim()}\r\n\r\n`;
  const { token } = await readCredentials(request(await machine(mangled), "paris"));
  assert.deepEqual(token, parseJoinToken(text, plan.name, "file"));
});

test("sites with the same token trust each other, also with clocks months apart, and nobody with another token", async () => {
  const paris = await identityOf(text, "paris");
  for (const daysAhead of [0, 150, -150])
    assert.equal(await handshakes(await identityOf(text, "london", daysAhead), paris), true);
  const stranger = await identityOf(newJoinToken(plan.name), "london");
  assert.equal(await handshakes({ ...stranger, authority: paris.authority }, paris), false);
  assert.equal(await handshakes(paris, stranger), false);
});

test("a certificate is kept for half its life, and then renewed with the same key", async () => {
  const directory = await machine(text);
  const first = await readCredentials(request(directory, "paris"));
  const later = async (days: number) =>
    (await readCredentials(request(directory, "paris", days), first)).identity;
  assert.equal((await later(180)).certificate, first.identity.certificate);
  for (const days of [185, 1_000]) {
    const renewed = await later(days);
    assert.equal(renewed.key, first.identity.key);
    assert.ok(Date.parse(renewed.endsAt) > Date.now() + (days + 360) * DAY_MS);
  }
});

test("a gateway's token reaches the sites, but cannot issue, name the store or serve a site", async () => {
  const directory = await machine(text);
  const directories = { plan, directory, caDirectory: join(directory, "authority") };
  const gatewayText = await tokenForMachine(directories, region);
  const [gateway, paris] = [
    await identityOf(gatewayText, `gateway/${region}`),
    await identityOf(text, "paris"),
  ];
  assert.equal(await handshakes(gateway, paris), true);
  assert.equal(await handshakes(paris, gateway), true);
  const certificate = new X509Certificate(gateway.certificate);
  assert.deepEqual([certificate.ca, certificate.checkHost(STORE_ACCESS_NAME)], [false, undefined]);
  assert.equal(new X509Certificate(paris.certificate).checkHost(STORE_ACCESS_NAME), STORE_ACCESS_NAME);
  await assert.rejects(identityOf(gatewayText, "paris"), /not valid for paris/);
  await assert.rejects(
    tokenForMachine({ ...directories, directory: await machine(gatewayText) }, undefined),
    /only a gateway's token/,
  );
});

test("a gateway's token carries the sites' tunnel secret only if the plan has a tunnel", async () => {
  const { eastWest } = await loadPlan("examples/east-west.yaml");
  assert.ok(eastWest !== undefined);
  const withTunnel = newJoinToken(plan.name, { yieldsTunnelSecret: true });
  const directories = { directory: await machine(withTunnel), caDirectory: join(root, "tunnel-ca") };
  const secretIn = (token: string) => tunnelSecretOf(parseJoinToken(token, plan.name, "test"));
  const secret = secretIn(withTunnel) ?? "";
  assert.ok(Array.isArray(parseTunnelSecrets(secret)));
  assert.notEqual(secretIn(newJoinToken(plan.name, { yieldsTunnelSecret: true })), secret);
  assert.equal(secretIn(text), undefined, "a token that was created later yields no secret");
  assert.equal(
    secretIn(await tokenForMachine({ ...directories, plan: { ...plan, eastWest } }, region)),
    secret,
  );
  assert.equal(secretIn(await tokenForMachine({ ...directories, plan }, region)), undefined);
});

// One process queries the agents of several workloads, each of which trusts only its own certificate authority.
import assert from "node:assert/strict";
import * as http from "node:http";
import * as https from "node:https";
import { test } from "node:test";
import { ANONYMOUS_OPERATORS, type CertificateHolder } from "../../../src/platform/certificates/holders.ts";
import { issueCa, issueCertificate } from "../../../src/platform/certificates/issue.ts";
import { requestJson } from "../../../src/platform/protocols/http/client.ts";
import {
  installCrls,
  withClientIdentity,
  type TlsIdentity,
  componentUrl,
} from "../../../src/platform/certificates/tls-identity.ts";
import { NET } from "../../support/loopback.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";

const PORT = 7400;
const term = { from: new Date(), days: 1 };

interface TestServer extends AsyncDisposable {
  readonly address: string;
  readonly identity: TlsIdentity | null;
}

async function listening(
  server: http.Server,
  address: string,
  identity: TlsIdentity | null,
): Promise<TestServer> {
  await new Promise<void>((resolve) => {
    server.listen(PORT, address, resolve);
  });
  return {
    address,
    identity,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => {
        server.close(resolve);
      });
    },
  };
}

async function encrypted(workload: string, address: string): Promise<TestServer> {
  const authority = await issueCa(workload, term);
  const holder: CertificateHolder = {
    name: workload,
    directory: workload,
    addresses: [address],
    dnsNames: [],
  };
  const site = await issueCertificate(holder, workload, authority, term);
  const operatorCertificate = await issueCertificate(ANONYMOUS_OPERATORS, workload, authority, term);
  const identity = {
    files: { authority: "", certificate: "", key: "" },
    authority: authority.certificate,
    certificate: operatorCertificate.certificate,
    key: operatorCertificate.key,
    endsAt: "",
  };
  const options = { cert: site.certificate, key: site.key, ca: authority.certificate, requestCert: true };
  const server = https.createServer(
    options,
    ({ url, socket }, answer) =>
      void answer.end(JSON.stringify(url === "/port" ? socket.remotePort : workload)),
  );
  return await listening(server, address, identity);
}

test("each workload is queried concurrently with its own certificate, and one without any in plain text", async () => {
  await using one = await encrypted("one", `127.${NET}.61.1`);
  await using other = await encrypted("other", `127.${NET}.61.2`);
  const clear = http.createServer((_, answer) => void answer.end('"clear"'));
  await using third = await listening(clear, `127.${NET}.61.3`, null);
  const ask = ({ address }: TestServer, identity: TlsIdentity | null) =>
    withClientIdentity(identity, async () => {
      await Promise.resolve();
      return (await requestJson(componentUrl(address, PORT), AbortSignal.timeout(5_000))).body;
    });
  const servers = [one, other, third, one, other, third];
  const bodies = await Promise.all(servers.map((testServer) => ask(testServer, testServer.identity)));
  assert.deepEqual(bodies, ["one", "other", "clear", "one", "other", "clear"]);
  await using stranger = await encrypted("stranger", `127.${NET}.61.4`);
  await assert.rejects(ask(stranger, one.identity), /certificate/);
});

test("a connection is reused for a few seconds, but not with another certificate or after a new CRL", async (t) => {
  await using one = await encrypted("one", `127.${NET}.61.5`);
  await using other = await encrypted("other", `127.${NET}.61.6`);
  let nowMs = 0;
  t.mock.method(systemClock, "nowMs", () => nowMs);
  const ports = new Set();
  const connectionCount = async () =>
    ports.add((await requestJson(`${componentUrl(one.address, PORT)}/port`, t.signal)).body).size;
  await withClientIdentity(one.identity, async () => {
    assert.deepEqual([await connectionCount(), await connectionCount()], [1, 1]);
    nowMs += 10_000;
    assert.equal(await connectionCount(), 2);
    installCrls([{ authority: "", issuer: "", serials: new Map(), issuedAt: new Date() }]);
    assert.equal(await connectionCount(), 3);
  });
  await assert.rejects(withClientIdentity(other.identity, connectionCount), /certificate/);
});

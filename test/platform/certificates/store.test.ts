// Tests a real three-member consensus store with mutual TLS: every port accepts valid certificates and refuses all
// others.
import assert from "node:assert/strict";
import { mkdtemp, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { readTlsIdentity } from "../../../src/platform/certificates/certificate-directory.ts";
import {
  type CertificateHolder,
  certificateHolders,
  ANONYMOUS_OPERATORS,
} from "../../../src/platform/certificates/holders.ts";
import type { IssuedCertificate } from "../../../src/platform/certificates/issue.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { openProcessLog, removeTree } from "../../../src/platform/runtime/files/files.ts";
import { setTlsIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { type ManagedProcess, startProcess } from "../../../src/platform/runtime/process.ts";
import { openEtcdStore } from "../../../src/failover/store/etcd/store.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { authorizedClient, unauthorizedClients, requestStatusAs } from "./tls-clients.ts";

const ports = { client: PORTS.storeClient, peer: PORTS.storePeer };
const root = await mkdtemp(join(tmpdir(), "outlast-secure-store-"));
const certificates = join(root, "certificates");
const now = new Date(clock.wall());
const example = await loadPlan("examples/postgresql-synchronous.yaml");
const plan: Plan = {
  ...example,
  certificates: "required",
  sites: example.sites.map((site, at) => ({ ...site, address: `127.${NET}.60.${at + 1}` })),
};
const members = plan.sites.map(({ name, address }) => ({ name, address: address ?? "" }));
const [paris, frankfurt] = certificateHolders(plan);
assert.ok(paris !== undefined && frankfurt !== undefined);
const children: ManagedProcess[] = [];
let authority: IssuedCertificate;

/** Switches this process to the holder's identity. */
const speakAs = async (holder: CertificateHolder) =>
  setTlsIdentity(await readTlsIdentity(certificates, holder, now));
const open = (address: string) => openEtcdStore(address, ports.client, { root: "test/" });
const soon = (ms = 1_000) => AbortSignal.timeout(ms);

before(async () => {
  const caDirectory = join(root, "authority");
  await ensureCertificates({
    plan,
    directory: certificates,
    caDirectory,
    days: 30,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  });
  authority = {
    certificate: await readFile(join(caDirectory, "ca.crt"), "utf8"),
    key: await readFile(join(caDirectory, "ca.key"), "utf8"),
  };
  const engine = etcdEngine({ ...etcdProvisioningOptions(), progress: () => undefined, ports });
  const installed = orThrow(await engine.provision(null, soon(280_000)));
  for (const holder of certificateHolders(plan).slice(0, members.length)) {
    const self = members.find(({ name }) => name === holder.name);
    assert.ok(self);
    await speakAs(holder);
    const spec = { ...self, members, clusterState: "new" as const, memberDirectory: join(root, self.name) };
    const log = await openProcessLog(join(root, `${self.name}.log`), 1e6);
    children.push(
      await startProcess(engine.launch(installed, spec, plan).argv, { stdio: ["ignore", log.fd, log.fd] }),
    );
    await log.close();
  }
  await speakAs(paris);
  await using store = open(paris.addresses[0] ?? "");
  await until("the store has a leader", 20_000, async () =>
    (await store.read({ keys: ["x"] }, soon())).kind === "done" ? true : null,
  ).catch(async (cause: unknown) => {
    process.stderr.write(await readFile(join(root, "paris.log"), "utf8"));
    throw cause;
  });
});
after(async () => {
  await Promise.all(children.map((child) => child.stop(6_000)));
  await removeTree(root);
});

test("every port responds only to clients with a valid certificate", async () => {
  const strangers = await unauthorizedClients(plan.name, authority, frankfurt);
  const friend = await authorizedClient(plan.name, authority);
  for (const { name, address } of members)
    for (const [port, path] of [
      [ports.client, "/version"],
      [ports.peer, "/members"],
    ] as const) {
      for (const stranger of strangers) {
        const answer = await requestStatusAs(stranger, address, port, path);
        assert.ok(answer === null || answer === 400, `${name}:${port} ${stranger.who}: ${answer}`);
      }
      assert.equal(await requestStatusAs(friend, address, port, path), 200, `${name}:${port} ${friend.who}`);
    }
});

test("sites and operators write and read through every member, and each member reaches its peers", async () => {
  for (const holder of [paris, frankfurt, ANONYMOUS_OPERATORS]) {
    await speakAs(holder);
    for (const { address, name } of members) {
      await using store = open(address);
      const author = `${holder.name}/${name}`;
      const write = [{ key: author, value: "1" }];
      const written = orThrow(
        await store.swap({ author, token: author, cellRevision: 0, compare: [], write }, soon()),
      );
      assert.equal(written.kind, "swapped");
      assert.equal(orThrow(await store.read({ keys: [author] }, soon())).entries.length, 1);
    }
  }
});

test("a server that presents another site's certificate is not trusted", async () => {
  await speakAs(paris);
  const elsewhere = `127.${NET}.60.9`; // paris listens here, but its certificate lacks this address
  const { createServer } = await import("node:tls");
  const { serverTlsOptions } = await import("../../../src/platform/certificates/tls-identity.ts");
  const server = createServer({ ...serverTlsOptions(), ALPNProtocols: ["h2"] });
  server.on("tlsClientError", () => undefined);
  await new Promise<void>((resolve) => server.listen(ports.client, elsewhere, resolve));
  try {
    await using store = open(elsewhere);
    const answer = await store.read({ keys: ["x"] }, soon());
    assert.equal(answer.kind, "failed");
    assert.match(answer.kind === "failed" ? answer.failure.what : "", /ALTNAME|altnames/);
  } finally {
    server.close();
  }
});

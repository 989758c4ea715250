// Tests enabling TLS on an existing etcd: no data is lost, and clients without a certificate are refused afterwards.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { readTlsIdentity } from "../../../src/platform/certificates/certificate-directory.ts";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { addTlsPeerUrls } from "../../../src/engines/etcd/cluster/enable-tls.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { setTlsIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { openEtcdStore } from "../../../src/failover/store/etcd/store.ts";
import { startTestCluster } from "../../engines/cluster.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { requestStatusAs } from "./tls-clients.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-adopt-"));
after(() => removeTree(root));
const soon = (ms = 1_000) => AbortSignal.timeout(ms);

test("an etcd without TLS is prepared and stopped, and restarts with TLS and its data", async () => {
  const engine = etcdEngine({ ...etcdProvisioningOptions(), progress: () => undefined });
  const installed = orThrow(await engine.provision(null, soon(280_000)));
  const addresses = [1, 2, 3].map((last) => `127.${NET}.63.${last}`);
  const [first = ""] = addresses;
  await using cluster = await startTestCluster(engine, installed, addresses);
  const answers = () =>
    until("the store answers", 20_000, async () => {
      await using store = openEtcdStore(first, ETCD_PORTS.client, { root: "test/" });
      const read = await store.read({ keys: ["kept"] }, soon());
      return read.kind === "done" ? read.value.entries.length : null;
    });
  assert.equal(await answers(), 0);
  {
    await using store = openEtcdStore(first, ETCD_PORTS.client, { root: "test/" });
    const write = [{ key: "kept", value: "1" }];
    orThrow(await store.swap({ author: "a", token: "t", cellRevision: 0, compare: [], write }, soon()));
  }
  const members = cluster.members.map(({ spec }) => spec);
  assert.equal(orThrow(await addTlsPeerUrls(members, ETCD_PORTS, soon(10_000))).length, 3);
  assert.deepEqual(orThrow(await addTlsPeerUrls(members, ETCD_PORTS, soon(10_000))), []);
  assert.equal(await answers(), 1);

  await Promise.all(cluster.members.map((member) => member.stop()));
  const example = await loadPlan("examples/etcd.yaml");
  const sites = example.sites.map((site, at) => ({ ...site, address: addresses[at] ?? null }));
  const plan = { ...example, sites };
  const now = new Date(clock.wall());
  const common = { days: 30, dueWithinDays: 0, missingCaHint: null, withSharedCertificate: true, now };
  await ensureCertificates({ plan, directory: root, caDirectory: join(root, "authority"), ...common });
  for (const [at, member] of cluster.members.entries()) {
    const holder = certificateHolders(plan)[at];
    assert.ok(holder);
    setTlsIdentity(await readTlsIdentity(root, holder, now));
    await member.start("existing");
  }
  assert.equal(await answers(), 1);
  assert.equal(await requestStatusAs({ who: "", tls: {} }, first, ETCD_PORTS.client, "/version"), null);
});

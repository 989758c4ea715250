// Checks on real servers that a ledger with a password admits nobody without it, at the primary and at its clone.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../src/core/outcome.ts";
import { issueCa, issueCertificate } from "../../src/platform/certificates/issue.ts";
import { setTlsIdentity } from "../../src/platform/certificates/tls-identity.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { NET } from "../support/loopback.ts";
import { startTestCluster } from "./cluster.ts";
import { loadLocalEngine } from "./local-engine.ts";

async function useCertificateFor(addresses: readonly string[]): Promise<void> {
  const term = { from: new Date(systemClock.wall()), days: 1 };
  const authority = await issueCa("test", term);
  const holder = { name: "both", directory: "both", addresses, dnsNames: [] };
  const { certificate, key } = await issueCertificate(holder, "test", authority, term);
  const files = { authority: "", certificate: "", key: "" };
  setTlsIdentity({ files, authority: authority.certificate, certificate, key, endsAt: "" });
}

for (const [index, kind] of (["postgresql", "mariadb"] as const).entries())
  test(`the ledger on ${kind} needs its password`, async () => {
    const signal = AbortSignal.timeout(250_000);
    const engine = await loadLocalEngine(kind);
    const directory = await mkdtemp(join(tmpdir(), "outlast-ledger-"));
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => removeTree(directory));
    const passwordFile = join(directory, "engine.password");
    await writeFile(passwordFile, engine.replication?.formatPasswordFile?.("0123456789abcdef") ?? "", {
      mode: 0o600,
    });
    const addresses = [1, 2].map((last) => `127.${NET}.${40 + index}.${last}`);
    // On loopback, PostgreSQL trusts its peers, and they refuse TLS without a password.
    if (kind === "mariadb") await useCertificateFor(addresses);
    const installed = orThrow(await engine.provision(null, signal));
    await using cluster = await startTestCluster(engine, installed, addresses, { passwordFile });
    for (const { spec } of cluster.members) {
      await using anonymous = engine.client(spec);
      const refused = await anonymous.read("key", "replica", signal);
      assert.match(refused.kind === "done" ? "admitted" : refused.failure.what, /password|denied/i);
      await using frontEnd = engine.client(spec, { passwordFile });
      assert.equal(orThrow(await frontEnd.read("key", "replica", signal)).value, null);
    }
  });

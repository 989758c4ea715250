// The backup exporter of a site on the host network admits the same clients as the site's agent.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Plan } from "../../../src/core/plan/plan.ts";
import {
  BACKUP_EXPORTER,
  queryBackupExporter,
} from "../../../src/deploy/kubernetes/site/checks/backup-exporter.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { readTlsIdentity } from "../../../src/platform/certificates/certificate-directory.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { ANONYMOUS_OPERATORS, certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { revokeCertificates } from "../../../src/platform/certificates/revoke.ts";
import { withClientIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { requestStatusAs, unauthorizedClients } from "../../platform/certificates/tls-clients.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

test("if the plan requires certificates, only clients with a valid one read the backup metrics", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-exporter-"));
  t.after(() => removeTree(root));
  const example = await loadPlan("examples/backup.yaml");
  const plan: Plan = {
    ...example,
    certificates: "required",
    sites: example.sites.map((site, at) => ({ ...site, address: `127.${NET}.78.${at + 1}` })),
  };
  const [site, revoked] = certificateHolders(plan);
  assert.ok(site !== undefined && revoked !== undefined);
  const [directory, authorityDirectory, now] = [
    join(root, "certificates"),
    join(root, "authority"),
    new Date(),
  ];
  await ensureCertificates({
    plan,
    directory,
    caDirectory: authorityDirectory,
    days: 60,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  });
  await revokeCertificates({ plan, directory, caDirectory: authorityDirectory }, revoked.name, now);
  await writeFile(join(root, "plan.yaml"), formatPlan(plan));
  await writeFile(join(root, "password"), "secret\n");

  const host = `127.${NET}.78.1`;
  const asSite = ["-f", join(root, "plan.yaml"), "--site", site.name, "--certificates", directory];
  const repository = ["--repository", join(root, "absent"), "--password-file", join(root, "password")];
  const status = outlastCommand("backup", "status", ...asSite, ...repository);
  assert.match((await runCommand(status)).stderr, /USAGE --site applies only to an exporter/);
  const exporter = await startProcess([...status, "--listen", `${host}:${BACKUP_EXPORTER.port}`]);
  t.after(() => exporter.stop(5_000));

  const identity = await readTlsIdentity(directory, ANONYMOUS_OPERATORS, now);
  await until("the operator reads the exporter's problems", 60_000, async () => {
    const { message } = await withClientIdentity(identity, () => queryBackupExporter(host, "pod", t.signal));
    return /^REPOSITORY_\w+\. For the cause/.test(message);
  });

  const read = (...path: string[]) => readFileSync(join(...path), "utf8");
  const authority = {
    certificate: read(authorityDirectory, "ca.crt"),
    key: read(authorityDirectory, "ca.key"),
  };
  for (const client of await unauthorizedClients(plan.name, authority, site))
    assert.equal(await requestStatusAs(client, host, BACKUP_EXPORTER.port, "/metrics"), null, client.who);
  const tls = {
    cert: read(directory, revoked.directory, "tls.crt"),
    key: read(directory, revoked.directory, "tls.key"),
  };
  assert.equal(await requestStatusAs({ who: "revoked", tls }, host, BACKUP_EXPORTER.port, "/metrics"), 403);
});

// Tests what `outlast certificates` writes, renews, imports and refuses.
import assert from "node:assert/strict";
import {
  copyFileSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import {
  inspectHolderCertificate,
  readTlsIdentity,
} from "../../../src/platform/certificates/certificate-directory.ts";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { importCertificates } from "../../../src/platform/certificates/import-certificates.ts";
import type { OutlastError } from "../../../src/core/outcome.ts";
import { loadPlan } from "../../../src/plan/load.ts";

const NOW = new Date("2026-05-01T12:00:00Z");
const later = (days: number): Date => new Date(NOW.getTime() + days * 86_400_000);
const temporary = mkdtempSync(join(tmpdir(), "outlast-certificates-"));
after(() => rmSync(temporary, { recursive: true, force: true }));

const example = await loadPlan("examples/postgresql-witness.yaml");
const plan = {
  ...example,
  sites: example.sites.map((site, at) => ({ ...site, address: `10.0.0.${at + 1}` })),
  regions: example.regions.map((region, at) => ({ ...region, gateway: `10.0.1.${at + 1}` })),
};
const holders = certificateHolders(plan);
const [first, second] = holders;
assert.ok(first !== undefined && second !== undefined);

const make = (directory: string, more: Partial<Parameters<typeof ensureCertificates>[0]> = {}) =>
  ensureCertificates({
    plan,
    directory,
    caDirectory: join(directory, "authority"),
    days: 365,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now: NOW,
    ...more,
  });
const refusal = async (doing: Promise<unknown>): Promise<string> => {
  const [settled] = await Promise.allSettled([doing]);
  return settled?.status === "rejected" ? (settled.reason as OutlastError).failure.code : "done";
};
const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8);

test("every holder in the plan gets a certificate that only its owner can read", async () => {
  const directory = join(temporary, "made");
  const ensured = await make(directory);
  assert.deepEqual(
    ensured.map(({ holder }) => holder.name),
    [...plan.sites.map(({ name }) => name), ...plan.regions.map(({ name }) => `gateway/${name}`), "people"],
  );
  for (const holder of holders)
    assert.ok("validated" in (await inspectHolderCertificate(directory, holder, NOW)), holder.name);
  const files = globSync("**", { cwd: directory, withFileTypes: true });
  assert.ok(files.length > 20);
  for (const each of files)
    assert.equal(modeOf(join(each.parentPath, each.name)), each.isDirectory() ? "700" : "600", each.name);
});

test("a second run issues nothing, an expiring certificate is renewed with its key, and a missing one is reissued", async () => {
  const directory = join(temporary, "again");
  await make(directory);
  const key = readFileSync(join(directory, first.directory, "tls.key"), "utf8");
  assert.deepEqual(new Set((await make(directory)).map(({ issueReason }) => issueReason)), new Set([null]));
  rmSync(join(directory, second.directory), { recursive: true });
  const missing = (await make(directory)).filter(({ issueReason }) => issueReason !== null);
  assert.deepEqual(
    missing.map(({ holder }) => holder.name),
    [second.name],
  );
  const renewed = await make(directory, { now: later(340), dueWithinDays: 30, missingCaHint: "…" });
  assert.ok(renewed.every(({ issueReason }) => issueReason !== null));
  assert.equal(readFileSync(join(directory, first.directory, "tls.key"), "utf8"), key);
  assert.ok("validated" in (await inspectHolderCertificate(directory, first, later(400))));
});

test("the CA's key is kept separately, and nothing is issued without it", async () => {
  const directory = join(temporary, "apart");
  const caDirectory = join(temporary, "safe");
  await make(directory, { caDirectory });
  assert.deepEqual(globSync(join(directory, "**/ca.key")), []);
  assert.equal(await refusal(make(directory)), "AUTHORITY_MISSING");
  assert.equal(await refusal(make(join(temporary, "none"), { missingCaHint: "…" })), "AUTHORITY_MISSING");
  assert.equal(await refusal(make(directory, { caDirectory })), "done");
});

test("a site finds its files at the top of the directory, and rejects another holder's", async () => {
  const directory = join(temporary, "machine");
  await make(join(temporary, "source"));
  mkdirSync(directory);
  assert.equal(await refusal(readTlsIdentity(directory, first, NOW)), "CERTIFICATE_MISSING");
  const bring = (from: string, name: string) =>
    copyFileSync(join(temporary, "source", from, name), join(directory, name));
  for (const name of ["ca.crt", "tls.crt", "tls.key"]) bring(first.directory, name);
  assert.equal((await readTlsIdentity(directory, first, NOW)).endsAt.slice(0, 10), "2027-05-01");
  assert.equal(await refusal(readTlsIdentity(directory, second, NOW)), "CERTIFICATE_OF_ANOTHER");
  assert.equal(await refusal(readTlsIdentity(directory, first, later(366))), "CERTIFICATE_EXPIRED");
  bring(second.directory, "tls.key");
  assert.equal(await refusal(readTlsIdentity(directory, first, NOW)), "CERTIFICATE_KEY_OTHER");
});

test("certificates from an external CA are imported all or not at all", async () => {
  const source = join(temporary, "company-source");
  const company = join(temporary, "company");
  const directory = join(temporary, "taken");
  await make(source);
  mkdirSync(company);
  copyFileSync(join(source, "authority/ca.crt"), join(company, "ca.crt"));
  for (const holder of holders.slice(0, -1))
    for (const end of ["crt", "key"])
      copyFileSync(
        join(source, holder.directory, `tls.${end}`),
        join(company, `${holder.name.replace("/", "-")}.${end}`),
      );
  const last = join(company, `${holders.at(-2)?.name.replace("/", "-")}.crt`);
  const original = readFileSync(last);
  copyFileSync(join(company, `${first.name}.crt`), last);
  assert.equal(await refusal(importCertificates(plan, company, directory, NOW)), "CERTIFICATE_KEY_OTHER");
  rmSync(last);
  assert.equal(await refusal(importCertificates(plan, company, directory, NOW)), "CERTIFICATE_MISSING");
  assert.deepEqual(globSync(join(directory, "**")), []);
  writeFileSync(last, original);
  assert.equal((await importCertificates(plan, company, directory, NOW)).length, holders.length - 1);
  assert.ok("validated" in (await inspectHolderCertificate(directory, first, NOW)));
});

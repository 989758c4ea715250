// Tests per-user certificates: issuing, revocation, and who is refused if a revocation list is corrupt.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { inspectHolderCertificate } from "../../../src/platform/certificates/certificate-directory.ts";
import {
  type CertificateHolder,
  certificateHolders,
  ANONYMOUS_OPERATORS,
} from "../../../src/platform/certificates/holders.ts";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import {
  type EnsureCertificatesOptions,
  ensureCertificates,
} from "../../../src/platform/certificates/ensure-certificates.ts";
import { parseUserHolder, listUserHolders } from "../../../src/platform/certificates/users.ts";
import { importCertificates } from "../../../src/platform/certificates/import-certificates.ts";
import { revokeCertificates } from "../../../src/platform/certificates/revoke.ts";
import { parseCrl } from "../../../src/platform/certificates/crl-parser.ts";
import type { OutlastError } from "../../../src/core/outcome.ts";
import type { UserRole } from "../../../src/core/access-control.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { parsePemCertificates } from "../../../src/platform/certificates/pem.ts";

const NOW = new Date("2026-05-01T12:00:00Z");
const later = (days: number): Date => new Date(NOW.getTime() + days * 86_400_000);
const temporary = mkdtempSync(join(tmpdir(), "outlast-persons-"));
after(() => rmSync(temporary, { recursive: true, force: true }));

const example = await loadPlan("examples/postgresql-synchronous.yaml");
const plan = {
  ...example,
  sites: example.sites.map((site, at) => ({ ...site, address: `10.0.0.${at + 1}` })),
};
const [paris] = certificateHolders(plan);
assert.ok(paris !== undefined);

const optionsOf = (
  name: string,
  more: Partial<EnsureCertificatesOptions> = {},
): EnsureCertificatesOptions => {
  const directory = join(temporary, name);
  const caDirectory = join(directory, "authority");
  return {
    plan,
    directory,
    caDirectory,
    days: 365,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now: NOW,
    ...more,
  };
};
const refusal = async (doing: Promise<unknown>): Promise<string> => {
  const [settled] = await Promise.allSettled([doing]);
  return settled?.status === "rejected" ? (settled.reason as OutlastError).failure.code : "done";
};
const ada = (...may: UserRole[]) => parseUserHolder("ada", may);

/** Returns "" if the certificate is valid, and otherwise the error code. */
async function verdict(
  { directory, now }: EnsureCertificatesOptions,
  holder: CertificateHolder,
): Promise<string> {
  const held = await inspectHolderCertificate(directory, holder, now);
  return "failure" in held ? held.failure.code : "";
}

test("a user's certificate lists the roles, and no site accepts it as its own", async () => {
  const options = optionsOf("made");
  const names = ["ada", "Jürgen O'Neill", "李 小龍", "a.b@example.test"];
  for (const name of names)
    await ensureUserCertificate(options, parseUserHolder(name, ["look", "accept-loss"]));
  const persons = await listUserHolders(options.directory);
  assert.deepEqual(new Set(persons.map(({ user }) => user?.name)), new Set(names));
  for (const holder of persons) {
    assert.deepEqual(holder.user?.may, ["look", "accept-loss"]);
    assert.equal(await verdict(options, holder), "", holder.name);
    // A site does not start with a user's certificate in place of its own.
    const own = join(options.directory, holder.directory);
    assert.equal(await verdict({ ...options, directory: own }, paris), "CERTIFICATE_FOREIGN");
    assert.equal(await verdict({ ...options, directory: own }, ANONYMOUS_OPERATORS), "");
  }
});

test("ambiguous user names are rejected", () => {
  const odd = [
    "",
    " ",
    "a\nb",
    'a"b',
    "a/b",
    "..",
    ".a",
    "a,b=c",
    "a\\b",
    "-a",
    "a ",
    "a\u202eb",
    "x".repeat(65),
  ];
  for (const name of odd) {
    let code = "taken";
    try {
      parseUserHolder(name, ["look"]);
    } catch (cause) {
      code = (cause as OutlastError).failure.code;
    }
    assert.equal(code, "PERSON_NAME", JSON.stringify(name));
  }
});

test("removing a role revokes the user's earlier certificate", async () => {
  const options = optionsOf("less");
  await ensureUserCertificate(options, ada("operate", "accept-loss"));
  const before = readFileSync(join(options.directory, "persons/ada/tls.crt"), "utf8");
  assert.equal((await ensureUserCertificate(options, ada("operate", "accept-loss"))).revokedCount, 0);
  assert.equal((await ensureUserCertificate(options, ada("operate"))).revokedCount, 1);
  assert.equal(await verdict(options, ada()), "");
  writeFileSync(join(options.directory, "persons/ada/tls.crt"), before);
  assert.equal(await verdict(options, ada()), "CERTIFICATE_WITHDRAWN");
});

test("revoking a name revokes each certificate ever issued to it, once", async () => {
  const options = optionsOf("withdrawn");
  await ensureUserCertificate(options, ada("operate"));
  const first = readFileSync(join(options.directory, "persons/ada/tls.crt"), "utf8");
  await ensureCertificates({ ...options, dueWithinDays: 400 });
  assert.notEqual(readFileSync(join(options.directory, "persons/ada/tls.crt"), "utf8"), first);
  assert.deepEqual(await revokeCertificates(options, "ada", NOW), { name: "person/ada", count: 2 });
  assert.deepEqual(await revokeCertificates(options, "ada", NOW), { name: "person/ada", count: 0 });
  // Later revocations do not undo earlier ones.
  assert.equal((await revokeCertificates(options, "paris", NOW)).count, 2);
  assert.equal((await revokeCertificates(options, "people", NOW)).count, 2);
  for (const holder of [ada(), paris, ANONYMOUS_OPERATORS])
    assert.equal(await verdict(options, holder), "CERTIFICATE_WITHDRAWN", holder.name);

  const ensured = await ensureCertificates({ ...options, withSharedCertificate: false });
  assert.deepEqual(
    ensured.filter(({ issueReason }) => issueReason !== null).map(({ holder }) => holder.name),
    ["paris"],
  );
  assert.equal(await verdict(options, paris), "", "it has another key");
  assert.equal(await verdict(options, ada()), "CERTIFICATE_WITHDRAWN", "a person comes back by name only");
  assert.equal((await ensureUserCertificate(options, ada("look"))).ensured.at(-1)?.holder.name, "person/ada");
  assert.equal(await verdict(options, ada()), "");
  assert.equal(await refusal(revokeCertificates(options, "grace", NOW)), "UNKNOWN_HOLDER");
});

test("revocation works with a clock that is a year behind, and the new CRL is still newer", async () => {
  const options = optionsOf("clock");
  await ensureUserCertificate(options, ada("look"));
  const read = () =>
    parseCrl(
      readFileSync(join(options.directory, "sites/paris/ca.crl")),
      parsePemCertificates(readFileSync(join(options.directory, "sites/paris/ca.crt"), "utf8")),
    );
  const { issuedAt } = read();
  await revokeCertificates(options, "people", later(-365));
  assert.ok(read().issuedAt > issuedAt);
  assert.equal(read().serials.size, 1);
});

test("a damaged CRL fails closed, and is not replaced by an empty one", async () => {
  const options = optionsOf("damaged");
  await ensureUserCertificate(options, ada("look"));
  await revokeCertificates(options, "people", NOW);
  const file = join(options.directory, "sites/paris/ca.crl");
  const original = readFileSync(file);
  const damages = [
    Buffer.alloc(0),
    original.subarray(0, 1),
    original.subarray(0, original.length - 1),
    Buffer.concat([original, original]),
    Buffer.from(original.map((byte, at) => (at === 120 ? byte ^ 1 : byte))),
    readFileSync(join(options.directory, "sites/paris/persons-ca.crt")),
  ];
  for (const [index, damaged] of damages.entries()) {
    writeFileSync(file, damaged);
    assert.equal(
      await refusal(inspectHolderCertificate(options.directory, paris, NOW)),
      "WITHDRAWN_LIST_DAMAGED",
      `${index}`,
    );
  }
  writeFileSync(file, original);
  writeFileSync(join(options.caDirectory, "ca.crl"), original.subarray(0, 99));
  assert.equal(await refusal(revokeCertificates(options, "paris", NOW)), "WITHDRAWN_LIST_DAMAGED");
  assert.equal(await refusal(ensureCertificates(options)), "WITHDRAWN_LIST_DAMAGED");
});

test("an external CRL is honoured, also in PEM, and the external user CA goes to every site", async () => {
  const company = optionsOf("company");
  await ensureUserCertificate(company, ada("operate"));
  await revokeCertificates(company, "people", NOW);
  const from = join(temporary, "from");
  const pem = (der: Buffer) =>
    `-----BEGIN X509 CRL-----\n${der.toString("base64")}\n-----END X509 CRL-----\n`;
  const own = (holder: CertificateHolder, name: string) =>
    readFileSync(join(company.directory, holder.directory, name));
  const { mkdirSync } = await import("node:fs");
  mkdirSync(from);
  for (const holder of certificateHolders(plan).filter((each) => each !== ANONYMOUS_OPERATORS)) {
    writeFileSync(join(from, `${holder.name}.crt`), own(holder, "tls.crt"));
    writeFileSync(join(from, `${holder.name}.key`), own(holder, "tls.key"));
  }
  for (const name of ["ca.crt", "persons-ca.crt"]) writeFileSync(join(from, name), own(paris, name));
  writeFileSync(join(from, "ca.crl"), pem(own(paris, "ca.crl")));
  const taken = optionsOf("taken");
  await importCertificates(plan, from, taken.directory, NOW);
  assert.deepEqual(readdirSync(join(taken.directory, paris.directory)).toSorted(), [
    "ca.crl",
    "ca.crt",
    "persons-ca.crt",
    "tls.crt",
    "tls.key",
  ]);
  assert.equal(await verdict(taken, paris), "");
  // Outlast's user certificates can coexist with company-issued certificates, which Outlast cannot renew.
  rmSync(join(taken.directory, paris.directory, "persons-ca.crt"));
  await ensureUserCertificate(taken, ada("look"));
  const renewed = await ensureCertificates({ ...taken, dueWithinDays: 400, missingCaHint: "…" });
  assert.deepEqual(
    renewed.map(({ holder }) => holder.name),
    ["person/ada"],
  );
  assert.equal(await verdict(taken, ada()), "");
  writeFileSync(join(from, "ca.crl"), "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n");
  assert.equal(await refusal(importCertificates(plan, from, taken.directory, NOW)), "WITHDRAWN_LIST_DAMAGED");
});

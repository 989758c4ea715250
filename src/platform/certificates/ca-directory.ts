// Manages the directory of a certificate authority (CA). It holds the CA's key, its CRL,
// and a copy of every issued certificate. A renewed certificate stays valid until it expires, so revoking a name needs
// all of them.
//
//    ca.crt, ca.key, ca.crl    issued/SERIAL.crt    persons/: the same for the user CA
import { join } from "node:path";
import type { X509Certificate } from "node:crypto";
import {
  listDirectory,
  makeDirectory,
  OWNER_ONLY,
  readBytes,
  readText,
  writeFileAtomic,
} from "../runtime/files/files.ts";
import type { Crl } from "./tls-identity.ts";
import { parsePemCertificates } from "./pem.ts";
import { CRL_FILES, OWNER_ONLY_DIRECTORY } from "./certificate-directory.ts";
import type { IssuedCertificate } from "./issue.ts";
import { requireValidCrl } from "./crl.ts";

const ISSUED = "issued";

export const userCaDirectory = (directory: string): string => join(directory, "persons");

/** Returns null if there is no CA, or its key is kept elsewhere. */
export async function readCa(directory: string): Promise<IssuedCertificate | null> {
  const [certificate, key] = await Promise.all([
    readText(join(directory, "ca.crt")),
    readText(join(directory, "ca.key")),
  ]);
  return certificate === null || key === null ? null : { certificate, key };
}

/** The key is written first, because the certificate is useless without it. */
export async function writeCa(directory: string, { certificate, key }: IssuedCertificate): Promise<void> {
  await makeDirectory(directory, OWNER_ONLY_DIRECTORY);
  if ((await readText(join(directory, "ca.key"))) !== key)
    await writeFileAtomic(join(directory, "ca.key"), key, OWNER_ONLY);
  await writeFileAtomic(join(directory, "ca.crt"), certificate, OWNER_ONLY);
}

/** Records an issued certificate. Call this before handing the certificate out. */
export async function recordIssuedCertificate(directory: string, pem: string): Promise<void> {
  const [leaf] = parsePemCertificates(pem);
  if (leaf === undefined) return;
  const path = join(directory, ISSUED, `${leaf.serialNumber}.crt`);
  if ((await readText(path)) !== null) return;
  await makeDirectory(join(directory, ISSUED), OWNER_ONLY_DIRECTORY);
  await writeFileAtomic(path, pem, OWNER_ONLY);
}

export async function listIssuedCertificates(directory: string): Promise<readonly X509Certificate[]> {
  const names = (await listDirectory(join(directory, ISSUED))).filter((name) =>
    /^[0-9A-F]+\.crt$/.test(name),
  );
  const texts = await Promise.all(names.map((name) => readText(join(directory, ISSUED, name))));
  return texts.flatMap((text) => parsePemCertificates(text ?? ""));
}

/**
 * Throws OutlastError (exit 2) if the CRL is damaged, because starting a new one would reinstate the revoked
 * certificates.
 */
async function readCaCrl(directory: string, { certificate }: IssuedCertificate): Promise<Crl | null> {
  const path = join(directory, CRL_FILES.sites);
  const crlBytes = await readBytes(path);
  if (crlBytes === null) return null;
  return await requireValidCrl(crlBytes, [certificate], {
    where: path,
    next: "restore the CRL from one of the sites, each of which has a copy",
  });
}

/** Adds certificates to the CRL, creating it if necessary. Returns how many were newly revoked. */
export async function addToCrl(
  directory: string,
  authority: IssuedCertificate,
  certificates: readonly X509Certificate[],
  now: Date,
): Promise<number> {
  const previousCrl = await readCaCrl(directory, authority);
  const revoked = previousCrl?.serials ?? new Map<string, Date>();
  const added = new Map(
    certificates.flatMap(({ serialNumber }) =>
      revoked.has(serialNumber) ? [] : [[serialNumber, now] as const],
    ),
  );
  if (previousCrl !== null && added.size === 0) return 0;
  // The new CRL must be newer than the last one whatever this machine's clock says, because its readers reject an older
  // one.
  const issuedAt = new Date(Math.max(now.getTime(), (previousCrl?.issuedAt.getTime() ?? 0) + 1_000));
  const { issueCrl } = await import("./issue.ts");
  const crlBytes = await issueCrl(authority, new Map([...revoked, ...added]), issuedAt);
  await writeFileAtomic(join(directory, CRL_FILES.sites), crlBytes, OWNER_ONLY);
  return added.size;
}

// Reads and writes a certificate directory. It has either a subdirectory for each holder or, on a site's machine, that
// site's files at the top level. The file names are those of a Kubernetes TLS secret, so a mounted secret can serve as
// the directory.
//
//    join-token                replaces the next three files (join-token.ts)
//    ca.crt                    the trusted CA
//    tls.crt                   the holder's certificate and any intermediates
//    tls.key
//    persons-ca.crt            the user CA, if there are users
//    ca.crl, persons-ca.crl    the CRLs of the two CAs
import { dirname, join } from "node:path";
import { type Failure, OutlastError } from "../../core/outcome.ts";
import { makeDirectory, OWNER_ONLY, readBytes, readText, writeFileAtomic } from "../runtime/files/files.ts";
import type { TlsIdentity, Crl } from "./tls-identity.ts";
import {
  type ValidatedCertificate,
  validateCertificate,
  type CertificatePems,
  type CertificatePaths,
} from "./validate.ts";
import type { CertificateHolder } from "./holders.ts";
import { requireValidCrl } from "./crl.ts";

const FILES = {
  authority: "ca.crt",
  certificate: "tls.crt",
  key: "tls.key",
} as const satisfies CertificatePaths;
export const USER_CA_FILE = "persons-ca.crt";
export const CRL_FILES = { sites: "ca.crl", persons: "persons-ca.crl" } as const;
export const OWNER_ONLY_DIRECTORY = 0o700;

export const certificatePathsIn = (directory: string): CertificatePaths => ({
  authority: join(directory, FILES.authority),
  certificate: join(directory, FILES.certificate),
  key: join(directory, FILES.key),
});

/** If a file is missing, returns its kind. Throws OutlastError if a file exists but cannot be read. */
export async function readCertificatePems(
  paths: CertificatePaths,
): Promise<CertificatePems | keyof CertificatePaths> {
  const pems: Partial<Record<keyof CertificatePems, string>> = {};
  for (const kind of ["certificate", "key", "authority"] as const) {
    const text = await orUnreadable(readText(paths[kind]), paths[kind]);
    if (text === null) return kind;
    pems[kind] = text;
  }
  return { ...(pems as CertificatePems), ...(await readUserCa(dirname(paths.authority))) };
}

export async function readUserCa(directory: string): Promise<Pick<CertificatePems, "persons">> {
  const path = join(directory, USER_CA_FILE);
  const persons = await orUnreadable(readText(path), path);
  return persons === null ? {} : { persons };
}

export const orUnreadable = <T>(reading: Promise<T>, where: string): Promise<T> =>
  reading.catch((cause: Error) => {
    throw new OutlastError(
      {
        code: "CERTIFICATE_UNREADABLE",
        definite: true,
        what: `cannot read the file: ${cause.message}`,
        where,
        next: "run this command as root or as the file's owner; a private key or join token must be readable only by its owner",
        cause,
      },
      2,
    );
  });

/** Reads all CRLs in the directory. Throws OutlastError (exit 2) if one is damaged, so the check fails closed. */
export async function readCrls(directory: string, pems: CertificatePems): Promise<readonly Crl[]> {
  const crls: Crl[] = [];
  const authorities = [pems.authority, pems.persons ?? "", pems.certificate];
  for (const name of Object.values(CRL_FILES)) {
    const where = join(directory, name);
    const bytes = await orUnreadable(readBytes(where), where);
    if (bytes === null) continue;
    const next =
      "copy the complete CRL again, as written by 'outlast certificates revoke' or, in DER format, by your CA";
    crls.push(await requireValidCrl(bytes, authorities, { where, next }));
  }
  return crls;
}

const missing = (holder: CertificateHolder, path: string): Failure => ({
  code: "CERTIFICATE_MISSING",
  definite: true,
  what: `the workload uses TLS, but there is neither a join token nor a certificate for ${holder.name}`,
  where: path,
  next: `save the output of 'outlast certificates token' from one of the sites as join-token in this directory, or copy the files in ${holder.directory} from 'outlast certificates issue' there; --certificates selects another directory`,
});

export type HolderCertificateState = { readonly paths: CertificatePaths } & (
  | { readonly pems: CertificatePems; readonly validated: ValidatedCertificate }
  | { readonly failure: Failure }
);

/** Uses the holder's subdirectory if it has a certificate, and otherwise the directory itself. */
async function holderPaths(directory: string, holder: CertificateHolder): Promise<CertificatePaths> {
  const holderFiles = certificatePathsIn(join(directory, holder.directory));
  const certificate = await orUnreadable(readText(holderFiles.certificate), holderFiles.certificate);
  return certificate === null ? certificatePathsIn(directory) : holderFiles;
}

export async function hasCertificateFiles(directory: string, holder: CertificateHolder): Promise<boolean> {
  const { certificate } = await holderPaths(directory, holder);
  return (await orUnreadable(readText(certificate), certificate)) !== null;
}

/** Reads and validates the holder's files. */
export async function inspectHolderCertificate(
  directory: string,
  holder: CertificateHolder,
  now: Date,
): Promise<HolderCertificateState> {
  const paths = await holderPaths(directory, holder);
  const pems = await readCertificatePems(paths);
  if (typeof pems === "string") return { paths, failure: missing(holder, paths[pems]) };
  const crls = await readCrls(dirname(paths.authority), pems);
  const validated = validateCertificate(pems, holder, paths, now, crls);
  return "code" in validated ? { paths, failure: validated } : { paths, pems, validated };
}

export async function siteCrlFile(directory: string): Promise<{ readonly crl?: string }> {
  const crl = join(directory, CRL_FILES.sites);
  return (await readBytes(crl)) === null ? {} : { crl };
}

/** Throws OutlastError (exit 2), so that a process without a valid certificate does not start. */
export async function readTlsIdentity(
  directory: string,
  holder: CertificateHolder,
  now: Date,
): Promise<TlsIdentity> {
  const state = await inspectHolderCertificate(directory, holder, now);
  if ("failure" in state) throw new OutlastError(state.failure, 2);
  const files = { ...state.paths, ...(await siteCrlFile(dirname(state.paths.authority))) };
  return { ...state.pems, files, endsAt: state.validated.endsAt.toISOString() };
}

/** Works even if the holder's own certificate is invalid. Throws OutlastError if a CRL cannot be read. */
export async function readHolderCrls(directory: string, holder: CertificateHolder): Promise<readonly Crl[]> {
  const paths = await holderPaths(directory, holder);
  const pems = await readCertificatePems(paths);
  return typeof pems === "string" ? [] : await readCrls(dirname(paths.authority), pems);
}

/**
 * Writes only the files that changed. The certificate comes last, because a process that reloads it then reads its key.
 */
export async function writeCertificatePems(directory: string, pems: CertificatePems): Promise<void> {
  await makeDirectory(directory, OWNER_ONLY_DIRECTORY);
  const paths = certificatePathsIn(directory);
  for (const kind of ["authority", "key", "certificate"] as const)
    if ((await readText(paths[kind])) !== pems[kind])
      await writeFileAtomic(paths[kind], pems[kind], OWNER_ONLY);
}

/** Writes the files common to all holders (the user CA and the CRLs), and returns whether any changed. */
export async function writeSharedTrustFiles(
  directory: string,
  shared: SharedTrustFiles,
  mode = OWNER_ONLY,
): Promise<boolean> {
  let changed = false;
  for (const [name, content] of Object.entries(shared)) {
    const path = join(directory, name);
    if ((await readBytes(path))?.equals(content) === true) continue;
    await makeDirectory(directory, OWNER_ONLY_DIRECTORY);
    await writeFileAtomic(path, content, mode);
    changed = true;
  }
  return changed;
}

/** File name → content. */
export type SharedTrustFiles = Readonly<Record<string, Buffer>>;

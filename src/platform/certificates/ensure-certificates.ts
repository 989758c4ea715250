// Creates Outlast's own CA, and issues a certificate to each holder that has no valid one. A repeated run replaces only
// those that are missing, no longer match the plan, or expire soon. A renewed certificate keeps its key, so a single
// file changes atomically under running processes. A revoked certificate gets a new key.
import type { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { definiteError } from "../../core/outcome.ts";
import { parsePemCertificates } from "./pem.ts";
import { rolesFromUnits } from "./client-authorization.ts";
import { userCaDirectory, readCa, recordIssuedCertificate, addToCrl, writeCa } from "./ca-directory.ts";
import { inspectHolderCertificate, writeCertificatePems } from "./certificate-directory.ts";
import { type CertificateHolder, certificateHolders, ANONYMOUS_OPERATORS } from "./holders.ts";
import type { IssuedCertificate } from "./issue.ts";
import { listUserHolders } from "./users.ts";
import { type CertificateDirectories, siteCaCertificate, distributeTrustFiles } from "./distribute-trust.ts";

const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;

export interface EnsureCertificatesOptions extends CertificateDirectories {
  /** The validity period of new certificates. */
  readonly days: number;
  /** Certificates that expire within this many days are renewed. */
  readonly dueWithinDays: number;
  /** If null, a missing CA is created. Otherwise a missing CA is an error, and this text is its remedy. */
  readonly missingCaHint: string | null;
  /** Whether to create the anonymous `people` certificate. An existing one is renewed in any case. */
  readonly withSharedCertificate?: boolean;
  readonly now: Date;
}

export interface EnsuredCertificate {
  readonly holder: CertificateHolder;
  /** Why the certificate was issued, or null if the existing one was kept. */
  readonly issueReason: string | null;
  readonly endsAt: Date;
}

/** Selects the site CA (sites, gateways and `people`) or the user CA. */
type CaKind = "sites" | "persons";
const CA_NAMES = { sites: "Outlast authority", persons: "Outlast authority of persons" } as const;

const expiryMs = (certificate: string): number =>
  Math.min(...parsePemCertificates(certificate).map(({ validToDate }) => validToDate.getTime()));

/** Throws OutlastError (AUTHORITY_MISSING, exit 2). */
export async function ensureCa(
  options: EnsureCertificatesOptions,
  caKind: CaKind,
  holders: readonly CertificateHolder[],
): Promise<IssuedCertificate> {
  const { plan, directory, days, missingCaHint, now } = options;
  const caPath = caKind === "sites" ? options.caDirectory : userCaDirectory(options.caDirectory);
  const existingCa = await readCa(caPath);
  const missing = (what: string, next: string) => definiteError("AUTHORITY_MISSING", 2, what, caPath, next);
  if (existingCa === null) {
    if (missingCaHint !== null)
      throw missing("no certificate authority (CA) was found to renew the certificates with", missingCaHint);
    for (const holder of holders)
      if ("pems" in (await inspectHolderCertificate(directory, holder, now)))
        throw missing(
          `${holder.name} already has a certificate, but the CA that issued it was not found`,
          "specify the directory of the CA's key with --authority, or an empty directory with --certificates",
        );
  }
  // A certificate must not outlive its CA.
  if (existingCa !== null && expiryMs(existingCa.certificate) > now.getTime() + days * DAY_MS)
    return existingCa;
  const { issueCa } = await import("./issue.ts");
  const validity = { from: now, days: Math.max(CA_DAYS, days + 1) };
  const authority = await issueCa(plan.name, validity, existingCa?.key ?? null, CA_NAMES[caKind]);
  await writeCa(caPath, authority);
  return authority;
}

export async function ensureCertificates(
  options: EnsureCertificatesOptions,
): Promise<readonly EnsuredCertificate[]> {
  const users = await listUserHolders(options.directory);
  // If an external CA issues the sites' certificates, it also renews them. Users may still have ours.
  const usesExternalCa =
    users.length > 0 &&
    (await readCa(options.caDirectory)) === null &&
    (await siteCaCertificate(options)) !== null;
  const ensured = usesExternalCa ? [] : await ensurePlanCertificates(options);
  if (users.length > 0) ensured.push(...(await ensureUserCertificates(options, users)));
  await distributeTrustFiles(options);
  return ensured;
}

async function ensurePlanCertificates(options: EnsureCertificatesOptions): Promise<EnsuredCertificate[]> {
  const { plan, directory, caDirectory, now } = options;
  const sharedCertificate = await inspectHolderCertificate(directory, ANONYMOUS_OPERATORS, now);
  const wantsShared =
    options.withSharedCertificate === true ||
    "pems" in sharedCertificate ||
    sharedCertificate.failure.code === "CERTIFICATE_EXPIRED";
  const holders = certificateHolders(plan).filter((holder) =>
    holder === ANONYMOUS_OPERATORS ? wantsShared : options.tokenCa === undefined,
  );
  const authority = await ensureCa(options, "sites", holders);
  await addToCrl(caDirectory, authority, [], now);
  return await ensureHolderCertificate(options, authority, caDirectory, authority.certificate, holders);
}

async function ensureUserCertificates(
  options: EnsureCertificatesOptions,
  users: readonly CertificateHolder[],
): Promise<EnsuredCertificate[]> {
  const { directory, now } = options;
  const caPath = userCaDirectory(options.caDirectory);
  const authority = await ensureCa(options, "persons", users);
  await addToCrl(caPath, authority, [], now);
  const activeUsers: CertificateHolder[] = [];
  for (const user of users) if (!(await isUserRevoked(directory, user, now))) activeUsers.push(user);
  const trustedCa = (await siteCaCertificate(options)) ?? "";
  return await ensureHolderCertificate(options, authority, caPath, trustedCa, activeUsers);
}

/** A revoked user gets a new certificate only on an explicit request by name (ensure-user-certificate.ts). */
async function isUserRevoked(directory: string, user: CertificateHolder, now: Date): Promise<boolean> {
  const state = await inspectHolderCertificate(directory, user, now);
  return "failure" in state && state.failure.code === "CERTIFICATE_WITHDRAWN";
}

/** `trustedCa` is the site CA's certificate, which every holder trusts. */
export async function ensureHolderCertificate(
  { plan, directory, days, dueWithinDays, now }: EnsureCertificatesOptions,
  authority: IssuedCertificate,
  caDirectory: string,
  trustedCa: string,
  holders: readonly CertificateHolder[],
): Promise<EnsuredCertificate[]> {
  const { issueCertificate } = await import("./issue.ts");
  const ensured: EnsuredCertificate[] = [];
  for (const holder of holders) {
    const state = await inspectHolderCertificate(directory, holder, now);
    const isFromOurCa = "pems" in state && isIssuedBy(authority, state.pems.certificate);
    const issueReason = !("pems" in state)
      ? state.failure.what
      : !isFromOurCa
        ? "issued by another CA"
        : state.validated.endsAt.getTime() <= now.getTime() + dueWithinDays * DAY_MS
          ? "about to expire"
          : hasOtherRoles(state.validated.leaf, holder)
            ? "the roles have changed"
            : null;
    const key = "pems" in state ? state.pems.key : null;
    if (isFromOurCa) await recordIssuedCertificate(caDirectory, state.pems.certificate); // An earlier release may not have recorded it.
    const issued =
      issueReason === null && "pems" in state
        ? state.pems
        : await issueCertificate(holder, plan.name, authority, { from: now, days }, key);
    await recordIssuedCertificate(caDirectory, issued.certificate);
    await writeCertificatePems(join(directory, holder.directory), {
      authority: trustedCa,
      certificate: issued.certificate,
      key: issued.key,
    });
    ensured.push({ holder, issueReason, endsAt: new Date(expiryMs(issued.certificate)) });
  }
  return ensured;
}

const hasOtherRoles = (leaf: X509Certificate, { user }: CertificateHolder): boolean =>
  user !== undefined && String(rolesFromUnits(leaf.toLegacyObject().subject.OU)) !== String(user.may);

function isIssuedBy(authority: IssuedCertificate, certificate: string): boolean {
  const [issuer] = parsePemCertificates(authority.certificate);
  const [leaf] = parsePemCertificates(certificate);
  return (
    issuer !== undefined && leaf !== undefined && leaf.checkIssued(issuer) && leaf.verify(issuer.publicKey)
  );
}

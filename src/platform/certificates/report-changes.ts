// Reports what `outlast certificates` has issued or revoked, and which files the operator must copy next.
import { join } from "node:path";
import { ROLE_DESCRIPTIONS, USER_ROLES, type UserRole } from "../../core/access-control.ts";
import { OutlastError, usageError } from "../../core/outcome.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { CERTIFICATES_DIRECTORY } from "../runtime/directories.ts";
import { errorMessage } from "../runtime/error-message.ts";
import { printLine, printProgress } from "../runtime/print.ts";
import type { CertificateDirectories } from "./distribute-trust.ts";
import type { EnsureCertificatesOptions, EnsuredCertificate } from "./ensure-certificates.ts";
import { ensureUserCertificate } from "./ensure-user-certificate.ts";
import { parseUserHolder } from "./users.ts";

const day = (date: Date): string => date.toISOString().slice(0, 10);

const issuedLine = ({ holder, issueReason, endsAt: expiresAt }: EnsuredCertificate): string =>
  `${holder.name}: ${issueReason === null ? "still valid" : "issued"}, expires on ${day(expiresAt)}`;

export const ROLES_HELP = USER_ROLES.map((role) => `${role} (${ROLE_DESCRIPTIONS[role]})`).join(", ");

/** Throws OutlastError (exit 2). */
export async function issueForUser(
  user: string | undefined,
  roles: readonly UserRole[] | undefined,
  options: EnsureCertificatesOptions,
): Promise<readonly EnsuredCertificate[]> {
  if (user === undefined || roles === undefined)
    throw usageError(
      user === undefined ? "--roles requires --user" : "--user requires --roles",
      "outlast certificates issue",
      `give both, for example --user ada --roles operate. Roles: ${ROLES_HELP}`,
    );
  const { ensured, revokedCount, haveTrustFilesChanged } = await ensureUserCertificate(
    options,
    parseUserHolder(user, roles),
  );
  if (revokedCount > 0)
    printProgress(
      `the earlier certificates of ${user} had more roles and were revoked; the next step puts this into effect`,
    );
  if (haveTrustFilesChanged)
    printProgress(
      "next: copy persons-ca.crt and persons-ca.crl to every site and gateway; they take effect within a minute, and from then on site and gateway certificates can no longer request changes",
    );
  return ensured;
}

export async function revokeAndReport(
  name: string,
  directories: CertificateDirectories,
  now: Date,
): Promise<void> {
  const { revokeCertificates } = await import("./revoke.ts");
  const { name: holderName, count } = await revokeCertificates(directories, name, now);
  process.stdout.write(count === 0 ? `${holderName}: already revoked\n` : `${holderName}: revoked\n`);
  const crlFile = holderName.startsWith("person/") ? "persons-ca.crl" : "ca.crl";
  const reissueHint =
    holderName.startsWith("person/") || holderName === "people"
      ? ""
      : `. Before that, run 'outlast certificates issue' to give ${holderName} a new key, and copy its files`;
  printProgress(
    `next: copy ${crlFile} to /etc/outlast/certificates on every site and gateway; it takes effect within a minute${reissueHint}`,
  );
}

export function printIssued(
  plan: RoutingPlan,
  rootDirectory: string,
  ensured: readonly EnsuredCertificate[],
): void {
  for (const each of ensured) printLine(issuedLine(each));
  const issued = ensured.filter(({ issueReason }) => issueReason !== null).map(({ holder }) => holder);
  const [first] = issued;
  if (first === undefined) return;
  const directory = join(rootDirectory, first.directory);
  const step =
    first.addresses.length === 0
      ? `give ${directory} to ${first.user?.name ?? "the administrators"}, to use with --certificates or OUTLAST_CERTIFICATES`
      : `copy the contents of ${directory} to ${CERTIFICATES_DIRECTORY} on that machine`;
  const others = issued.length > 1 ? ", and likewise for the others" : "";
  const enable =
    plan.certificates !== "required" ? "; then set 'certificates: required' under spec in the plan" : "";
  printProgress(`next: ${step}${others}${enable}`);
}

/** Reports a file system error as a problem with the directory, not as an internal error. */
export async function reportFileErrors<T>(directory: string, operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (cause) {
    if (cause instanceof OutlastError || (cause as NodeJS.ErrnoException).code === undefined) throw cause;
    throw new OutlastError({
      code: "CERTIFICATES_NOT_WRITTEN",
      definite: false,
      what: `cannot read or write a certificate file: ${errorMessage(cause)}`,
      where: directory,
      next: "choose a writable directory with --certificates, then run the command again; existing files are kept",
      cause,
    });
  }
}

// Checks the site's certificate as it is on disk. The agent keeps a copy in memory, but the store reads the files for each new connection.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { failing, type Problem } from "../../../core/problem.ts";
import type { TlsFiles, TlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import { currentHost } from "../../host.ts";

/** Returns null if the certificate is usable. */
async function invalidityReason(files: TlsFiles, now: Date): Promise<string | null> {
  const paths = [files.authority, files.certificate, files.key];
  const texts = await Promise.all(paths.map(currentHost().readText));
  const [authority, certificate, key] = texts;
  if (authority == null || certificate == null || key == null)
    return `${paths[texts.indexOf(null)]} is missing`;
  const siteCertificate = new X509Certificate(certificate);
  if (new Date(siteCertificate.validTo) < now)
    return `${files.certificate} expired at ${new Date(siteCertificate.validTo).toISOString()}`;
  if (!siteCertificate.checkPrivateKey(createPrivateKey(key)))
    return `${files.key} does not match ${files.certificate}`;
  return null;
}

/** `identity` is null if the plan uses no certificates. */
export async function certificateProblems(identity: TlsIdentity | null, now: Date): Promise<Problem[]> {
  if (identity?.files == null) return [];
  const { files } = identity;
  const reason = await invalidityReason(files, now).catch(
    (cause: unknown) => `${files.certificate} or its key is not readable: ${String(cause)}`,
  );
  if (reason === null) return [];
  const remedy =
    identity.isFromToken === true
      ? "make the directory writable for the agent, which then replaces the files within a minute"
      : "run 'outlast certificates renew', and copy this site's files to it again";
  return [failing("CERTIFICATE_INVALID", `the site's certificate cannot be used: ${reason}`, remedy)];
}

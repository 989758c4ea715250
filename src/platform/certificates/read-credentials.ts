// Reads a holder's credentials from a certificates directory: its own certificate files if there are any, and otherwise
// a certificate from the join token.
import { join } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import { certificateLifetimeMs } from "../runtime/directories.ts";
import { hasCertificateFiles, readCrls, readTlsIdentity, readUserCa } from "./certificate-directory.ts";
import { ANONYMOUS_OPERATORS, type CertificateHolder, TOKEN_HOLDER } from "./holders.ts";
import { invalidJoinToken, JOIN_TOKEN_FILE, type JoinToken, readJoinToken } from "./join-token.ts";
import type { TlsIdentity } from "./tls-identity.ts";
import { issueFromToken } from "./token-certificates.ts";
import { type CertificatePems, validateCertificate } from "./validate.ts";

export interface Credentials {
  readonly identity: TlsIdentity;
  /** Null if the directory has only certificate files. */
  readonly token: JoinToken | null;
}

export interface CredentialsRequest {
  readonly directory: string;
  readonly workload: string;
  readonly holder: CertificateHolder;
  readonly now: Date;
}

/** A certificate from a site token is renewed after half its life, which leaves the other half for wrong clocks. */
async function currentPems(
  token: JoinToken,
  { holder, now }: CredentialsRequest,
  previous: TlsIdentity | null,
): Promise<CertificatePems> {
  if (token.kind === "gateway") return token.pems;
  const lifetimeMs = certificateLifetimeMs();
  if (previous?.isFromToken === true && Date.parse(previous.endsAt) - now.getTime() > lifetimeMs / 2)
    return { authority: previous.authority, certificate: previous.certificate, key: previous.key };
  const subject = holder === ANONYMOUS_OPERATORS ? TOKEN_HOLDER : holder;
  return await issueFromToken(token, subject, new Date(now.getTime() + lifetimeMs));
}

/**
 * `previous` is the result of an earlier call with the same token and holder, whose certificate is kept until it is due.
 * Throws OutlastError (exit 2).
 */
export async function identityFromToken(
  token: JoinToken,
  request: CredentialsRequest,
  previous: TlsIdentity | null = null,
): Promise<TlsIdentity> {
  const { directory, holder, now } = request;
  const path = join(directory, JOIN_TOKEN_FILE);
  const pems = { ...(await currentPems(token, request, previous)), ...(await readUserCa(directory)) };
  const paths = { authority: path, certificate: path, key: path };
  const validated = validateCertificate(pems, holder, paths, now, await readCrls(directory, pems));
  if (!("code" in validated))
    return { ...pems, files: null, isFromToken: true, endsAt: validated.endsAt.toISOString() };
  if (validated.code === "CERTIFICATE_OF_ANOTHER" || validated.code === "CERTIFICATE_WITHDRAWN")
    throw invalidJoinToken(
      `the join token cannot be used here: ${validated.what}`,
      path,
      "at a site, run 'outlast certificates token', with --region for a gateway, and install its output with 'outlast install --join'",
    );
  throw new OutlastError({ ...validated, next: "correct this machine's clock" }, 2);
}

/** Throws OutlastError (exit 2), so that a process without a valid certificate does not start. */
export async function readCredentials(
  request: CredentialsRequest,
  previous: Credentials | null = null,
): Promise<Credentials> {
  const { directory, workload, holder, now } = request;
  // A running process keeps its token, because its passwords and its peers' trust depend on it.
  const token = previous?.token?.kind === "site" ? previous.token : await readJoinToken(directory, workload);
  const identity =
    token === null || (await hasCertificateFiles(directory, holder))
      ? await readTlsIdentity(directory, holder, now)
      : await identityFromToken(token, request, previous?.identity);
  return { identity, token };
}

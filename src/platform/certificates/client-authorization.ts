// Identifies and authorises a server's client by its TLS certificate. Revocation is checked on every request, so it
// also applies to connections that are already open.
import type { X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from "node:tls";
import {
  type AccessDenial,
  checkMachineAccess,
  checkAccess,
  type UserRole,
  requiredRoles,
  USER_ROLES,
  type PeerIdentity,
} from "../../core/access-control.ts";
import { parsePemCertificates } from "./pem.ts";
import { peerCertificateChain, isRevoked, loadedTlsIdentity, ownTlsIdentity } from "./tls-identity.ts";

/** The prefix of roles in a certificate's organisational units, which distinguishes them from a company's own units. */
export const ROLE_PREFIX = "outlast:";

interface ClientCredentials {
  readonly principal: PeerIdentity;
  readonly chain: readonly X509Certificate[];
}

const ANONYMOUS: PeerIdentity = { kind: "unnamed" };
const credentialsBySocket = new WeakMap<TLSSocket, ClientCredentials>();

const listOf = (value: string | string[] | undefined): readonly string[] =>
  value === undefined ? [] : [value].flat();

/** `units`: organisational units of a certificate's subject. */
export const rolesFromUnits = (units: string | string[] | undefined): readonly UserRole[] =>
  USER_ROLES.filter((role) => listOf(units).includes(ROLE_PREFIX + role));

/** `isFromUserCa` is true if the certificate was issued by a CA other than the sites' own. */
export function principalFromCertificate(certificate: PeerCertificate, isFromUserCa: boolean): PeerIdentity {
  const { CN, OU } = certificate.subject;
  const name = listOf(CN).at(-1) ?? "(no common name)";
  const roles = rolesFromUnits(OU);
  if (isFromUserCa || roles.length > 0) return { kind: "person", name, roles };
  return /(?:^|, )IP Address:/.test(certificate.subjectaltname ?? "") ? { kind: "machine", name } : ANONYMOUS;
}

function readCredentials(socket: TLSSocket): ClientCredentials {
  const certificate: PeerCertificate | DetailedPeerCertificate = socket.getPeerCertificate(true);
  const chain = peerCertificateChain(certificate);
  // CAs are compared by public key, which stays the same when a CA is renewed.
  const root = chain.at(-1)?.publicKey;
  const authorities = parsePemCertificates(loadedTlsIdentity()?.authority ?? "");
  const isFromSiteCa = root !== undefined && authorities.some(({ publicKey }) => publicKey.equals(root));
  return { chain, principal: principalFromCertificate(certificate, !isFromSiteCa) };
}

/** Without TLS, every client is anonymous. */
function requestCredentials({ socket }: IncomingMessage): ClientCredentials {
  if (!(socket instanceof TLSSocket)) return { principal: ANONYMOUS, chain: [] };
  const credentials = credentialsBySocket.get(socket) ?? readCredentials(socket);
  credentialsBySocket.set(socket, credentials);
  return credentials;
}

export const requestPrincipal = (request: IncomingMessage): PeerIdentity =>
  requestCredentials(request).principal;

/** Whether the workload has named users, in which case machines cannot act on a user's behalf. */
export const hasNamedUsers = (): boolean => ownTlsIdentity()?.persons !== undefined;

/** Returns why the client is denied read access, or null if it is allowed. */
export function readRefusal(request: IncomingMessage): AccessDenial | null {
  const { principal, chain } = requestCredentials(request);
  return chain.some(isRevoked)
    ? { code: "CERTIFICATE_WITHDRAWN", error: "this certificate has been revoked" }
    : checkAccess(principal, ["look"], hasNamedUsers());
}

/** The user name in this process's own certificate; null if it does not identify a user. */
export function ownUserName(): string | null {
  const [leaf] = parsePemCertificates(ownTlsIdentity()?.certificate ?? "");
  const principal = leaf === undefined ? ANONYMOUS : principalFromCertificate(leaf.toLegacyObject(), false);
  return principal.kind === "person" ? principal.name : null;
}

/** Users may read from a load balancer, but only machines may write to it. */
export const balancerRefusal = (request: IncomingMessage): AccessDenial | null =>
  readRefusal(request) ??
  (["GET", "HEAD"].includes(request.method ?? "") ? null : checkMachineAccess(requestPrincipal(request)));

/**
 * Registering an application's location or draining a site redirects clients, so it needs authorisation just as moving
 * the primary does.
 */
export const redirectRefusal = (request: IncomingMessage): AccessDenial | null =>
  readRefusal(request) ??
  checkAccess(requestPrincipal(request), requiredRoles({ kind: "redirect" }), hasNamedUsers());

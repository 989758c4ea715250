// Holds this process's TLS identity: the certificate that it presents and the CA that it trusts. A process represents
// one site, gateway or user, so the identity is process-wide, and no call can forget it and fall back to plain text. It
// is null if the workload uses no certificates, and nothing is then encrypted. While a running workload changes to TLS,
// the process's stage limits what the identity is used for.
//
// Only a client of several workloads, each with its own CA, needs several identities (`withClientIdentity`).
import { AsyncLocalStorage } from "node:async_hooks";
import { constants, X509Certificate } from "node:crypto";
import type { ServerOptions } from "node:https";
import { isIPv6 } from "node:net";
import {
  checkServerIdentity,
  createSecureContext,
  type DetailedPeerCertificate,
  type PeerCertificate,
  type SecureContext,
} from "node:tls";
import { isStageBefore, type TlsStage } from "../../core/api/tls-stage.ts";
import { isFencedEngineAddress } from "../../core/plan/site-address.ts";
import { hostPort } from "../../core/text/host-port.ts";

/** A CA's certificate revocation list (CRL). */
export interface Crl {
  /** The SHA-256 of the CA's key, which stays the same when the CA is renewed. */
  readonly authority: string;
  /** The CA's name, as it appears in certificates. */
  readonly issuer: string;
  /** Serial number → revocation time. */
  readonly serials: ReadonlyMap<string, Date>;
  /** The time of issue. A later CRL supersedes this one. */
  readonly issuedAt: Date;
}

/** File paths, for processes that read the files themselves. */
export interface TlsFiles extends Readonly<Record<"authority" | "certificate" | "key", string>> {
  /** The CRL, in DER; absent if there was no such file. */
  readonly crl?: string;
}

export interface TlsIdentity {
  /** Null if the certificate exists only in memory. An agent's is always in files too. */
  readonly files: TlsFiles | null;
  /** The certificate comes from a join token, and so never needs to be renewed by hand. */
  readonly isFromToken?: true;
  /** In PEM, like the fields below. */
  readonly authority: string;
  /** The users' CA, trusted for clients but never for servers. Absent if the workload has no named users. */
  readonly persons?: string;
  /** Includes any intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
  /** RFC 3339. */
  readonly endsAt: string;
}

/** A server whose certificate is replaced on renewal. */
interface TlsServer {
  setSecureContext(options: ServerOptions): void;
  once(event: "close", listener: () => void): unknown;
}

interface LoadedIdentity {
  readonly identity: TlsIdentity;
  readonly context: SecureContext;
}

let ownIdentity: LoadedIdentity | null = null;
let stage: TlsStage = "secured";
const stageListeners = new Set<() => void>();
const clientScope = new AsyncLocalStorage<{ readonly identity: LoadedIdentity | null }>();
const clientIdentity = (): LoadedIdentity | null => {
  const scope = clientScope.getStore();
  return scope !== undefined ? scope.identity : hasReachedTlsStage("connect") ? ownIdentity : null;
};
const servers = new Set<TlsServer>();
const installedCrls = new Map<string, Crl>();
let installedCrlCount = 0;

const pems = ({ authority, certificate, key }: TlsIdentity) => ({ ca: authority, cert: certificate, key });

/** Session tickets are disabled, because a resumed session lacks the chain that identifies the client's CA. */
const serverPems = (identity: TlsIdentity) => ({
  ...pems(identity),
  ca: [identity.authority, ...(identity.persons === undefined ? [] : [identity.persons])],
  secureOptions: constants.SSL_OP_NO_TICKET,
});

/** Call before opening any connection, and again when the files change. Open connections are unaffected. */
export function setTlsIdentity(identity: TlsIdentity): void {
  ownIdentity = { identity, context: createSecureContext(pems(identity)) };
  for (const server of servers) server.setSecureContext(serverPems(identity));
}

/** A process that can never change its stage counts as "secured" here, even if it has no identity. */
export const hasReachedTlsStage = (other: TlsStage): boolean => !isStageBefore(stage, other);

export const tlsStage = (): TlsStage => (ownIdentity === null ? "clear" : stage);

export function setTlsStage(next: TlsStage): void {
  stage = next;
  for (const listener of stageListeners) listener();
}

export function onTlsStageChange(listener: () => void): Disposable {
  stageListeners.add(listener);
  return { [Symbol.dispose]: () => void stageListeners.delete(listener) };
}

/** Runs `action` with `identity` for its outgoing requests, or in plain text if it is null. Servers are unaffected. */
export const withClientIdentity = <T>(identity: TlsIdentity | null, action: () => Promise<T>): Promise<T> =>
  clientScope.run(
    { identity: identity === null ? null : { identity, context: createSecureContext(pems(identity)) } },
    action,
  );

/** Installs these CRLs, ignoring any that is older than the one already installed. Returns whether any was new. */
export function installCrls(lists: readonly Crl[]): boolean {
  const newer = lists.filter(
    ({ authority, issuedAt }) => issuedAt > (installedCrls.get(authority)?.issuedAt ?? new Date(0)),
  );
  for (const list of newer) installedCrls.set(list.authority, list);
  installedCrlCount += newer.length;
  return newer.length > 0;
}

/** Changes whenever a CRL is installed. */
export const crlGeneration = (): number => installedCrlCount;

export const isRevoked = ({
  issuer,
  serialNumber,
}: Pick<X509Certificate, "issuer" | "serialNumber">): boolean =>
  [...installedCrls.values()].some((list) => list.issuer === issuer && list.serials.has(serialNumber));

/** The peer's certificate chain, from the leaf to the CA. */
export function peerCertificateChain(
  certificate: PeerCertificate | DetailedPeerCertificate,
): readonly X509Certificate[] {
  const chain = new Map<string, X509Certificate>();
  for (
    let each: typeof certificate | undefined = certificate;
    each?.raw !== undefined && !chain.has(each.fingerprint256);
  ) {
    chain.set(each.fingerprint256, new X509Certificate(each.raw));
    each = "issuerCertificate" in each ? each.issuerCertificate : undefined;
  }
  return [...chain.values()];
}

/** The identity whatever the stage, for the APIs of agents and balancers. */
export const loadedTlsIdentity = (): TlsIdentity | null => ownIdentity?.identity ?? null;

export const ownTlsIdentity = (): TlsIdentity | null =>
  hasReachedTlsStage("accept") ? loadedTlsIdentity() : null;

/** The client's TLS context. The server's certificate must come from the same CA and match the address. */
export const clientTlsContext = (): SecureContext | null => clientIdentity()?.context ?? null;

/** `checkServerIdentity` of Node.js 24.17 and 24.18 rejects every IPv6 address. */
const listsIpv6Address = (host: string, { raw }: PeerCertificate): boolean =>
  isIPv6(host) && new X509Certificate(raw).checkIP(host) !== undefined;

/** The client's check of a server, which includes revocation, so that a stolen key cannot impersonate a site. */
export const checkServerCertificate = (host: string, certificate: PeerCertificate): Error | undefined =>
  // The local engine behind the fence presents the certificate for the site's address.
  (isFencedEngineAddress(host) || listsIpv6Address(host, certificate)
    ? undefined
    : checkServerIdentity(host, certificate)) ??
  (peerCertificateChain(certificate).some(isRevoked)
    ? Object.assign(new Error(`the certificate presented by ${host} has been revoked`), {
        code: "CERTIFICATE_WITHDRAWN",
      })
    : undefined);

/** The server's TLS options, which reject clients without a certificate from a trusted CA. */
export const serverTlsOptions = (identity = ownTlsIdentity()): ServerOptions | null =>
  identity === null ? null : { ...serverPems(identity), requestCert: true, rejectUnauthorized: true };

/** Keeps the server's certificate up to date until it closes. */
export function reloadCertificateOnRenewal(server: TlsServer): void {
  servers.add(server);
  server.once("close", () => servers.delete(server));
}

/** The URL of another Outlast component: "https://10.0.0.1:7400". */
export const componentUrl = (address: string, port: number): string =>
  `${clientIdentity() === null ? "http" : "https"}://${hostPort(address, port)}`;

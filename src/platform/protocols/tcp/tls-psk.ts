// TLS with a pre-shared key instead of certificates. It provides mutual authentication and forward secrecy (RFC 5489).
import type { ConnectionOptions, TlsOptions } from "node:tls";

const IDENTITY = "outlast";
/** Node.js supports pre-shared key cipher suites up to this version. */
const VERSION = "TLSv1.2";
const COMMON = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", minVersion: VERSION, maxVersion: VERSION } as const;

/** A function is called for each handshake, so that the key can change. */
export type PskSecret = Buffer | (() => Buffer);

const keyOf = (secret: PskSecret): Buffer => (typeof secret === "function" ? secret() : secret);

export const pskServerOptions = (secret: PskSecret): TlsOptions => ({
  ...COMMON,
  pskCallback: (_socket, identity) => (identity === IDENTITY ? keyOf(secret) : null),
});

export const pskClientOptions = (secret: PskSecret): ConnectionOptions => ({
  ...COMMON,
  pskCallback: () => ({ psk: keyOf(secret), identity: IDENTITY }),
  checkServerIdentity: () => undefined, // the server is authenticated by the key, not by a certificate
});

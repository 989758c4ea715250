// Defines the join token, the one secret that a user carries to a machine (ADR 88). It is one line of text:
//
//    outlast1.site.WORKLOAD.SECRET.CHECKSUM       the root secret, from which the CA and all passwords are derived
//    outlast1.gateway.WORKLOAD.PEMS.CHECKSUM      one gateway's certificate and key, which can issue nothing
import { createHash, hkdfSync } from "node:crypto";
import { join } from "node:path";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { readOptionalUserText } from "../runtime/files/files.ts";
import { newToken } from "../runtime/random.ts";
import { orUnreadable } from "./certificate-directory.ts";
import { hasReachedTlsStage } from "./tls-identity.ts";
import type { CertificatePems } from "./validate.ts";

/** The token's file in the certificates directory. */
export const JOIN_TOKEN_FILE = "join-token";

export interface SiteToken {
  readonly kind: "site";
  readonly workload: string;
  readonly secret: string;
}

export interface GatewayToken {
  readonly kind: "gateway";
  readonly workload: string;
  readonly pems: CertificatePems;
  /** Present if the sites' token yields the secret of the plan's tunnel. */
  readonly tunnelSecret?: string | undefined;
}

export type JoinToken = SiteToken | GatewayToken;

const TOKEN_PATTERN = /^(outlast1\.(site|gateway)\.([a-z0-9-]+)\.([\w-]+))\.([0-9a-f]{8})$/;

const checksumOf = (body: string): string => createHash("sha256").update(body).digest("hex").slice(0, 8);

/** Returns the content of a token's file. */
export function formatJoinToken(token: JoinToken): string {
  const payload =
    token.kind === "site"
      ? token.secret
      : Buffer.from(JSON.stringify({ ...token.pems, tunnelSecret: token.tunnelSecret })).toString(
          "base64url",
        );
  const body = `outlast1.${token.kind}.${token.workload}.${payload}`;
  return `${body}.${checksumOf(body)}\n`;
}

/** Begins the secret of a token that was created together with the workload's tunnel. */
const TUNNEL_MARK = "tunnel-";

/** Returns the content of a new site token's file. */
export const newJoinToken = (workload: string, { yieldsTunnelSecret = false } = {}): string =>
  formatJoinToken({
    kind: "site",
    workload,
    secret: (yieldsTunnelSecret ? TUNNEL_MARK : "") + newToken() + newToken(),
  });

export const invalidJoinToken = (what: string, where: string, next: string): OutlastError =>
  definiteError("JOIN_TOKEN_INVALID", 2, what, where, next);

/**
 * White space is ignored, because terminals and mail programs wrap long lines. `where` names the token's source. Throws
 * JOIN_TOKEN_INVALID (exit 2), whose message never quotes the token.
 */
export function parseJoinToken(text: string, workload: string | null, where: string): JoinToken {
  const [, body = "", kind, owner = "", payload = "", checksum] =
    TOKEN_PATTERN.exec(text.replaceAll(/\s/g, "")) ?? [];
  const next = `copy the output of 'outlast certificates token' from one of the sites of ${workload ?? "the workload"}`;
  if (checksum !== checksumOf(body))
    throw invalidJoinToken("this is not a join token, or it is incomplete or mistyped", where, next);
  if (workload !== null && owner !== workload)
    throw invalidJoinToken(
      `the join token belongs to the workload ${owner}, not to ${workload}`,
      where,
      next,
    );
  if (kind === "site") return { kind, workload: owner, secret: payload };
  const { tunnelSecret, ...pems } = JSON.parse(Buffer.from(payload, "base64url").toString());
  return { kind: "gateway", workload: owner, pems, tunnelSecret };
}

/** Returns null if the certificates directory has no token. A null `workload` accepts any. Throws OutlastError (exit 2). */
export async function readJoinToken(directory: string, workload: string | null): Promise<JoinToken | null> {
  const path = join(directory, JOIN_TOKEN_FILE);
  const text = await orUnreadable(readOptionalUserText(path), path);
  return text === null ? null : parseJoinToken(text, workload, path);
}

/** Returns 256 bits, from which neither the token nor the secret of another purpose can be computed (RFC 5869). */
export const deriveSecret = ({ secret }: SiteToken, purpose: string): Buffer =>
  Buffer.from(hkdfSync("sha256", secret, "outlast", purpose, 32));

/** The first secret of a tunnel that was created with this token, as a line of its secret file. Any other tunnel has its own. */
export function tunnelSecretOf(token: JoinToken): string | undefined {
  if (token.kind === "gateway") return token.tunnelSecret;
  return token.secret.startsWith(TUNNEL_MARK) ? deriveSecret(token, "tunnel").toString("base64") : undefined;
}

let ownToken: SiteToken | null = null;

/** Like the TLS identity, the token is process-wide. */
export function setOwnJoinToken(token: JoinToken | null): void {
  ownToken = token?.kind === "site" ? token : null;
}

const ownSecret = (purpose: string): string | null =>
  ownToken === null ? null : deriveSecret(ownToken, purpose).toString("hex");

/**
 * Returns a secret that is the same at every site, in hexadecimal, or null if this process has no site token. A token
 * does not count before 'outlast secure' has found it at every site.
 */
export const workloadSecret = (purpose: string): string | null =>
  hasReachedTlsStage("accept") ? ownSecret(purpose) : null;

/** The token with which the agents authorise changes. Null without a site token, or if it could be sent in clear text. */
export const sharedAgentToken = (): string | null =>
  hasReachedTlsStage("require") ? ownSecret("agent-api") : null;

/** Authorises 'outlast secure', which sends it only over TLS. Null without a site token. */
export const securingSecret = (): string | null => ownSecret("securing");

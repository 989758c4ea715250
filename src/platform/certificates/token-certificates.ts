// Issues certificates from a site's join token. All keys are derived from the token, so every site is the same CA, and a
// renewal needs neither the network nor any stored state.
import { createECDH, createPrivateKey } from "node:crypto";
import type { CertificateHolder } from "./holders.ts";
import type { IssuedCertificate } from "./issue.ts";
import { deriveSecret, formatJoinToken, type SiteToken } from "./join-token.ts";
import type { CertificatePems } from "./validate.ts";

const DAY_MS = 86_400_000;
/** Certificates are valid from long ago, so that they do not depend on the issuing machine's clock being behind its peers'. */
const VALID_FROM = new Date("2020-01-01T00:00:00Z");
/** The CA and the gateways cannot renew themselves, so they outlive the workload. */
const CENTURY = { from: VALID_FROM, days: 36_525 };

/** Only the holders of a site token get this name, and the consensus store demands it of its clients and peers. */
export const STORE_ACCESS_NAME = "site.outlast.internal";

/** Returns a P-256 key in PEM format. */
function deriveKey(token: SiteToken, name: string): string {
  const scalar = deriveSecret(token, `key ${name}`);
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey(); // 0x04, x, y
  const key = {
    kty: "EC",
    crv: "P-256",
    d: scalar.toString("base64url"),
    x: point.subarray(1, 33).toString("base64url"),
    y: point.subarray(33).toString("base64url"),
  };
  return createPrivateKey({ key, format: "jwk" }).export({ type: "pkcs8", format: "pem" }).toString();
}

/** The results of two calls differ only in serial number and signature, so either verifies what the other has issued. */
export async function tokenAuthority(token: SiteToken): Promise<IssuedCertificate> {
  const { issueCa } = await import("./issue.ts");
  return await issueCa(token.workload, CENTURY, deriveKey(token, "/authority"));
}

/** A holder's key is always the same, so a renewal changes one file. */
export async function issueFromToken(
  token: SiteToken,
  holder: CertificateHolder,
  expiresAt: Date,
): Promise<CertificatePems> {
  const { issueCertificate } = await import("./issue.ts");
  const authority = await tokenAuthority(token);
  const isGateway = holder.name.startsWith("gateway/");
  const issued = await issueCertificate(
    isGateway ? holder : { ...holder, dnsNames: [...holder.dnsNames, STORE_ACCESS_NAME] },
    token.workload,
    authority,
    { from: VALID_FROM, days: (expiresAt.getTime() - VALID_FROM.getTime()) / DAY_MS },
    deriveKey(token, holder.name),
  );
  return { ...issued, authority: authority.certificate };
}

/** Returns the content of a gateway's token file, and its certificate. The key is new, so that a revoked one is never issued again. */
export async function gatewayToken(
  token: SiteToken,
  gateway: CertificateHolder,
  tunnelSecret?: string,
): Promise<{ readonly text: string; readonly certificate: string }> {
  const { issueCertificate } = await import("./issue.ts");
  const authority = await tokenAuthority(token);
  const issued = await issueCertificate(gateway, token.workload, authority, CENTURY);
  const pems = { ...issued, authority: authority.certificate };
  const text = formatJoinToken({ kind: "gateway", workload: token.workload, pems, tunnelSecret });
  return { text, certificate: issued.certificate };
}

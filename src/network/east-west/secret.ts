// The shared secret that authenticates a tunnel's members. The file has one secret per line: the first signs, and all
// are accepted, so that the secret can be replaced without downtime.
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { stat } from "node:fs/promises";
import { definiteError, done, type Failure, type Outcome, OutlastError } from "../../core/outcome.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";

export type TunnelSecrets = readonly [signing: Buffer, ...accepted: Buffer[]];

const SECRETS_MAX = 4;
/** 32 bytes in base64, as `openssl rand -base64 32` prints them. */
const SECRET_PATTERN = /^[A-Za-z0-9+/]{43}=$/;

export const SIGNATURE_BYTES = 32;

/** Returns the text of a new secret file. */
export const newTunnelSecret = (): string => `${randomBytes(32).toString("base64")}\n`;

/** Returns the secrets, or what is wrong with the text. The message never quotes the text. */
export function parseTunnelSecrets(text: string): TunnelSecrets | string {
  const secrets: Buffer[] = [];
  for (const [index, raw] of text.split("\n").entries()) {
    const line = raw.trim();
    if (line === "" || line.startsWith("#")) continue;
    if (!SECRET_PATTERN.test(line)) return `line ${index + 1} is not 32 bytes in base64`;
    secrets.push(Buffer.from(line, "base64"));
  }
  const [signing, ...accepted] = secrets;
  if (signing === undefined) return "it contains no secret";
  return secrets.length > SECRETS_MAX
    ? `it contains more than ${SECRETS_MAX} secrets`
    : [signing, ...accepted];
}

const unusableSecret = (path: string, reason: string): Failure => ({
  code: "TUNNEL_SECRET_INVALID",
  definite: true,
  what: `the tunnel's secret file is not usable: ${reason}`,
  where: path,
  next: "copy the file from another member; for a new tunnel, create it once with 'outlast eastwest init', and copy it to every member",
});

/** Fails with TUNNEL_SECRET_INVALID. */
export async function readTunnelSecrets(path: string): Promise<Outcome<TunnelSecrets>> {
  const parsed = await readUserText(path).then(
    parseTunnelSecrets,
    (cause: NodeJS.ErrnoException) => `it cannot be read (${cause.code ?? cause.message})`,
  );
  return typeof parsed === "string"
    ? { kind: "failed", failure: unusableSecret(path, parsed) }
    : done(parsed);
}

/** Throws TUNNEL_SECRET_INVALID (exit 3) if a user other than root and `ownerUid` has access to the file. */
export async function checkSecretIsPrivate(path: string, ownerUid = 0): Promise<void> {
  const { uid, mode } = await stat(path).catch((cause: NodeJS.ErrnoException) => {
    throw new OutlastError(unusableSecret(path, `it cannot be read (${cause.code ?? cause.message})`));
  });
  if ((uid === 0 || uid === ownerUid) && (mode & 0o077) === 0) return;
  throw definiteError(
    "TUNNEL_SECRET_INVALID",
    3,
    `the tunnel's secret file must belong to root, and be readable by nobody else, but it has owner ${uid} and mode ${(mode & 0o777).toString(8)}`,
    path,
    `run 'chown ${ownerUid === 0 ? "root:" : ownerUid} ${path} && chmod 600 ${path}'; if another user may have read the secret, replace it on every member`,
  );
}

/** A signature is valid for one tunnel and one purpose only. */
export interface SignatureScope {
  readonly network: string;
  readonly purpose: "exchange" | "rotate" | "relay";
}

const hmac = (secret: Buffer, { network, purpose }: SignatureScope, data: Uint8Array): Buffer =>
  createHmac("sha256", secret).update(`outlast tunnel\0${purpose}\0${network}\0`).update(data).digest();

export const signWithSecret = (secrets: TunnelSecrets, scope: SignatureScope, data: Uint8Array): Buffer =>
  hmac(secrets[0], scope, data);

export const isSignedWithSecret = (
  secrets: TunnelSecrets,
  scope: SignatureScope,
  data: Uint8Array,
  signature: Uint8Array,
): boolean =>
  signature.length === SIGNATURE_BYTES &&
  secrets.some((secret) => timingSafeEqual(hmac(secret, scope, data), signature));

// The wire format of the key exchange: "OLK1", a JSON object, and an HMAC-SHA256 of both. WireGuard's own messages start
// with a byte from 1 to 4, so the two protocols can share a UDP port.
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { MEMBER_NAME_MAX } from "../member.ts";
import { isSignedWithSecret, SIGNATURE_BYTES, signWithSecret, type TunnelSecrets } from "../secret.ts";
import { identitySchema } from "./identity.ts";

export const EXCHANGE_MAGIC = Buffer.from("OLK1");
const DATAGRAM_MAX_BYTES = 2_048;

const name = z.string().min(1).max(MEMBER_NAME_MAX);
/** Names the sender's process and the time on its monotonic clock, so that the sender need not remember it. */
const nonce = z.object({ session: z.string().max(32), atMs: z.number() });

/** An exchange has three announcements: a challenge (`nonce`), a response (both) and a confirmation (`echo`). */
const announcementSchema = z.object({
  kind: z.literal("announcement"),
  from: name,
  to: name,
  /** The sender's overlay address. */
  address: z.string().regex(/^[0-9a-f:.]{2,45}$/),
  identity: identitySchema,
  /** The recipient's identity, as the sender has configured it. */
  yours: identitySchema.nullable(),
  /** Whether either side has started the WireGuard handshake for these two identities. */
  dialled: z.boolean(),
  others: z.array(z.object({ name, identity: identitySchema })).max(8),
  nonce: nonce.nullable(),
  echo: nonce.nullable(),
});
export type Announcement = z.infer<typeof announcementSchema>;

/** Returns the recipient's identity as the sender has configured it. The field keeps its released name. */
export const recipientIdentityOf = (announcement: Announcement) => announcement.yours;
export type Nonce = z.infer<typeof nonce>;

/** Answers a challenge that cannot be accepted. It serves only to explain why a link is down. */
const refusalSchema = z.object({
  kind: z.literal("refusal"),
  from: name,
  to: name,
  /** The member that the challenge was meant for. */
  intended: name,
  reason: z.enum(["secret", "recipient", "sender"]),
});
export type Refusal = z.infer<typeof refusalSchema>;

const messageSchema = z.discriminatedUnion("kind", [announcementSchema, refusalSchema]);
export type ExchangeMessage = Announcement | Refusal;

export function encodeMessage(message: ExchangeMessage, network: string, secrets: TunnelSecrets): Buffer {
  const signed = Buffer.concat([EXCHANGE_MAGIC, Buffer.from(JSON.stringify(message))]);
  return Buffer.concat([signed, signWithSecret(secrets, { network, purpose: "exchange" }, signed)]);
}

/** Returns null if the datagram is malformed. A message that is not authentic may only be used for diagnosis. */
export function decodeMessage(
  datagram: Buffer,
  network: string,
  secrets: TunnelSecrets,
): { readonly message: ExchangeMessage; readonly isAuthentic: boolean } | null {
  const end = datagram.length - SIGNATURE_BYTES;
  if (end < EXCHANGE_MAGIC.length || datagram.length > DATAGRAM_MAX_BYTES) return null;
  if (!EXCHANGE_MAGIC.equals(datagram.subarray(0, EXCHANGE_MAGIC.length))) return null;
  const parsed = messageSchema.safeParse(
    parseJsonOrNull(datagram.toString("utf8", EXCHANGE_MAGIC.length, end)),
  );
  if (!parsed.success) return null;
  const scope = { network, purpose: "exchange" } as const;
  const isAuthentic = isSignedWithSecret(secrets, scope, datagram.subarray(0, end), datagram.subarray(end));
  return { message: parsed.data, isAuthentic };
}

// Recognises the layers around a dump by their first bytes. Pure.
import { decompressorOf } from "../../../engines/backup/dump-file.ts";

export type Container = "compressed" | "tar" | "zip" | "gpg" | "age" | { readonly unsupported: string };

/** Enough for the header of a tar member. */
export const CONTAINER_HEAD_BYTES = 512;
const TAR_MAGIC_AT = 257;
/** The first byte of an OpenPGP packet with a session key, in the old and the new format (RFC 4880, section 4.2). */
const SESSION_KEY_PACKETS = [0x84, 0x85, 0x8c, 0xc1, 0xc3];

const SIGNATURES: readonly (readonly [string, Container])[] = [
  ["PK\x03\x04", "zip"],
  ["PK\x05\x06", "zip"],
  ["-----BEGIN PGP MESSAGE-----", "gpg"],
  ["age-encryption.org/", "age"],
  ["-----BEGIN AGE ENCRYPTED FILE-----", "age"],
  ["Salted__", { unsupported: "encrypted with 'openssl enc'" }],
  ["7z\xbc\xaf", { unsupported: "a 7-Zip archive" }],
  ["Rar!", { unsupported: "a RAR archive" }],
  ["XBSTCK01", { unsupported: "an xbstream archive" }],
];

/** Returns null for anything that the drivers read themselves. */
export function containerOf(head: Buffer): Container | null {
  if (decompressorOf(head) !== null) return "compressed";
  const text = head.toString("latin1");
  // pg_restore reads the tar format of pg_dump.
  if (text.startsWith("ustar", TAR_MAGIC_AT))
    return text.startsWith("toc.dat\0") && text.includes("ustar\0") ? null : "tar";
  if (SESSION_KEY_PACKETS.includes(head[0] ?? 0)) return "gpg";
  return SIGNATURES.find(([signature]) => text.startsWith(signature))?.[1] ?? null;
}

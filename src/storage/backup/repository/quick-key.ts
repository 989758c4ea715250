// Gives a new repository a key that opens quickly, if its password is random (docs/adr/0098).
//
// restic stretches every password with half a second of scrypt, at each start. That protects a password that could be guessed,
// and adds nothing to a random one. restic has no option for the cost, so the key file is written here, in the format of
// "Keys, Encryption and MAC" in its design document.
import { createCipheriv, createHash, randomBytes, scryptSync } from "node:crypto";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { RepositoryFiles } from "./repository-files.ts";
import type { ResticCalls } from "./restic-calls.ts";

/** About 10 ms, so a password that only looks random loses no more than six bits. */
const SCRYPT = { N: 2 ** 12, r: 8, p: 1 } as const;
const CHARACTERS_MIN = 11;
const ADD_MAX_MS = 60_000;

/** True for the output of `openssl rand -base64 30`, and for a password that is derived from a join token. Pure. */
export const looksRandom = (password: string): boolean =>
  /^[A-Za-z0-9+/=]{40,}$/.test(password) && new Set(password).size >= CHARACTERS_MIN;

const littleEndian = (bytes: Uint8Array): bigint =>
  BigInt(`0x${Buffer.from(bytes).reverse().toString("hex")}`);

/** RFC 8439, section 2.5. Node.js has Poly1305 only as a part of ChaCha20-Poly1305. */
function poly1305(message: Buffer, r: Buffer, s: Buffer): Buffer {
  const factor = littleEndian(r) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let sum = 0n;
  for (let at = 0; at < message.length; at += 16)
    sum = ((sum + littleEndian(Buffer.of(...message.subarray(at, at + 16), 1))) * factor) % (2n ** 130n - 5n);
  const tag = BigInt.asUintN(128, sum + littleEndian(s));
  return Buffer.from(tag.toString(16).padStart(32, "0"), "hex").reverse();
}

/** `key` is the encryption key (32 bytes), and then the MAC's k and r (16 each). */
export function seal(key: Buffer, text: string): Buffer {
  const nonce = randomBytes(16);
  const ciphertext = createCipheriv("aes-256-ctr", key.subarray(0, 32), nonce).update(text);
  const pad = createCipheriv("aes-128-ecb", key.subarray(32, 48), null).update(nonce);
  return Buffer.concat([nonce, ciphertext, poly1305(ciphertext, key.subarray(48), pad)]);
}

/** `masterKey` is the output of `restic cat masterkey`. */
export function quickKeyFile(masterKey: string, password: string): { id: string; text: string } {
  const salt = randomBytes(64);
  const text = JSON.stringify({
    created: clock.wall(),
    username: "",
    hostname: "outlast",
    kdf: "scrypt",
    ...SCRYPT,
    salt: salt.toString("base64"),
    data: seal(scryptSync(password, salt, 64, SCRYPT), masterKey).toString("base64"),
  });
  return { id: createHash("sha256").update(text).digest("hex"), text };
}

/** restic refuses to remove the key that it has opened, so the first one stays unless the new one works. */
export async function replaceFirstKey(
  { call, read }: ResticCalls,
  files: RepositoryFiles,
  password: string,
  signal: AbortSignal,
): Promise<void> {
  const { stdout: masterKey } = await read(["cat", "masterkey", "--quiet"], signal, {});
  const { id, text } = quickKeyFile(masterKey, password);
  await withTimeout(ADD_MAX_MS, signal, (deadline) => files.add(`keys/${id}`, text, deadline));
  const { stdout: listed } = await read(["list", "keys", `--key-hint=${id}`], signal, {});
  const [first, ...more] = (listed.match(/^[0-9a-f]{64}$/gm) ?? []).filter((other) => other !== id);
  // Any further key is not from this initialisation, and may be all that opens an earlier repository's data.
  if (first !== undefined && more.length === 0)
    await call(["key", "remove", first, `--key-hint=${id}`], signal);
}

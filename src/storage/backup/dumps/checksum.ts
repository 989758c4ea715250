// Computes the checksum that identifies a backup, in a form that sha256sum reproduces.
import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { join } from "node:path";

const BUFFER_BYTES = 2 ** 20;

async function fileDigest(path: string, buffer: Buffer, signal: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  await using file = await open(path);
  while (true) {
    signal.throwIfAborted();
    const { bytesRead } = await file.read(buffer);
    if (bytesRead === 0) return hash.digest("hex");
    hash.update(buffer.subarray(0, bytesRead));
  }
}

/** Of one file, its SHA-256. Of several, that of sha256sum's output for them, in the order of their names. */
export async function backupChecksum(
  root: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  const listing = createHash("sha256");
  for (const name of names.toSorted()) {
    const digest = await fileDigest(join(root, name), buffer, signal);
    if (names.length === 1) return `sha256:${digest}`;
    listing.update(`${digest}  ${name}\n`);
  }
  return `sha256:${listing.digest("hex")}`;
}

// Lets a running volume host change to a new shared secret, and lets the agent see that it has.
import { createHash } from "node:crypto";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { queryVolumeHostStatus } from "./host-api.ts";
import { volumeSecretFile } from "./peers.ts";

export async function readVolumeSecret(file: string): Promise<Buffer | null> {
  const text = await readText(file);
  return text === null ? null : Buffer.from(text.trim());
}

export const secretDigest = (secret: Buffer): string => createHash("sha256").update(secret).digest("hex");

/** Returns null if the volume host uses the secret in the site's file for new connections. */
export async function volumeSecretObstacle(member: MemberSpec, signal: AbortSignal): Promise<string | null> {
  const status = await queryVolumeHostStatus(member.memberDirectory, signal).catch(errorMessage);
  if (typeof status === "string") return `the volume host does not answer: ${status}`;
  if (status.secretDigest === undefined)
    return "the volume host runs release 0.1.0, and cannot change its key: run 'systemctl restart outlast-agent' at one data site at a time, ending with the primary";
  const secret = await readVolumeSecret(volumeSecretFile(member));
  return secret !== null && secretDigest(secret) === status.secretDigest
    ? null
    : "the volume host has not loaded the new key yet";
}

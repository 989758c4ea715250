// Gives a directory and everything in it to one owner.
import { runCommandOk } from "../process.ts";
import type { FileOwner } from "./file-owner.ts";

const TIMEOUT_MS = 3_600_000;
export const ROOT_OWNER: FileOwner = { uid: 0, gid: 0 };

/** Symbolic links inside the directory are not followed. */
export async function chownTree(
  directory: string,
  { uid, gid }: FileOwner,
  signal: AbortSignal,
): Promise<void> {
  await runCommandOk(["chown", "-hR", `${uid}:${gid}`, "--", `${directory}/`], {
    signal,
    timeoutMs: TIMEOUT_MS,
  });
}

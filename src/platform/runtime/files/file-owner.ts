// Finds the owner of another user's directory, so that files that root creates there stay usable by that user's
// processes.
import { stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isInitialUserNamespace } from "../../linux/real-root.ts";

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * The subdirectory that belongs to the engine's user, and so identifies that user, even if root owns the member's
 * directory.
 */
export const engineOwnedDirectory = (dataDirectory: string): string => join(dataDirectory, "socket");

/**
 * The password with which the agent and engine log in at other sites. It is outside the data directory, so that it
 * survives a reseed.
 */
export const enginePasswordFile = (dataDirectory: string): string =>
  join(dirname(dataDirectory), "engine.password");

/** The user and group `nobody`, to which NFS maps root. In a user namespace, this id stands for every unmapped owner. */
const NOBODY = 65_534;

/**
 * If this process is root and the directory belongs to another user, returns that user; otherwise null. In an ordinary
 * user's user namespace, all files belong to root or the overflow uid, so the result is null.
 */
export async function foreignOwner(directory: string): Promise<FileOwner | null> {
  if (process.getuid?.() !== 0) return null;
  try {
    const { uid, gid } = await stat(directory);
    // With root_squash, root cannot give a file to any other group.
    if (uid === NOBODY) return isInitialUserNamespace() ? { uid, gid: NOBODY } : null;
    return uid === 0 ? null : { uid, gid };
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw cause;
  }
}

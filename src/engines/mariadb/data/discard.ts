// Removes or sets aside a member's data, leaving the user's own files in place.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory, makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { MARIADB_USER_DIRECTORY } from "../config/user-config.ts";

/** Lists the data directory first, so that an interruption leaves nothing that looks like valid data. */
const discardedPaths = async (memberDirectory: string): Promise<readonly string[]> =>
  (await listDirectory(memberDirectory))
    .filter((name) => name !== MARIADB_USER_DIRECTORY)
    .toSorted((a, b) => Number(b === "data") - Number(a === "data"));

export async function removeMariadbData(memberDirectory: string): Promise<void> {
  for (const name of await discardedPaths(memberDirectory)) await removeTree(join(memberDirectory, name));
}

export async function setMariadbDataAside(memberDirectory: string, targetDirectory: string): Promise<void> {
  await makeDirectory(targetDirectory);
  for (const name of await discardedPaths(memberDirectory))
    await rename(join(memberDirectory, name), join(targetDirectory, name));
}

// Removes or sets aside a member's data, leaving the user's own files in place.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, listDirectory, makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { keptDirectoryOf } from "../../shared/clone-space.ts";
import { MARIADB_USER_DIRECTORY } from "../config/user-config.ts";
import { mariadbLayout } from "../layout.ts";
import { mayHaveOriginalValues } from "../status/formerly-generated.ts";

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

/** Moves the data aside if the complete clone in `stagingDirectory` may have other generated values. Returns a clause that says so, or "". */
export async function keepOriginalValues(
  memberDirectory: string,
  stagingDirectory: string,
  clock: Clock,
): Promise<string> {
  const { datadir } = mariadbLayout(memberDirectory);
  if ((await fileSize(datadir)) === null || !(await mayHaveOriginalValues(datadir, stagingDirectory)))
    return "";
  const asideDirectory = await makeDirectory(keptDirectoryOf(memberDirectory, clock.wall()));
  await rename(datadir, join(asideDirectory, "data"));
  return `; the old data directory was moved to ${asideDirectory}: it may have the only original values of columns that were generated`;
}

// Resolves the real location of a member's data. An adopted server's data stays where it was, with a link to it from
// the member's directory. Reseeds and rewinds also use that location.
//
//   member/data ─► /var/lib/postgresql/15/main         a clone is staged in …/main.new and renamed when complete
import { chmod, chown, readlink, rename, rm, symlink } from "node:fs/promises";
import * as z from "zod";
import { makeDirectory, makeOwnedDirectory, readText } from "../../../platform/runtime/files/files.ts";
import {
  engineOwnedDirectory,
  foreignOwner,
  type FileOwner,
} from "../../../platform/runtime/files/file-owner.ts";
import { adoptionRecordFile, postgresqlLayout } from "../layout.ts";
import { configuredWalDirectory } from "../wal/wal-directory.ts";

/** Returns null if the data is in the member's directory itself. */
async function linkTarget(memberDirectory: string): Promise<string | null> {
  try {
    return await readlink(postgresqlLayout(memberDirectory).data);
  } catch (cause) {
    if (["EINVAL", "ENOENT"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

export const resolveDataDirectory = async (memberDirectory: string): Promise<string> =>
  (await linkTarget(memberDirectory)) ?? postgresqlLayout(memberDirectory).data;

/**
 * Returns the administrator's separate WAL directory, or null if the WAL is with the data. Also works while there is no
 * data.
 */
export async function resolveWalDirectory(memberDirectory: string): Promise<string | null> {
  const recordText = await readText(adoptionRecordFile(memberDirectory));
  const recordedDirectory =
    recordText === null ? null : WAL_DIRECTORY_SCHEMA.parse(JSON.parse(recordText)).log;
  return recordedDirectory ?? (await configuredWalDirectory(await resolveDataDirectory(memberDirectory)));
}
const WAL_DIRECTORY_SCHEMA = z.object({ log: z.string().nullable().default(null) });

/**
 * Creates the directory of a member whose engine runs as `owner`, or with null as the default user. That user can read
 * the directory but write only to its own subdirectory, because root trusts the other files.
 */
export async function createMemberDirectory(owner: FileOwner | null, memberDirectory: string): Promise<void> {
  await makeDirectory(memberDirectory);
  await makeOwnedDirectory(owner, engineOwnedDirectory(memberDirectory));
  if (owner === null) return;
  await chown(memberDirectory, 0, owner.gid);
  await chmod(memberDirectory, 0o750);
}

/** Creates an empty staging directory if the engine runs as another user, who might not be able to create it. */
export async function prepareStagingDirectory(
  memberDirectory: string,
  stagingDirectory: string,
): Promise<void> {
  const owner = await foreignOwner(engineOwnedDirectory(memberDirectory));
  if (owner !== null) await makeOwnedDirectory(owner, stagingDirectory);
}

/** Links the member's data directory to `place`, replacing any previous link. */
export async function linkDataDirectory(memberDirectory: string, dataPath: string): Promise<void> {
  const { data } = postgresqlLayout(memberDirectory);
  if ((await linkTarget(memberDirectory)) === dataPath) return;
  const temporaryLink = `${data}.link`;
  await rm(temporaryLink, { force: true });
  await symlink(dataPath, temporaryLink);
  await rename(temporaryLink, data);
}

/** Restores the link after the member's data was discarded, so that new data goes to the original location. */
export async function relinkDataDirectory(memberDirectory: string): Promise<void> {
  const recordText = await readText(adoptionRecordFile(memberDirectory));
  if (recordText !== null)
    await linkDataDirectory(
      memberDirectory,
      z.object({ place: z.string() }).parse(JSON.parse(recordText)).place,
    );
}

/** Renames all of a member's data, which frees its location. */
export async function setPostgresqlDataAside(memberDirectory: string, newPath: string): Promise<void> {
  const dataPath = await linkTarget(memberDirectory);
  if (dataPath !== null) {
    const renamedPath = `${dataPath}${newPath.startsWith(memberDirectory) ? newPath.slice(memberDirectory.length) : ".aside"}`;
    await rename(dataPath, renamedPath);
    await linkDataDirectory(memberDirectory, renamedPath);
  }
  await rename(memberDirectory, newPath);
}

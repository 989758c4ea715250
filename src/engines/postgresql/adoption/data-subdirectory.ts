// Handles a data directory that cannot be replaced, because it is a mount point or its owner cannot write to its
// parent. While Outlast manages the server, the data lives in a subdirectory on the same file system, so that a clone
// can be staged next to it. Entries are renamed, so their size does not matter.
//
//   /pgdata/{PG_VERSION, base, …}  ─►  /pgdata/outlast-data/{PG_VERSION, base, …}
//
// The user's own files (settings, keys) stay reachable under their old paths. PostgreSQL's do not, so that no second
// server can be started on them. PG_VERSION moves first, so its location identifies the data directory even after an
// interruption.
import { chmod, chown, lstat, readdir, readlink, rename, rm, rmdir, stat, symlink } from "node:fs/promises";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { isMountPoint } from "../../../platform/linux/mount-table.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { makeDirectory, fileSize } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { ifMissing, ifNoLink } from "../../../platform/runtime/files/expected-errors.ts";

const SUBDIRECTORY = "outlast-data";
const VERSION_FILE = "PG_VERSION";
/** Belongs to the file system. */
const LOST_AND_FOUND = "lost+found";
const POSTGRESQL_ENTRIES =
  /^(?:PG_VERSION|base|global|pg_(?!hba\.conf$|ident\.conf$).*|postgresql\.auto\.conf|backup_.*|tablespace_map.*|postmaster\..*|standby\.signal|recovery\.signal|current_logfiles)$/;

export const dataSubdirectory = (originalDirectory: string): string => join(originalDirectory, SUBDIRECTORY);

/** Returns the path of a file in `originalDirectory` after the move. Pure. */
export function pathInSubdirectory(originalDirectory: string, file: string): string {
  const relativePath = relative(originalDirectory, file);
  return relativePath.startsWith("..") || isAbsolute(relativePath)
    ? file
    : join(dataSubdirectory(originalDirectory), relativePath);
}

/** Returns the path of a file before the move. Pure. */
export function pathOutsideSubdirectory(originalDirectory: string, file: string): string {
  const relativePath = relative(dataSubdirectory(originalDirectory), file);
  return relativePath.startsWith("..") || isAbsolute(relativePath)
    ? file
    : join(originalDirectory, relativePath);
}

/** Whether the directory cannot be renamed or replaced. */
export async function isUnmovableDirectory(path: string): Promise<boolean> {
  if (await isMountPoint(path)) return true;
  const { code } = await runCommand(asUnprivilegedUser(["test", "-w", dirname(path)], path));
  return code !== 0;
}

export const usesDataSubdirectory = async (originalDirectory: string): Promise<boolean> =>
  (await fileSize(join(dataSubdirectory(originalDirectory), VERSION_FILE))) !== null;

const versionFileFirst = (names: readonly string[]): string[] =>
  names.toSorted((one, other) => Number(other === VERSION_FILE) - Number(one === VERSION_FILE));

/** Moves the data of a stopped server into the subdirectory. Can be repeated after an interruption. */
export async function moveIntoSubdirectory(originalDirectory: string): Promise<void> {
  const subdirectory = dataSubdirectory(originalDirectory);
  const { uid, gid, mode } = await stat(originalDirectory);
  await makeDirectory(subdirectory, 0o700);
  await chown(subdirectory, uid, gid);
  await chmod(subdirectory, mode & 0o777);
  for (const name of versionFileFirst(await readdir(originalDirectory))) {
    if (
      name === SUBDIRECTORY ||
      name === LOST_AND_FOUND ||
      (await linksIntoSubdirectory(originalDirectory, name))
    )
      continue;
    await moveEntry(join(originalDirectory, name), join(subdirectory, name));
  }
  for (const name of await readdir(subdirectory)) {
    if (
      POSTGRESQL_ENTRIES.test(name) ||
      (await lstat(join(originalDirectory, name)).catch(ifMissing(null))) !== null
    )
      continue;
    await symlink(join(SUBDIRECTORY, name), join(originalDirectory, name));
  }
}

/** Reverses `moveIntoSubdirectory`. Can also be repeated. */
export async function moveOutOfSubdirectory(originalDirectory: string): Promise<void> {
  const subdirectory = dataSubdirectory(originalDirectory);
  if ((await fileSize(subdirectory)) === null) return;
  for (const name of versionFileFirst(await readdir(subdirectory))) {
    if (await linksIntoSubdirectory(originalDirectory, name)) await rm(join(originalDirectory, name));
    await moveEntry(join(subdirectory, name), join(originalDirectory, name));
  }
  for (const name of await readdir(originalDirectory))
    if (await linksIntoSubdirectory(originalDirectory, name)) await rm(join(originalDirectory, name));
  await rmdir(subdirectory);
}

async function linksIntoSubdirectory(originalDirectory: string, name: string): Promise<boolean> {
  const target = await readlink(join(originalDirectory, name)).catch(ifNoLink(null));
  return target === join(SUBDIRECTORY, name);
}

/** A relative symbolic link, such as pg_wal, is made absolute so that it keeps its target. */
async function moveEntry(from: string, to: string): Promise<void> {
  const target = await readlink(from).catch(ifNoLink(null));
  if (target === null || isAbsolute(target)) return await rename(from, to);
  await rm(to, { force: true });
  await symlink(resolve(dirname(from), target), to);
  await rm(from);
}

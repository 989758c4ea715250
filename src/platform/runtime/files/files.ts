// File helpers. Writes are atomic, so a reader sees either the old content or the new.
import {
  chmod,
  constants,
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
} from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { foreignOwner, type FileOwner } from "./file-owner.ts";
import { newId } from "../random.ts";
import { decodeLossy, decodeText } from "./text-encoding.ts";

/** The mode for files that contain secrets or user data. */
export const OWNER_ONLY = 0o600;

/** If root writes into another user's directory, the file is given to that user, unless its mode is OWNER_ONLY. */
export async function writeFileAtomic(
  path: string,
  content: string | Uint8Array,
  mode?: number,
): Promise<void> {
  const temporary = join(dirname(path), `.${basename(path)}.${newId().slice(0, 8)}.new`);
  const owner = mode === OWNER_ONLY ? null : await foreignOwner(dirname(path));
  try {
    const file = await open(temporary, "wx", mode);
    try {
      if (owner !== null) await file.chown(owner.uid, owner.gid);
      await file.writeFile(content);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
    await syncDirectory(dirname(path));
  } catch (cause) {
    await rm(temporary, { force: true });
    throw cause;
  }
}

/** Removes access by group and others, which an earlier release may have allowed. */
export async function restrictToOwner(path: string): Promise<void> {
  const { mode } = await stat(path);
  if ((mode & 0o077) !== 0) await chmod(path, OWNER_ONLY);
}

/**
 * Syncs a directory, which makes a new entry durable. Some file systems do not support this (EINVAL), and Windows
 * forbids it.
 */
export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path);
  try {
    await handle.sync();
  } catch (cause) {
    if (!["EINVAL", "EPERM"].includes((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
  } finally {
    await handle.close();
  }
}

/** Reads a user-supplied text file. Throws InvalidUtf8Error, and any file system error, including a missing file. */
export const readUserText = async (path: string): Promise<string> => decodeText(await readFile(path));

/** Like `readUserText`, but for certificates and keys: PEM is ASCII, and the comments around it may have any encoding. */
export const readPemText = async (path: string): Promise<string> => decodeLossy(await readFile(path));

/** Returns null if the file does not exist, or if it is in /proc and its process exits. Other errors throw. */
export async function readBytes(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (cause) {
    if (["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** Like `readBytes`, but returns text, in which invalid UTF-8 is replaced. */
export async function readText(path: string): Promise<string | null> {
  const bytes = await readBytes(path);
  return bytes === null ? null : decodeLossy(bytes);
}

/** Like `readUserText`, but returns null if the file does not exist. */
export async function readOptionalUserText(path: string): Promise<string | null> {
  const bytes = await readBytes(path);
  return bytes === null ? null : decodeText(bytes);
}

/**
 * Creates a directory and its parents, with `mode`. Node's recursive mkdir loops forever if an existing directory
 * returns ENOENT for mkdir, as /proc does.
 */
export async function makeDirectory(path: string, mode?: number): Promise<string> {
  try {
    await mkdir(path, mode);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === "EEXIST" && (await stat(path)).isDirectory()) return path;
    if (code !== "ENOENT") throw cause;
    // Another caller may have created the parent since, so the second attempt is made either way.
    if ((await statOrNull(dirname(path))) === null) await makeDirectory(dirname(path), mode);
    await mkdir(path, mode).catch(async (again: NodeJS.ErrnoException) => {
      if (again.code !== "EEXIST") throw again; // EEXIST: another process created it concurrently
    });
  }
  return path;
}

/** Creates a directory that only `owner` can access. If `owner` is null, the ownership is left unchanged. */
export async function makeOwnedDirectory(owner: FileOwner | null, path: string): Promise<void> {
  await makeDirectory(path, 0o700);
  if (owner === null) return;
  // Do not follow a symlink that the user may have substituted.
  const handle = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    await handle.chown(owner.uid, owner.gid);
    await handle.chmod(0o700);
  } finally {
    await handle.close();
  }
}

async function statOrNull(path: string) {
  try {
    return await stat(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw cause;
  }
}

/** null: there is no such file. */
export const fileSize = async (path: string): Promise<number | null> =>
  (await statOrNull(path))?.size ?? null;

/** The file's ctime, which unlike its mtime cannot be set; null if there is no such file. */
export async function fileCtimeMs(path: string): Promise<number | null> {
  const stats = await statOrNull(path);
  return stats?.isFile() === true ? stats.ctimeMs : null;
}

/** A string that changes whenever the file is replaced or its mode changes; null if it is missing or not executable. */
export async function executableStamp(path: string): Promise<string | null> {
  const stats = await statOrNull(path);
  return stats === null || (stats.mode & 0o111) === 0 ? null : `${stats.ino} ${stats.ctimeMs}`;
}

export const removeTree = (path: string): Promise<void> => rm(path, { recursive: true, force: true });

/** Empties a directory, keeping its owner and mode. */
export async function clearDirectory(path: string): Promise<void> {
  for (const name of await listDirectory(path)) await removeTree(join(path, name));
}

/** Lists a directory, or returns nothing if it does not exist. Other errors throw. */
export async function listDirectory(path: string): Promise<string[]> {
  try {
    return await readdir(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw cause;
  }
}

/** Opens a log for appending. If it exceeds `maxBytes`, it is first rotated to PATH.1. */
export async function openProcessLog(path: string, maxBytes: number): Promise<FileHandle> {
  const size = await stat(path).then(
    (stats) => stats.size,
    (cause: NodeJS.ErrnoException) => {
      if (cause.code === "ENOENT") return 0;
      throw cause;
    },
  );
  if (size > maxBytes) await rename(path, `${path}.1`);
  return await open(path, "a");
}

// Walks a directory tree. Paths are handled as bytes, so names that are not valid UTF-8 work too.
import type { Stats } from "node:fs";
import { lstat, readdir } from "node:fs/promises";

export interface DirectoryTreeEntry {
  /** The path relative to the root, for messages and pattern matching. */
  readonly name: string;
  /** Begins with the root. */
  readonly path: Buffer;
  readonly stats: Stats;
}

const SLASH = Buffer.from("/");
const STAT_CONCURRENCY = 64;

export interface WalkOptions {
  /** Also yield each directory, before its contents. */
  readonly withDirectories?: boolean;
  /** Whether to walk the contents of the directory with this relative path. */
  readonly enters?: (name: string) => boolean;
  /** Skip what this user may not read, instead of failing. */
  readonly skipsForbidden?: boolean;
}

/** Yields everything except directories. Entries that vanish during the walk are skipped. */
export async function* walkDirectoryTree(
  directory: string | Buffer,
  options: WalkOptions = {},
  prefix = "",
): AsyncGenerator<DirectoryTreeEntry> {
  const { withDirectories = false, enters = () => true, skipsForbidden = false } = options;
  const skip = (cause: NodeJS.ErrnoException): null => {
    if (cause.code === "ENOENT" || cause.code === "ENOTDIR" || (skipsForbidden && cause.code === "EACCES"))
      return null;
    throw cause;
  };
  const names = await readdir(directory, { encoding: "buffer" }).catch(skip);
  for (let start = 0; names !== null && start < names.length; start += STAT_CONCURRENCY) {
    const batch = names.slice(start, start + STAT_CONCURRENCY).map(async (bytes) => {
      const path = Buffer.concat([Buffer.from(directory), SLASH, bytes]);
      return { path, name: prefix + bytes.toString(), stats: await lstat(path).catch(skip) };
    });
    for (const { path, name, stats } of await Promise.all(batch)) {
      if (stats === null) continue;
      if (withDirectories || !stats.isDirectory()) yield { name, path, stats };
      if (stats.isDirectory() && enters(name)) yield* walkDirectoryTree(path, options, `${name}/`);
    }
  }
}

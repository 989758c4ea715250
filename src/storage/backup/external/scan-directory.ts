// The temporary directories in the cache that hold WAL segments, and so user data, while they are scanned.
//
// Each is locked while it is in use. The kernel releases the lock of a killed process, so the next run can tell which are left over.
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { tryFileLock } from "../../../platform/runtime/files/file-lock.ts";
import { listDirectory, makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";

const PREFIX = "segments-";
const TOOLS = ["barman", "pgbackrest"] as const;

export const scanCacheOf = (cacheDirectory: string, tool: (typeof TOOLS)[number]): string =>
  join(cacheDirectory, tool);

export async function withScanDirectory<T>(
  scanCache: string,
  body: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(await makeDirectory(scanCache, 0o700), PREFIX));
  await using _lock = await tryFileLock(directory, "r");
  try {
    return await body(directory);
  } finally {
    await removeTree(directory);
  }
}

async function removeIfLeftOver(directory: string): Promise<void> {
  // An empty directory may have just been created by a scan that is about to lock it.
  if ((await listDirectory(directory)).length === 0) return;
  await using lock = await tryFileLock(directory, "r");
  if (lock !== null) await removeTree(directory);
}

export async function removeLeftoverScans(scanCache: string): Promise<void> {
  for (const name of await listDirectory(scanCache).catch(ifMissingOrForbidden([])))
    if (name.startsWith(PREFIX))
      await removeIfLeftOver(join(scanCache, name)).catch(ifMissingOrForbidden(null));
}

/** Whichever tool's repository the killed run was reading. */
export async function removeAllLeftoverScans(cacheDirectory: string): Promise<void> {
  for (const tool of TOOLS) await removeLeftoverScans(scanCacheOf(cacheDirectory, tool));
}

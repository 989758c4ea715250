// Counts a claim's files and finds their owners, in memory that does not grow with the size of a directory.
// The calls are synchronous, because those of `walkDirectoryTree` take several times the CPU time, which restic needs meanwhile.
import { lstatSync, opendirSync, type Stats } from "node:fs";
import { setImmediate } from "node:timers/promises";
import type { ClaimContents } from "../history.ts";

const OWNERS_MAX = 16;
/** Other events are handled after this many entries. */
const ENTRIES_PER_TURN = 256;
const SLASH = Buffer.from("/");
/**
 * Names are bytes, which Node's types do not admit here. If the file system gives no file types, a read fails for an entry
 * that has vanished, and would lose the rest of a larger buffer.
 */
const DIRECTORY_OPTIONS = { encoding: "buffer" as BufferEncoding, bufferSize: 1 };

/** Returns undefined if the entry has vanished, or may not be read. restic reports the latter. */
function unlessUnavailable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (cause) {
    if (["ENOENT", "ENOTDIR", "EACCES"].includes((cause as NodeJS.ErrnoException).code ?? ""))
      return undefined;
    throw cause;
  }
}

/** Consecutive failed reads after which a directory counts as unavailable itself. */
const FAILED_READS_MAX = 10_000;

function* statsBelow(path: Buffer, excludedEntries: readonly string[]): Generator<Stats> {
  const directory = unlessUnavailable(() => opendirSync(path, DIRECTORY_OPTIONS));
  if (directory === undefined) return;
  try {
    for (let failedReads = 0; failedReads < FAILED_READS_MAX; ) {
      const entry = unlessUnavailable(() => directory.readSync());
      if (entry === null) return;
      failedReads = entry === undefined ? failedReads + 1 : 0;
      if (entry === undefined || excludedEntries.includes(entry.name.toString())) continue;
      const child = Buffer.concat([path, SLASH, Buffer.from(entry.name)]);
      const stats = unlessUnavailable(() => lstatSync(child));
      if (stats === undefined) continue;
      yield stats;
      if (stats.isDirectory()) yield* statsBelow(child, []);
    }
  } finally {
    directory.closeSync();
  }
}

/** `excludedEntries` are names in `directory` itself. */
export async function claimInventory(
  directory: string,
  excludedEntries: readonly string[],
  signal: AbortSignal,
): Promise<Omit<ClaimContents, "snapshot">> {
  const [users, groups] = [new Set<number>(), new Set<number>()];
  let [entries, files, bytes] = [0, 0, 0];
  for (const stats of statsBelow(Buffer.from(directory), excludedEntries)) {
    if (entries % ENTRIES_PER_TURN === 0) await setImmediate(undefined, { signal });
    entries += 1;
    if (users.size < OWNERS_MAX) users.add(stats.uid);
    if (groups.size < OWNERS_MAX) groups.add(stats.gid);
    if (!stats.isFile()) continue;
    files += 1;
    bytes += stats.size;
  }
  const sorted = (ids: ReadonlySet<number>): number[] => [...ids].sort((a, b) => a - b);
  return { files, bytes, users: sorted(users), groups: sorted(groups) };
}

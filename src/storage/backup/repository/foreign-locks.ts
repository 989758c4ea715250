// Finds the locks that `restic unlock` would remove although their process is running. restic takes a process on its own host for dead if
// it may not signal it, so a scheduler could remove the lock of a backup that root is taking, and prune under it.
import { hostname } from "node:os";
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { processAccess } from "../../../platform/runtime/process-identity.ts";

/** restic refreshes a lock every five minutes, and takes one of this age for stale whoever holds it. */
const STALE_MS = 30 * 60_000;
const lockSchema = z.object({ time: z.string(), hostname: z.string(), pid: z.number().int().positive() });

/** Returns whether there is or may be such a lock. `read` runs restic without a lock, and returns its output even if it fails. */
export async function mayHaveForeignLock(
  read: (args: readonly string[]) => Promise<string>,
): Promise<boolean> {
  if (process.getuid?.() === 0) return false;
  const listLocks = async (): Promise<string[]> =>
    (await read(["list", "locks"])).match(/^[\da-f]{64}$/gm) ?? [];
  const ids = await listLocks();
  for (const id of ids) {
    const text = await read(["cat", "lock", id, "--quiet"]);
    const lock = lockSchema.safeParse(parseJsonOrNull(text)).data;
    if (lock?.hostname !== hostname() || Date.parse(clock.wall()) - Date.parse(lock.time) > STALE_MS)
      continue;
    if (processAccess(lock.pid) === "foreign") return true;
  }
  // A refresh replaces a lock, so a new one may belong to a process whose earlier one could not be read any more.
  return (await listLocks()).some((id) => !ids.includes(id));
}

// Reserves disk space for a replica's own metadata, so that it can still stop cleanly and become a secondary after
// applications have filled the disk.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { fileSize, removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import type { BtrfsDisk } from "./disk.ts";

const RESERVE_BYTES = 8 * 2 ** 20;

/** Below this fraction of free space, snapshots that only spare a site a full resync are deleted. */
const LOW_SPACE_RATIO = 0.15;

export async function isDiskNearlyFull(directory: string, addedBytes = 0): Promise<boolean> {
  const { freeBytes, totalBytes } = await diskSpace(directory);
  return freeBytes - addedBytes < totalBytes * LOW_SPACE_RATIO;
}

export interface ReservedSpace {
  /** Creates the reserve. Returns false if the disk is too full. */
  create(): Promise<boolean>;
  /** Runs `action`. If the disk is full, releases the reserve and retries once. */
  withFallback<Result>(action: () => Promise<Result>): Promise<Result>;
}

export const isFull = (cause: unknown): boolean =>
  (cause as NodeJS.ErrnoException).code === "ENOSPC" || /No space left/.test(errorMessage(cause));

/** Frees the space of deleted files, and wakes the kernel thread that frees that of deleted snapshots. */
export async function freeDeletedSpace({
  topMount,
  btrfs,
}: Pick<BtrfsDisk, "topMount" | "btrfs">): Promise<void> {
  await runCommandOk([btrfs, "filesystem", "sync", topMount]);
}

export function reservedSpaceOn(disk: Pick<BtrfsDisk, "topMount" | "btrfs">): ReservedSpace {
  const reserveFile = join(disk.topMount, "room");
  return {
    async create() {
      if ((await fileSize(reserveFile)) === RESERVE_BYTES) return true;
      try {
        await writeFile(reserveFile, Buffer.alloc(RESERVE_BYTES), { flush: true });
        return true;
      } catch (cause) {
        if (!isFull(cause)) throw cause;
        await removeTree(reserveFile);
        return false;
      }
    },
    async withFallback(action) {
      try {
        return await action();
      } catch (cause) {
        if (!isFull(cause)) throw cause;
        await removeTree(reserveFile);
        await freeDeletedSpace(disk);
        return await action();
      }
    },
  };
}

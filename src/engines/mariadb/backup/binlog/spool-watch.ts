// Watches the size of the spool, which mariadb-binlog would fill without a limit.
import { join } from "node:path";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { diskSpace } from "../../../../platform/runtime/files/disk-space.ts";
import { fileSize, listDirectory } from "../../../../platform/runtime/files/files.ts";
import { requireSpoolSpace } from "../../../backup/spool-limit.ts";

/** A batch has to hold a whole binlog file, so the share is larger than that of a WAL spool. */
const SPOOL_SHARE = 0.8;
/** A spool that the receiver, or another writer, has brought to this share leaves next to no space. */
const FILLED_SHARE = 0.95;
const POLL_MS = 500;

async function spoolBytes(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await listDirectory(directory)) bytes += (await fileSize(join(directory, name))) ?? 0;
  return bytes;
}

export async function requireBinlogSpoolSpace(directory: string): Promise<void> {
  const bytes = await spoolBytes(directory);
  if (bytes > 0) await requireSpoolSpace(directory, bytes, SPOOL_SHARE);
}

export async function isFileSystemFilledBy(directory: string): Promise<boolean> {
  const bytes = await spoolBytes(directory);
  return bytes > 0 && bytes > FILLED_SHARE * (bytes + (await diskSpace(directory)).freeBytes);
}

/** Resolves when `signal` aborts. Throws BACKUP_SPOOL_FAILED when the spool reaches its limit. */
export async function watchBinlogSpool(directory: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await requireBinlogSpoolSpace(directory);
    await clock.sleep(POLL_MS, signal);
  }
}

// Frees the unwritten part of a consensus store's write-ahead log on an in-memory disk.
//
// etcd preallocates its current segment and a spare one, 64 MB each, and has no option for their size. On tmpfs that is
// real memory, although the store writes only kilobytes per second. A segment that was truncated simply grows when etcd
// writes past its end.
import { closeSync, fstatSync, ftruncateSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

/** What stays allocated, so that the store can write on a full disk for a while, as it can on a server. */
export const KEPT_BYTES = 2 * 1024 * 1024;
/** Far enough before the cut that the store cannot write up to it between the check and the truncation. */
const CHECKED_OFFSET = KEPT_BYTES / 4;
/** The store's records never contain so many zeros in a row. */
const UNWRITTEN = Buffer.alloc(16 * 1024);

function trimSegment(path: string, diskDevice: number): void {
  const descriptor = openSync(path, "r+");
  try {
    const { dev, size } = fstatSync(descriptor);
    if (dev !== diskDevice || size <= KEPT_BYTES) return; // A symbolic link must not lead to another disk.
    const content = Buffer.alloc(UNWRITTEN.length);
    readSync(descriptor, content, { position: CHECKED_OFFSET });
    if (content.equals(UNWRITTEN)) ftruncateSync(descriptor, KEPT_BYTES);
  } finally {
    closeSync(descriptor);
  }
}

/** `logDirectory` is relative to `disk`. Synchronous, so that no file is still open when the caller unmounts the disk. */
export function trimStoreLog(disk: string, logDirectory: string): void {
  const directory = join(disk, logDirectory);
  try {
    const { dev } = statSync(disk);
    for (const name of readdirSync(directory))
      if (/\.(?:wal|tmp)$/.test(name)) trimSegment(join(directory, name), dev);
  } catch (cause) {
    ifMissingOrForbidden(undefined)(cause); // The store has not started yet, or has just renamed a segment.
  }
}

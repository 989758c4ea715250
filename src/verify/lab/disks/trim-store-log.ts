// Frees the unwritten part of a consensus store's write-ahead log on an in-memory disk.
//
// etcd preallocates its current segment and a spare one, 64 MB each, and has no option for their size. On tmpfs that is
// real memory, of which a drill uses very little. A segment that was truncated simply grows when etcd
// writes past its end.
import { closeSync, fstatSync, ftruncateSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";

const SEGMENT_BYTES = 64_000_000;
export const KEPT_BYTES = 2 * 1024 * 1024;
/** Far enough before the cut that the store cannot write up to it between the check and the truncation. */
const CHECKED_OFFSET = KEPT_BYTES / 4;
/** The store's records never contain so many zeros in a row. */
const UNWRITTEN = Buffer.alloc(16 * 1024);

function trimSegment(path: string): void {
  const descriptor = openSync(path, "r+");
  try {
    if (fstatSync(descriptor).size <= KEPT_BYTES) return;
    const content = Buffer.alloc(UNWRITTEN.length);
    readSync(descriptor, content, { position: CHECKED_OFFSET });
    if (content.equals(UNWRITTEN)) ftruncateSync(descriptor, KEPT_BYTES);
  } finally {
    closeSync(descriptor);
  }
}

/** Skips files to which a symbolic link leads on another disk. */
function forEachSegment(disk: string, logDirectory: string, visit: (path: string) => void): void {
  const directory = join(disk, logDirectory);
  try {
    const { dev } = statSync(disk);
    for (const path of readdirSync(directory).map((name) => join(directory, name)))
      if (/\.(?:wal|tmp)$/.test(path) && statSync(path).dev === dev) visit(path);
  } catch (cause) {
    ifMissingOrForbidden(undefined)(cause); // The store has not started yet, or has just renamed a segment.
  }
}

/** `logDirectory` is relative to `disk`. Synchronous, so that no file is still open when the caller unmounts the disk. */
export const trimStoreLog = (disk: string, logDirectory: string): void =>
  forEachSegment(disk, logDirectory, trimSegment);

/** Allocates the segments again, so that a store on a full disk has the reserve that it would have on a server. */
export async function restoreStoreLog(disk: string, logDirectory: string): Promise<void> {
  const segments: string[] = [];
  forEachSegment(disk, logDirectory, (path) => segments.push(path));
  for (const path of segments) await runCommandOk(["fallocate", "--length", String(SEGMENT_BYTES), path]);
}

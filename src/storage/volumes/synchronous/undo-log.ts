// The undo log of a resync: a file that saves each chunk of a replica before it is overwritten. It lets the replica
// roll back to its last consistent state, and preserves writes that only a former primary had.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { type DiskFile, openDiskFile, readUnlessDamaged } from "../../../platform/runtime/files/disk-file.ts";
import {
  removeTree,
  fileSize,
  listDirectory,
  makeDirectory,
  syncDirectory,
} from "../../../platform/runtime/files/files.ts";
import { bootId } from "../../../platform/runtime/process-identity.ts";
import { RESYNC_CHUNK_BYTES } from "./digests.ts";
import type { SyncReplicaFiles } from "./replica-files.ts";

export interface ResyncUndoLog extends AsyncDisposable {
  /** Must be called before these bytes are written. */
  save(offset: number, bytes: number): void;
  readonly chunkCount: number;
  sync(): Promise<void>;
}

/**
 * The file begins with the boot ID, because unflushed records may have been lost if the host has restarted. A log that
 * only preserves writes has zeros instead.
 */
const BOOT_BYTES = 36;
const OFFSET_BYTES = 8;
const RECORD_BYTES = OFFSET_BYTES + RESYNC_CHUNK_BYTES;

const undoLogPath = (directory: string): string => join(directory, "before");

/** Continues an existing undo log, because a second resync attempt overwrites data that the first one wrote. */
export async function openUndoLog(
  { directory, image, fail, metadata }: SyncReplicaFiles,
  { allowsRollback } = { allowsRollback: true },
): Promise<ResyncUndoLog> {
  const header = allowsRollback ? Buffer.from(bootId()) : Buffer.alloc(BOOT_BYTES);
  await using cleanup = new AsyncDisposableStack();
  const file = cleanup.use(await openDiskFile(undoLogPath(directory), null, fail));
  const savedOffsets = new Set<number>();
  if (file.bytes < BOOT_BYTES) file.write(0, header);
  else for (const { offset } of recordsOf(file)) savedOffsets.add(offset);
  let end = BOOT_BYTES + savedOffsets.size * RECORD_BYTES;
  cleanup.move();
  return {
    save(offset, bytes) {
      for (
        let position = offset - (offset % RESYNC_CHUNK_BYTES);
        position < offset + bytes;
        position += RESYNC_CHUNK_BYTES
      ) {
        if (savedOffsets.has(position)) continue;
        const data = readUnlessDamaged(image, position, Math.min(RESYNC_CHUNK_BYTES, image.bytes - position));
        if (data === null) {
          // The log may lack a chunk only after a recorded failure, which rules out a rollback.
          if (metadata().diskFailure !== null) continue;
          const cause = new Error(`EIO: the image cannot be read at byte ${position}`);
          fail(cause);
          throw cause;
        }
        const record = Buffer.alloc(RECORD_BYTES);
        record.writeBigUInt64BE(BigInt(position));
        data.copy(record, OFFSET_BYTES);
        file.write(end, record);
        end += RECORD_BYTES;
        savedOffsets.add(position);
      }
    },
    sync: file.sync,
    get chunkCount() {
      return savedOffsets.size;
    },
    [Symbol.asyncDispose]: () => file[Symbol.asyncDispose](),
  };
}

function* recordsOf(file: DiskFile): Generator<{ offset: number; data: Buffer }> {
  // A truncated last record is ignored, because its chunk was never overwritten.
  for (let position = BOOT_BYTES; position + RECORD_BYTES <= file.bytes; position += RECORD_BYTES) {
    const record = file.read(position, RECORD_BYTES);
    yield { offset: Number(record.readBigUInt64BE()), data: record.subarray(OFFSET_BYTES) };
  }
}

/** False if there is no undo log, or the host has restarted since it was written. */
export async function canRollBack(directory: string): Promise<boolean> {
  if (!(await hasUndoLog(directory))) return false;
  await using file = await openDiskFile(undoLogPath(directory), null);
  return file.bytes >= BOOT_BYTES && file.read(0, BOOT_BYTES).toString() === bootId();
}

/** Rolls the image back. Returns false if that is impossible. */
export async function rollBackResync({
  directory,
  image,
  fail,
  metadata,
}: SyncReplicaFiles): Promise<boolean> {
  if (metadata().diskFailure !== null || !(await canRollBack(directory))) return false;
  await using file = await openDiskFile(undoLogPath(directory), null, fail);
  await file.sync(); // fails if records were lost in a write-back
  for (const { offset, data } of recordsOf(file))
    image.write(offset, data.subarray(0, Math.min(data.length, image.bytes - offset)));
  await image.sync();
  return true;
}

export const removeUndoLog = (directory: string): Promise<void> => removeTree(undoLogPath(directory));

export const hasUndoLog = async (directory: string): Promise<boolean> =>
  (await fileSize(undoLogPath(directory))) !== null;

const PRESERVED_PREFIX = "only-here-before-epoch-";

/** Moves the preserved undo logs out of a replica that is about to be removed. `target` is on the same file system. */
export async function movePreservedUndoLogs(directory: string, target: string): Promise<void> {
  for (const name of await listDirectory(directory)) {
    if (!name.startsWith(PRESERVED_PREFIX)) continue;
    await rename(join(directory, name), await unusedPath(join(await makeDirectory(target), name)));
    await syncDirectory(target);
  }
}

async function unusedPath(basePath: string): Promise<string> {
  let path = basePath;
  for (let next = 2; (await fileSize(path)) !== null; next += 1) path = `${basePath}.${next}`;
  return path;
}

/** Renames the undo log to preserve it for the operator, and returns its path. */
export async function preserveUndoLog(directory: string, epoch: number): Promise<string> {
  const path = await unusedPath(join(directory, `${PRESERVED_PREFIX}${epoch}`));
  await rename(undoLogPath(directory), path);
  await syncDirectory(directory);
  return path;
}

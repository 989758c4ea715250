// A worker thread that compresses an archive on its way to the repository (compress-archive.ts). It runs at low priority, so
// that it does not slow down a database on the same host.
import { readSync, writeSync } from "node:fs";
import { handleThreadRequests, lowerThreadPriority } from "../../../platform/runtime/threads.ts";
import { BACKUP_NICE } from "./nice.ts";
import { compressArchive } from "../../../engines/backup/compression/compress-archive.ts";
import { splitArchive } from "../../../engines/backup/compression/split-archive.ts";
import type { ArchivePacking } from "../../../engines/backup/repository-contract.ts";

/** After `partBytes` the thread replies with `more`, and the next request supplies a new output. */
export interface ArchivePackingTask extends ArchivePacking {
  /** File descriptors. */
  readonly input: number;
  readonly output: number;
  /** Shared memory. Its element is 1 while the thread waits for input. */
  readonly isReading: Int32Array;
}

export interface PackedPart {
  readonly more: boolean;
  /** The size before compression. */
  readonly bytes: number;
  readonly member: string | null;
}

function beginPacking({
  input,
  isReading,
  format = "tar",
  member,
  partBytes,
}: ArchivePackingTask): (output: number) => PackedPart {
  let bytes = 0;
  const memberParts: Buffer[] = [];
  function read(into: Buffer): number {
    Atomics.store(isReading, 0, 1);
    const bytesRead = readSync(input, into);
    Atomics.store(isReading, 0, 0);
    bytes += bytesRead;
    return bytesRead;
  }
  const onContent = (part: Buffer) => void memberParts.push(Buffer.from(part));
  const packed = compressArchive(
    splitArchive(format, read, member === null ? undefined : { name: member, onContent }),
    partBytes,
  );
  return (output) => {
    while (true) {
      const { done, value } = packed.next();
      if (done === true || value === "next-part")
        return {
          more: done !== true,
          bytes,
          member: memberParts.length === 0 ? null : Buffer.concat(memberParts).toString(),
        };
      for (let offset = 0; offset < value.length; ) offset += writeSync(output, value, offset);
    }
  };
}

lowerThreadPriority(BACKUP_NICE);
let packPart: ReturnType<typeof beginPacking> | null = null;
handleThreadRequests((request) => {
  const task = request as ArchivePackingTask;
  packPart ??= beginPacking(task);
  return packPart(task.output);
});

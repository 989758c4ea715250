// The size and the free space of the file system that holds a path.
import { statfs } from "node:fs/promises";

export interface DiskSpace {
  /** 0 on some network and FUSE file systems. */
  readonly totalBytes: number;
  /** Without the blocks that are reserved for root. */
  readonly freeBytes: number;
  /** 0 where inodes are not counted, as on btrfs. */
  readonly totalInodes: number;
  readonly freeInodes: number;
}

export async function diskSpace(path: string): Promise<DiskSpace> {
  const { bsize, blocks, bavail, files, ffree } = await statfs(path);
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalInodes: files, freeInodes: ffree };
}

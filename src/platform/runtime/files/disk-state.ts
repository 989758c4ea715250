// The free space of the file system that holds a directory, and whether the directory can be written to.
import { access, constants, stat } from "node:fs/promises";
import { type DiskSpace, diskSpace } from "./disk-space.ts";

export interface DiskState extends DiskSpace {
  readonly directory: string;
  /** Equal for directories on one file system. */
  readonly device: number;
}

/** Returns the system's error code, such as EROFS or ENOENT, if the directory can't be written to. */
export async function diskState(directory: string): Promise<DiskState | string> {
  try {
    await access(directory, constants.W_OK);
    const { dev: device } = await stat(directory);
    return { directory, device, ...(await diskSpace(directory)) };
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code ?? String(cause);
  }
}

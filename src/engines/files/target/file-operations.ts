// The file system calls of a measurement. They may block forever, so only the helper process (file-helper.ts) runs them.
import { constants } from "node:fs";
import {
  access,
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  readlink,
  realpath,
  rm,
  unlink,
} from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { EXT_TYPES, findMount, type Mount } from "./mounts.ts";

export type SyncCall = "fsync" | "fdatasync" | "none";

export interface DirectoryFacts {
  readonly path: string;
  readonly mount: Mount;
  readonly fstab: string;
  readonly freeBytes: number;
  /** The error code of access(2) for writing; null if it is allowed. */
  readonly notWritable: string | null;
}

const READ_BYTES = 1024 * 1024;
/** Longer than any record's text, which a short write may have moved across the end of a chunk. */
const CARRIED_CHARACTERS = 512;

const codeOf = (cause: unknown): string => (cause as NodeJS.ErrnoException).code ?? "EIO";
const handles = new Map<number, FileHandle>();

async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, "r");
  await directory.sync().catch((cause: unknown) => {
    // Network file systems change directories synchronously, and some do not implement the call.
    if (codeOf(cause) !== "EINVAL") throw cause;
  });
}

/** Adds the options that ext4 omits from mountinfo. `device` is st_dev, and `root` holds /proc and /sys. */
export async function withSuperblockOptions(mount: Mount, device: bigint, root = "/"): Promise<Mount> {
  if (!EXT_TYPES.includes(mount.type)) return mount;
  // As in major(3) and minor(3), for Linux's 12-bit major and 20-bit minor numbers.
  const deviceNumber = `${(device >> 8n) & 0xfffn}:${(device & 0xffn) | ((device >> 12n) & 0xfff00n)}`;
  try {
    const name = basename(await readlink(join(root, "sys/dev/block", deviceNumber)));
    const options = await readFile(join(root, "proc/fs/ext4", name, "options"), "utf8");
    return { ...mount, options: [...mount.options, ...options.trim().split("\n")] };
  } catch (cause) {
    const incompleteReason = `the options of device ${deviceNumber} cannot be read from /proc/fs/ext4 (${codeOf(cause)})`;
    return { ...mount, incompleteReason };
  }
}

export const FILE_OPERATIONS = {
  async inspect(directory: string): Promise<DirectoryFacts> {
    // Opening the directory also triggers an automount.
    await using handle = await open(directory, constants.O_RDONLY | constants.O_DIRECTORY);
    const [, id = ""] =
      /^mnt_id:\s*(\d+)/m.exec(await readFile(`/proc/self/fdinfo/${handle.fd}`, "utf8")) ?? [];
    const listedMount = findMount(await readFile("/proc/self/mountinfo", "utf8"), id);
    if (listedMount === null) throw new Error("its file system is not in /proc/self/mountinfo");
    const mount = await withSuperblockOptions(listedMount, (await handle.stat({ bigint: true })).dev);
    const { freeBytes } = await diskSpace(directory);
    const fstab = await readFile("/etc/fstab", "utf8").catch((cause: unknown) => {
      if (codeOf(cause) === "ENOENT" || codeOf(cause) === "EACCES") return "";
      throw cause;
    });
    const notWritable = await access(directory, constants.W_OK).then(() => null, codeOf);
    return { path: await realpath(directory), mount, fstab, freeBytes, notWritable };
  },

  async createDirectory(path: string): Promise<void> {
    await mkdir(path);
    await syncDirectory(path);
    await syncDirectory(dirname(path));
  },

  /** Never creates the directory, so it fails on an empty mount point. Returns the descriptor. */
  async openJournal(path: string): Promise<number> {
    const handle = await open(path, "a");
    // Any call may be the one that creates the file, or may overtake it.
    await syncDirectory(dirname(path)).catch(async (cause: unknown) => {
      await handle.close();
      throw cause;
    });
    handles.set(handle.fd, handle);
    return handle.fd;
  },

  /** Pads the record to `bytes`, and sends it with one write(2). */
  async append(descriptor: number, record: string, bytes: number, sync: SyncCall): Promise<void> {
    const handle = handles.get(descriptor);
    if (handle === undefined) throw new RangeError(`descriptor ${descriptor} is not open`);
    const { bytesWritten } = await handle.write(Buffer.from(`${record.padEnd(bytes - 1)}\n`));
    if (bytesWritten < bytes) throw new Error(`only ${bytesWritten} of ${bytes} bytes were written`);
    if (sync === "fsync") await handle.sync();
    if (sync === "fdatasync") await handle.datasync();
  },

  async close(descriptor: number): Promise<void> {
    const handle = handles.get(descriptor);
    handles.delete(descriptor);
    await handle?.close();
  },

  /** Changing the directory first proves that the file system responds, and makes an NFS client drop its cached listing. */
  async listDirectory(path: string, changeFirst: boolean): Promise<readonly string[]> {
    if (changeFirst) {
      await (await open(join(path, "probe"), "w")).close();
      await unlink(join(path, "probe"));
    }
    return (await readdir(path)).sort();
  },

  /**
   * Reads up to `chunks` MiB from `offset` with O_DIRECT. Returns the first group of each match, and the place to continue at
   * (null at the end of the file). Anything else is ignored: lost blocks read as zeros or as older data.
   */
  async readRecords(
    path: string,
    pattern: string,
    from: ReadPosition,
    chunks: number,
    direct: boolean,
  ): Promise<{ readonly ids: readonly string[]; readonly next: ReadPosition | null }> {
    await using handle = await open(path, constants.O_RDONLY | constants.O_DIRECT).catch((cause: unknown) => {
      if (direct || codeOf(cause) !== "EINVAL") throw cause;
      return open(path, "r");
    });
    // O_DIRECT needs an aligned buffer, and V8 allocates resizable ones in whole pages.
    const buffer = Buffer.from(new ArrayBuffer(READ_BYTES, { maxByteLength: READ_BYTES }));
    const ids: string[] = [];
    let { offset, carried } = from;
    for (let chunk = 0; chunk < chunks; chunk += 1) {
      const { bytesRead } = await handle.read(buffer, 0, READ_BYTES, offset);
      if (bytesRead === 0) return { ids, next: null };
      const text = carried + buffer.toString("latin1", 0, bytesRead);
      let end = 0;
      for (const match of text.matchAll(new RegExp(pattern, "g"))) {
        ids.push(match[1] ?? "");
        end = match.index + match[0].length;
      }
      carried = text.slice(Math.max(end, text.length - CARRIED_CHARACTERS));
      offset += bytesRead;
      // A direct read cannot continue at an unaligned offset, which only the end of the file produces.
      if (bytesRead % 512 !== 0) return { ids, next: null };
    }
    return { ids, next: { offset, carried } };
  },

  /** NFS keeps a removed file as .nfsXXXX until it has been closed. */
  removeDirectory: (path: string): Promise<void> => rm(path, { recursive: true, force: true, maxRetries: 5 }),
};

export interface ReadPosition {
  readonly offset: number;
  /** The text before the offset that may begin a record. */
  readonly carried: string;
}

export type FileOperations = typeof FILE_OPERATIONS;

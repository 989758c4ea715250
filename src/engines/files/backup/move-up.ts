// Moves a restored directory's content and its own attributes to the target. restic restores a directory under its name, one level down.
// Node.js can set neither extended attributes nor nanoseconds, so cp(1) and touch(1) do.
import { chmod, lstat, mkdtemp, readdir, rename } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";

const OWNER_WRITE = 0o200;

/** `from` is an empty directory. "mode" includes the ACLs. */
const copyAttributes = (from: string, to: string, attributes: string, signal: AbortSignal) =>
  runCommandOk(["cp", "-R", "-T", `--preserve=${attributes}`, "--", from, to], { signal });

/** Removes an inherited default ACL, which every file restored below `staging` would otherwise get. */
export async function removeDefaultAcl(staging: string, signal: AbortSignal): Promise<void> {
  const emptyDirectory = await mkdtemp(join(tmpdir(), "outlast-plain-"));
  try {
    await copyAttributes(emptyDirectory, staging, "mode", signal);
  } finally {
    await removeTree(emptyDirectory);
  }
}

/** Leaves the attributes of `target` as they are. */
export async function moveContents(source: string, target: string): Promise<void> {
  await whileWritable(source, async (path) => {
    for (const child of await readdir(path, { encoding: "buffer" })) {
      const [from, to] = [source, target].map((parent) =>
        Buffer.concat([Buffer.from(`${parent}/`), child]),
      ) as [Buffer, Buffer];
      await whileWritable(from, async () => {
        await rename(from, to);
        return to;
      });
    }
    return path;
  });
}

/** `staging` lies in `target`, holds the restored directory, and is removed. */
export async function moveRestoredUp(staging: string, target: string, signal: AbortSignal): Promise<void> {
  const [name = ""] = await listDirectory(staging);
  const restoredRoot = join(staging, name);
  const { atimeNs, mtimeNs } = await lstat(restoredRoot, { bigint: true });
  await moveContents(restoredRoot, target);
  await copyAttributes(
    restoredRoot,
    target,
    process.getuid?.() === 0 ? "mode,xattr,ownership" : "mode,xattr",
    signal,
  );
  await whileWritable(target, async (path) => {
    await removeTree(staging);
    return path;
  });
  await runCommandOk(["touch", "-a", "-d", epochText(atimeNs), "--", target], { signal });
  await runCommandOk(["touch", "-m", "-d", epochText(mtimeNs), "--", target], { signal });
}

/** Only root can move a read-only directory, or anything out of one. `change` returns where the directory is afterwards. */
async function whileWritable<Path extends string | Buffer>(
  path: Path,
  change: (path: Path) => Promise<Path>,
): Promise<void> {
  const stats = await lstat(path);
  const isReadOnly = stats.isDirectory() && (stats.mode & OWNER_WRITE) === 0;
  if (isReadOnly) await chmod(path, stats.mode | OWNER_WRITE);
  const moved = await change(path);
  if (isReadOnly) await chmod(moved, stats.mode);
}

function epochText(ns: bigint): string {
  const digits = String(ns < 0n ? -ns : ns).padStart(10, "0");
  return `@${ns < 0n ? "-" : ""}${digits.slice(0, -9)}.${digits.slice(-9)}`;
}

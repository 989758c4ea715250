// File systems on loop devices whose writes can be made to fail, and whose power can be cut. Needs root.
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { runCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { formatBtrfsImage } from "../../../src/storage/volumes/asynchronous/format-image.ts";

const MIB = 2 ** 20;

export async function btrfsTools(): Promise<{ readonly btrfs: string; readonly mkfs: string }> {
  const { btrfs = "btrfs", "mkfs.btrfs": mkfs = "mkfs.btrfs" } = orThrow(
    await provideSystemTools(["btrfs", "mkfs.btrfs"], defaultCacheDirectory(), AbortSignal.timeout(120_000)),
  ).paths;
  return { btrfs, mkfs };
}

/** The disk is thinly provisioned: while its pool is full, writes to new blocks fail when they are synced. */
export async function thinDisk(undo: AsyncDisposableStack, kind: "ext4" | "btrfs") {
  const root = mkdtempSync(join(tmpdir(), "outlast-thin-disk-"));
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  const [pool, at] = [join(root, "pool"), join(root, "mounted")];
  const [image, filler] = [join(pool, "disk"), join(pool, "filler")];
  for (const directory of [pool, at]) mkdirSync(directory);
  await runCommandOk(["mount", "-t", "tmpfs", "-o", `size=${200 * MIB}`, "pool", pool]);
  undo.defer(async () => void (await runCommandOk(["umount", "--lazy", pool])));
  await runCommandOk(["truncate", "-s", String((kind === "ext4" ? 128 : 300) * MIB), image]);
  if (kind === "ext4") await runCommandOk(["mkfs.ext4", "-b", "4096", "-q", image]);
  else await formatBtrfsImage((await btrfsTools()).mkfs, image, AbortSignal.timeout(120_000));
  // The journal and the inode tables are allocated, so that only file data is affected by a full pool.
  if (kind === "ext4") await runCommandOk(["fallocate", "-l", String(128 * MIB), image]);
  const mount = () =>
    runCommandOk(["mount", "-o", kind === "ext4" ? "loop,noinit_itable" : "loop", image, at]);
  await mount();
  undo.defer(async () => void (await runCommandOk(["umount", "--lazy", at])));
  return {
    at,
    async fail() {
      await runCommandOk(["sync", "-f", at]);
      if (kind === "ext4") await runCommandOk(["fstrim", at]);
      await runCommand(["dd", "if=/dev/zero", `of=${filler}`, "bs=1M"]); // ends with ENOSPC
    },
    heal: () => rmSync(filler),
    /** Keeps exactly what the file system has sent to its disk so far. No file on it may be open. */
    async cutPower() {
      await runCommandOk(["cp", "--sparse=always", image, `${image}.cut`]);
      await runCommandOk(["umount", at]);
      renameSync(`${image}.cut`, image);
      await mount();
    },
  };
}

/** A file system on which syncs can be made to hang, while writes to the page cache continue. */
export async function hangingDisk(undo: AsyncDisposableStack) {
  const outer = await thinDisk(undo, "ext4");
  const [image, at] = [join(outer.at, "disk"), join(outer.at, "mounted")];
  mkdirSync(at);
  await runCommandOk(["mkfs.ext4", "-q", "-b", "4096", "-O", "^has_journal", image, "64M"]);
  await runCommandOk(["mount", "-o", "loop,noinit_itable", image, at]);
  undo.defer(async () => void (await runCommandOk(["umount", "--lazy", at])));
  return {
    at,
    /** Another process thaws the disk, so that it does not stay frozen if this one blocks or is killed. */
    async hang(): Promise<AsyncDisposable> {
      const script = 'fsfreeze --freeze "$0" && echo; timeout 45 cat; fsfreeze --unfreeze "$0"';
      const freezer = await startProcess(["sh", "-c", script, outer.at], {
        stdio: ["pipe", "pipe", "inherit"],
        detached: true,
      });
      await once(freezer.process.stdout as NodeJS.ReadableStream, "data", {
        signal: AbortSignal.timeout(30_000),
      });
      return {
        async [Symbol.asyncDispose]() {
          freezer.process.stdin?.end();
          await freezer.exited;
        },
      };
    },
  };
}

/** Returns the file as it is on disk, bypassing the page cache. */
export async function copyFromDisk(file: string, copy: string): Promise<string> {
  await runCommandOk(["dd", `if=${file}`, `of=${copy}`, "bs=1M", "iflag=direct"]);
  return copy;
}

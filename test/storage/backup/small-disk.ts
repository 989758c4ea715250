// A small file system that a test can fill. It needs private namespaces.
import { appendFileSync, statfsSync } from "node:fs";
import { mkdtemp, rm, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { assertInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";

const REFILL_MS = 10;

export async function mountSmallDisk(megabytes: number) {
  assertInPrivateNamespaces();
  const path = await mkdtemp(join(tmpdir(), "outlast-disk-"));
  await runCommandOk(["mount", "-t", "tmpfs", "-o", `size=${megabytes}m,mode=700`, "tmpfs", path]);
  const filler = join(path, "filler");
  const fill = () => runCommand(["dd", "if=/dev/zero", `of=${filler}`, "bs=1M", `count=${megabytes}`]);
  let refilling: NodeJS.Timeout | undefined;
  function refill(): void {
    const { bavail, bsize } = statfsSync(path);
    try {
      if (bavail > 0) appendFileSync(filler, Buffer.alloc(bavail * bsize));
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
    }
  }
  return {
    path,
    fill,
    /** Also takes the space that a server frees afterwards. */
    async keepFull() {
      await fill();
      refilling = setInterval(refill, REFILL_MS);
    },
    free() {
      clearInterval(refilling);
      return rm(filler);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(refilling);
      await runCommandOk(["umount", "--lazy", path]);
      await rmdir(path);
    },
  };
}

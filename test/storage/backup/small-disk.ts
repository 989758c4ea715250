// A small file system that a test can fill. It needs private namespaces.
import { mkdtemp, rm, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { assertInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";

export async function mountSmallDisk(megabytes: number) {
  assertInPrivateNamespaces();
  const path = await mkdtemp(join(tmpdir(), "outlast-disk-"));
  await runCommandOk(["mount", "-t", "tmpfs", "-o", `size=${megabytes}m,mode=700`, "tmpfs", path]);
  const filler = join(path, "filler");
  return {
    path,
    fill: () => runCommand(["dd", "if=/dev/zero", `of=${filler}`, "bs=1M", `count=${megabytes}`]),
    free: () => rm(filler),
    async [Symbol.asyncDispose]() {
      await runCommandOk(["umount", "--lazy", path]);
      await rmdir(path);
    },
  };
}

// Creates a volume's file system on a host that has a broken mount. Needs root.
import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { volumeMountObstacle } from "../../../src/storage/volumes/mount.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

/** The FUSE mount has no server once `mount` exits, and another mount names a file on it as its source. */
const BESIDE_DEAD_MOUNT = `mkdir dead other
mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 dead dead 3<>/dev/fuse
mount -c -t tmpfs "$PWD/dead/image" other
exec "$@"`;

const moduleOf = (path: string) => JSON.stringify(import.meta.resolve(`../../../src/${path}`));
const OPEN_DISK = `
import { statfsSync } from "node:fs";
import { systemClock as clock } from ${moduleOf("platform/runtime/clock.ts")};
import { defaultCacheDirectory } from ${moduleOf("platform/runtime/directories.ts")};
import { openBtrfsDisk } from ${moduleOf("storage/volumes/asynchronous/disk.ts")};
const context = { cacheDirectory: defaultCacheDirectory(), clock, signal: AbortSignal.timeout(120_000), log: console.error };
await using disk = await openBtrfsDisk(process.cwd(), 300 * 2 ** 20, context);
process.stdout.write(statfsSync(disk.topMount).type.toString(16));`;
const BTRFS_SUPER_MAGIC = "9123683e";

test("an asynchronous volume is created although another mount's server has died", { skip }, async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-format-"));
  const node = [process.execPath, "--input-type=module", "--eval", OPEN_DISK];
  const { stdout } = await runCommandOk(
    ["unshare", "--mount", "sh", "-ec", BESIDE_DEAD_MOUNT, "sh", ...node],
    {
      cwd: directory.path,
      inheritsEnvironment: true,
      timeoutMs: 180_000,
    },
  );
  assert.equal(stdout, BTRFS_SUPER_MAGIC);
});

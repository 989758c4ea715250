// Snapshots of claims on a real btrfs. Needs root.
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { openClaimCopies } from "../../../src/storage/volumes/claims/copies.ts";
import { loopMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { btrfsTools, thinDisk } from "./test-disks.ts";

const skip = (await loopMountObstacle())?.message ?? false;

test("files that cannot share blocks are copied only if the volume has room", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { at } = await thinDisk(undo, "btrfs");
  process.env["PATH"] += `:${dirname((await btrfsTools()).btrfs)}`;
  await runCommandOk(["btrfs", "subvolume", "create", join(at, "live")]);
  const data = join(at, "live/data");
  mkdirSync(join(data, "db"), { recursive: true });
  await runCommandOk(["chattr", "+C", join(data, "db")]);
  writeFileSync(join(data, "db/file"), Buffer.alloc(130e6, "x"));
  await using copies = await openClaimCopies(at, data, systemClock);
  const takeSnapshot = () => copies.change({ kind: "snapshot", source: "db", name: "_snapshot_a" });
  await assert.rejects(takeSnapshot(), /no room for a full copy/);
  assert.deepEqual(readdirSync(data), ["db"]);
  truncateSync(join(data, "db/file"), 8_192);
  await takeSnapshot();
  assert.equal(readFileSync(join(data, "_snapshot_a/data/file"), "utf8"), "x".repeat(8_192));
});

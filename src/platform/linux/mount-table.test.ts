import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommandOk } from "../runtime/process.ts";
import { isMountPoint, mountAt, parseMountTable, readOwnMounts, showsPartOf } from "./mount-table.ts";

test("this machine's mounts are read as findmnt reads them", async () => {
  // Other tests mount and unmount elsewhere.
  const isStable = (point: string) => /^\/(?:$|proc|sys|dev)/.test(point);
  const { stdout } = await runCommandOk(["findmnt", "--raw", "--noheadings", "--output", "TARGET,FSTYPE"]);
  const actual = (await readOwnMounts()).filter(({ point }) => isStable(point));
  assert.deepEqual(
    actual.map(({ point, type }) => `${point} ${type}`).toSorted(),
    stdout
      .split("\n")
      .filter((line) => isStable(line.split(" ")[0] ?? ""))
      .toSorted(),
  );
  assert.deepEqual([await isMountPoint("/proc"), await isMountPoint("/proc/self")], [true, false]);
});

test("the uppermost mount is found whatever the order, and only its own directories are part of it", () => {
  const mounts = parseMountTable(
    [
      "41 40 0:50 /live /srv/my\\040disk rw shared:7 - btrfs /dev/loop0 rw",
      "40 1 8:1 / /srv/my\\040disk rw - ext4 /dev/sda1 rw",
      "42 1 0:50 /live/a /a rw - btrfs /dev/loop0 rw",
      "43 1 0:50 /lively /b rw - btrfs /dev/loop0 rw",
      "44 1 0:50 / /top rw - btrfs /dev/loop0 rw",
    ].join("\n"),
  );
  const volume = mountAt(mounts, "/srv/my disk");
  assert.deepEqual(
    mounts.filter((each) => showsPartOf(volume, each)).map(({ id }) => id),
    ["41", "42"],
  );
});

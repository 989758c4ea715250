// `volume ship` with a destination that loses power or fails to write. Needs root and btrfs.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Clock, systemClock } from "../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { btrfsDiskObstacle } from "../../../src/storage/volumes/asynchronous/disk.ts";
import { btrfsShipper } from "../../../src/storage/volumes/shipping/btrfs.ts";
import { SNAPSHOTS_DIRECTORY } from "../../../src/storage/volumes/shipping/nested-data.ts";
import { cloneSnapshot } from "../../../src/storage/volumes/standalone/snapshots.ts";
import { btrfsTools, thinDisk } from "./test-disks.ts";

const skip = (await btrfsDiskObstacle())?.message ?? false;
const ORDERS = randomBytes(8 * 2 ** 20);

async function shipping(t: TestContext) {
  const undo = new AsyncDisposableStack();
  t.after(() => undo.disposeAsync());
  const [source, destination] = [await thinDisk(undo, "btrfs"), await thinDisk(undo, "btrfs")];
  const { btrfs } = await btrfsTools();
  const [shop, folder] = [join(source.at, "shop"), join(destination.at, "snapshots")];
  await runCommandOk([btrfs, "subvolume", "create", shop]);
  mkdirSync(folder);
  const shipper = (program = btrfs, clock: Clock = systemClock) =>
    btrfsShipper(async () => program, clock, AbortSignal.timeout(120_000));
  const ship = async (by = shipper()) => (await by.ship(shop, { host: null, folder }, 10)).name;
  const first = await ship();
  writeFileSync(join(shop, "orders"), ORDERS);
  return {
    btrfs,
    source,
    destination,
    folder,
    first,
    shipper,
    ship,
    listed: () => shipper().moments({ host: null, folder }),
    async assertLatestIsIntact() {
      const clone = join(destination.at, "opened");
      await cloneSnapshot(shipper(), folder, clone, undefined);
      assert.ok(readFileSync(join(clone, "orders")).equals(ORDERS));
    },
  };
}

test("a snapshot that was reported as replicated survives a power failure", { skip }, async (t) => {
  const { destination, ship, assertLatestIsIntact } = await shipping(t);
  await ship();
  await destination.cutPower();
  await assertLatestIsIntact();
});

test("a snapshot that was received but not synced is neither offered nor built on", { skip }, async (t) => {
  const { btrfs, source, destination, folder, first, shipper, ship, listed, assertLatestIsIntact } =
    await shipping(t);
  const interrupted = join(source.at, "btrfs");
  writeFileSync(interrupted, `#!/bin/sh\n${btrfs} "$@" && [ "$1" != receive ]\n`, { mode: 0o700 });
  await assert.rejects(ship(shipper(interrupted)));
  await destination.cutPower();
  assert.deepEqual(await listed(), [first]);
  const next = await ship();
  assert.deepEqual(
    readdirSync(folder)
      .filter((name) => !name.startsWith("."))
      .toSorted(),
    [first, next],
  );
  await assertLatestIsIntact();
});

test("a snapshot that the destination's disk fails to store is not reported", { skip }, async (t) => {
  const { destination, first, ship, listed, assertLatestIsIntact } = await shipping(t);
  await destination.fail();
  await assert.rejects(ship());
  destination.heal();
  await destination.cutPower();
  assert.deepEqual(await listed(), [first]);
  await ship();
  await assertLatestIsIntact();
});

test("a snapshot that an earlier release left unsynced is on disk before it is listed", {
  skip,
}, async (t) => {
  const { btrfs, source, destination, folder, first, listed, assertLatestIsIntact } = await shipping(t);
  const name = new Date(Date.parse(first) + 1).toISOString();
  const script = '"$0" subvolume snapshot -r "$1/shop" "$1/$2" && "$0" send "$1/$2" | "$0" receive "$3"';
  await runCommandOk(["sh", "-c", script, btrfs, source.at, name, folder]);
  assert.deepEqual(await listed(), [first, name]);
  await destination.cutPower();
  await assertLatestIsIntact();
});

for (const isDamaged of [true, false])
  test(`an earlier release's snapshot is ${isDamaged ? "not the base if a power failure damaged it" : "the base if it is intact"}`, {
    skip,
  }, async (t) => {
    const { btrfs, source, destination, folder, first, shipper, assertLatestIsIntact } = await shipping(t);
    const [shop, name] = [join(source.at, "shop"), new Date(Date.parse(first) + 1).toISOString()];
    const snapshot = join(shop, SNAPSHOTS_DIRECTORY, name);
    const script = '"$0" subvolume snapshot -r "$1" "$2" && "$0" send "$2" | "$0" receive "$3"';
    await runCommandOk(["sh", "-c", script, btrfs, shop, snapshot, folder]);
    if (isDamaged) await destination.cutPower();
    assert.equal(readFileSync(join(folder, name, "orders")).equals(ORDERS), !isDamaged);
    const { since, damagedBase } = await shipper().ship(shop, { host: null, folder }, 10);
    assert.deepEqual([since, damagedBase], isDamaged ? [null, name] : [name, undefined]);
    await assertLatestIsIntact();
  });

test("the latest snapshot is opened although the clock was set back", { skip }, async (t) => {
  const { btrfs, shipper, ship, assertLatestIsIntact } = await shipping(t);
  await ship(shipper(btrfs, { ...systemClock, wall: () => "2001-01-01T00:00:00.000Z" }));
  await assertLatestIsIntact();
});

test("a failed transfer leaves no snapshot that would fill the source", { skip }, async (t) => {
  const { btrfs, source, first, shipper, ship } = await shipping(t);
  const refusing = join(source.at, "btrfs");
  writeFileSync(refusing, `#!/bin/sh\n[ "$1" != receive ] && exec ${btrfs} "$@"\n`, { mode: 0o700 });
  await assert.rejects(ship(shipper(refusing)));
  assert.deepEqual(readdirSync(join(source.at, "shop", SNAPSHOTS_DIRECTORY)), [first]);
});

test("another subvolume does not displace the snapshots at a destination", { skip }, async (t) => {
  const { btrfs, source, folder, shipper, ship, assertLatestIsIntact } = await shipping(t);
  const base = await ship();
  const other = join(source.at, "other");
  await runCommandOk([btrfs, "subvolume", "create", other]);
  await assert.rejects(shipper().ship(other, { host: null, folder }, 1), /another subvolume/);
  await assertLatestIsIntact();
  // The right source is accepted even without a common snapshot.
  await runCommandOk([btrfs, "subvolume", "delete", join(source.at, "shop", SNAPSHOTS_DIRECTORY, base)]);
  await ship();
});

test("a snapshot that was made writable at the destination is not deleted", { skip }, async (t) => {
  const { btrfs, folder, first, ship } = await shipping(t);
  await runCommandOk([btrfs, "property", "set", "-f", "-ts", join(folder, first), "ro", "false"]);
  writeFileSync(join(folder, first, "invoice"), "paid");
  await assert.rejects(ship(), /made writable/);
  assert.equal(readFileSync(join(folder, first, "invoice"), "utf8"), "paid");
});

test("a transfer that makes no progress ends with an error", { skip }, async (t) => {
  const { btrfs, source, shipper, ship } = await shipping(t);
  const hanging = join(source.at, "btrfs");
  writeFileSync(hanging, `#!/bin/sh\n[ "$1" = receive ] && exec sleep 20\nexec ${btrfs} "$@"\n`, {
    mode: 0o700,
  });
  const fast: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(ms / 6_000, signal) };
  await assert.rejects(ship(shipper(hanging, fast)), /no progress/);
});

test("a listing during a transfer leaves a write-back error for the transfer to see", { skip }, async (t) => {
  const { destination, folder, first, listed } = await shipping(t);
  writeFileSync(join(folder, "2100-01-01T00:00:00.000Z.partial"), "");
  await destination.fail();
  writeFileSync(join(folder, "arriving"), ORDERS);
  assert.deepEqual(await listed(), [first]);
  await assert.rejects(runCommandOk(["sync", "-f", folder]));
});

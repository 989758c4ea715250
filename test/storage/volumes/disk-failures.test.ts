// Synchronous replicas whose disks fail or hang. Needs root.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../src/core/outcome.ts";
import { openDiskFile } from "../../../src/platform/runtime/files/disk-file.ts";
import { secondaryObservation } from "../../../src/storage/volumes/member/replication-view.ts";
import { loopMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { formatVolumeStatus, volumeStatusOf } from "../../../src/storage/volumes/standalone/status.ts";
import type { SyncReplica } from "../../../src/storage/volumes/synchronous/replica.ts";
import { until } from "../../support/until.ts";
import { openNbdClient } from "./nbd-client.ts";
import { refusalOf, startReplicaPair, TEST_VOLUME } from "./replica-pair.ts";
import { copyFromDisk, hangingDisk, thinDisk } from "./test-disks.ts";

const skip = (await loopMountObstacle())?.message ?? false;
const ORDERS = randomBytes(2 ** 20);
const OFFSET = 8 * 2 ** 20;
const WITHIN_MS = 30_000;

async function servingPair(undo: AsyncDisposableStack, options: Parameters<typeof startReplicaPair>[2]) {
  const pair = await startReplicaPair(undo, TEST_VOLUME, options);
  orThrow(await pair.a.volume.promote(1, true));
  const client = await openNbdClient(pair.a.volume.socket);
  undo.defer(client.end);
  await client.write(0, "paid");
  assert.equal(await client.flush(), 0);
  return { ...pair, client };
}

async function imageOnDisk(undo: AsyncDisposableStack, { directory }: { readonly directory: string }) {
  const copies = mkdtempSync(join(tmpdir(), "outlast-image-copy-"));
  undo.defer(() => rmSync(copies, { recursive: true }));
  return readFileSync(await copyFromDisk(join(directory, "image"), join(copies, "image")));
}

const observationOf = (volume: SyncReplica) =>
  secondaryObservation(
    { replica: volume.status(), engine: "none", acknowledgement: { count: 0, members: [] } },
    { name: "peer", address: "192.0.2.1" },
  );

test("a file keeps failing after a failed sync, until its cache is discarded", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const file = undo.use(await openDiskFile(join(disk.at, "image"), TEST_VOLUME.bytes));
  await disk.fail();
  file.write(OFFSET, ORDERS);
  await assert.rejects(file.sync());
  disk.heal();
  await assert.rejects(file.sync());
  assert.throws(() => file.write(0, ORDERS));
  assert.throws(() => file.read(OFFSET, 1));
  await file.discardCache([OFFSET]);
  assert.ok(file.read(0, file.bytes).equals(await imageOnDisk(undo, { directory: disk.at })));
});

test("a secondary whose sync failed acknowledges the flush only after it has the data on disk", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const { a, b, client } = await servingPair(undo, { under: { b: disk.at } });
  await disk.fail();
  await client.write(OFFSET, ORDERS);
  const flushed = client.flush();
  await until("the sync has failed", WITHIN_MS, () => b.logged.some((each) => each.includes("fdatasync")));
  disk.heal();
  assert.equal(await flushed, 0);
  assert.ok((await imageOnDisk(undo, b)).equals(a.content()));
  assert.deepEqual(b.volume.status().disk, { failure: null, state: "working" });
  orThrow(await b.volume.promote(2, false));
});

test("a secondary whose sync failed is not promoted, even after a restart, and its status says why", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const { b, client, cut } = await servingPair(undo, { under: { b: disk.at } });
  await disk.fail();
  await client.write(OFFSET, ORDERS);
  void client.flush();
  await until("the sync has failed", WITHIN_MS, () => b.logged.some((each) => each.includes("fdatasync")));
  cut();
  assert.notEqual(await refusalOf(b.volume.promote(2, false)), null);
  disk.heal();
  await b.restart();
  assert.equal(await refusalOf(b.volume.promote(2, false)), "VOLUME_BETWEEN");
  assert.match(
    formatVolumeStatus(volumeStatusOf(b.volume.status(), { kind: "unmounted" })),
    /fdatasync.*\n.*repair the disk/,
  );
  const { problems, replication } = observationOf(b.volume);
  assert.deepEqual([problems?.[0]?.code, replication?.replaying], ["DISK_ERROR", true]);
});

test("a failure that was never recorded does not hide behind the page cache", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const { a, b, client } = await servingPair(undo, { under: { b: disk.at } });
  await b.restart(async () => {
    await client.write(OFFSET, ORDERS);
    await using image = await open(join(b.directory, "image"), "r+");
    await disk.fail();
    await image.write(ORDERS, 0, ORDERS.length, OFFSET);
    await assert.rejects(image.datasync());
    disk.heal();
  });
  assert.equal(await client.flush(), 0);
  assert.ok((await imageOnDisk(undo, b)).equals(a.content()));
});

test("a primary whose sync failed acknowledges nothing more, and is repaired from its successor", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const { a, b, client } = await servingPair(undo, { under: { a: disk.at } });
  await disk.fail();
  await client.write(OFFSET, ORDERS);
  await assert.rejects(a.volume.sync()); // the agent's liveness check sees the error first
  disk.heal();
  assert.notEqual(await client.flush(), 0);
  await until("the primary is demoted", WITHIN_MS, () => a.volume.status().role === "follows");
  assert.equal(observationOf(a.volume).problems?.[0]?.promotion, "last-resort");
  orThrow(await b.volume.promote(2, false));
  await until("the replicas are in sync", WITHIN_MS, () => b.volume.status().link === "whole");
  assert.ok((await imageOnDisk(undo, a)).equals(b.content()));
  assert.equal(observationOf(a.volume).problems, undefined);
});

test("a primary whose sync failed in degraded mode can resume with the only copy of its flushes", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await thinDisk(undo, "ext4");
  const { a, b, client, cut, heal } = await servingPair(undo, { under: { a: disk.at } });
  cut();
  orThrow(await a.volume.setDegradedPolicy("always"));
  await client.write(0, "only here");
  assert.equal(await client.flush(), 0);
  await disk.fail();
  await client.write(OFFSET, ORDERS);
  assert.notEqual(await client.flush(), 0);
  disk.heal();
  await until("the disk works", WITHIN_MS, () => a.volume.status().disk?.state === "working");
  orThrow(await a.volume.promote(2, false));
  heal();
  await until("the replicas are in sync", WITHIN_MS, () => a.volume.status().link === "whole");
  assert.equal(b.content().toString("latin1", 0, 9), "only here");
  assert.ok((await imageOnDisk(undo, a)).equals(b.content()));
});

test("a secondary whose disk hangs lets the primary continue, and no failover waits for it", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await hangingDisk(undo);
  const { a, b, client } = await servingPair(undo, { under: { b: disk.at }, silenceMs: 400 });
  orThrow(await a.volume.setDegradedPolicy("always"));
  let answer: number | null = null;
  {
    await using _hang = await disk.hang();
    await client.write(0, "during");
    void client.flush().then((code) => (answer = code));
    await until("the flush is acknowledged", WITHIN_MS, () => answer === 0);
    await until("the stall is reported", WITHIN_MS, () => b.volume.status().disk?.state === "stalled");
    assert.ok(a.volume.status().isAlone);
    const { problems, replication } = observationOf(b.volume);
    assert.deepEqual([problems?.[0]?.code, replication?.replaying], ["DISK_ERROR", true]);
    assert.equal(await refusalOf(b.volume.promote(2, false)), "DISK_ERROR");
  }
  await until("the replicas are in sync", WITHIN_MS, () => a.volume.status().link === "whole");
  assert.ok(a.content().equals(b.content()));
});

test("a former primary's preserved writes survive a power failure", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const host = await thinDisk(undo, "ext4");
  const { a, b, cut, heal } = await startReplicaPair(undo, TEST_VOLUME, { under: { a: host.at } });
  orThrow(await a.volume.promote(1, true));
  const disk = await openNbdClient(a.volume.socket);
  assert.equal(await disk.flush(), 0);
  cut();
  await disk.write(0, "only here");
  orThrow(await b.volume.promote(2, false));
  heal();
  await until("the replicas are in sync", 20_000, () => b.volume.status().link === "whole");
  await a.restart(host.cutPower);
  assert.ok(readFileSync(join(a.directory, "only-here-before-epoch-2")).includes("only here"));
});

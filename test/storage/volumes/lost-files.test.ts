// A synchronous replica whose files are deleted, truncated or replaced by earlier versions.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { severityOf } from "../../../src/core/problem.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { RESYNC_CHUNK_BYTES } from "../../../src/storage/volumes/synchronous/digests.ts";
import { readSyncMetadata, writeSyncMetadata } from "../../../src/storage/volumes/synchronous/metadata.ts";
import { openSyncReplicaFiles } from "../../../src/storage/volumes/synchronous/replica-files.ts";
import { EXTENT_BYTES, WARM_EXTENTS } from "../../../src/storage/volumes/synchronous/write-intent-bitmap.ts";
import { volumeStatusOf } from "../../../src/storage/volumes/standalone/status.ts";
import { until } from "../../support/until.ts";
import { openNbdClient } from "./nbd-client.ts";
import { refusalOf, startReplicaPair } from "./replica-pair.ts";

/** Enough extents for the primary to clear some of its marks. */
const EXTENTS = WARM_EXTENTS + 4;
const VOLUME = { name: "data", bytes: EXTENTS * EXTENT_BYTES };

async function filledPair(undo: AsyncDisposableStack) {
  const pair = await startReplicaPair(undo, VOLUME);
  const { a, b } = pair;
  orThrow(await a.volume.promote(1, true));
  const disk = await openNbdClient(a.volume.socket);
  undo.defer(disk.end);
  const fill = async (text: string) => {
    for (let extent = 0; extent < EXTENTS; extent++) await disk.write(extent * EXTENT_BYTES, text);
    assert.deepEqual([await disk.flush(), await disk.flush()], [0, 0]);
  };
  const untilLink = (link: string) =>
    until(`the link is ${link}`, 30_000, () => [a, b].every((each) => each.volume.status().link === link));
  await fill("paid");
  return {
    ...pair,
    disk,
    fill,
    async partition() {
      pair.cut();
      await untilLink("away");
    },
    async assertEqualOnceInSync() {
      pair.heal();
      await untilLink("whole");
      assert.ok(a.content().equals(b.content()), "the replicas differ");
    },
  };
}

const DAMAGES = {
  deleted: (file: string) => rmSync(file),
  truncated: (file: string) => truncateSync(file, 1),
};

for (const [how, damage] of Object.entries(DAMAGES)) {
  test(`a former primary whose image was ${how} is resynchronised, not promoted`, async () => {
    await using undo = new AsyncDisposableStack();
    const { a, b, partition, assertEqualOnceInSync } = await filledPair(undo);
    await partition();
    await a.restart(async () => damage(join(a.directory, "image")));
    assert.equal(await refusalOf(a.volume.promote(2, false)), "VOLUME_BETWEEN");
    orThrow(await b.volume.promote(2, false));
    await assertEqualOnceInSync();
  });

  test(`a running secondary whose image is ${how} confirms a flush only after a resync`, async () => {
    await using undo = new AsyncDisposableStack();
    const { a, b, disk } = await filledPair(undo);
    damage(join(b.directory, "image"));
    assert.equal(await disk.flush(), 0);
    assert.ok(a.content().equals(b.content()));
  });
}

test("an idle primary whose image is deleted reports that, and is not promoted again", async () => {
  await using undo = new AsyncDisposableStack();
  const { a } = await filledPair(undo);
  rmSync(join(a.directory, "image"));
  assert.equal(a.volume.status().disk?.state, "failed");
  await until("the disk works", 20_000, () => a.volume.status().disk?.state === "working");
  assert.equal(await refusalOf(a.volume.promote(2, false)), "VOLUME_BETWEEN");
});

test("a replica that has lost its bitmap is compared in full", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  await partition();
  orThrow(await a.volume.setDegradedPolicy());
  await fill("sent");
  await a.restart(async () => rmSync(join(a.directory, "marks")));
  orThrow(await a.volume.promote(2, false));
  await assertEqualOnceInSync();
});

test("an image without metadata is not taken for an empty replica", async () => {
  await using undo = new AsyncDisposableStack();
  const { b } = await filledPair(undo);
  await b.volume[Symbol.asyncDispose]();
  rmSync(join(b.directory, "volume.json"));
  await assert.rejects(openSyncReplicaFiles(b.directory, VOLUME), /no metadata/);
});

test("a secondary that was reverted to a snapshot of its host is compared in full", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, b, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  const files = ["volume.json", "marks", "image"].map((name) => join(b.directory, name));
  const snapshot = files.map((file) => ({ file, data: readFileSync(file) }));
  const earlier = (await readSyncMetadata(b.directory))?.points ?? [];
  await fill("sent");
  await until("the primary has a new sync point", 20_000, async () =>
    ((await readSyncMetadata(a.directory))?.points ?? []).every((point) => !earlier.includes(point)),
  );
  await partition();
  await b.restart(async () => snapshot.forEach(({ file, data }) => writeFileSync(file, data)));
  await assertEqualOnceInSync();
});

/** Returns a function that restores the files of a stopped replica, as a rollback of its host would. */
function snapshotOf(directory: string, names = ["volume.json", "marks", "image", "counters"]) {
  const files = names.map((name) => ({
    file: join(directory, name),
    data: readFileSync(join(directory, name)),
  }));
  return async () => files.forEach(({ file, data }) => writeFileSync(file, data));
}

/** Reverts one replica by one round of flushed writes, within the lifetime of a sync point. */
async function revertedPair(undo: AsyncDisposableStack, site: "a" | "b") {
  const pair = await filledPair(undo);
  const [reverted, survivor] = site === "a" ? [pair.a, pair.b] : [pair.b, pair.a];
  const counter = (directory: string, offset: number) =>
    readFileSync(join(directory, "counters")).readBigUInt64BE(offset);
  const revert = snapshotOf(reverted.directory);
  const earlier = counter(reverted.directory, 0);
  await until("the peer has a newer counter", 20_000, async () => {
    await pair.fill("sent");
    return counter(survivor.directory, 8) > earlier;
  });
  await pair.partition();
  await reverted.restart(revert);
  return { ...pair, reverted, survivor };
}

test("a secondary that was reverted by a moment is resynchronised", async () => {
  await using undo = new AsyncDisposableStack();
  const { b, assertEqualOnceInSync } = await revertedPair(undo, "b");
  await assertEqualOnceInSync();
  assert.match(b.logged.join(), /has lost flushed writes/);
});

for (const site of ["a", "b"] as const)
  for (const isLossAccepted of [false, true])
    test(`a reverted ${site === "a" ? "primary" : "secondary"} that is promoted demotes itself, and ${isLossAccepted ? "a second promotion preserves the peer's writes" : "the peer takes over without loss"}`, async () => {
      await using undo = new AsyncDisposableStack();
      const { reverted, survivor, heal, assertEqualOnceInSync } = await revertedPair(undo, site);
      await survivor.restart();
      orThrow(await reverted.volume.promote(2, false));
      heal();
      await until("it is demoted", 10_000, () => reverted.volume.status().role === "follows");
      const [problem] = volumeStatusOf(reverted.volume.status(), { kind: "unmounted" }).problems;
      assert.match(
        `${problem && severityOf(problem)} ${problem?.what}`,
        /^failing .*has lost flushed writes/,
      );
      await until("the disk works", 20_000, () => reverted.volume.status().disk?.state === "working");
      assert.equal(await refusalOf(reverted.volume.promote(2, false)), "VOLUME_OLD_EPOCH");
      orThrow(await (isLossAccepted ? reverted : survivor).volume.promote(3, false));
      await assertEqualOnceInSync();
      assert.equal(survivor.content().toString("latin1", 0, 4), isLossAccepted ? "paid" : "sent");
      if (isLossAccepted) {
        const preserved = readdirSync(survivor.directory).find((name) => name.startsWith("only-here")) ?? "";
        assert.ok(readFileSync(join(survivor.directory, preserved)).includes("sent"));
      }
    });

test("after a reboot during the resync that follows an accepted loss, the peer still preserves its writes", async () => {
  await using undo = new AsyncDisposableStack();
  const { reverted, survivor, heal, assertEqualOnceInSync } = await revertedPair(undo, "b");
  await survivor.restart(async () => {
    const metadata = (await readSyncMetadata(survivor.directory)) ?? assert.fail();
    await writeSyncMetadata(survivor.directory, { ...metadata, content: "between" });
    const record = Buffer.concat([Buffer.alloc(8), Buffer.alloc(RESYNC_CHUNK_BYTES, "before the reboot")]);
    writeFileSync(join(survivor.directory, "before"), Buffer.concat([Buffer.from(randomUUID()), record]));
  });
  orThrow(await reverted.volume.promote(2, false, true));
  heal();
  await assertEqualOnceInSync();
  const preserved = readdirSync(survivor.directory)
    .filter((name) => name.startsWith("only-here"))
    .map((name) => readFileSync(join(survivor.directory, name)));
  for (const text of ["before the reboot", "sent"])
    assert.ok(
      preserved.some((data) => data.includes(text)),
      text,
    );
});

test("an accepted loss is forgotten once the replica has been resynchronised as a secondary", async () => {
  await using undo = new AsyncDisposableStack();
  const { reverted, survivor, heal, assertEqualOnceInSync } = await revertedPair(undo, "b");
  await survivor.restart();
  orThrow(await reverted.volume.promote(2, false, true));
  await reverted.restart();
  orThrow(await survivor.volume.promote(3, false));
  heal();
  await assertEqualOnceInSync();
  const metadata = await readSyncMetadata(reverted.directory);
  assert.deepEqual([metadata?.isLossAccepted, metadata?.revertedEpoch], [false, 0]);
});

test("a secondary whose disk lost its latest writes, but not its counter, is repaired", async () => {
  await using undo = new AsyncDisposableStack();
  const { b, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  const revert = snapshotOf(b.directory, ["image"]);
  await fill("sent");
  await partition();
  await b.restart(revert);
  await assertEqualOnceInSync();
});

test("a former primary whose disk lost its latest writes and their marks is repaired", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, b, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  const revert = snapshotOf(a.directory, ["image"]);
  await fill("sent");
  await partition();
  await a.restart(async () => {
    await revert();
    writeFileSync(join(a.directory, "marks"), Buffer.alloc(Math.ceil(EXTENTS / 8)));
  });
  orThrow(await b.volume.promote(2, false));
  await assertEqualOnceInSync();
});

test("neither a restart nor a replaced replica is taken for a rollback, and old marks are cleared", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, b, partition, assertEqualOnceInSync } = await filledPair(undo);
  await partition();
  await a.restart();
  await b.restart(async () => rmSync(b.directory, { recursive: true }));
  orThrow(await a.volume.promote(1, false));
  await assertEqualOnceInSync();
  await until("marks are cleared", 30_000, () => a.volume.status().markedBytes < VOLUME.bytes);
  orThrow(await b.volume.promote(2, false));
  await until("it follows", 20_000, () => a.volume.status().role === "follows");
  await assertEqualOnceInSync();
  assert.doesNotMatch([...a.logged, ...b.logged].join(), /lost flushed writes/);
});

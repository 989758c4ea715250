// A synchronous replica whose files are deleted, truncated or replaced by earlier versions.
import assert from "node:assert/strict";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../src/core/outcome.ts";
import { readSyncMetadata } from "../../../src/storage/volumes/synchronous/metadata.ts";
import { openSyncReplicaFiles } from "../../../src/storage/volumes/synchronous/replica-files.ts";
import { EXTENT_BYTES, WARM_EXTENTS } from "../../../src/storage/volumes/synchronous/write-intent-bitmap.ts";
import { until } from "../../support/until.ts";
import { openNbdClient } from "./nbd-client.ts";
import { refusalOf, startReplicaPair } from "./replica-pair.ts";

/** Enough extents for the primary to clear some of its marks. */
const EXTENTS = WARM_EXTENTS + 4;
const VOLUME = { name: "data", bytes: EXTENTS * EXTENT_BYTES };

async function filledPair(undo: AsyncDisposableStack) {
  const pair = await startReplicaPair(undo, VOLUME);
  const { a, b } = pair;
  orThrow(await a.volume.lead(1, true));
  const disk = await openNbdClient(a.volume.socket);
  undo.defer(disk.end);
  const fill = async (text: string) => {
    for (let extent = 0; extent < EXTENTS; extent++) await disk.write(extent * EXTENT_BYTES, text);
    assert.deepEqual([await disk.flush(), await disk.flush()], [0, 0]);
  };
  const untilLink = (link: string) =>
    until(`the link is ${link}`, 30_000, () => [a, b].every((each) => each.volume.standing().link === link));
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
    await a.restart(async () => damage(join(a.folder, "image")));
    assert.equal(await refusalOf(a.volume.lead(2, false)), "VOLUME_BETWEEN");
    orThrow(await b.volume.lead(2, false));
    await assertEqualOnceInSync();
  });

  test(`a running secondary whose image is ${how} confirms a flush only after a resync`, async () => {
    await using undo = new AsyncDisposableStack();
    const { a, b, disk } = await filledPair(undo);
    damage(join(b.folder, "image"));
    assert.equal(await disk.flush(), 0);
    assert.ok(a.content().equals(b.content()));
  });
}

test("an idle primary whose image is deleted reports that, and is not promoted again", async () => {
  await using undo = new AsyncDisposableStack();
  const { a } = await filledPair(undo);
  rmSync(join(a.folder, "image"));
  assert.equal(a.volume.standing().disk?.state, "failed");
  await until("the disk works", 20_000, () => a.volume.standing().disk?.state === "working");
  assert.equal(await refusalOf(a.volume.lead(2, false)), "VOLUME_BETWEEN");
});

test("a replica that has lost its bitmap is compared in full", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  await partition();
  orThrow(await a.volume.goAlone());
  await fill("sent");
  await a.restart(async () => rmSync(join(a.folder, "marks")));
  orThrow(await a.volume.lead(2, false));
  await assertEqualOnceInSync();
});

test("an image without metadata is not taken for an empty replica", async () => {
  await using undo = new AsyncDisposableStack();
  const { b } = await filledPair(undo);
  await b.volume[Symbol.asyncDispose]();
  rmSync(join(b.folder, "volume.json"));
  await assert.rejects(openSyncReplicaFiles(b.folder, VOLUME), /no metadata/);
});

test("a secondary that was reverted to a snapshot of its host is compared in full", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, b, fill, partition, assertEqualOnceInSync } = await filledPair(undo);
  const files = ["volume.json", "marks", "image"].map((name) => join(b.folder, name));
  const snapshot = files.map((file) => ({ file, data: readFileSync(file) }));
  const earlier = (await readSyncMetadata(b.folder))?.points ?? [];
  await fill("sent");
  await until("the primary has a new sync point", 20_000, async () =>
    ((await readSyncMetadata(a.folder))?.points ?? []).every((point) => !earlier.includes(point)),
  );
  await partition();
  await b.restart(async () => snapshot.forEach(({ file, data }) => writeFileSync(file, data)));
  await assertEqualOnceInSync();
});

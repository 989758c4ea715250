import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readSnapshotRecord, writeSnapshotRecord } from "./snapshot-record.ts";

test("an epoch that an earlier release recorded several times begins at its first entry", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-record-"));
  t.after(() => rm(directory, { recursive: true }));
  const history = (...pairs: [number, number][]) => ({
    volume: "v",
    epochs: pairs.map(([epoch, begins]) => ({ epoch, begins })),
    position: 20,
  });
  await writeSnapshotRecord(directory, history([1, 0], [4, 7], [4, 9], [4, 11], [5, 15]));
  assert.deepEqual(await readSnapshotRecord(directory), history([1, 0], [4, 7], [5, 15]));
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { KEPT_BYTES, restoreStoreLog, trimStoreLog } from "./trim-store-log.ts";

const SEGMENT_BYTES = 3 * KEPT_BYTES;
const segmentWith = (writtenBytes: number) => Buffer.concat([randomBytes(writtenBytes)], SEGMENT_BYTES);

/** Returns the content of each file after the trim. */
async function trimmed(files: Record<string, Buffer>): Promise<Buffer[]> {
  await using disk = await mkdtempDisposable(join(tmpdir(), "outlast-trim-"));
  mkdirSync(join(disk.path, "wal"));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(disk.path, "wal", name), content);
  trimStoreLog(disk.path, "wal");
  return Object.keys(files).map((name) => readFileSync(join(disk.path, "wal", name)));
}

test("a new segment and the spare one lose their unwritten ends, and other files stay whole", async () => {
  const [current, spare, other] = [segmentWith(40_000), segmentWith(0), segmentWith(0)];
  const after = await trimmed({ "0-0.wal": current, "0.tmp": spare, db: other });
  assert.deepEqual(
    after.map(({ length }) => length),
    [KEPT_BYTES, KEPT_BYTES, SEGMENT_BYTES],
  );
  assert.ok(after[0]?.equals(current.subarray(0, KEPT_BYTES)));
});

test("a segment stays whole once the store has written near the cut, or past it", async () => {
  for (const writtenBytes of [KEPT_BYTES / 2, KEPT_BYTES, KEPT_BYTES + 1, SEGMENT_BYTES]) {
    const segment = segmentWith(writtenBytes);
    const [after] = await trimmed({ "0-0.wal": segment });
    assert.ok(after?.equals(segment), `${writtenBytes} bytes written`);
  }
});

test("a store that has not started is skipped, and so is a file on another file system", async () => {
  await using disk = await mkdtempDisposable("/dev/shm/outlast-trim-");
  await using elsewhere = await mkdtempDisposable(join(tmpdir(), "outlast-trim-"));
  trimStoreLog(disk.path, "wal");
  writeFileSync(join(elsewhere.path, "0.tmp"), segmentWith(0));
  symlinkSync(elsewhere.path, join(disk.path, "wal"));
  trimStoreLog(disk.path, "wal");
  assert.equal(readFileSync(join(elsewhere.path, "0.tmp")).length, SEGMENT_BYTES);
});

test("before a disk is filled, a trimmed segment gets its space back and keeps its records", async () => {
  await using disk = await mkdtempDisposable(join(tmpdir(), "outlast-trim-"));
  const [path, records] = [join(disk.path, "0-0.wal"), randomBytes(40_000)];
  writeFileSync(path, Buffer.concat([records], SEGMENT_BYTES));
  trimStoreLog(disk.path, ".");
  await restoreStoreLog(disk.path, ".");
  assert.ok(statSync(path).blocks * 512 >= 64_000_000);
  assert.ok(readFileSync(path).subarray(0, records.length).equals(records));
});

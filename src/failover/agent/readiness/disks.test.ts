import assert from "node:assert/strict";
import { test } from "node:test";
import { diskProblems, spaceProblems } from "./disks.ts";

const GB = 1024 ** 3;
const disk = (totalBytes: number, freeBytes: number, totalInodes = 0, freeInodes = 0) => ({
  directory: "/srv/pg",
  device: 1,
  totalBytes,
  freeBytes,
  totalInodes,
  freeInodes,
});
const codes = (...args: Parameters<typeof disk>) =>
  spaceProblems(disk(...args), []).map(({ code, severity = "failing" }) => `${code} ${severity}`);

test("a disk is reported before it is full, and blocks when a promotion would not fit", () => {
  assert.deepEqual(codes(100 * GB, 11 * GB), []);
  assert.deepEqual(codes(100 * GB, 9 * GB), ["DISK_LOW warning"]);
  assert.deepEqual(codes(10_000 * GB, 600 * GB), []);
  assert.deepEqual(codes(100 * GB, GB / 64), ["DISK_FULL failing"]);
});

test("inodes count only on file systems that have a number of them", () => {
  assert.deepEqual(codes(100 * GB, 50 * GB, 0, 0), []);
  assert.deepEqual(codes(100 * GB, 50 * GB, 1e6, 4e4), ["INODES_LOW warning"]);
  assert.deepEqual(codes(100 * GB, 50 * GB, 1e6, 3), ["INODES_EXHAUSTED failing"]);
});

test("what retains WAL is named with its remedy", () => {
  const slot = { name: "inactive replication slot audit", bytes: 40 * GB, remedy: "drop it" };
  const [problem] = spaceProblems(disk(100 * GB, GB), [slot, { name: "small", bytes: 1, remedy: "none" }]);
  assert.match(
    problem?.what ?? "",
    /1024 MB of 102400 MB free; inactive replication slot audit retains up to 40960 MB of WAL$/,
  );
  assert.equal(problem?.next, "free or add disk space, or drop it");
});

test("a directory that has gone is a problem, not an exception", async () => {
  const [problem] = await diskProblems(["/nonexistent/tablespace"], []);
  assert.match(problem?.what ?? "", /^\/nonexistent\/tablespace cannot be written to \(ENOENT\)$/);
});

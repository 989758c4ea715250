import assert from "node:assert/strict";
import { test } from "node:test";
import { problemsExitCode } from "../../../core/problem.ts";
import type { ServedReplicaStatus } from "../member/host-api.ts";
import { formatVolumeStatus, type VolumeFileSystem, volumeStatusOf } from "./status.ts";

const IN_SYNC: ServedReplicaStatus = {
  name: "shop",
  bytes: 2 ** 30,
  role: "leads",
  epoch: 1,
  content: "whole",
  link: "whole",
  isAlone: false,
  markedBytes: 0,
  flushedAgoMs: null,
  life: { volume: "v", epochs: [], position: 0 },
  isSealed: false,
};
const UNMOUNTED = { kind: "unmounted" } as const;
const withFree = (freeBytes: number, freeInodes = 1): VolumeFileSystem => ({
  kind: "writable",
  space: { directory: "/mnt/shop", device: 1, totalBytes: 2 ** 30, freeBytes, totalInodes: 9, freeInodes },
});

const CASES: readonly (readonly [string, number, Partial<ServedReplicaStatus>, VolumeFileSystem?])[] = [
  ["WORKLOAD_UNAVAILABLE", 1, { link: "comparing" }],
  ["WRITES_UNPROTECTED", 1, { link: "away", isAlone: true }],
  ["WRITES_UNPROTECTED", 1, { role: "follows", link: "away" }],
  ["WRITES_UNPROTECTED", 1, { copies: [], disconnected: ["rome"] }],
  ["WRITES_UNPROTECTED", 1, { copies: [{ site: "rome", position: 0, isWhole: false }] }],
  ["WRITES_UNPROTECTED", 1, { role: "follows", copies: [], trouble: "no space left" }],
  ["VOLUME_EMPTY", 0, { role: "follows", content: "empty", link: "away", epoch: 0 }],
  ["VOLUME_EMPTY", 1, { role: "follows", content: "empty", link: "away" }],
  ["VOLUME_BETWEEN", 1, { role: "follows", content: "between", link: "comparing" }],
  ["VOLUME_DIVERGENT_SNAPSHOT", 0, { divergent: ["/srv/only-here-before-epoch-2"] }],
  ["VOLUME_UNREADABLE", 0, { unreadable: ["/srv/unreadable-1"] }],
  ["DISK_ERROR", 1, { disk: { failure: null, state: "stalled" } }],
  ["DISK_ERROR", 1, {}, { kind: "read-only", at: "/mnt/shop" }],
  ["DISK_FULL", 1, {}, withFree(0)],
  ["DISK_LOW", 0, {}, withFree(2 ** 25)],
  ["INODES_EXHAUSTED", 1, {}, withFree(2 ** 29, 0)],
  ["CHECK_FAILED", 5, {}, { kind: "unchecked", cause: "EACCES" }],
];

test("every problem of a volume reaches the JSON, the text and the exit code", () => {
  for (const [code, exitCode, change, fileSystem = UNMOUNTED] of CASES) {
    const status = volumeStatusOf({ ...IN_SYNC, ...change }, fileSystem);
    assert.equal(status.problems.map((each) => each.code).join(), code);
    assert.ok(formatVolumeStatus(status).includes(`(${code})\n    remedy: `), code);
    assert.equal(problemsExitCode(status.problems), exitCode, code);
  }
});

test("an asynchronous volume is never called in sync", () => {
  assert.doesNotMatch(formatVolumeStatus(volumeStatusOf({ ...IN_SYNC, copies: [] }, UNMOUNTED)), /in sync/);
});

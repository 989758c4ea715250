import assert from "node:assert/strict";
import { test } from "node:test";
import { type LostFilesProbe, nextRecordedLoss, type RecordedLoss } from "./lost-files.ts";

type Step = readonly [files: "lost" | "sound" | "unknown", primaryProcess: string | null];

const isRecordedAfter = (...steps: readonly Step[]): boolean =>
  steps.reduce<RecordedLoss>(
    (recorded, [files, primaryProcess], at) =>
      nextRecordedLoss(recorded, {
        files: files === "lost" ? { databaseIds: ["7"] } : files,
        listedIds: ["7"],
        primaryProcess,
        isConfirmed: steps[at - 1]?.[0] === files,
      }),
    null,
  ) !== null;

test("a primary records a loss at once, and withdraws it if the same process finds the files again", () => {
  assert.equal(isRecordedAfter(["lost", "first"]), true);
  assert.equal(isRecordedAfter(["lost", "first"], ["unknown", "first"]), true);
  assert.equal(isRecordedAfter(["lost", "first"], ["sound", "first"]), false);
});

test("a loss stays once the site may have replayed WAL, even if its databases open again", () => {
  assert.equal(isRecordedAfter(["lost", "first"], ["sound", null]), true);
  assert.equal(isRecordedAfter(["lost", "first"], ["lost", "second"], ["sound", "second"]), true);
  assert.equal(isRecordedAfter(["lost", null], ["lost", null], ["sound", null], ["sound", "first"]), true);
});

test("one probe of a standby, as while it replays DROP DATABASE, records nothing", () => {
  assert.equal(isRecordedAfter(["lost", null], ["sound", null]), false);
});

test("a loss ends on any site once every database that has lost files is dropped", () => {
  const next = (databaseIds: string[] | null, probe: Partial<LostFilesProbe>) =>
    nextRecordedLoss(
      { databaseIds, primaryProcess: null },
      { files: "sound", listedIds: ["5", "8"], isConfirmed: false, primaryProcess: "second", ...probe },
    )?.databaseIds;
  assert.equal(next(["7"], {}), undefined);
  assert.equal(next(["7"], { primaryProcess: null }), undefined);
  assert.deepEqual(next(["7", "8"], {}), ["8"]);
  assert.deepEqual(next(["7"], { listedIds: null }), ["7"]);
  assert.deepEqual(next(["7"], { files: { databaseIds: ["8"] } }), ["8"]);
  assert.equal(next(["7"], { files: { databaseIds: null } }), null);
  assert.equal(next(null, {}), null);
});

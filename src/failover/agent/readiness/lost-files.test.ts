import assert from "node:assert/strict";
import { test } from "node:test";
import { type LostFilesProbe, nextRecordedLoss, type RecordedLoss } from "./lost-files.ts";

type Step = readonly [files: LostFilesProbe["files"], primaryProcess: string | null];

const isRecordedAfter = (...steps: readonly Step[]): boolean =>
  steps.reduce<RecordedLoss>(
    (recorded, [files, primaryProcess], at) =>
      nextRecordedLoss(recorded, { files, primaryProcess, isConfirmed: steps[at - 1]?.[0] === files }),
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

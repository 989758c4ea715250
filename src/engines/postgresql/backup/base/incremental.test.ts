import assert from "node:assert/strict";
import { test } from "node:test";
import { VERIFY_FAILED } from "../../../backup/repository-contract.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../../test/support/example-backup-record.ts";
import { combinedBackupBytes, chooseIncrementalBase } from "./incremental.ts";

const DAY_MS = 86_400_000;
const takenMs = Date.parse(EXAMPLE_BACKUP_RECORD.at);
const branch = [{ timeline: 1, from: 0, tag: "" }];
const present = { cluster: EXAMPLE_BACKUP_RECORD.cluster, version: "17.13", branch, nowMs: takenMs + DAY_MS };
const complete = { ...EXAMPLE_BACKUP_RECORD, id: "complete", version: "17.12", branch, manifest: "m" };
const changes = { ...complete, id: "changes", manifest: null, on: "complete", brought: 100 };
const later = (record: typeof EXAMPLE_BACKUP_RECORD, days: number) => ({
  ...record,
  at: new Date(takenMs + days * DAY_MS).toISOString(),
});

test("an incremental backup is based on the newest full backup, never on another incremental one", () => {
  assert.equal(chooseIncrementalBase([complete, later(changes, 0.5)], present)?.id, "complete");
  assert.equal(chooseIncrementalBase([], present), null);
});

test("a full backup is due if the last one is unusable as a base, or an incremental restore would be slower", () => {
  const refused = {
    "it has no list of its files": [{ ...complete, manifest: null }],
    "a newer complete one has none": [complete, later({ ...EXAMPLE_BACKUP_RECORD, id: "staged" }, 0.5)],
    "the repository is damaged": [complete, { ...complete, kind: "proof" as const, failed: VERIFY_FAILED }],
    "of another database": [{ ...complete, cluster: "8" }],
    "of another series": [{ ...complete, version: "18.7" }],
    "from a release that can omit changed blocks": [{ ...complete, version: "17.11" }],
    "of a time to come": [later(complete, 2)],
    "too much has changed": [complete, later({ ...changes, brought: 251 }, 0.5)],
  };
  for (const [why, records] of Object.entries(refused))
    assert.equal(chooseIncrementalBase(records, present), null, why);
  assert.equal(
    chooseIncrementalBase([complete], { ...present, nowMs: takenMs + 8 * DAY_MS }),
    null,
    "too old",
  );
});

test("a full backup is a base only if it ends before the server's timeline forked from it", () => {
  const forkedAt = (from: number) => ({ ...present, branch: [...branch, { timeline: 2, from, tag: "" }] });
  assert.equal(chooseIncrementalBase([complete], forkedAt(complete.to))?.id, "complete");
  assert.equal(chooseIncrementalBase([complete], forkedAt(complete.to - 1)), null);
});

test("an incremental backup reports the size of the combined database", () => {
  const list = (files: readonly (readonly [string, number])[]) =>
    JSON.stringify({ Files: files.map(([Path, Size]) => ({ Path, Size })) });
  const before = list([
    ["base/5/1", 900],
    ["base/5/2", 500],
    ["PG_VERSION", 3],
  ]);
  const after = list([
    ["base/5/INCREMENTAL.1", 12],
    ["base/5/INCREMENTAL.3", 40],
    ["PG_VERSION", 3],
  ]);
  assert.equal(combinedBackupBytes(before, after), 900 + 40 + 3, "2 was dropped since");
  const encoded = JSON.stringify({
    Files: [{ "Encoded-Path": Buffer.from("base/5/1").toString("hex"), Size: 7 }],
  });
  assert.equal(combinedBackupBytes(encoded, list([["base/5/INCREMENTAL.1", 1]])), 7);
});

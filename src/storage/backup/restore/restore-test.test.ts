import assert from "node:assert/strict";
import { test } from "node:test";
import { failing, type Problem, unverified } from "../../../core/problem.ts";
import { restoreAndVerify, type VerifiedRestoreTask } from "./restore-test.ts";

async function isRecordedAsVerified(problem: Problem): Promise<boolean> {
  const records: unknown[] = [];
  await restoreAndVerify({
    driver: { restore: async () => ({ databases: [], answers: [], problems: [problem] }) },
    choice: { backup: { id: "backup" }, logs: [] },
    repository: { storeRecord: async (record: unknown) => records.push(record) },
    queries: [],
    clock: { nowMs: () => 0, wall: () => "2027-01-01T00:00:00.000Z" },
  } as unknown as VerifiedRestoreTask);
  return records.length > 0;
}

test("a restore verifies its backup if the host lacks something, but not if the data is in doubt", async () => {
  assert.equal(await isRecordedAsVerified(failing("DATABASE_UNUSABLE", "", "")), true);
  assert.equal(await isRecordedAsVerified(unverified("BACKUP_COMPLETENESS_UNKNOWN", "", "")), false);
});

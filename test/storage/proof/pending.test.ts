// Tests what the start and the end of a run store and read.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { beginTest } from "../../../src/storage/proof/pending.ts";
import { missingResultProblems } from "../../../src/storage/proof/schedule-problems.ts";
import { readProofs } from "../../../src/storage/proof/store.ts";
import type { ProofSubject } from "../../../src/storage/proof/subject.ts";
import { readKnownProofs } from "../../../src/storage/proof/unsent.ts";
import { DAY_MS, exampleProof, MONTHLY } from "../../support/example-proofs.ts";

const RECORD = exampleProof("2026-01-01");

function begin(path: string, scheduled: ProofSubject["scheduled"]) {
  const subject: ProofSubject = {
    name: "shop",
    location: { kind: "folder", path },
    type: "rehearsal",
    configuration: "",
    scheduled,
  };
  return beginTest(subject, "rehearsal.yaml", RECORD.scope, {
    clock: { wall: () => RECORD.start },
    progress: () => undefined,
  });
}

test("a run that is killed without ever reaching the location is missed on its own host", async ({
  signal,
}) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-pending-"));
  process.env["OUTLAST_STATE"] = directory.path;
  const path = join(directory.path, "records");
  const pending = await begin(path, []);
  await mkdir(path);
  async function problems() {
    const { records } = await readKnownProofs({ kind: "folder", path }, signal, "shop");
    return missingResultProblems(records, Date.parse(RECORD.start) + DAY_MS).map(({ code }) => code);
  }
  assert.deepEqual(await problems(), ["PROOF_MISSING"]);
  await pending.finish([]);
  assert.deepEqual(await problems(), []);
});

test("a scheduled run reads the records only at its start", async ({ signal }) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-pending-"));
  const { path } = directory;
  const pending = await begin(path, [
    { type: "rehearsal", scope: RECORD.scope, schedule: MONTHLY, configuration: "" },
  ]);
  await symlink("missing", join(path, "shop", "unlistable.json"));
  await assert.rejects(readProofs({ kind: "folder", path }, signal));
  await pending.finish([RECORD]);
  assert.deepEqual(
    pending.schedules?.map(({ schedule }) => schedule),
    [MONTHLY],
  );
});

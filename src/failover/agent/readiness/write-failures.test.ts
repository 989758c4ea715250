import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { problemJson } from "../../../core/problem.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { reserveNonces } from "../lease/nonces.ts";
import type { AgentMetadataFile, AgentMetadata } from "../member/metadata.ts";
import { startActionQueue } from "../member/action-queue.ts";
import { mayRenewLease, tryWriting } from "./write-failures.ts";
import { newProblemBoard } from "./problem-board.ts";

const log = startLog("agent", "paris", clock, () => undefined);
const writeToFullDisk = () => writeFile("/dev/full", "text");

test("a failed write is a blocking problem until it succeeds, and other errors are thrown", async () => {
  const problems = newProblemBoard(log);
  assert.equal(await tryWriting(problems, "recovery.json", writeToFullDisk()), false);
  assert.partialDeepStrictEqual(problems.all().map(problemJson), [
    { code: "AGENT_CANNOT_WRITE", severity: "failing" },
  ]);
  assert.match(problems.all()[0]?.what ?? "", /recovery\.json: ENOSPC/);
  assert.equal(await tryWriting(problems, "recovery.json", Promise.resolve()), true);
  assert.deepEqual(problems.all(), []);
  await assert.rejects(tryWriting(problems, "recovery.json", Promise.reject(new RangeError())), RangeError);
});

test("a site that cannot write goes on serving, but leaves a failover to the others", async () => {
  const problems = newProblemBoard(log);
  const renews = () =>
    (["opened", "sealing", "named"] as const).map((phase) => mayRenewLease(phase, problems));
  assert.deepEqual(renews(), [true, true, true]);
  await tryWriting(problems, "recovery.json", writeToFullDisk());
  assert.deepEqual(renews(), [true, false, false]);
});

test("an action whose write fails is reported instead of ending the agent", async () => {
  const queue = startActionQueue<{ readonly do: string }>({
    keyOf: (action) => action.do,
    nameOf: (action) => action.do,
    perform: () => writeToFullDisk().then(() => "sealed"),
    onDone: async () => undefined,
    site: "paris",
    clock,
    log,
    signal: new AbortController().signal,
  });
  queue.offer({ do: "seal" });
  await queue.idle();
  assert.match(queue.lastError() ?? "", /ENOSPC/);
});

test("on a full disk the reserved nonces are used up, and no others", async () => {
  let known = { noncesUpTo: 0 } as AgentMetadata;
  const metadataFile: AgentMetadataFile = {
    current: () => known,
    async update(change) {
      if (known.noncesUpTo > 0) await writeToFullDisk();
      known = { ...known, ...change(known) };
    },
  };
  const nonces = await reserveNonces(metadataFile);
  const problems = newProblemBoard(log);
  const left = [50_000, 10];
  const state = () => ({ nextNonce: known.noncesUpTo - (left.shift() ?? 0) });
  await assert.rejects(nonces.keepAhead(state, problems, clock, AbortSignal.timeout(30_000)), /DISK_ERROR/);
  assert.deepEqual(left, []);
  assert.equal(problems.all()[0]?.code, "AGENT_CANNOT_WRITE");
});

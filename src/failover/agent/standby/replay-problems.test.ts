import assert from "node:assert/strict";
import { test } from "node:test";
import { type ReplayState, replayProblems, replicationErrorProblems } from "./replay-problems.ts";

const WELL: ReplayState = {
  delayMs: 0,
  plannedDelayMs: 0,
  isPaused: false,
  backlogMs: 0,
  backlogBytes: 0,
  isStreaming: true,
  isCandidate: true,
  isVoter: false,
  isSpare: true,
  recoveryTimeMs: 30_000,
};
const PLANNED = {
  delayMs: 60_000,
  plannedDelayMs: 60_000,
  backlogMs: 60_000,
  isCandidate: false,
  isSpare: false,
};
const found = (change: Partial<ReplayState>) =>
  replayProblems({ ...WELL, ...change })
    .map(({ code, severity = "failing" }) => `${code} ${severity}`)
    .join();

test("a standby that replays as planned has no problem", () => {
  assert.equal(found({}), "");
  assert.equal(found(PLANNED), "");
});

test("a delay or a pause fails the status only if a failover depends on this standby", () => {
  assert.equal(found({ delayMs: 1 }), "APPLY_DELAY_NOT_IN_PLAN warning");
  assert.equal(found({ delayMs: 1, isSpare: false }), "APPLY_DELAY_NOT_IN_PLAN failing");
  assert.equal(found({ delayMs: 1, isVoter: true }), "APPLY_DELAY_NOT_IN_PLAN failing");
  assert.equal(found({ isPaused: true, isSpare: false }), "REPLAY_PAUSED failing");
  assert.equal(found({ ...PLANNED, isPaused: true }), "REPLAY_PAUSED warning");
});

test("a planned delay that is not in force fails the status, and one that waits to reconnect warns", () => {
  assert.equal(found({ ...PLANNED, delayMs: 0 }), "APPLY_DELAY_DIFFERS failing");
  assert.equal(found({ ...PLANNED, isStreaming: false }), "DELAYED_STANDBY_NOT_STREAMING warning");
});

test("a backlog fails the status once it exceeds the RTO objective on a standby that is needed", () => {
  assert.equal(found({ backlogMs: 6_000, isVoter: true }), "REPLAY_BEHIND warning");
  assert.equal(found({ backlogMs: 31_000, isVoter: true }), "REPLAY_BEHIND failing");
  assert.equal(found({ backlogMs: 31_000 }), "REPLAY_BEHIND warning");
});

test("a replica's error is quoted, and fails the status check if the engine does not retry", () => {
  const reported = (isPermanent: boolean) =>
    replicationErrorProblems("rome", { message: "error 2026: TLS", isPermanent }).map(
      ({ code, severity = "failing", what }) => [code, severity, what.endsWith("error 2026: TLS")],
    );
  assert.deepEqual(reported(false), [["REPLICATION_CONNECTION_FAILS", "warning", true]]);
  assert.deepEqual(reported(true), [["REPLICATION_STOPPED", "failing", true]]);
  assert.deepEqual(replicationErrorProblems("rome", undefined), []);
});

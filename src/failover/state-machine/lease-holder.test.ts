import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeaseRecord } from "../../core/failover/epoch-records.ts";
import {
  type LeaseHolder,
  handleRenewalResponse as respond,
  type LeaseHolderContext,
  tickLeaseHolder,
  startHolding,
} from "./lease-holder.ts";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import { SAFETY_RULES } from "./safety-rules.ts";
import { testLease } from "./test-records.ts";

const context = (nowMs: number, nextNonce: number, mayOpenFence = true): LeaseHolderContext => ({
  site: "paris",
  timings: BASE_LEASE_TIMINGS,
  rules: SAFETY_RULES,
  nowMs,
  mayOpenFence,
  nextNonce,
});
const doing = (actions: readonly { readonly do: string }[]) => actions.map((action) => action.do);
const leaseWith = (more: Partial<LeaseRecord>) => testLease({ epoch: 4, ...more });
const SWAPPED = { kind: "swapped", revision: 21 } as const;
/** A holder with one attempt in flight, sent at 1000 with nonce 7. */
const renewing = (): LeaseHolder => tickLeaseHolder(startHolding(4, 20, 1_000), context(1_000, 7)).holder;

test("the ticket goes into the kernel before the renewal is sent, the confirm after it succeeded", () => {
  const sent = tickLeaseHolder(startHolding(4, 20, 1_000), context(1_000, 7));
  assert.deepEqual(doing(sent.actions), ["ticket", "renew"]);
  assert.ok(sent.usedNonce);
  const confirmed = respond(sent.holder, 7, SWAPPED, context(1_020, 8));
  assert.deepEqual(confirmed.actions, [{ do: "confirm", nonce: 7, epoch: 4, ttlMs: 600 }]);
});

test("the next renewal is timed from when the last successful one was sent", () => {
  const { holder } = respond(renewing(), 7, SWAPPED, context(1_090, 8));
  assert.deepEqual(tickLeaseHolder(holder, context(1_199, 8)).actions, []);
  assert.deepEqual(doing(tickLeaseHolder(holder, context(1_200, 8)).actions), ["ticket", "renew"]);
});

test("an unanswered attempt is followed by another with a fresh ticket", () => {
  const second = tickLeaseHolder(renewing(), context(1_060, 8));
  assert.deepEqual(doing(second.actions), ["ticket", "renew"]);
  const { holder } = second;
  assert.equal(holder.kind === "holding" && holder.pendingAttempts.length, 2);
});

test("a refusal that shows the holder's own nonce means that the attempt succeeded", () => {
  const second = tickLeaseHolder(renewing(), context(1_060, 8)).holder;
  const found = { value: leaseWith({ nonce: 7 }), revision: 21 };
  const answered = respond(second, 8, { kind: "refused", lease: found }, context(1_080, 9));
  assert.deepEqual(answered.actions, [{ do: "confirm", nonce: 7, epoch: 4, ttlMs: 600 }]);
  // A late response to attempt 7 does not open the fence again.
  const late = respond(answered.holder, 7, SWAPPED, context(1_090, 9));
  assert.deepEqual(late.actions, []);
});

test("the holder continues from an unknown lease of its own without opening the fence", () => {
  const found = { value: leaseWith({ nonce: 999 }), revision: 25 };
  const { holder, actions } = respond(renewing(), 7, { kind: "refused", lease: found }, context(1_020, 8));
  assert.deepEqual(actions, []);
  assert.equal(holder.kind === "holding" && holder.leaseRevision, 25);
});

test("unanswered renewals change nothing: the kernel closes the fence, and the next success reopens it", () => {
  let holder: LeaseHolder = renewing();
  for (let at = 0; at < 40; at += 1) {
    const tick = tickLeaseHolder(holder, context(1_060 + at * 60, 8 + at));
    holder = respond(tick.holder, 8 + at, { kind: "unknown" }, context(1_070 + at * 60, 9 + at)).holder;
  }
  assert.ok(holder.kind === "holding" && holder.pendingAttempts.length <= 8, "attempts are bounded");
  const last = tickLeaseHolder(holder, context(5_000, 100));
  const success = respond(last.holder, 100, SWAPPED, context(5_020, 101));
  assert.deepEqual(doing(success.actions), ["confirm"]);
});

test("a newer epoch, another holder or a missing lease closes the fence permanently", () => {
  for (const lease of [
    { value: leaseWith({ epoch: 5, holder: "london" }), revision: 30 },
    { value: leaseWith({ holder: "london" }), revision: 30 },
    null,
  ]) {
    const { holder, actions } = respond(renewing(), 7, { kind: "refused", lease }, context(1_020, 8));
    assert.deepEqual(holder, { kind: "none" });
    assert.deepEqual(actions, [{ do: "close", epoch: 4 }]);
  }
});

test("renewals are not confirmed until the fence may open, and then the last one is confirmed at once", () => {
  const sent = tickLeaseHolder(startHolding(4, 20, 1_000), context(1_000, 7, false));
  const won = respond(sent.holder, 7, SWAPPED, context(1_020, 8, false));
  assert.deepEqual(won.actions, []);
  const opened = tickLeaseHolder(won.holder, context(1_030, 8, true));
  assert.deepEqual(opened.actions, [{ do: "confirm", nonce: 7, epoch: 4, ttlMs: 600 }]);
});

test("the lease is not renewed if the engine has not committed for three seconds", () => {
  const dueAt = (nowMs: number) => ({ ...startHolding(4, 20, nowMs), lastCommitAtMs: 1_000 });
  assert.deepEqual(doing(tickLeaseHolder(dueAt(4_000), context(4_000, 7)).actions), ["ticket", "renew"]);
  assert.deepEqual(tickLeaseHolder(dueAt(4_001), context(4_001, 7)).actions, []);
});

test("the time for which the agent itself was stalled does not count against its engine", () => {
  let holder: LeaseHolder = { ...startHolding(4, 20, 1_000), lastCommitAtMs: 1_000 };
  const renewedAt: number[] = [];
  for (let nowMs = 11_000; nowMs < 20_000; nowMs += 60) {
    const decided = tickLeaseHolder(holder, context(nowMs, nowMs));
    holder = decided.holder;
    if (decided.usedNonce) renewedAt.push(nowMs);
  }
  assert.deepEqual([renewedAt[0], renewedAt.at(-1)], [11_000, 14_000]);
});

test("a refusal older than the held lease is ignored", () => {
  // The refusal is for a renewal in the previous epoch. It arrives after this site was named, and shows the
  // coordinator's lease.
  const found = { value: leaseWith({ holder: "london" }), revision: 19 };
  const late = respond(renewing(), 3, { kind: "refused", lease: found }, context(1_010, 8));
  assert.deepEqual(late, { holder: renewing(), actions: [], usedNonce: false });
  const newer = { value: leaseWith({ holder: "london" }), revision: 21 };
  const lost = respond(renewing(), 7, { kind: "refused", lease: newer }, context(1_010, 8));
  assert.deepEqual(lost.actions, [{ do: "close", epoch: 4 }]);
});

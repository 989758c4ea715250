// These tests run the steps against the real state machine, and collect its swaps instead of sending them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { newWorkflow, type WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import { initialFailoverState, type FailoverAction } from "../../state-machine/site-state.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { startDecisionLoop } from "../loop/decision-loop.ts";
import { AUTOMATIC_REQUESTER } from "../../state-machine/workflows/steps.ts";
import { failoverStepPerformers } from "./failover-steps.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { TWO_SITES_MANUAL, testClusterView } from "../../state-machine/test-records.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const first = firstEpochRecords("paris", 0, BASE_LEASE_TIMINGS);
assert.ok(first.lease !== undefined && first.epoch !== undefined && first.opened !== undefined);
const { lease, epoch, opened: synchronousSet } = first;
const viewAt = (leaseRevision: number, more: Partial<ClusterView> = {}) =>
  testClusterView(leaseRevision, {
    lease: { value: lease, revision: leaseRevision },
    epoch: { value: { ...epoch, phase: "opened", primary: "paris" }, revision: 1 },
    opened: { value: synchronousSet, revision: 1 },
    ...more,
  });
const judgedAt = (leaseRevision: number, more: Partial<LossAssessment> = {}): LossAssessment => ({
  estimate: { bytes: 10, ms: 1_400, lastKnown: null },
  allowedMs: 5_000,
  within: true,
  complete: false,
  primaryAnswers: false,
  highest: { site: "london", position: 900 },
  leaseRevision,
  ...more,
});
const LOG = {
  emit: () => undefined,
  info: () => undefined,
  warning: () => undefined,
  error: () => undefined,
};

/** Time advances only in sleeps, and `onSleep` supplies what happens meanwhile. */
function rig(
  judgements: readonly (LossAssessment | null)[],
  onSleep: (requestCount: number) => ClusterView | null = () => null,
) {
  let requestCount = 0;
  const swaps: Extract<FailoverAction, { do: "swap" }>["swap"][] = [];
  const left = [...judgements];
  const time = virtualClock();
  const clock: Clock = {
    ...time,
    sleep: async (ms, signal) => {
      await time.sleep(ms, signal);
      const view = onSleep((requestCount += 1));
      if (view !== null) decisions.dispatch({ kind: "store-read", view, minimumRevision: 0 });
    },
  };
  const decisions = startDecisionLoop(
    initialFailoverState("london", TWO_SITES_MANUAL, MEMBER_DOWN, 1),
    clock,
    LOG as unknown as Log,
    (action) => {
      if (action.do === "swap") swaps.push(action.swap);
    },
  );
  decisions.dispatch({ kind: "store-read", view: viewAt(7), minimumRevision: 0 });
  const steps = failoverStepPerformers({
    site: "london",
    decisions,
    assessLoss: async () => left.shift() ?? null,
    clock,
    log: LOG as unknown as Log,
    signal: new AbortController().signal,
  });
  return { steps, swaps, decisions };
}
const REQUEST = { kind: "failover", from: "paris", to: null, coordinator: "london" } as const;
/** If a reason is given, the requester accepts any data loss. */
const flow = (by: string, reason: string | null, assessment?: LossAssessment): WorkflowRecord => ({
  ...newWorkflow("1-x", REQUEST, by, reason, reason !== null),
  proofs: assessment === undefined ? [] : [{ what: "judged", by: "london", loss: assessment }],
});
const ACCEPTED = { by: "ada", reason: "flood" };
const sealingAt = (number: number, acceptedLoss: typeof ACCEPTED | null) =>
  viewAt(7 + number, {
    epoch: { value: { ...epoch, epoch: number, phase: "sealing", acceptedLoss }, revision: 7 + number },
  });
const sealingView = sealingAt(2, ACCEPTED);

test("a failover within the loss budget proceeds, and records the estimate", async () => {
  const proof = await rig([judgedAt(7)]).steps.assess(flow("ada", null));
  assert.ok(typeof proof === "object" && "what" in proof);
  assert.match(proof.what, /up to 1400 ms .* ahead by at least 10 .* the RPO objective is 5000 ms/);
  assert.deepEqual(proof.loss, judgedAt(7));
});

test("a fenced site refuses to coordinate a failover, so that the primary does not wait for its swap", async () => {
  const { steps, decisions } = rig([judgedAt(7)]);
  decisions.distrust("it is fenced");
  for (const outcome of [
    await steps.assess(flow("ada", null)),
    await steps.swap(flow("ada", null, judgedAt(7))),
  ])
    assert.match(JSON.stringify(outcome), /"refused":"london cannot start a failover: it is fenced/);
});

test("an excessive or unknown loss is refused until an operator accepts it with a reason", async () => {
  const above = judgedAt(7, { within: false });
  const refused = await rig([above]).steps.assess(flow("ada", null));
  assert.match(JSON.stringify(refused), /"refused":"up to 1400 ms .*--allow-data-loss/);
  const withReasonOnly = await rig([above]).steps.assess(newWorkflow("1-x", REQUEST, "ada", "flood"));
  assert.match(JSON.stringify(withReasonOnly), /"refused"/);
  const accepted = await rig([above]).steps.assess(flow("ada", "flood"));
  assert.match(JSON.stringify(accepted), /up to 1400 ms .*accepted by ada: flood/);
  assert.equal(await rig([null]).steps.assess(flow("ada", "flood")), "unknown");
});

test("without a log of the last epoch, only a failover that restores a backup proceeds", async () => {
  const missing = judgedAt(7, { within: false, highest: null, lacksEpoch: true });
  const { steps, swaps } = rig([missing, missing, { ...missing, unreported: ["rome"] }, missing]);
  const refusal =
    /"refused":"no site that answers has replayed any log.*old primary back.*or restore a backup/;
  assert.match(JSON.stringify(await steps.assess(flow("ada", "flood"))), refusal);
  assert.match(JSON.stringify(await steps.swap(flow("ada", "flood", judgedAt(6)))), refusal);
  assert.match(JSON.stringify(await steps.assess(flow("ada", null))), /"refused".*reported by rome/);
  assert.deepEqual(swaps, []);
  const restoring = { ...flow("ada", "flood"), request: { ...REQUEST, restores: true } } as const;
  assert.match(JSON.stringify(await steps.assess(restoring)), /accepted by ada/);
});

test("the swap compares the lease that the estimate used, and records the position that the new primary must reach", async () => {
  const { steps, swaps } = rig([], (requestCount) => (requestCount === 3 ? sealingView : null));
  const proof = await steps.swap(flow("ada", null, judgedAt(7)));
  assert.deepEqual(proof, { what: "epoch 2 has begun", by: "london" });
  const [swap] = swaps;
  assert.deepEqual(
    swap?.compare.find(({ key }) => key === "lease"),
    { key: "lease", revision: 7 },
  );
  assert.equal(swap?.write.epoch?.acceptedLoss?.by, "ada");
  assert.equal(swap?.write.epoch?.acceptedLoss?.upTo, 900);
});

test("an automatic failover is refused if the primary renews again", async () => {
  const { steps, swaps } = rig([]);
  assert.deepEqual(await steps.swap(flow(AUTOMATIC_REQUESTER, null, judgedAt(6))), {
    refused: "the lease was renewed: the primary is back",
  });
  assert.deepEqual(swaps, []);
});

test("a manual failover is refused if the primary has resumed since the request", async () => {
  const requested = flow("ada", "flood", judgedAt(6, { complete: true }));
  const renewed = viewAt(8, { lease: { value: { ...lease, nonce: 5 }, revision: 8 } });
  const { steps } = rig([], () => renewed);
  const outcome = await steps.swap({ ...requested, request: { ...REQUEST, lastLeaseRevision: 7 } });
  assert.match(JSON.stringify(outcome), /"refused":"paris is the primary and is serving.*--depose-primary/);
});

test("a manual failover estimates the loss again after a renewal, and is refused if it exceeds the budget", async () => {
  const grown = judgedAt(7, { within: false, estimate: { bytes: 10, ms: 9_000, lastKnown: null } });
  const refused = rig([grown]);
  assert.match(JSON.stringify(await refused.steps.swap(flow("ada", null, judgedAt(6)))), /up to 9000 ms/);
  assert.deepEqual(refused.swaps, []);
  const accepted = rig([grown], (requestCount) => (requestCount === 3 ? sealingView : null));
  const proof = await accepted.steps.swap(flow("ada", "flood", judgedAt(6)));
  assert.match(JSON.stringify(proof), /epoch 2 has begun; up to 9000 ms/);
  assert.equal(accepted.swaps.length, 1);
});

test("if nothing is lost, the lease may still be renewed and no loss is accepted", async () => {
  for (const reason of [null, "flood"]) {
    const { steps, swaps } = rig([], (requestCount) => (requestCount === 3 ? sealingView : null));
    await steps.swap(flow("ada", reason, judgedAt(3, { complete: true })));
    assert.equal(swaps[0]?.write.epoch?.acceptedLoss, null, "whatever a person would accept");
  }
});

test("an automatic failover ends without a swap if the slow epoch opens after all", async () => {
  const openedByLondon = viewAt(9, {
    epoch: { value: { ...epoch, phase: "opened", primary: "london" }, revision: 9 },
  });
  const { steps } = rig([], () => openedByLondon);
  const proof = await steps.swap(flow(AUTOMATIC_REQUESTER, null, judgedAt(7, { complete: true })));
  assert.deepEqual(proof, { refused: "not needed: london has meanwhile become the primary of epoch 1" });
});

const withoutFrankfurt = judgedAt(7, { within: false, unreported: ["frankfurt"] });

test("an accepted loss waits for a standby that reports its log late, and assumes that log", async () => {
  const late = judgedAt(7, { within: false, highest: { site: "frankfurt", position: 950 } });
  const proof = await rig([withoutFrankfurt, withoutFrankfurt, late]).steps.assess(flow("ada", "flood"));
  assert.ok(typeof proof === "object" && "loss" in proof);
  assert.deepEqual(proof.loss, late);
});

test("a standby that stays silent is named and given up, and delays no refusal or allowed loss", async () => {
  const { steps } = rig(Array.from({ length: 100 }, () => withoutFrankfurt));
  const accepted = await steps.assess(flow("ada", "flood"));
  assert.match(JSON.stringify(accepted), /frankfurt has not reported its log.*accepted by ada/);
  // A second estimate would be null, and the outcome unknown.
  assert.match(JSON.stringify(await rig([withoutFrankfurt]).steps.assess(flow("ada", null))), /"refused"/);
  const allowed = await rig([{ ...withoutFrankfurt, within: true }]).steps.assess(flow("ada", "flood"));
  assert.notEqual(allowed, "unknown");
});

test("a step that is repeated, because another agent took it over, does not wait again", async () => {
  let sleeps = 0;
  const estimates = Array.from({ length: 100 }, () => withoutFrankfurt);
  const { steps } = rig(estimates, (count) => ((sleeps = count), null));
  await steps.assess(flow("ada", "flood"));
  const sleepsOfFirstAttempt = sleeps;
  assert.match(JSON.stringify(await steps.assess(flow("ada", "flood"))), /accepted by ada/);
  assert.equal(sleeps, sleepsOfFirstAttempt);
  await steps.assess({ ...flow("ada", "flood"), id: "2-y" });
  assert.equal(sleeps, 2 * sleepsOfFirstAttempt);
});

test("an epoch that an automatic failover has begun does not count for a request that accepts a loss", async () => {
  const assessment = judgedAt(7, { within: false, leaseRevision: null });
  const views = new Map([
    [1, sealingAt(2, null)],
    [30, sealingAt(3, ACCEPTED)],
  ]);
  const { steps } = rig([], (requestCount) => views.get(requestCount) ?? null);
  assert.deepEqual(await steps.swap(flow("ada", "flood", assessment)), {
    what: "epoch 3 has begun",
    by: "london",
  });
});

test("a primary that was promoted during the estimate is not replaced", async () => {
  for (const openedEpoch of [1, 2]) {
    const value = { ...epoch, epoch: openedEpoch, phase: "opened", primary: "rome" } as const;
    const opened = viewAt(20, { epoch: { value, revision: 20 } });
    const late = judgedAt(7, { within: false, unreported: ["rome"] });
    const { steps, swaps } = rig([late, judgedAt(20, { complete: true })], () => opened);
    assert.notEqual(await steps.swap(flow("ada", "flood")), "unknown");
    assert.deepEqual(swaps, []);
  }
});

test("a request that was made while no primary served is refused if the old primary returns, or a promotion is stuck", async () => {
  const assessment = judgedAt(7, { within: false, leaseRevision: null });
  const workflow = { ...flow("ada", "flood", assessment), request: { ...REQUEST, isRestart: true } } as const;
  const returned = rig([]);
  assert.match(JSON.stringify(await returned.steps.swap(workflow)), /refused.*not needed: paris/);
  assert.deepEqual(returned.swaps, []);

  const named = viewAt(20, { epoch: { value: { ...epoch, phase: "named", primary: "rome" }, revision: 20 } });
  const stuck = rig([], () => named).steps;
  assert.match(JSON.stringify(await stuck.swap(flow("ada", "flood"))), /refused.*rome is being promoted/);
});

test("a failover is refused if the primary never stops renewing, as one of an earlier release does", async () => {
  const renewed = (count: number) =>
    viewAt(7 + count, { lease: { value: { ...lease, nonce: count }, revision: 7 + count } });
  const outcome = await rig([], renewed).steps.swap(flow("ada", "flood", judgedAt(7, { complete: true })));
  assert.match(JSON.stringify(outcome), /"refused":"paris kept renewing its lease/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ControlRecord, EpochRecord } from "../../../core/failover/epoch-records.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import { initialFailoverState, type FailoverState } from "../../state-machine/site-state.ts";
import { allowedLossMs } from "../../state-machine/data-loss/loss-budget.ts";
import {
  shouldFailOverAutomatically,
  isWithoutPrimary,
  type PrimaryWatch,
  watchPrimary,
} from "./loss-decision.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { TWO_SITES_MANUAL, testClusterView } from "../../state-machine/test-records.ts";

const NOW = 100_000;
const { lease, epoch, opened: synchronousSet } = firstEpochRecords("paris", 0, BASE_LEASE_TIMINGS);
assert.ok(lease !== undefined && epoch !== undefined && synchronousSet !== undefined);
const view = (phase: EpochRecord["phase"], more: Partial<EpochRecord> = {}, acknowledgements = 0) =>
  testClusterView(9, {
    lease: { value: lease, revision: 8 },
    epoch: { value: { ...epoch, phase, primary: phase === "opened" ? "paris" : null, ...more }, revision: 5 },
    opened: { value: { ...synchronousSet, acknowledgements }, revision: 5 },
  });
const state = (
  phase: EpochRecord["phase"],
  silenceMs: number,
  acknowledgements = 0,
  readMs = 50,
): FailoverState => ({
  ...initialFailoverState("london", { ...TWO_SITES_MANUAL, acknowledgements }, MEMBER_DOWN, 1),
  view: view(phase, {}, acknowledgements),
  storeReadAtMs: NOW - readMs,
  leaseSighting: { leaseRevision: 8, firstSeenAtMs: NOW - silenceMs, silentSinceMs: NOW - silenceMs },
});

test("a silence counts only while the store is readable, and sooner if the state machine does not act on it", () => {
  assert.equal(isWithoutPrimary(state("opened", 699), 0, NOW), false);
  assert.equal(isWithoutPrimary(state("opened", 700), 0, NOW), true);
  assert.equal(isWithoutPrimary(state("opened", 700, 1), 0, NOW), false);
  assert.equal(isWithoutPrimary(state("opened", 2_000, 1), 0, NOW), true);
  assert.equal(isWithoutPrimary(state("opened", 5_000, 0, 400), 0, NOW), false, "the store is silent itself");
});

test("with a long tolerance, the state machine still has time to act before an operator is asked", () => {
  const patient = (silentMs: number) => {
    const { settings, ...rest } = state("opened", silentMs, 1);
    return { ...rest, settings: { ...settings, timings: { ...settings.timings, silenceMs: 5_400 } } };
  };
  assert.equal(isWithoutPrimary(patient(5_900), 0, NOW), false);
  assert.equal(isWithoutPrimary(patient(7_000), 0, NOW), true);
});

test("a synchronous primary that continued without standbys is assessed as early as an asynchronous one", () => {
  const alone = state("opened", 850, 1);
  assert.equal(isWithoutPrimary(alone, 0, NOW), false);
  assert.equal(isWithoutPrimary({ ...alone, view: view("opened") }, 0, NOW), true);
});

test("the lease holder and a site that distrusts the store never report a missing primary", () => {
  const holder: FailoverState["holder"] = {
    kind: "releasing",
    epoch: 1,
    successor: "x",
    leaseRevision: 1,
    isFenceClosed: false,
  };
  assert.equal(isWithoutPrimary({ ...state("opened", 9_000), holder }, 0, NOW), false);
  assert.equal(
    isWithoutPrimary({ ...state("opened", 9_000), distrustReason: "another store" }, 0, NOW),
    false,
  );
});

test("a failover is stalled if its seals are missing for long, even while its lease is renewed", () => {
  assert.equal(isWithoutPrimary(state("sealing", 0), 4_999, NOW), false);
  assert.equal(isWithoutPrimary(state("sealing", 0), 5_000, NOW), true);
  assert.equal(isWithoutPrimary(state("named", 9_000), 9_000, NOW), false);
});

test("an automatic failover starts only within the RPO objective, not while paused, and not during another workflow", () => {
  const assessment: LossAssessment = {
    estimate: { bytes: 0, ms: 1_400, lastKnown: null },
    allowedMs: 5_000,
    within: true,
    complete: false,
    primaryAnswers: false,
    highest: null,
    leaseRevision: 8,
  };
  const control = (more: Partial<ControlRecord>) => ({
    view: { ...view("opened"), control: { value: { paused: false, workflow: null, ...more }, revision: 3 } },
  });
  const automatic = { trigger: "automatic" } as const;
  const own = (
    plan: Parameters<typeof shouldFailOverAutomatically>[0],
    of: ReturnType<typeof control>,
    more = {},
    stillForMs = 0,
  ) => shouldFailOverAutomatically(plan, of, { ...assessment, ...more }, stillForMs);
  assert.equal(own(automatic, control({})), true);
  assert.equal(own({ trigger: "human" }, control({})), false);
  assert.equal(own(automatic, control({ paused: true })), false);
  assert.equal(own(automatic, control({ workflow: "1-a" })), false);
  assert.equal(own(automatic, control({}), { within: false }), false);
  // The primary's agent responds, so its engine gets some time to restart with all writes.
  assert.equal(own(automatic, control({}), { primaryAnswers: true }, 4_999), false);
  assert.equal(own(automatic, control({}), { primaryAnswers: true }, 5_000), true);
  assert.equal(own(automatic, control({}), { primaryAnswers: true, complete: true }), true);
});

test("the loss budget is the strictest objective for a site failure, or zero if there is none", () => {
  const objective = (survive: "site" | "region", recoveryPointMs: number) => ({
    survive,
    recoveryTimeMs: 1,
    recoveryPointMs,
  });
  assert.equal(
    allowedLossMs([objective("site", 5_000), objective("site", 3_000), objective("region", 0)]),
    3_000,
  );
  assert.equal(allowedLossMs([objective("region", 9)]), 0);
});

test("the time without a primary runs from the first poll that finds none, and starts again with each epoch record", () => {
  const polls = [
    // [at, phase, revision of the epoch record, silence, without a primary since]
    [0, "opened", 5, 0, null],
    [700, "opened", 5, 700, 700],
    [900, "opened", 5, 900, 700],
    [1_000, "sealing", 6, 0, null],
    [5_999, "sealing", 6, 0, null],
    [6_000, "sealing", 6, 0, 6_000],
    [6_100, "sealing", 7, 0, null],
  ] as const;
  let watch: PrimaryWatch | null = null;
  for (const [atMs, phase, revision, silenceMs, sinceMs] of polls) {
    const polled: FailoverState = {
      ...state(phase, 0),
      view: { ...view(phase), epoch: { value: { ...epoch, phase }, revision } },
      storeReadAtMs: atMs,
      leaseSighting: { leaseRevision: 8, firstSeenAtMs: 0, silentSinceMs: atMs - silenceMs },
    };
    watch = watchPrimary(watch, polled, atMs);
    assert.equal(watch.withoutPrimarySinceMs, sinceMs, `at ${atMs} ms`);
  }
});

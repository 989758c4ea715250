import assert from "node:assert/strict";
import { test } from "node:test";
import { agentStatusSchema } from "../../core/api/agent.ts";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import { agentSamples } from "./api/metrics.ts";
import { firstEpochRecords } from "./member/bootstrap-decision.ts";
import {
  EMPTY_WITNESS_VIEW,
  updateWitnessView,
  witnessReport,
  type WitnessObservations,
  witnessStatus,
} from "./witness-status.ts";
import { testClusterView } from "../state-machine/test-records.ts";

const { lease, epoch, opened: synchronousSet } = firstEpochRecords("paris", 1, BASE_LEASE_TIMINGS);
assert.ok(lease !== undefined && epoch !== undefined && synchronousSet !== undefined);
const view = (revision: number, leaseRevision: number, storeId = "s") =>
  testClusterView(revision, {
    storeId,
    lease: { value: lease, revision: leaseRevision },
    epoch: { value: { ...epoch, epoch: 4 }, revision: 1 },
    opened: { value: synchronousSet, revision: 1 },
  });
const seen = (change: Partial<WitnessObservations> = {}): WitnessObservations => ({
  site: "london",
  installed: { engine: "etcd", version: "3.6.16", programs: {}, source: "here" },
  witnessView: updateWitnessView(EMPTY_WITNESS_VIEW, view(9, 9), 1_000),
  storeMember: {
    asksPerson: null,
    data: "present",
    because: "it answers",
    observed: { kind: "unknown", reason: "x", sinceMs: 0 },
  },
  storeReadAtMs: 1_100,
  storeProblem: null,
  forcedRecovery: null,
  nowMs: 1_300,
  ...change,
});

test("a witness has no data, cannot commit, and reports the store's state", () => {
  const status = agentStatusSchema.parse(witnessStatus(seen()));
  assert.equal(status.member.data, "empty");
  assert.equal(status.recovery?.role, "witness");
  assert.equal(status.recovery?.primaryship?.epoch, 4);
  assert.equal(status.recovery?.leaseAgeMs, 300);
  assert.equal(status.recovery?.store.readAgeMs, 200);
  assert.deepEqual(witnessReport(seen()), {
    site: "london",
    ableToCommit: false,
    because: "witness: holds no data and only votes in the consensus store",
    epoch: 4,
  });
  assert.equal(witnessStatus(seen({ witnessView: EMPTY_WITNESS_VIEW })).recovery?.primaryship, null);
});

test("a witness has only store metrics, and reports no database as down", () => {
  const names = agentSamples(witnessStatus(seen()), witnessReport(seen())).map(({ name }) => name);
  assert.equal(names.includes("outlast_member_up"), false);
  assert.equal(names.includes("outlast_store_member_in_contact"), true);
});

test("the lease's age counts from its last observed change, and an older read is ignored", () => {
  const first = updateWitnessView(EMPTY_WITNESS_VIEW, view(9, 9), 100);
  assert.equal(updateWitnessView(first, view(10, 9), 200).leaseSeenAtMs, 100);
  assert.equal(updateWitnessView(first, view(11, 11), 300).leaseSeenAtMs, 300);
  assert.equal(updateWitnessView(first, view(8, 7), 400), first);
  assert.equal(updateWitnessView(first, view(2, 2, "another"), 500).view?.storeId, "another");
});

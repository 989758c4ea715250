import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import { initialFailoverState } from "../../state-machine/site-state.ts";
import { TWO_SITES_MANUAL, testReplication } from "../../state-machine/test-records.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import {
  failoverLossInputs,
  type LossFindings,
  ownReportedLog,
  peerReportedLog,
  rankLogs,
} from "./loss-inputs.ts";

const standby = { ...MEMBER_DOWN, role: "standby", logHistory: [{ branch: 1, upTo: 700 }] } as const;
const london = initialFailoverState("london", TWO_SITES_MANUAL, standby, 1);
const logOf = (site: string) => ({ site, role: "standby", lastEpoch: 1, position: 700 }) as const;

test("the log of a restored backup counts only up to its fork from the primary's timeline", () => {
  const epochs = [{ epoch: 1, timeline: 2, begins: 110, serves: 2 }];
  const promoted = { timeline: 1, until: 100 };
  for (const [ancestors, position] of [
    [[promoted], 700],
    [[promoted, { timeline: 2, until: 500 }], 500],
  ] as const) {
    const observed = { kind: "known", value: { replication: testReplication(700, { epochs, ancestors }) } };
    assert.deepEqual(ownReportedLog(london, observed as never), { ...logOf("london"), position });
  }
});

test("another site's log counts, with its doubts, only if that site would seal", () => {
  const recovery = { role: "standby", logEpoch: 1, position: 700, distrust: null };
  for (const [change, expected] of [
    [{}, logOf("paris")],
    [{ logIncomplete: true }, { ...logOf("paris"), doubts: ["incomplete"] }],
    [{ distrust: "another store" }, null],
    [{ role: "witness" }, null],
  ] as const)
    assert.deepEqual(
      peerReportedLog({ site: "paris", recovery: { ...recovery, ...change } as never }),
      expected,
    );
  assert.equal(peerReportedLog("connection refused"), null);
});

test("logs follow the plan's order, and both the plan and a seal can rule out a promotion", () => {
  const seal = { site: "paris", epoch: 1, history: [], unpromotable: true } as const;
  const view = { seals: { paris: { value: seal, revision: 1 } } };
  const ranked = rankLogs(["london", "paris", "rome"].map(logOf), ["paris", "london"], view);
  assert.deepEqual(
    ranked.map(({ site, unpromotable }) => `${site} ${unpromotable}`),
    ["rome true", "paris true", "london false"],
  );
});

test("an estimate is tied to the lease of an opened epoch, and dates that lease from its first sighting", () => {
  const { lease, epoch, opened } = firstEpochRecords("paris", 0, BASE_LEASE_TIMINGS);
  assert.ok(lease !== undefined && epoch !== undefined && opened !== undefined);
  const state = { ...london, leaseSighting: { leaseRevision: 8, firstSeenAtMs: 100, silentSinceMs: 100 } };
  const plan = { hasStandbys: true, candidates: TWO_SITES_MANUAL.candidateSites };
  const cases = [
    // [phase, revision of the lease, revision that the swap compares, lease seen at]
    ["opened", 8, 8, 100],
    ["opened", 9, 9, 900],
    ["sealing", 8, null, 100],
  ] as const;
  for (const [phase, revision, ...expected] of cases) {
    const records: LossFindings["records"] = {
      lease: { value: lease, revision },
      epoch: { value: { ...epoch, phase }, revision: 5 },
      opened: { value: opened, revision: 5 },
    };
    const findings = { records, publishedPositions: null, logs: [] };
    const inputs = failoverLossInputs(plan, state, findings, 900);
    assert.deepEqual([inputs?.leaseRevision, inputs?.leaseSeenAtMs], expected);
    assert.equal(
      failoverLossInputs(plan, state, { ...findings, records: { ...records, opened: null } }, 900),
      null,
    );
  }
});

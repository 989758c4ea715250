import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { choosePrimary } from "../choose-primary.ts";
import { SAFETY_RULES } from "../safety-rules.ts";
import {
  type FailoverLossInputs,
  holdsAllAcknowledgedWrites,
  assessFailoverLoss,
  type ReportedLog,
  describeLoss,
} from "./failover-loss.ts";
import { type LogSample, addLogSample } from "./primary-log.ts";

const synchronousSet: SynchronousSet = { epoch: 4, primary: "paris", standbys: [], acknowledgements: 0 };
const standby = (site: string, position: number, lastEpoch = 4): ReportedLog => ({
  site,
  role: "standby",
  lastEpoch,
  position,
});
const facts: FailoverLossInputs = {
  synchronousSet,
  leaseRevision: 77,
  publishedPositions: {
    epoch: 4,
    site: "paris",
    sentAtMs: 900_300,
    closesAtMs: 901_350,
    samples: [
      { atMs: 900_000, position: 1_000 },
      { atMs: 900_250, position: 2_000 },
    ],
  },
  leaseSeenAtMs: 50_000,
  logs: [standby("frankfurt", 1_900), standby("london", 1_500)],
};
const judge = (more: Partial<FailoverLossInputs> = {}, allowedMs = 5_000) =>
  assessFailoverLoss({ ...facts, ...more }, allowedMs, 52_000);

test("the loss is bounded on the primary's clock, from the longest log's coverage to the end of the lease", () => {
  const { estimate, within, highest, leaseRevision } = judge();
  assert.deepEqual(highest, { site: "frankfurt", position: 1_900 });
  assert.equal(estimate.ms, 901_350 - 900_000);
  assert.equal(estimate.bytes, 100);
  assert.deepEqual(estimate.lastKnown, { position: 2_000, ageMs: 2_050 });
  assert.deepEqual([within, leaseRevision], [true, 77]);
  assert.equal(judge({}, 1_349).within, false);
});

test("a standby that is silent or whose database is down is named, but the old primary is not", () => {
  const expectedSites = ["paris", "frankfurt", "london", "rome"];
  const logs = [standby("london", 1_500), { ...standby("rome", 1_900), role: "down" as const }];
  assert.deepEqual(judge({ expectedSites, logs }).unreported, ["frankfurt", "rome"]);
  assert.equal(judge({ expectedSites: ["paris", "london"], logs }).unreported, undefined);
});

test("missing, foreign or too recent log positions make the loss unknown, which exceeds every budget", () => {
  const old = facts.publishedPositions === null ? null : { ...facts.publishedPositions, epoch: 3 };
  for (const unknown of [
    judge({ publishedPositions: null }),
    judge({ publishedPositions: old }),
    judge({ logs: [standby("london", 10)] }),
  ]) {
    assert.equal(unknown.estimate.ms, null);
    assert.equal(unknown.within, false);
    assert.match(describeLoss(unknown), /the data loss \(RPO\) is unknown/);
  }
});

test("a log on another branch, or at a site that is down, does not count", () => {
  const down: ReportedLog = { ...standby("london", 9_000), role: "down" };
  const assessment = judge({ logs: [standby("frankfurt", 9_000, 3), down, standby("london", 8_000, 5)] });
  assert.equal(assessment.highest, null);
  assert.equal(assessment.estimate.bytes, null);
});

test("a running asynchronous primary does not reduce the loss, but one that restarted as a standby does", () => {
  const paris: ReportedLog = { ...standby("paris", 9_000), role: "primary" };
  assert.equal(judge({ logs: [paris, standby("london", 1_500)] }).highest?.site, "london");
  const back = judge({ logs: [{ ...paris, role: "standby" }, standby("london", 1_500)] }, 0);
  assert.deepEqual([back.complete, back.within, back.estimate.ms], [true, true, 0]);
  assert.deepEqual([back.primaryAnswers, judge().primaryAnswers], [true, false]);
  assert.equal(describeLoss(back), "no acknowledged writes would be lost (RPO 0)");
});

test("with synchronous replication nothing is lost if enough voters respond; otherwise the samples bound the loss", () => {
  const set: SynchronousSet = { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements: 1 };
  assert.equal(judge({ synchronousSet: set }, 0).complete, true);
  const fewer = judge({ synchronousSet: set, logs: [standby("london", 1_500)] }, 0);
  assert.deepEqual([fewer.complete, fewer.within, fewer.estimate.ms], [false, false, 1_350]);
});

test("a restarted primary leaves the loss unknown until enough voters report a complete log, but may resume", () => {
  const set = { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements: 1 };
  const paris: ReportedLog = { ...standby("paris", 2_000), doubts: ["restarted"] };
  const [frankfurt, london] = [standby("frankfurt", 2_000), standby("london", 1_500)];
  const assess = (...logs: ReportedLog[]) => judge({ synchronousSet: set, logs }, 0);
  for (const unknown of [
    assess(paris, london),
    assess(paris, london, { ...frankfurt, doubts: ["incomplete"] }),
  ]) {
    assert.deepEqual([unknown.estimate.ms, unknown.estimate.bytes], [null, null]);
    assert.deepEqual([unknown.complete, unknown.within], [true, true]);
    assert.match(describeLoss(unknown), /^the data loss \(RPO\) is unknown: .* log from frankfurt;/);
  }
  assert.equal(assess(paris, london, frankfurt).estimate.ms, 0);
  assert.equal(assess({ ...paris, doubts: [] }, london).estimate.ms, 0);
  assert.equal(assess({ ...paris, doubts: ["restarted", "shortened"] }, london).within, false);
});

test("if no standby could show that a restarted primary was rolled back, the loss is unknown, but it may resume", () => {
  const logs: ReportedLog[] = [
    { ...standby("paris", 2_000), doubts: ["restarted"] },
    standby("london", 2_000),
  ];
  const withVoter = { ...synchronousSet, standbys: ["london"], acknowledgements: 1 };
  for (const inputs of [
    { synchronousSet },
    { synchronousSet: { ...withVoter, bypassed: true } },
    { synchronousSet: withVoter, restartedPrimaryCheck: "none" },
  ] as const) {
    const assessment = judge({ ...inputs, logs }, 0);
    const { estimate, complete, within } = assessment;
    assert.deepEqual([estimate.ms, estimate.bytes, complete, within], [null, null, true, true]);
    assert.match(describeLoss(assessment), /^the data loss \(RPO\) is unknown: .* no other site can show/);
  }
});

test("the estimate needs an accepted loss exactly if the choice of a primary does, after the primary has restarted", () => {
  const set = { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements: 1 };
  const sites = ["paris", ...set.standbys];
  const voter = fc.record({ position: fc.integer({ min: 1, max: 3 }), unpromotable: fc.boolean() });
  const record = {
    epoch: 5,
    phase: "sealing",
    coordinator: "paris",
    primary: null,
    after: null,
    acceptedLoss: null,
  } as const;
  fc.assert(
    fc.property(
      voter,
      voter,
      fc.constantFrom("before", "afterwards", "none"),
      (frankfurt, london, restartedPrimaryCheck) => {
        const logs = [
          { ...standby("paris", 2), doubts: ["restarted"] },
          { ...standby("frankfurt", 0), ...frankfurt },
          { ...standby("london", 0), ...london },
        ] as ReportedLog[];
        const seals = logs.map(({ site, position, unpromotable, doubts = [] }) => ({
          site,
          epoch: 5,
          history: [{ branch: 4, upTo: position ?? 0 }],
          ...(unpromotable === true && { unpromotable }),
          ...(restartedPrimaryCheck === "before" && { doubts }),
        }));
        assert.equal(
          judge({ synchronousSet: set, logs, restartedPrimaryCheck }).complete,
          choosePrimary(SAFETY_RULES, record, set, seals, sites).kind === "chosen",
        );
      },
    ),
    { seed: 1, numRuns: 500 },
  );
});

test("the responding sites hold every acknowledged write if they include the primary or a quorum of voters", () => {
  const set = { epoch: 1, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  assert.equal(holdsAllAcknowledgedWrites(set, ["a"]), true);
  assert.equal(holdsAllAcknowledgedWrites(set, ["b", "c"]), true);
  assert.equal(holdsAllAcknowledgedWrites(set, ["b"]), false);
  assert.equal(holdsAllAcknowledgedWrites({ ...set, acknowledgements: 0 }, ["b", "c"]), false);
});

test("no lost write was acknowledged before the bound, for any samples, standby position and lease end", () => {
  const scene = fc.record({
    writes: fc.array(
      fc.record({ atMs: fc.integer({ min: 0, max: 9_000 }), bytes: fc.integer({ min: 1, max: 99 }) }),
      {
        minLength: 1,
        maxLength: 200,
      },
    ),
    everyMs: fc.integer({ min: 20, max: 600 }),
    sentAtMs: fc.integer({ min: 1, max: 9_000 }),
    standbyHas: fc.double({ min: 0, max: 1, noNaN: true }),
  });
  fc.assert(
    fc.property(scene, ({ writes, everyMs: intervalMs, sentAtMs, standbyHas }) => {
      let end = 0;
      const log = writes
        .toSorted((a, b) => a.atMs - b.atMs)
        .map(({ atMs, bytes }) => ({ atMs, end: (end += bytes) }));
      const positionAt = (byMs: number) => log.findLast(({ atMs }) => atMs <= byMs)?.end ?? 0;
      let samples: readonly LogSample[] = [];
      for (let atMs = 0; atMs <= sentAtMs; atMs += intervalMs)
        samples = addLogSample(samples, { atMs, position: positionAt(atMs) });
      const has = Math.floor(standbyHas * end);
      const published = { epoch: 4, site: "paris", sentAtMs, closesAtMs: sentAtMs + 1_050, samples };
      const { estimate } = judge({ publishedPositions: published, logs: [standby("london", has)] });
      if (estimate.ms === null) return;
      const acknowledged = log.filter(({ atMs }) => atMs <= published.closesAtMs);
      for (const { atMs, end: upTo } of acknowledged)
        if (upTo > has) assert.ok(published.closesAtMs - atMs <= estimate.ms);
    }),
  );
});

test("an unpromotable log is never the one to go on from, and counts only if a promotable log reaches it", () => {
  const voters = { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements: 1 };
  const assessment = (position: number) => {
    const logs = [{ ...standby("frankfurt", position), unpromotable: true }, standby("london", 1_500)];
    const { complete, highest } = judge({ synchronousSet: voters, logs });
    return [complete, highest?.site];
  };
  assert.deepEqual(assessment(1_500), [true, "london"]);
  assert.deepEqual(assessment(1_501), [false, "london"]);
});

test("a standby that may have discarded acknowledged commits makes the loss unknown, unless the primary's log is there", () => {
  const synchronous = {
    synchronousSet: { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements: 1 },
    publishedPositions: null,
  };
  const doubted = (site: string): ReportedLog => ({ ...standby(site, 1_500), doubts: ["incomplete"] });
  const logs = [standby("frankfurt", 1_900), doubted("london")];
  const { complete, within, estimate, highest } = judge({ ...synchronous, logs });
  assert.deepEqual([complete, within, estimate.ms, highest?.site], [false, false, null, "frankfurt"]);
  assert.equal(judge({ ...synchronous, logs: [...logs, doubted("paris")] }).complete, true);
});

test("a former primary that has lost flushed writes leaves the loss unknown, whatever its position", () => {
  const { complete, within, estimate } = judge({
    logs: [{ ...standby("paris", 2_000), doubts: ["reverted"] }],
  });
  assert.deepEqual([complete, within, estimate.ms], [false, false, null]);
});

test("a restarted voter lets a failover proceed, but leaves the loss unknown unless other sites have every write", () => {
  const logs: ReportedLog[] = [
    standby("frankfurt", 1_900),
    { ...standby("london", 1_900), doubts: ["restarted"] },
  ];
  const assess = (acknowledgements: number, ...more: ReportedLog[]) => {
    const voters = { ...synchronousSet, standbys: ["frankfurt", "london"], acknowledgements };
    const { within, estimate, restartedVoters } = judge({ synchronousSet: voters, logs: [...logs, ...more] });
    return [within, estimate.ms, restartedVoters];
  };
  assert.deepEqual(assess(1), [true, null, ["london"]]);
  assert.deepEqual(assess(1, { ...standby("paris", 1_900), doubts: ["restarted"] }), [
    true,
    null,
    ["london"],
  ]);
  assert.deepEqual(assess(1, standby("paris", 1_900)), [true, 0, undefined]);
  assert.deepEqual(assess(2), [true, 0, undefined]);
});

test("unprotected writes make the estimate unknown, but do not hold the failover back", () => {
  const voters = { standbys: ["frankfurt", "london"], acknowledgements: 1 };
  const assessment = judge(
    { synchronousSet: { ...synchronousSet, ...voters, unprotected: ["role app"] } },
    0,
  );
  assert.deepEqual([assessment.estimate.ms, assessment.complete, assessment.within], [null, true, true]);
  assert.match(describeLoss(assessment), /is unknown: commits of role app do not wait/);
});

test("the estimate reports that no running database has a log of the primary's epoch", () => {
  const lacksEpochWith = (log: ReportedLog) =>
    judge({ logs: [standby("frankfurt", 9_000, 3), log] }).lacksEpoch;
  assert.equal(lacksEpochWith(standby("oslo", 800, 2)), true);
  assert.equal(lacksEpochWith({ ...standby("oslo", 800), role: "down" }), true);
  assert.equal(lacksEpochWith(standby("oslo", 800)), undefined);
  assert.equal(lacksEpochWith(standby("oslo", 800, 99)), undefined);
  assert.equal(lacksEpochWith({ ...standby("paris", 800), role: "primary" }), undefined);
});

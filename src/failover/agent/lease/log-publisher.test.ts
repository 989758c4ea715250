import assert from "node:assert/strict";
import { test } from "node:test";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import fc from "fast-check";
import { BASE_LEASE_TIMINGS, leaseWaitMs } from "../../../core/failover/lease-timings.ts";
import { assessFailoverLoss } from "../../state-machine/data-loss/failover-loss.ts";
import { coveredUntilMs, THROTTLING_LOG_SAMPLES_MAX } from "../../state-machine/data-loss/primary-log.ts";
import { type WriteThrottle, decideWriteThrottle } from "../../state-machine/data-loss/write-throttle.ts";
import { initialFailoverState, type FailoverState } from "../../state-machine/site-state.ts";
import { startLogPublisher, parseLogPositions } from "./log-publisher.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import { TWO_SITES_MANUAL, testClusterView } from "../../state-machine/test-records.ts";

const epochRecord = firstEpochRecords("paris", 0, BASE_LEASE_TIMINGS).epoch;
assert.ok(epochRecord !== undefined);
const view = (phase: "named" | "opened", epoch: number) =>
  testClusterView(9, { epoch: { value: { ...epochRecord, phase, epoch, primary: "paris" }, revision: 5 } });
const state = (phase: "named" | "opened", epoch = 1, promotedEpoch = 1): FailoverState => ({
  ...initialFailoverState("paris", TWO_SITES_MANUAL, { ...MEMBER_DOWN, role: "primary", promotedEpoch }, 1),
  view: view(phase, epoch),
});
const seen = (flushed: number, ...standbys: number[]): Reading<MemberObservation> => ({
  kind: "known",
  atMs: 0,
  value: {
    role: "leader",
    term: 1,
    position: flushed,
    leader: "paris",
    quorum: true,
    alarms: [],
    replication: {
      inRecovery: false,
      flushed,
      standbys: standbys.map((at) => ({ name: "london", flushed: at })),
    } as unknown as ReplicationView,
  },
});

test("a renewal publishes the sampled log positions and the time at which the fence would close", () => {
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  publisher.recordObservation(seen(100), 1_000.7, state("opened"));
  publisher.recordObservation(seen(200), 1_250.7, state("opened"));
  const [write] = publisher.writes(1, 1_300.2);
  assert.deepEqual(parseLogPositions(write?.value ?? undefined), {
    epoch: 1,
    site: "paris",
    sentAtMs: 1_301,
    closesAtMs: 1_301 + 400 + 600 + 50,
    samples: [
      { atMs: 1_000, position: 100 },
      { atMs: 1_250, position: 200 },
    ],
  });
});

test("a site that does not serve the epoch publishes no positions, not even of an earlier epoch", () => {
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  publisher.recordObservation(seen(100), 1_000, state("named"));
  assert.deepEqual(publisher.writes(1, 1_100), []);
  publisher.recordObservation(seen(100), 1_000, state("opened"));
  assert.deepEqual(publisher.writes(2, 1_100), []);
  publisher.recordObservation(seen(900), 2_000, state("opened", 2, 1));
  assert.deepEqual(publisher.writes(1, 2_100), []);
});

test("the best standby's lag counts from the last sample that it has reached", () => {
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  assert.equal(publisher.lagMs(1_000), null);
  publisher.recordObservation(seen(100, 20, 50), 1_000, state("opened"));
  assert.equal(publisher.lagMs(1_400), 400, "from the beginning, while nobody has even that");
  publisher.recordObservation(seen(200, 20, 150), 1_500, state("opened"));
  assert.equal(publisher.lagMs(1_600), 600);
  publisher.recordObservation(seen(200, 200), 1_700, state("opened"));
  assert.equal(publisher.lagMs(1_750), 50);
  publisher.recordObservation(seen(300), 1_800, state("opened"));
  assert.equal(publisher.lagMs(1_900), 200, "whoever is gone has what it had");
  publisher.recordObservation(seen(300), 1_900, state("opened", 2));
  assert.equal(publisher.lagMs(2_000), null);
});

test("a renewal that does not open the fence repeats the old deadline and samples; the next that does publishes all", () => {
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  const written = (nowMs: number, opens: boolean) => {
    const { closesAtMs, samples } =
      parseLogPositions(publisher.writes(1, nowMs, opens)[0]?.value ?? undefined) ?? {};
    return { closesAtMs, looks: samples?.length };
  };
  publisher.recordObservation(seen(100, 100), 1_000, state("opened"));
  assert.deepEqual(written(1_010, true), { closesAtMs: 2_060, looks: 1 });
  publisher.recordObservation(seen(200, 100), 1_100, state("opened"));
  assert.deepEqual(written(1_160, false), { closesAtMs: 2_060, looks: 1 });
  publisher.recordObservation(seen(300, 100), 3_000, state("opened"));
  assert.deepEqual(written(3_010, false), { closesAtMs: 2_060, looks: 1 });
  assert.equal(publisher.lagMs(3_100), 2_100);
  assert.deepEqual(written(3_200, true), { closesAtMs: 4_250, looks: 3 });
});

test("whenBehind block: the data loss bound meets the RPO objective whenever the primary fails, for any number of samples", () => {
  const leaseDurationMs = leaseWaitMs(BASE_LEASE_TIMINGS);
  const steps = fc.array(fc.record({ pollMs: fc.integer({ min: 20, max: 140 }), renews: fc.boolean() }), {
    minLength: 100,
    maxLength: 200,
  });
  fc.assert(
    fc.property(steps, fc.integer({ min: 2_000, max: 8_000 }), (all, rpoObjectiveMs) => {
      const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS, THROTTLING_LOG_SAMPLES_MAX);
      const starvedAt = 10;
      let previousThrottle: WriteThrottle = "free";
      let nowMs = 1_000;
      for (const [index, { pollMs, renews }] of all.entries()) {
        nowMs += pollMs;
        const position = 100 * (index + 1);
        publisher.recordObservation(
          seen(position, Math.min(position, 100 * starvedAt)),
          nowMs,
          state("opened"),
        );
        if (!renews && index > 0) continue;
        previousThrottle = decideWriteThrottle("block", {
          bestStandbyLagMs: publisher.lagMs(nowMs) ?? 0,
          rpoObjectiveMs,
          leaseDurationMs,
          previousThrottle,
        });
        const published = parseLogPositions(
          publisher.writes(1, nowMs, previousThrottle === "free")[0]?.value ?? undefined,
        );
        if (published === null || index < starvedAt) continue;
        const covered = coveredUntilMs(published, 100 * starvedAt) ?? Number.NEGATIVE_INFINITY;
        assert.ok(
          published.closesAtMs - covered <= rpoObjectiveMs,
          `${published.closesAtMs - covered} of ${rpoObjectiveMs}`,
        );
      }
    }),
  );
});

test("a restarted agent notices from the store that the primary's log has gone back", () => {
  const flushCounters = { epoch: 1, counters: {}, positions: { paris: 900 } };
  const restarted = { ...state("opened"), view: { ...view("opened", 1), flushCounters } };
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  publisher.recordObservation(seen(50), 1_000, restarted);
  assert.equal(publisher.resetFrom(), 900);
  publisher.recordObservation(seen(901), 1_300, restarted);
  assert.equal(publisher.resetFrom(), null);
});

test("a log that has gone back does not make a lagging standby look caught up", () => {
  const flushCounters = { epoch: 1, counters: {}, positions: { paris: 900 } };
  const serving = { ...state("opened"), view: { ...view("opened", 1), flushCounters } };
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  for (const [atMs, position] of [
    [1_000, 950],
    [2_000, 3],
    [3_000, 1_000_950],
  ] as const)
    publisher.recordObservation(seen(position), atMs, serving);
  const published = parseLogPositions(publisher.writes(1, 3_100)[0]?.value ?? undefined);
  assert.ok(published !== null);
  assert.equal(coveredUntilMs(published, 100), null);
});

test("a primary's unflushed commits reach the assessment of its failover", () => {
  const publisher = startLogPublisher("paris", BASE_LEASE_TIMINGS);
  const reading = seen(100);
  assert.ok(reading.kind === "known");
  const value = { ...reading.value, hasUnflushedCommits: true } as const;
  publisher.recordObservation({ ...reading, value }, 1_000, state("opened"));
  const inputs = {
    synchronousSet: { epoch: 1, primary: "paris", standbys: [], acknowledgements: 0 },
    publishedPositions: parseLogPositions(publisher.writes(1, 1_100)[0]?.value ?? undefined),
    leaseRevision: null,
    leaseSeenAtMs: 0,
    logs: [],
  };
  assert.equal(assessFailoverLoss(inputs, 0, 0).hasUnflushedCommits, true);
});

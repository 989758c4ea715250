import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../../core/plan/plan.ts";
import { standbySkippedPolls } from "./poll-interval.ts";
import { type MemberPollerOptions, startMemberPoller } from "./poller.ts";
import { MEMBER_DOWN } from "./report.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const SERVING = { epoch: { revision: 1, value: { epoch: 1, phase: "opened" } } };

/** Returns the times of the first four polls, on a clock whose sleeps take no real time. */
async function pollTimesMs({
  toleranceMs = 5_000,
  maximumLagMs = 10_000,
  acknowledgements = 1,
  inRecovery = true,
  flushed = 0,
  viewAt = (_nowMs: number): object => SERVING,
  sourceAt = (_nowMs: number): string | null => "192.0.2.1",
}) {
  const stop = new AbortController();
  const timesMs: number[] = [];
  const clock = virtualClock();
  let member = MEMBER_DOWN;
  const plan = { strategy: { toleranceMs }, balancer: { readers: { maximumLagMs } } } as Plan;
  const observe = async () => ({
    kind: "known",
    value: {
      replication: {
        inRecovery,
        source: sourceAt(clock.nowMs()),
        epochs: [],
        flushed,
        replayed: 0,
        replaying: false,
      },
    },
  });
  const options = {
    standbySkippedPolls: standbySkippedPolls(acknowledgements, plan),
    clock,
    member: { process: () => "1", onExit: () => undefined, observe },
    metadataFile: { current: () => ({ following: { epoch: 1 }, promoted: null, sealedEpoch: 1 }) },
    problems: { promotionLimit: () => null },
    logIntegrity: { doubts: () => ({}) },
    isSealing: () => false,
    syncSetChanges: () => 0,
    cloneSource: () => null,
    state: () => ({ view: viewAt(clock.nowMs()), member }),
    dispatch: (event: { member: typeof member }) => (member = event.member),
    onObservation() {
      if (timesMs.push(clock.nowMs()) === 4) stop.abort();
    },
  };
  await startMemberPoller(options as unknown as MemberPollerOptions).run(stop.signal);
  return timesMs;
}

test("a settled standby is polled less often with a longer tolerance, but at least once a second", async () => {
  assert.deepEqual(await pollTimesMs({ toleranceMs: 500 }), [0, 300, 600, 900]);
  assert.deepEqual(await pollTimesMs({ toleranceMs: 3_000 }), [0, 600, 1_200, 1_800]);
  assert.deepEqual(await pollTimesMs({ toleranceMs: 60_000 }), [0, 900, 1_800, 2_700]);
});

test("a primary, an asynchronous or replaying standby and one with a short limit on readers' lag keep the full rate", async () => {
  for (const site of [
    { inRecovery: false },
    { acknowledgements: 0 },
    { flushed: 1 },
    { maximumLagMs: 3_000 },
  ])
    assert.deepEqual(await pollTimesMs(site), [0, 300, 600, 900]);
});

test("a failover, a workflow or a broken stream restores the full rate", async () => {
  const changingTo = (view: object) => ({ viewAt: (nowMs: number) => (nowMs < 1_000 ? SERVING : view) });
  const failover = { epoch: { revision: 2, value: { epoch: 2, phase: "taken" } } };
  assert.deepEqual(await pollTimesMs(changingTo(failover)), [0, 900, 1_200, 1_240]);
  assert.deepEqual(
    await pollTimesMs(changingTo({ ...SERVING, runningWorkflow: {} })),
    [0, 900, 1_200, 1_500],
  );
  const sourceAt = (nowMs: number) => (nowMs === 0 ? "192.0.2.1" : null);
  assert.deepEqual(await pollTimesMs({ sourceAt }), [0, 900, 1_200, 1_500]);
});

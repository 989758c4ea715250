import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { done, type Reading } from "../../../core/outcome.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import {
  readableEpoch,
  startReadGate,
  currentUntilMs,
  type ReportedLogEnds,
  addLogEnd,
} from "./read-gate.ts";

const state = (phase: string, primary: string, followedEpoch: number | null) =>
  ({
    site: "london",
    distrustReason: null,
    settings: { timings: BASE_LEASE_TIMINGS },
    view: { epoch: { value: { epoch: 3, phase, primary } }, opened: { value: { epoch: 3 } } },
    member: { role: "standby", followedEpoch },
  }) as unknown as FailoverState;
const streams = (source: string | null) =>
  ({
    kind: "known",
    value: { replication: { inRecovery: true, source } },
  }) as unknown as Reading<MemberObservation>;
const STREAMING = streams("10.0.0.1");

test("readers are admitted only if the standby follows the serving primary", () => {
  assert.equal(readableEpoch(state("opened", "paris", 3), STREAMING), 3);
  assert.equal(readableEpoch(state("named", "paris", 3), STREAMING), null, "a failover is in progress");
  assert.equal(readableEpoch(state("opened", "london", 3), STREAMING), null, "it is the primary");
  assert.equal(readableEpoch(state("opened", "paris", 2), STREAMING), null, "it follows the last primary");
  assert.equal(readableEpoch(state("opened", "paris", 3), streams(null)), null, "it does not stream");
  const silent = { kind: "unknown", reason: "", sinceMs: 0 } as const;
  assert.equal(readableEpoch(state("opened", "paris", 3), silent), null);
});

/**
 * Polls once per step, with that step's engine and store state. Returns the fence calls and whether readers are
 * admitted.
 */
const polls = (...steps: readonly Step[]) => pollsWith(undefined, steps);

/** The lease is renewed all the time, unless `renewedAtMs` says when it last was. */
type Step = Partial<{ seen: Reading<MemberObservation>; state: FailoverState; renewedAtMs: number }>;

async function pollsWith(stalenessWithoutPrimaryMs: number | undefined, steps: readonly Step[]) {
  let now: Required<Step> & { ms: number } = {
    seen: at(0, 100),
    state: state("opened", "paris", 3),
    ms: 0,
    renewedAtMs: Number.POSITIVE_INFINITY,
  };
  const stop = new AbortController();
  const calls: string[] = [];
  const left = [...steps];
  const readers = startReadGate({
    fence: {
      allowReads: async (epoch) => (calls.push(`allow ${epoch}`), done(undefined)),
      endReads: async () => (calls.push("end"), done(undefined)),
    },
    state: () => ({
      ...now.state,
      leaseSighting: { leaseRevision: 1, firstSeenAtMs: Math.min(now.ms, now.renewedAtMs), silentSinceMs: 0 },
    }),
    observed: () => now.seen,
    maximumLagMs: 10_000,
    stalenessWithoutPrimaryMs,
    clock: {
      ...systemClock,
      nowMs: () => now.ms,
      sleep: async () => {
        calls.push(readers.acceptsReaders() ? "open" : "closed");
        const next = left.shift();
        if (next === undefined) return stop.abort();
        now = { ...now, ms: now.ms + 500, ...next };
      },
    },
    log: { warning: () => undefined } as unknown as Log,
    signal: stop.signal,
  });
  await readers.run();
  return calls;
}
const at = (atMs: number, end: number, replayed = 100): Reading<MemberObservation> =>
  ({
    kind: "known",
    atMs,
    value: {
      replication: {
        inRecovery: true,
        source: "10.0.0.1",
        replayed,
        flushed: end,
        heard: { position: end, ageMs: 0 },
      },
    },
  }) as unknown as Reading<MemberObservation>;

test("readers stay while the engine is briefly busy, and are cut off when a failover begins", async () => {
  const unknown = { kind: "unknown", reason: "no answer", sinceMs: 0 } as const;
  assert.deepEqual(await polls({ seen: unknown }, { seen: at(1_000, 100) }), [
    "allow 3",
    "open",
    "open",
    "allow 3",
    "open",
  ]);
  assert.deepEqual(await polls({ state: state("named", "paris", 3) }), ["allow 3", "open", "end", "closed"]);
});

test("readers stay while the standby is busy replaying WAL of the same epoch", async () => {
  const busy = { ...state("opened", "paris", null), member: MEMBER_DOWN };
  const streaming = at(500, 200);
  assert.ok(streaming.kind === "known" && streaming.value.replication !== undefined);
  const replication = { ...streaming.value.replication, replaying: true };
  const seen = { ...streaming, value: { ...streaming.value, replication } };
  assert.deepEqual(await polls({ seen, state: busy }), ["allow 3", "open", "allow 3", "open"]);
  assert.equal(readableEpoch(busy, seen, 2), null, "it was last seen to follow an earlier primary");
});

test("a standby that exceeds its lag limit admits no readers until it has caught up", async () => {
  const behind = Array.from({ length: 24 }, (_, index) => ({ seen: at((index + 1) * 500, 200 + index) }));
  const calls = await polls(...behind, { seen: at(12_500, 300, 300) });
  assert.equal(calls.filter((each) => each === "end").length, 1);
  assert.deepEqual(calls.slice(-3), ["closed", "allow 3", "open"]);
  const closedAfter = calls.filter((each) => each === "open" || each === "closed").indexOf("closed") * 500;
  assert.ok(closedAfter > 7_000 && closedAfter <= 8_500, `${closedAfter} ms`);
});

/** How long readers stay admitted if the lease is last renewed at time 0, and each later poll sees `step`. */
async function openForMs(stalenessMs: number | undefined, step: (atMs: number) => Step): Promise<number> {
  const steps = Array.from({ length: 200 }, (_, index) => ({ renewedAtMs: 0, ...step((index + 1) * 500) }));
  const states = (await pollsWith(stalenessMs, steps)).filter((each) => each === "open" || each === "closed");
  assert.ok(states.lastIndexOf("open") < states.indexOf("closed"), "it closes once, and for good");
  return states.indexOf("closed") * 500;
}

function observedWith(atMs: number, change: object): Step {
  const seen = at(atMs, 100);
  assert.ok(seen.kind === "known" && seen.value.replication !== undefined);
  return {
    seen: { ...seen, value: { ...seen.value, replication: { ...seen.value.replication, ...change } } },
  };
}

test("streaming from a primary whose lease has ended does not keep a standby current", async () => {
  assert.equal(await openForMs(undefined, (atMs) => ({ seen: at(atMs, 100) })), 8_500);
  assert.equal(await openForMs(60_000, (atMs) => ({ seen: at(atMs, 100) })), 58_500);
});

test("without a primary, readers stay for the stated staleness, less one admission", async () => {
  const disconnected = (atMs: number) => observedWith(atMs, { source: null });
  assert.equal(await openForMs(undefined, disconnected), 500);
  assert.equal(await openForMs(60_000, disconnected), 58_500);
  assert.equal(
    await openForMs(60_000, (atMs) => ({ ...disconnected(atMs), state: state("named", "paris", null) })),
    58_500,
  );
});

test("the stated staleness does not apply beside a primary, to a promoted site, or to data that went back", async () => {
  const renewing = (atMs: number) => ({ ...observedWith(atMs, { source: null }), renewedAtMs: atMs });
  assert.equal(await openForMs(60_000, renewing), 8_500);
  assert.equal(await openForMs(60_000, () => ({ state: state("named", "london", null) })), 500);
  assert.equal(
    await openForMs(60_000, (atMs) => observedWith(atMs, { source: null, inRecovery: atMs > 500 })),
    500,
  );
  assert.equal(await openForMs(60_000, (atMs) => observedWith(atMs, { source: null, replayed: 99 })), 500);
});

const BOUND_MS = 8_000;
const isWithinStalenessBound = (ends: ReportedLogEnds, replayed: number, nowMs: number, boundMs: number) =>
  nowMs - (currentUntilMs(ends, replayed, nowMs) ?? Number.NEGATIVE_INFINITY) < boundMs;

test("a standby that replays under load never reaches the end of the log, but stays within the bound", () => {
  let ends: ReportedLogEnds = [];
  for (let second = 0; second < 60; second += 1) {
    const [atMs, position] = [second * 1_000, second * 5_000];
    ends = addLogEnd(ends, { heard: { position, ageMs: 10 }, flushed: position }, atMs, BOUND_MS);
    if (second > 1) assert.equal(isWithinStalenessBound(ends, position - 4_000, atMs, BOUND_MS), true);
  }
  assert.ok(ends.length <= BOUND_MS / 1_000 + 1, "expired positions are dropped");
});

test("WAL that the sender has not sent yet counts towards staleness", () => {
  const behind = (ends: ReportedLogEnds, atMs: number) =>
    addLogEnd(ends, { heard: { position: 9_000, ageMs: 0 }, flushed: 1_000 }, atMs, BOUND_MS);
  assert.equal(isWithinStalenessBound(behind([], 0), 1_000, 0, BOUND_MS), false);
  // While catching up, the primary reports only how far it has sent.
  const reportedEnds = addLogEnd(
    behind([], 0),
    { heard: { position: 1_000, ageMs: 0 }, flushed: 1_000 },
    300,
    BOUND_MS,
  );
  assert.equal(isWithinStalenessBound(reportedEnds, 1_000, 300, BOUND_MS), false);
});

test("reports from a silent sender expire after the bound", () => {
  const silent = (ageMs: number) => {
    const ends = addLogEnd([], { heard: { position: 5, ageMs }, flushed: 5 }, 100_000, BOUND_MS);
    return isWithinStalenessBound(ends, 5, 100_000, BOUND_MS);
  };
  assert.deepEqual([silent(0), silent(BOUND_MS - 1), silent(BOUND_MS)], [true, true, false]);
});

test("a standby is never within the bound if it lacks an older write", () => {
  const steps = fc.array(
    fc.record({ writes: fc.nat(50), replays: fc.double({ min: 0, max: 1, noNaN: true }) }),
    {
      minLength: 1,
      maxLength: 80,
    },
  );
  fc.assert(
    fc.property(steps, (history) => {
      let [end, replayed] = [0, 0];
      let ends: ReportedLogEnds = [];
      const log: { atMs: number; end: number }[] = [];
      for (const [index, { writes, replays }] of history.entries()) {
        const atMs = index * 500;
        end += writes;
        replayed += Math.floor((end - replayed) * replays);
        log.push({ atMs, end });
        ends = addLogEnd(ends, { heard: { position: end, ageMs: 0 }, flushed: end }, atMs, BOUND_MS);
        const requiredEnd = log.findLast((each) => atMs - each.atMs >= BOUND_MS)?.end ?? 0;
        if (isWithinStalenessBound(ends, replayed, atMs, BOUND_MS)) assert.ok(replayed >= requiredEnd);
      }
    }),
  );
});

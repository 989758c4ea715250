// Stalls the load generator around an outage of known length, and compares the verdict with the truth.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import type { Operation } from "../../../src/core/history.ts";
import { drillResultList } from "../../../src/verify/evidence/summary.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { markOf } from "../../../src/verify/compare/cells.ts";
import { doubtAboutBaseline, doubtAboutRto } from "../../../src/verify/drills/margin-of-error.ts";
import { drillJunitXml } from "../../../src/verify/evidence/junit.ts";
import type { ClientProfile } from "../../../src/verify/load/client-profile.ts";
import { runLoad } from "../../../src/verify/load/run-load.ts";
import { DEADLINE_MS, scriptedRun } from "./scripted-run.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-margin-"));
after(() => rm(root, { recursive: true }));

const FAULT_AT_MS = 3_000;
const OBJECTIVE_MS = 5_000;

/** `stalls` are the start, counted from the fault, and the length. The service decides by when a request is sent. */
const runWith = (outageMs: number, stalls: readonly (readonly [number, number])[], objective = "rto 5s") =>
  scriptedRun(root, {
    lengthMs: 20_000,
    objective,
    marks: [["fault", FAULT_AT_MS]],
    fate({ atMs }) {
      const dueMs = atMs - FAULT_AT_MS;
      const sentMs = stalls
        .toSorted(([a], [b]) => a - b)
        .reduce((ms, [from, length]) => (ms >= from && ms < from + length ? from + length : ms), dueMs);
      const lateMs = sentMs - dueMs;
      if (lateMs >= DEADLINE_MS) return { lateMs, error: "NOT_SENT" };
      return sentMs >= 0 && sentMs < outageMs ? { lateMs, error: "NO_CONNECTION" } : { lateMs };
    },
  });

test("a stall that cannot change the verdict gives a margin, but no figure for a comparison", async () => {
  const { result, exitCode, text, page } = await runWith(2_000, [[1_700, 400]]);
  const { rtoMs, marginOfErrorMs = 0 } = result.status;
  assert.equal(exitCode, 0);
  assert.ok(
    rtoMs != null && rtoMs < 2_000 && rtoMs + marginOfErrorMs >= 2_000,
    `${rtoMs} ± ${marginOfErrorMs}`,
  );
  assert.match(text, /Margin of error ±3\d\d ms\./);
  assert.match(page, /±3\d\d ms/);
  assert.equal(markOf({ kind: "finished", result }).status, "inconclusive");
});

test("a stall that hides the end of a missed objective makes the run inconclusive", async () => {
  const { result, exitCode } = await runWith(5_300, [[4_700, 700]]);
  assert.ok((result.status.rtoMs ?? Number.NaN) < OBJECTIVE_MS);
  assert.equal(exitCode, 5);
  assert.match(result.status.reasons.join(), /within that margin of the objective/);
});

test("a clear miss stands, unless a stall was long enough to cause it", async () => {
  const clear = await runWith(8_000, [[4_000, 450]]);
  assert.equal(clear.exitCode, 1);
  assert.doesNotMatch(clear.text + clear.page, /possibly missed/);
  const { result, exitCode, text, page } = await runWith(8_000, [[4_000, 1_500]]);
  for (const output of [text, page]) assert.match(output, /\(RTO\).*possibly missed/);
  assert.match(drillJunitXml(drillResultList([clear.result])), /<failure /);
  assert.doesNotMatch(drillJunitXml(drillResultList([result])), /<failure /);
  assert.match(drillJunitXml(drillResultList([result])), /<error message="[^"]*possibly missed/);
  assert.equal(exitCode, 5);
  assert.match(result.status.reasons.join(), /could have caused/);
});

test("a stall long after the outage counts as a possible outage of its own", async () => {
  const { result, exitCode } = await runWith(200, [[8_000, 900]], "rto 500ms");
  assert.equal(exitCode, 5, result.status.reasons.join());
});

test("a miss on a machine without spare CPU time names that shortage, and is still a miss", async () => {
  const runAt = async (cpuBusyRatio: number, outageMs: number) => {
    const { exitCode, text } = await scriptedRun(root, {
      lengthMs: 20_000,
      objective: "rto 5s",
      cpuBusyRatio,
      marks: [["fault", FAULT_AT_MS]],
      fate: ({ atMs }) => (atMs >= FAULT_AT_MS && atMs < FAULT_AT_MS + outageMs ? { error: "DEADLINE" } : {}),
    });
    return [exitCode, /2 cores ran at (\d+)%/.exec(text)?.[1]];
  };
  assert.deepEqual(await runAt(0.98, 8_000), [1, "98"]);
  assert.deepEqual(await runAt(0.6, 8_000), [1, undefined]);
  assert.deepEqual(await runAt(0.98, 2_000), [0, undefined]);
});

test("a late relay adds to the margin", () => {
  const outage = { fromAtMs: 0, toAtMs: 4_800, lengthMs: 4_800, stallMs: 100 };
  const clients = [
    { outages: [{ ...outage, failedRequests: 1, requests: 1, untilHealed: false, error: null }] },
  ];
  assert.equal(doubtAboutRto(clients, { max: 100 }, OBJECTIVE_MS, DEADLINE_MS), null);
  assert.notEqual(doubtAboutRto(clients, { max: 101 }, OBJECTIVE_MS, DEADLINE_MS), null);
});

test("a miss is in doubt if any client that missed the objective was stalled, because they share a machine", () => {
  const client = (stallMs: number) => ({
    outages: [
      {
        fromAtMs: 0,
        toAtMs: null,
        lengthMs: 50_000,
        stallMs,
        failedRequests: 1,
        requests: 1,
        untilHealed: false,
        error: null,
      },
    ],
  });
  const doubt = (...stallsMs: number[]) =>
    doubtAboutRto(stallsMs.map(client), { max: 10 }, OBJECTIVE_MS, DEADLINE_MS);
  assert.equal(doubt(200, 400), null);
  assert.match(doubt(200, 2_000) ?? "", /late by 2.*could have caused/);
  assert.match(
    doubtAboutRto([client(0)], { max: 2_000 }, OBJECTIVE_MS, DEADLINE_MS) ?? "",
    /could have caused/,
  );
});

test("a miss is in doubt if its outage began before any request could have met the fault", () => {
  const doubt = (earlyMs: number, lengthMs: number) => {
    const fromAtMs = FAULT_AT_MS - earlyMs;
    const outage = { fromAtMs, toAtMs: fromAtMs + lengthMs, lengthMs };
    const outages = [{ ...outage, failedRequests: 1, requests: 1, untilHealed: false, error: null }];
    return doubtAboutBaseline([{ outages }], FAULT_AT_MS, OBJECTIVE_MS, DEADLINE_MS);
  };
  assert.match(doubt(3_000, 5_500) ?? "", /began 3.* before the fault.*--rate/);
  assert.equal(doubt(DEADLINE_MS, 5_500), null);
  assert.equal(doubt(3_000, 4_500), null);
});

test("whatever the stalls, the range covers the true outage, and a missed objective is never met", async () => {
  const stall = fc.tuple(fc.integer({ min: -1_500, max: 500 }), fc.integer({ min: 1, max: 1_500 }));
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 3_500, max: 6_500 }),
      fc.array(stall, { minLength: 1, maxLength: 3 }),
      async (outageMs, nearEnd) => {
        const stalls = nearEnd.map(([offsetMs, lengthMs]) => [outageMs + offsetMs, lengthMs] as const);
        const { result, exitCode } = await runWith(outageMs, stalls);
        const { rtoMs, marginOfErrorMs = 0 } = result.status;
        assert.ok(rtoMs != null && rtoMs + marginOfErrorMs >= outageMs, `${rtoMs} ± ${marginOfErrorMs}`);
        if (outageMs > OBJECTIVE_MS) assert.notEqual(exitCode, 0);
        // The resolution is one request interval.
        if (outageMs < OBJECTIVE_MS - 100) assert.notEqual(exitCode, 1);
      },
    ),
    { numRuns: 60 },
  );
});

test("the range covers an outage that ends while the real load generator is frozen", async () => {
  const originNs = clock.nowNs();
  const nowMs = () => Number(clock.nowNs() - originNs) / 1e6;
  const [faultAtMs, frozenAtMs, servedAtMs] = [1_500, 2_200, 2_700];
  const send: ClientProfile["send"] = async () => {
    if (nowMs() < faultAtMs || nowMs() >= servedAtMs) return { outcome: "ok" };
    if (nowMs() >= frozenAtMs)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, servedAtMs - nowMs());
    return { outcome: "fail", error: "NO_CONNECTION" };
  };
  const operations: Operation[] = [];
  const schedule = { seed: 1, region: "here", regions: 1, profiles: 1, ratePerSecond: 50, rampMs: 0 };
  await runLoad(
    {
      settings: { ...schedule, appendsOnly: true, tag: "t" },
      profiles: new Map([["new-connection", { send, [Symbol.asyncDispose]: async () => undefined }]]),
      deadlineMs: DEADLINE_MS,
      originNs,
      maxDurationMs: 7_000,
      history: { append: (line) => void operations.push(line as Operation) },
      clock,
      log: { emit: () => undefined },
    },
    new AbortController().signal,
  );
  const { result, exitCode } = await scriptedRun(root, {
    lengthMs: 0,
    ratePerSecond: 50,
    objective: "rto 1s",
    marks: [["fault", faultAtMs]],
    fate: () => undefined,
    more: operations.map((operation) => ({ ...operation, process: operation.process + 1 })),
  });
  const { rtoMs, marginOfErrorMs = 0 } = result.status;
  assert.ok(
    rtoMs != null && rtoMs + marginOfErrorMs >= servedAtMs - faultAtMs,
    `${rtoMs} ± ${marginOfErrorMs}`,
  );
  assert.notEqual(exitCode, 0);
});

// Tests that the breakdown of the RTO is one timeline whose parts add up.
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ClientImpact, ClientOutage } from "../../../src/core/results/client-impact.ts";
import type { DrillStatus } from "../../../src/core/results/drill-result.ts";
import { buildReport } from "../../../src/verify/evidence/build-report.ts";
import { rtoTimeline } from "../../../src/verify/evidence/rto-timeline.ts";
import { runFigures } from "../../../src/verify/evidence/run-figures.ts";
import { drillText } from "../../../src/verify/evidence/text/drill-table.ts";
import { FAILOVER_RELEASE, LEGACY_FAILOVER_RELEASE, recordedDrill } from "./recorded-drill.ts";

const recorded = await recordedDrill(FAILOVER_RELEASE);
const FAULT_AT_MS = 20_000;
const HEAL_AFTER_MS = 10_000;

const outage = (sinceFaultMs: number, lengthMs: number): ClientOutage => ({
  fromAtMs: FAULT_AT_MS + sinceFaultMs,
  toAtMs: FAULT_AT_MS + sinceFaultMs + lengthMs,
  lengthMs,
  failedRequests: 1,
  requests: 1,
  untilHealed: false,
  error: null,
});

function statusWith(
  first: ClientOutage,
  later: ClientOutage[] = [],
  breakdownMs = recorded.result.status.breakdownMs,
): DrillStatus {
  const outages = [first, ...later];
  const isServed = outages.every(({ toAtMs }) => toAtMs !== null);
  const client: ClientImpact = {
    region: "west",
    profile: "dns",
    counted: true,
    state: isServed ? "served" : "failing",
    rtoMs: isServed ? Math.max(...outages.map(({ lengthMs }) => lengthMs)) : null,
    writeGapMs: null,
    outageCount: outages.length,
    outages,
    brownouts: [],
  };
  const uncounted = { ...client, profile: "pinned", counted: false, outages: [outage(0, 99_000)] };
  const worst = first.toAtMs === null ? null : first.toAtMs - FAULT_AT_MS;
  return {
    ...recorded.result.status,
    breakdownMs,
    clients: [client, uncounted],
    recoveryTimeMs: { worst, worstAt: client, byRegion: {} },
    marks: [
      { mark: "fault", name: "lose-site", site: "paris", atMs: FAULT_AT_MS },
      { mark: "heal", name: "lose-site", site: "paris", atMs: FAULT_AT_MS + HEAL_AFTER_MS },
    ],
  };
}

const namesOf = (status: DrillStatus) => rtoTimeline(status)?.parts.map(({ name }) => name);

test("the terminal and the report divide a recorded failover's RTO into consecutive parts", async () => {
  assert.ok(
    drillText(recorded.result).includes(
      "Breakdown   in flight 348 ms + detect 599 ms + decide 178 ms + fence 114 ms + promote 318 ms + route 213 ms + recover 213 ms = 1.98 s\n",
    ),
  );
  const page = (await buildReport(recorded, [recorded.result])).replaceAll(/<[^>]*>/g, " ");
  assert.match(page, /Measured RTO +1\.98 s.* decide +178 ms.* recover +213 ms.* total +1\.98 s/s);
});

test("the timeline of an earlier release's result adds up to the RTO that is shown for it", async () => {
  const { status } = (await recordedDrill(LEGACY_FAILOVER_RELEASE)).result;
  assert.equal(rtoTimeline(status)?.totalMs.toFixed(3), runFigures(status).rtoMs?.toFixed(3));
});

test("the parts are consecutive and add up to the RTO, whatever the order of the milestones", () => {
  const ms = fc.double({ min: 0, max: 8_000, noNaN: true });
  const phase = fc.option(ms);
  const phases = fc.record({
    detect: ms,
    decide: phase,
    fence: phase,
    promote: phase,
    route: phase,
    reconnect: phase,
  });
  const [start, end] = [fc.integer({ min: -1_000, max: 3_000 }), fc.integer({ min: 1, max: 15_000 })];
  fc.assert(
    fc.property(phases, start, end, (breakdownMs, sinceFaultMs, afterMs) => {
      const status = statusWith(outage(sinceFaultMs, Math.max(0, -sinceFaultMs) + afterMs), [], breakdownMs);
      const { parts = [], rtoOutage } = rtoTimeline(status) ?? {};
      let sumMs = 0;
      for (const { fromMs, lengthMs } of parts) {
        assert.ok(lengthMs >= 0 && Math.abs(fromMs - sumMs) < 1e-6);
        sumMs += lengthMs;
      }
      assert.ok(Math.abs(sumMs - (runFigures(status).rtoMs ?? Number.NaN)) < 1e-6);
      assert.deepEqual([parts.at(-1)?.name, rtoOutage], ["recover", null]);
    }),
  );
});

test("only milestones within the outage are parts", () => {
  assert.deepEqual(namesOf(statusWith(outage(0, 800))), ["detect", "decide", "recover"]);
  assert.deepEqual(namesOf(statusWith(outage(1_000, 1_000))), ["promote", "route", "recover"]);
  const neverRecovered = { ...outage(0, 15_000), toAtMs: null };
  assert.deepEqual(namesOf(statusWith(neverRecovered))?.slice(-2), ["heal", "not recovered"]);
});

test("if the RTO is a later outage, the breakdown says so", () => {
  const status = statusWith(outage(0, 1_500), [outage(11_000, 4_000)]);
  assert.match(
    drillText({ ...recorded.result, status }),
    / = 1\.50 s\n.* The RTO is a later outage of 4\.00 s, which began 11\.0 s after the fault\.\n/,
  );
});

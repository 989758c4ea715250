import assert from "node:assert/strict";
import { test } from "node:test";
import { imprecisionOf, type InstrumentReadings, instrumentFaults } from "./instruments.ts";
import { generatorDelay } from "./clients/requests.ts";
import { toOperationColumns } from "../../checkers/columns/operation-columns.ts";

const lateness = (p999: number) => ({ p50: 0, p99: 0, p999, max: p999 });
const good: InstrumentReadings = {
  relayLatenessMs: lateness(5),
  generatorLatenessMs: lateness(5),
  requestIntervalMs: 10,
  deadlineMs: 1_000,
  outageMs: 1_000,
  marginMs: 4_000,
  links: [{ between: ["paris", "london"], plannedRoundTripMs: 10, medianRoundTripMs: 10.6 }],
};
const firstReason = (input: InstrumentReadings): string => imprecisionOf(input)[0] ?? "";

test("scheduling delays within 5% of the outage and 20% of the margin are precise", () => {
  assert.deepEqual(imprecisionOf(good), []);
  assert.deepEqual(imprecisionOf({ ...good, relayLatenessMs: lateness(50) }), []);
});

test("a late relay or load generator makes a run imprecise, and an unknown delay inconclusive", () => {
  assert.match(firstReason({ ...good, relayLatenessMs: lateness(51) }), /relay was late/);
  assert.match(firstReason({ ...good, generatorLatenessMs: lateness(51) }), /generator was late/);
  assert.match(firstReason({ ...good, relayLatenessMs: { ...lateness(5), max: 500 } }), /relay stalled/);
  assert.match(firstReason({ ...good, marginMs: 20 }), /tolerates 4.0 ms/);
  assert.match(instrumentFaults({ ...good, relayLatenessMs: null }).join(), /is unknown/);
});

test("the load generator may be late by one request interval, but the relay may not", () => {
  const rare = { ...good, requestIntervalMs: 67 };
  assert.deepEqual(imprecisionOf({ ...rare, generatorLatenessMs: lateness(67) }), []);
  assert.match(firstReason({ ...rare, generatorLatenessMs: lateness(68) }), /tolerates 67 ms/);
  assert.match(firstReason({ ...rare, relayLatenessMs: lateness(67) }), /tolerates 50 ms/);
  assert.match(firstReason({ ...rare, generatorLatenessMs: lateness(67), marginMs: 100 }), /tolerates 20 ms/);
});

test("with an unending outage, a delay beyond the client timeout is imprecise", () => {
  const endless = { ...good, outageMs: null, marginMs: null };
  assert.deepEqual(imprecisionOf({ ...endless, generatorLatenessMs: lateness(999) }), []);
  assert.match(firstReason({ ...endless, generatorLatenessMs: lateness(1_001) }), /tolerates 1.00 s/);
});

test("a link more than 10% faster or slower than planned makes a run inconclusive", () => {
  const link = (medianRoundTripMs: number) =>
    ({ ...good, links: [{ ...good.links[0], medianRoundTripMs }] }) as InstrumentReadings;
  assert.equal(instrumentFaults(link(11.1)).length, 1);
  assert.equal(instrumentFaults(link(8.9)).length, 1);
});

test("scheduling delay is measured within a span, and is null without requests", () => {
  const sent = (scheduled: number, late: number) =>
    ({ process: 1, op: "read", scheduled, invoked: scheduled + late, outcome: "unknown" }) as const;
  assert.equal(generatorDelay(toOperationColumns([sent(5, 9e9)]), 6, 20), null);
  assert.equal(
    generatorDelay(toOperationColumns([sent(5, 9e9), sent(10, 2e6), sent(20, 9e9)]), 6, 20)?.max,
    2,
  );
});

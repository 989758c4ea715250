// Hides part of an outage or a data loss of known length from the clients, and checks that a missed objective is never met.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import { parseObjectives } from "../../../src/cli/options/objective.ts";
import type { Operation } from "../../../src/core/history.ts";
import { WARM_UP_END } from "../../../src/verify/drills/clients/before-fault.ts";
import { doubtsAboutSuspension } from "../../../src/verify/drills/instruments.ts";
import { type LoadOptions, runLoad } from "../../../src/verify/load/run-load.ts";
import { measurementCriteria } from "../../../src/verify/sites/external/finish-measurement.ts";
import { DEADLINE_MS, scriptedRun } from "./scripted-run.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-unobserved-"));
after(() => rm(root, { recursive: true }));

type Script = Parameters<typeof scriptedRun>[1];
type Fate = NonNullable<Script["fate"]>;

const run = (fate: Fate, script: Partial<Script> = {}) =>
  scriptedRun(root, {
    lengthMs: 20_000,
    ratePerSecond: 20,
    objective: "rto 5s",
    marks: [["fault", 3_000]],
    fate,
    ...script,
  });
const exitCodeOf = async (...args: Parameters<typeof run>) => (await run(...args)).exitCode;

const refusing =
  (fromMs: number, toMs: number): Fate =>
  ({ atMs }) =>
    atMs >= fromMs && atMs < toMs ? { error: "NO_CONNECTION" } : {};
/** The server answers every waiting request at `toMs`. */
const frozen =
  (fromMs: number, toMs: number, deadlineMs = DEADLINE_MS): Fate =>
  ({ atMs }) => {
    if (atMs < fromMs || atMs >= toMs) return {};
    return toMs - atMs > deadlineMs ? { error: "TIMEOUT", tookMs: deadlineMs } : { tookMs: toMs - atMs };
  };
/** The load generator sends the requests of this span at its end. */
const stalled =
  (fromMs: number, toMs: number, fate: Fate): Fate =>
  (request) =>
    request.atMs >= fromMs && request.atMs < toMs
      ? { ...fate({ ...request, atMs: toMs }), lateMs: toMs - request.atMs }
      : fate(request);

function criteriaWith(deadlineMs: number, locationsWithoutHistory: string[] = []) {
  const settings = {
    asked: parseObjectives("rto 5s"),
    clients: ["new-connection"],
    ratePerSecond: 20,
    deadlineMs,
    replicas: [],
  };
  return measurementCriteria(settings as never, {} as never, locationsWithoutHistory, []);
}

test("whether requests wait or fail, and however rare they are, an outage beyond the objective is never met", async () => {
  const cases = fc.record({
    fromMs: fc.integer({ min: 4_000, max: 5_000 }),
    outageMs: fc.integer({ min: 5_001, max: 6_000 }),
    service: fc.constantFrom(refusing, frozen),
    ratePerSecond: fc.constantFrom(1, 2, 20),
    isMarked: fc.boolean(),
    servesReads: fc.boolean(),
    deadlineMs: fc.constantFrom(DEADLINE_MS, 10_000),
  });
  await fc.assert(
    fc.asyncProperty(cases, async ({ fromMs, outageMs, service, ratePerSecond, deadlineMs, ...flags }) => {
      const fate: Fate = (request) =>
        flags.servesReads && request.op === "read"
          ? {}
          : service(fromMs, fromMs + outageMs, deadlineMs)(request);
      const marks: Script["marks"] = flags.isMarked ? [["fault", fromMs]] : [];
      assert.notEqual(
        await exitCodeOf(fate, { ratePerSecond, marks, criteria: criteriaWith(deadlineMs) }),
        0,
      );
    }),
    { numRuns: 120 },
  );
  assert.equal(await exitCodeOf(frozen(3_000, 7_800)), 0);
});

test("a freeze beyond the objective is not met although a long timeout lets every request succeed", async () => {
  const criteria = criteriaWith(10_000);
  const { exitCode, result } = await run(frozen(3_000, 12_000, 10_000), { criteria });
  assert.deepEqual([exitCode, result.status.rtoMs, result.status.objectives[0]?.met], [5, 0, null]);
  assert.match(result.status.reasons.join(), /without service for up to [89]\./);
  assert.equal(await exitCodeOf(frozen(3_000, 7_000, 10_000), { criteria }), 0);
});

test("a worst case far above the RTO is shown beside it, and in the table if it decides", async () => {
  const criteria = criteriaWith(10_000);
  const met = await run(frozen(3_000, 7_000, 10_000), { criteria });
  assert.match(met.text, /^RTO 0[^\n]* Worst case 4\.0 s without service\./);
  assert.match(met.page, /worst case [34]\./);
  const inDoubt = await run(frozen(3_000, 12_000, 10_000), { criteria });
  assert.match(inDoubt.text, /, at worst [89]\.\d+ s +inconclusive/);
  assert.doesNotMatch((await run(refusing(3_000, 7_000))).text, /worst case/i);
});

test("a freeze that only the heal ends is not met, although every request succeeds", async () => {
  const exitCodeWith = (thawMs: number, healMs: number) =>
    exitCodeOf(frozen(3_000, thawMs, 10_000), {
      criteria: criteriaWith(10_000),
      marks: [
        ["fault", 3_000],
        ["heal", healMs],
      ],
    });
  for (const healMs of [4_000, 7_000]) assert.equal(await exitCodeWith(healMs, healMs), 5);
  assert.equal(await exitCodeWith(7_000, 12_000), 0);
  assert.equal(await exitCodeWith(3_000, 7_000), 0);
});

function withoutRtoObjective(more: object = {}) {
  const measured = criteriaWith(DEADLINE_MS);
  const objectives = {
    ...measured.objectives,
    recoveryTimeMs: null,
    loss: { unit: "writes", most: 0 },
  } as const;
  const criteria = { ...measured, objectives, requiresFullRecovery: true, ...more };
  return { criteria, redundancyRestoredAtMs: 15_000 };
}

test("a drill without an RTO objective still needs its clients and its redundancy back", async () => {
  const redundant = withoutRtoObjective();
  const { criteria } = redundant;
  assert.equal(await exitCodeOf(refusing(3_000, 12_000), redundant), 0);
  const neverServed = await run(refusing(3_000, 20_000), redundant);
  assert.equal(neverServed.exitCode, 1);
  assert.match(neverServed.result.status.reasons.join(), /clients did not recover/);
  const degraded = await run(refusing(3_000, 12_000), { criteria });
  assert.equal(degraded.exitCode, 5);
  assert.match(degraded.text, /redundancy after the heal .* not restored +inconclusive/);
  assert.equal(degraded.result.status.conclusive, false);
  assert.match(degraded.result.status.reasons.join(), /redundancy had not been restored/);
});

test("without an RTO objective, a load generator that stalls at the end is not a failed recovery", async () => {
  const fate: Fate = (request) => {
    const lateMs = 20_000 - request.atMs;
    if (request.atMs < 17_500) return refusing(3_000, 8_000)(request);
    return lateMs > DEADLINE_MS ? { error: "NOT_SENT", lateMs, tookMs: 0 } : { lateMs };
  };
  assert.equal(await exitCodeOf(fate, withoutRtoObjective()), 5);
});

test("without an RTO objective, a drill needs no client that counts", async () => {
  const excludedFromRto = { regions: [], profiles: ["new-connection"] };
  assert.equal(await exitCodeOf(refusing(3_000, 8_000), withoutRtoObjective({ excludedFromRto })), 0);
});

test("without an RTO objective, a drill does not pass unserved because its only region is excluded", async () => {
  const excludedFromRto = { regions: ["here"], profiles: [] };
  const marks: Script["marks"] = [
    ["fault", 3_000],
    ["heal", 12_000],
  ];
  const forced = { marks, ...withoutRtoObjective({ excludedFromRto, failoverRequestedAtNs: 5e9 }) };
  const { exitCode, result } = await run(refusing(3_000, 20_000), forced);
  assert.equal(exitCode, 5);
  assert.match(result.status.reasons.join(), /no client counts towards the RTO/);
  assert.equal(await exitCodeOf(refusing(3_000, 12_500), forced), 5);
  assert.equal(await exitCodeOf(refusing(3_000, 8_000), forced), 0);
});

test("without an RTO objective, an operator's failover must serve the clients before the heal", async () => {
  const marks: Script["marks"] = [
    ["fault", 3_000],
    ["heal", 12_000],
  ];
  const forced = { marks, ...withoutRtoObjective({ failoverRequestedAtNs: 5e9 }) };
  assert.equal(await exitCodeOf(refusing(3_000, 8_000), forced), 0);
  assert.equal(await exitCodeOf(refusing(3_000, 12_500), forced), 5);
  assert.equal(await exitCodeOf(refusing(3_000, 12_500), { marks, ...withoutRtoObjective() }), 0);
});

test("a suspension of the measuring machine leaves no verdict", async () => {
  const exitCodeAfter = (ms: number) =>
    exitCodeOf(refusing(3_000, 4_000), { doubts: doubtsAboutSuspension(ms) });
  assert.deepEqual([await exitCodeAfter(1_000), await exitCodeAfter(60_000)], [0, 5]);
});

test("an outage that fits between two writes is not met", async () => {
  const rarely = { ratePerSecond: 1 };
  const { exitCode, result } = await run(() => ({}), { ...rarely, objective: "rto 900ms" });
  assert.deepEqual([exitCode, result.status.rtoMs], [5, 0]);
  assert.match(result.status.reasons.join(), /a higher --rate/);
  assert.equal(await exitCodeOf(() => ({}), { ...rarely, objective: "rto 10s" }), 0);
});

test("one stray error does not show that a failed fault command took effect", async () => {
  const failedCommands = [{ command: "fault", exitCode: 1 }] as const;
  assert.equal(await exitCodeOf(refusing(3_500, 3_550), { failedCommands }), 5);
  assert.equal(await exitCodeOf(refusing(3_500, 4_500), { failedCommands }), 0);
});

test("failures before the end of a warm-up count towards no outage, but its lost writes count", async () => {
  const marks: Script["marks"] = [
    ["event", 7_000, WARM_UP_END],
    ["fault", 9_000],
  ];
  const fate: Fate = (request) => ({
    ...refusing(1_000, 7_000)(request),
    ...refusing(9_000, 10_000)(request),
  });
  const { exitCode, result } = await run(fate, { marks });
  assert.deepEqual([exitCode, Math.round((result.status.rtoMs ?? 0) / 1_000)], [0, 1]);
  assert.equal(result.status.marks[0]?.mark, "fault");
  const losing: Fate = (request) => (request.atMs < 1_000 ? { lost: true } : fate(request));
  assert.equal(await exitCodeOf(losing, { marks, objective: "rpo 0s" }), 1);
  // The loss ends with the outage that caused it, not with the later fault.
  const losingBriefly: Fate = (request) =>
    request.atMs >= 700 && request.atMs < 1_000 ? { lost: true } : fate(request);
  const { rpoMs } = (await run(losingBriefly, { marks, objective: "rpo 2s" })).result.status;
  assert.ok(rpoMs != null && rpoMs > 0 && rpoMs <= 300, `${rpoMs} ms`);
});

test("one client's warm-up does not hide an outage of another that had been served", async () => {
  const marks: Script["marks"] = [
    ["event", 14_000, WARM_UP_END],
    ["fault", 16_000],
  ];
  const runWith = (eastFate: Fate) =>
    run(
      (request) => ({
        ...(request.region === "west" ? refusing(0, 14_000) : eastFate)(request),
        ...refusing(16_000, 17_000)(request),
      }),
      { marks, regions: ["east", "west"], lengthMs: 22_000, criteria: criteriaWith(10_000) },
    );
  const { exitCode, result } = await runWith(refusing(6_000, 13_000));
  assert.deepEqual([exitCode, Math.round((result.status.rtoMs ?? 0) / 1_000)], [1, 7]);
  assert.equal((await runWith(frozen(6_000, 13_000, 10_000))).exitCode, 5);
  const afterStrayError: Fate = (request) => ({
    ...refusing(3_000, 3_050)(request),
    ...refusing(6_000, 13_000)(request),
  });
  assert.equal((await runWith(afterStrayError)).exitCode, 1);
  for (const harmless of [refusing(6_000, 7_000), refusing(4_000, 13_000), refusing(0, 7_000)])
    assert.equal((await runWith(harmless)).exitCode, 0);
});

test("a stall does not split one outage into two that each meet the objective", async () => {
  const flapping: Fate = (request) => ({
    ...refusing(3_000, 6_000)(request),
    ...refusing(7_800, 11_000)(request),
  });
  assert.equal(await exitCodeOf(flapping), 1);
  assert.equal(await exitCodeOf(stalled(5_650, 6_000, flapping)), 5);
});

test("a stall does not hide the oldest writes that would have been lost", async () => {
  const losing: Fate = (request) =>
    request.atMs >= 3_600 && request.atMs < 6_000 ? { lost: true } : refusing(6_000, 8_000)(request);
  const against = (rpo: string): Partial<Script> => ({ objective: `rpo ${rpo}`, marks: [["fault", 6_000]] });
  assert.equal(await exitCodeOf(losing, against("2s")), 1);
  const { exitCode, result, junit } = await run(stalled(3_550, 4_200, losing), against("2s"));
  assert.doesNotMatch(junit, /<failure/);
  assert.deepEqual([exitCode, result.status.objectives[0]?.met], [5, null]);
  assert.equal(await exitCodeOf(stalled(3_550, 4_200, losing), against("2s, rto 1s")), 1);
  assert.equal(await exitCodeOf(stalled(3_550, 4_200, losing), against("3s")), 0);
});

test("wherever writes pause, and however rare they are, a loss beyond the objective is never met", async () => {
  const cases = fc.record({
    limitMs: fc.constantFrom(500, 2_000),
    excessMs: fc.integer({ min: 10, max: 400 }),
    stallFromMs: fc.integer({ min: 5_500, max: 8_000 }),
    stallMs: fc.integer({ min: 0, max: 3_000 }),
    ratePerSecond: fc.constantFrom(2, 20),
    isMarked: fc.boolean(),
  });
  await fc.assert(
    fc.asyncProperty(cases, async ({ limitMs, excessMs, stallFromMs, stallMs, ratePerSecond, isMarked }) => {
      const losing: Fate = (request) =>
        request.atMs >= 8_000 - limitMs - excessMs && request.atMs < 8_000
          ? { lost: true }
          : refusing(8_000, 13_000)(request);
      const script: Partial<Script> = {
        ratePerSecond,
        objective: `rpo ${limitMs}ms`,
        marks: isMarked ? [["fault", 8_000]] : [],
      };
      assert.notEqual(await exitCodeOf(stalled(stallFromMs, stallFromMs + stallMs, losing), script), 0);
    }),
    { numRuns: 40 },
  );
  assert.equal(await exitCodeOf(refusing(3_000, 5_000), { objective: "rpo 1s" }), 0);
});

test("a doubt about the pools leaves a clear miss of the RTO standing", async () => {
  const fate: Fate = (request) =>
    (request.profile === "pool" ? frozen(3_000, 13_500) : refusing(3_000, 11_000))(request);
  assert.equal(
    await exitCodeOf(fate, { clients: ["new-connection", "pool"], objective: "rto 5s, pools 10s" }),
    1,
  );
});

test("a replica that lacks even the first write may be any age", async () => {
  const losingFrom =
    (fromMs: number): Fate =>
    (request) =>
      request.atMs >= fromMs && request.atMs < 3_000 ? { lost: true } : refusing(3_000, 5_000)(request);
  assert.equal(await exitCodeOf(losingFrom(500), { objective: "rpo 30s" }), 0);
  assert.equal(await exitCodeOf(losingFrom(0), { objective: "rpo 1s" }), 1);
  const { exitCode, result } = await run(losingFrom(0), { objective: "rpo 30s" });
  assert.equal(exitCode, 5);
  assert.match(result.status.reasons.join(), /even the first write was lost/);
});

/** The requests of a second location. */
const farReads = (fromMs: number, toMs: number, fate: Fate = () => ({}), profile = "new-connection") =>
  Array.from({ length: (toMs - fromMs) / 50 }, (_, index): Operation => {
    const atMs = fromMs + index * 50;
    const { error, tookMs = 5 } = fate({ atMs } as Parameters<Fate>[0]) ?? {};
    return {
      scheduled: atMs * 1e6,
      invoked: atMs * 1e6,
      completed: (atMs + tookMs) * 1e6,
      process: (profile === "pool" ? 10_000 : 9_000) + index,
      region: "far",
      profile,
      op: "read",
      key: "unwritten",
      ...(error === undefined ? { outcome: "ok", output: null } : { outcome: "fail", error }),
    };
  });

test("whenever a location joins during an outage beyond the objective, the objective is not met", async () => {
  const cases = fc.record({
    joinsAtMs: fc.integer({ min: 3_000, max: 7_000 }),
    endsAtMs: fc.integer({ min: 8_100, max: 9_000 }),
    outage: fc.constantFrom(refusing, frozen),
    isMarked: fc.boolean(),
  });
  await fc.assert(
    fc.asyncProperty(cases, async ({ joinsAtMs, endsAtMs, outage, isMarked }) => {
      const more = farReads(joinsAtMs, 20_000, outage(3_000, endsAtMs));
      const marks: Script["marks"] = isMarked ? [["fault", 3_000]] : [];
      assert.notEqual(await exitCodeOf(refusing(3_000, 5_000), { more, marks }), 0);
    }),
    { numRuns: 20 },
  );
});

test("a late location's pool, which has no objective, puts none in doubt", async () => {
  const more = [
    ...farReads(3_500, 20_000, refusing(3_000, 5_000)),
    ...farReads(3_500, 20_000, refusing(3_000, 15_000), "pool"),
  ];
  assert.equal(await exitCodeOf(refusing(3_000, 5_000), { more, clients: ["new-connection", "pool"] }), 0);
});

test("a location that came late or left early, or whose history is missing, leaves the RTO unknown", async () => {
  const watchingFor = (ms: number, fromMs = 0): Partial<Script> => ({
    marks: [
      ["fault", 3_000],
      ["heal", 14_000],
    ],
    more: farReads(fromMs, ms),
  });
  assert.equal(await exitCodeOf(refusing(3_000, 5_000), watchingFor(20_000)), 0);
  assert.equal(await exitCodeOf(refusing(3_000, 5_000), watchingFor(8_000)), 5);
  const withoutHeal = (ms: number): Partial<Script> => ({ ...watchingFor(ms), marks: [["fault", 3_000]] });
  assert.equal(await exitCodeOf(refusing(3_000, 5_000), withoutHeal(16_000)), 0);
  for (const script of [
    withoutHeal(14_000),
    watchingFor(20_000, 9_000),
    { criteria: criteriaWith(DEADLINE_MS, ["far"]) },
  ]) {
    const { exitCode, result } = await run(refusing(3_000, 5_000), script);
    assert.deepEqual([exitCode, result.status.objectives[0]?.met], [5, null]);
    assert.match(result.status.reasons.join(), /\bfar\b/);
    assert.equal(await exitCodeOf(refusing(3_000, 9_000), script), 1);
  }
});

/** Returns the operations of three profiles whose generator is frozen from 8 s until it is stopped at 20 s. */
async function frozenUntilStopped(deadlineMs: number): Promise<Operation[][]> {
  const stop = new AbortController();
  const operations: Operation[] = [];
  let nowMs = 0;
  async function sleep(ms: number) {
    await new Promise(setImmediate);
    nowMs += Math.ceil(ms);
    if (nowMs <= 8_000) return;
    nowMs = 20_000;
    stop.abort();
  }
  const options = {
    settings: {
      seed: 1,
      region: "a",
      regions: 1,
      profiles: 3,
      ratePerSecond: 20,
      rampMs: 0,
      tag: "t",
      appendsOnly: true,
    },
    profiles: new Map(["a", "b", "c"].map((name) => [name, { send: async () => ({ outcome: "ok" }) }])),
    deadlineMs,
    originNs: 0n,
    maxDurationMs: null,
    history: { append: (operation: Operation) => operations.push(operation) },
    clock: { nowNs: () => BigInt(nowMs * 1e6), nowMs: () => nowMs, sleep },
    log: { emit: () => undefined },
  };
  await runLoad(options as unknown as LoadOptions, stop.signal);
  return [...options.profiles.keys()].map((name) => operations.filter(({ profile }) => profile === name));
}

test("a load generator that is frozen until it is stopped records the requests that it did not send", async () => {
  // The timeouts of those due between 8 s and 19 s have passed.
  for (const operations of await frozenUntilStopped(1_000))
    assert.equal(operations.filter(({ error }) => error === "NOT_SENT").length, 11 * 20);
});

test("with a timeout longer than that freeze, every profile still records its delay", async () => {
  for (const operations of await frozenUntilStopped(30_000))
    assert.ok(operations.some(({ scheduled = 0, invoked }) => invoked - scheduled > 11e9));
});

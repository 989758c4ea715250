// Runs updaters against a provider in memory, on a simulated clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import type { DnsProvider, PendingChange, PublishedName } from "./contract.ts";
import { parseMarker } from "./marker.ts";
import { newRequestPacer } from "./request-pacer.ts";
import { startUpdater } from "./updater.ts";
import type { DesiredAnswers } from "./desired-answers.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const hostname = "ledger.example.test";
const wanting = (
  value: string,
  epoch: number | null,
  unreachable: readonly string[] = [],
): DesiredAnswers => ({
  names: [{ hostname, records: [{ type: "A", ttlSeconds: 5, values: [value] }] }],
  epoch,
  unreachable,
});
const failing = (code: Failure["code"]): Outcome<never> => ({
  kind: "failed",
  failure: { code, definite: true, what: "no", where: "memory", next: "retry" },
});

function newWorld() {
  const clock = virtualClock();
  const stack = new AsyncDisposableStack();
  const world = {
    clock,
    name: { hostname, records: [], marker: null } as PublishedName,
    markers: [] as string[],
    requests: 0,
    errors: 0,
    failure: null as Failure["code"] | null,
    pending: null as PendingChange | null,
    isReadOnly: false,
    address: () => world.name.records[0]?.values[0],
    /** Each request reaches the provider after `delayMs()`, and its response takes as long again. */
    start(site: string, delayMs: () => number = () => 1) {
      async function request<T>(signal: AbortSignal, act: () => Outcome<T>): Promise<Outcome<T>> {
        await clock.sleep(delayMs(), signal);
        world.requests += 1;
        const result = world.failure === null ? act() : failing(world.failure);
        await clock.sleep(delayMs(), signal);
        return result;
      }
      const provider: DnsProvider = {
        read: (_hostnames, signal) => request(signal, () => done([world.name])),
        write: ([update], signal) =>
          request(signal, () => {
            if (update!.before.marker !== world.name.marker) return failing("DNS_PROVIDER_REJECTED");
            world.name = {
              hostname,
              records: update!.records,
              marker: { values: [update!.marker], ttlSeconds: 0 },
            };
            world.markers.push(update!.marker);
            return done(world.pending);
          }),
        checkUpdatable: async () => (world.isReadOnly ? failing("DNS_PROVIDER_UNAUTHORIZED") : done(null)),
        [Symbol.dispose]: () => undefined,
      };
      const log = startLog("balancer", site, clock, (_line, level) => {
        if (level === "error") world.errors += 1;
      });
      return stack.use(
        startUpdater({ plan: exampleBalancerPlan(), site, provider, where: "memory", clock, log }),
      );
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  return world;
}

test("sites that agree make one update for each change, and few requests in between", async () => {
  await using world = newWorld();
  const updaters = ["paris", "frankfurt", "london"].map((site) => world.start(site));
  for (const [index, wanted] of [wanting("a", 1), wanting("b", 1), wanting("c", 2)].entries()) {
    for (const updater of updaters) updater.apply(wanted, index + 1);
    assert.deepEqual(
      updaters.map((each) => each.state().serial),
      [0, 0, 0],
    );
    await world.clock.sleep(2_000);
    assert.equal(world.markers.length, index + 1);
  }
  assert.deepEqual(updaters[2]?.state(), { plane: "memory", state: "published", serial: 3 });
  world.requests = 0;
  await world.clock.sleep(300_000);
  assert.deepEqual([world.requests, world.markers.length, world.errors], [30, 3, 0]);
});

test("a failing provider costs one log line, keeps its answer, and is updated when it recovers", async () => {
  await using world = newWorld();
  const updater = world.start("paris");
  updater.apply(wanting("a", 1), 1);
  await world.clock.sleep(100);
  world.failure = "DNS_PROVIDER_THROTTLED";
  world.requests = 0;
  for (let serial = 2; serial <= 120; serial += 1) {
    updater.apply(wanting(`b${serial}`, 1), serial);
    await world.clock.sleep(500);
  }
  assert.ok(world.requests >= 6 && world.requests <= 20, `${world.requests} requests in a minute`);
  assert.deepEqual([world.errors, world.address(), updater.state().serial], [1, "a", 0]);
  assert.equal(updater.state().problem?.code, "DNS_PROVIDER_THROTTLED");
  assert.deepEqual(
    updater.metrics().map(({ value }) => value),
    [false, 1, world.requests],
  );
  world.failure = null;
  await world.clock.sleep(10_100);
  assert.deepEqual(
    [world.address(), updater.state()],
    ["b120", { plane: "memory", state: "published", serial: 120 }],
  );
});

test("a pending change does not count as published, and does not delay a newer one", async () => {
  await using world = newWorld();
  let isComplete = false;
  world.pending = { isComplete: () => Promise.resolve(done(isComplete)) };
  const updater = world.start("paris");
  updater.apply(wanting("a", 1), 1);
  await world.clock.sleep(10_000);
  updater.apply(wanting("b", 2), 2);
  await world.clock.sleep(100);
  assert.deepEqual([world.address(), updater.state().serial, world.errors], ["b", 0, 0]);
  await world.clock.sleep(125_000);
  assert.equal(updater.state().problem?.code, "DNS_PROVIDER_UNAVAILABLE");
  isComplete = true;
  await world.clock.sleep(10_100);
  assert.equal(updater.state().serial, 2);
});

test("a change that the provider has forgotten is not waited for", async () => {
  await using world = newWorld();
  world.pending = { isComplete: () => Promise.resolve(failing("DNS_PROVIDER_REJECTED")) };
  const updater = world.start("paris");
  updater.apply(wanting("a", 1), 1);
  await world.clock.sleep(1_000);
  assert.deepEqual([updater.state().serial, world.errors], [1, 1]);
});

test("a permission that is revoked is noticed without any change of route", async () => {
  await using world = newWorld();
  const updater = world.start("paris");
  updater.apply(wanting("a", 1), 1);
  await world.clock.sleep(100);
  world.isReadOnly = true;
  await world.clock.sleep(340_000);
  assert.deepEqual([updater.state().problem?.code, world.errors], ["DNS_PROVIDER_UNAUTHORIZED", 1]);
  world.isReadOnly = false;
  await world.clock.sleep(10_100);
  assert.equal(updater.state().state, "published");
});

test("a rejection does not delay the next change of route", async () => {
  await using world = newWorld();
  const updater = world.start("paris");
  world.failure = "DNS_PROVIDER_REJECTED";
  updater.apply(wanting("a", 1), 1);
  await world.clock.sleep(60_000);
  world.failure = null;
  updater.apply(wanting("b", 2), 2);
  await world.clock.sleep(10);
  assert.equal(world.address(), "b");
});

test("a manual change is repaired, but not by a site without a current route", async () => {
  await using world = newWorld();
  const updater = world.start("paris");
  for (const [wanted, expected] of [
    [null, undefined],
    [wanting("a", 1), "a"],
  ] as const) {
    updater.apply(wanting("a", 1), 1);
    await world.clock.sleep(100);
    updater.apply(wanted, 1);
    world.name = { ...world.name, records: [] };
    await world.clock.sleep(30_100);
    assert.equal(world.address(), expected);
  }
});

test("a site that stays in an old epoch reports it, and updates at once when it catches up", async () => {
  await using world = newWorld();
  const [paris, london] = [world.start("paris"), world.start("london")];
  london.apply(wanting("new", 2), 1);
  await world.clock.sleep(100);
  paris.apply(wanting("old", 1, ["london"]), 1);
  await world.clock.sleep(600_000);
  assert.deepEqual(
    [world.address(), world.errors, paris.state().problem?.code],
    ["new", 1, "DNS_PROVIDER_FENCED"],
  );
  paris.apply(wanting("newest", 3), 2);
  await world.clock.sleep(10);
  assert.equal(world.address(), "newest");
});

test("whatever the delays, the published epoch never decreases, and sites that agree converge", async () => {
  const step = fc.record({
    site: fc.nat(2),
    epoch: fc.nat(4),
    variant: fc.nat(1),
    isAlone: fc.boolean(),
    waitMs: fc.nat(3_000),
  });
  const delays = fc.array(fc.integer({ min: 1, max: 4_000 }), { minLength: 1 });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 5, maxLength: 25 }), delays, async (steps, delaysMs) => {
      await using world = newWorld();
      const sites = ["paris", "frankfurt", "london"];
      let requests = 0;
      const updaters = sites.map((site) => world.start(site, () => delaysMs[requests++ % delaysMs.length]!));
      for (const { site, epoch, variant, isAlone, waitMs } of steps) {
        updaters[site]?.apply(wanting(`${epoch}.${variant}`, epoch, isAlone ? sites : []), 1);
        await world.clock.sleep(waitMs);
      }
      for (const updater of updaters) updater.apply(wanting("final", 4), 2);
      await world.clock.sleep(120_000);
      const epochs = world.markers.map((marker) => parseMarker([marker])!.epoch!);
      assert.deepEqual(
        epochs,
        epochs.toSorted((a, b) => a - b),
      );
      assert.deepEqual([world.address(), ...updaters.map((each) => each.state().serial)], ["final", 2, 2, 2]);
    }),
    { numRuns: 60 },
  );
});

test("the pacer allows a burst, and then one request for each interval", async () => {
  const clock = virtualClock();
  const pace = newRequestPacer({ burst: 3, intervalMs: 1_000 }, clock);
  const times: number[] = [];
  const send = async (count: number) => {
    for (let sent = 0; sent < count; sent += 1) {
      await pace(new AbortController().signal);
      times.push(clock.nowMs());
    }
  };
  await Promise.all([send(5), clock.sleep(60_000)]);
  await Promise.all([send(4), clock.sleep(60_000)]);
  assert.deepEqual(times, [0, 0, 0, 1_000, 2_000, 60_000, 60_000, 60_000, 61_000]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { newProblemBoard } from "../readiness/problem-board.ts";
import { startFenceMonitor } from "./fence-monitor.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const failure = (code: ErrorCode) => ({ code, definite: true, what: code, where: "", next: "" });
const failed = (code: ErrorCode): Outcome => ({ kind: "failed", failure: failure(code) });
const OK: Outcome = done(undefined);

/** Monitors a fence whose answers the test sets. Time passes only while the monitor sleeps. */
function monitored(initial: { selfTest?: Outcome; repair?: Outcome } = {}) {
  const host = { check: OK, selfTest: OK, repair: OK, isBypassed: false, ...initial };
  const events: string[] = [];
  const clock = virtualClock();
  const log = startLog("agent", "paris", clock, () => undefined);
  const problems = newProblemBoard(log);
  const stop = new AbortController();
  const monitor = startFenceMonitor({
    fence: {
      check: async () => host.check,
      audit: async () => host.check,
      async repair() {
        events.push("repair");
        if (host.repair === OK) host.check = OK;
        return host.repair;
      },
      async selfTest() {
        events.push("self-test");
        return host.selfTest;
      },
      firewallBypassProblem: () => (host.isBypassed ? failure("FIREWALL_BYPASSED") : null),
    },
    member: { stop: async () => void events.push("stop") },
    onBeyondRepair: (error) => events.push(`exit ${error.failure.code}`),
    problems,
    clock,
    log,
    signal: stop.signal,
  });
  const wasProvenAtStart = monitor.passesSelfTest();
  const running = monitor.run();
  return {
    host,
    events,
    monitor,
    wasProvenAtStart,
    async problemsAfter(ms: number) {
      await clock.sleep(ms);
      return problems
        .all()
        .map(({ code, severity = "failing", promotion }) => `${code} ${promotion ?? severity}`);
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

test("a site is never promoted until its self-test passes", async () => {
  await using site = monitored({ selfTest: failed("FENCE_TEST_FAILED") });
  assert.deepEqual(await site.problemsAfter(1_000), ["FENCE_TEST_FAILED never"]);
  assert.deepEqual([site.wasProvenAtStart, site.monitor.passesSelfTest()], [false, false]);
  site.host.selfTest = OK;
  assert.deepEqual(await site.problemsAfter(30_000), []);
  assert.deepEqual([site.monitor.passesSelfTest(), site.events], [true, ["self-test", "self-test"]]);
});

test("a fence that stops working later is reported once a second test confirms it", async () => {
  await using site = monitored();
  await site.problemsAfter(1_000);
  site.host.selfTest = failed("FENCE_TEST_FAILED");
  assert.deepEqual([await site.problemsAfter(62_000), site.events.length], [[], 2]);
  assert.deepEqual(await site.problemsAfter(5_000), ["FENCE_TEST_FAILED never"]);
});

test("a flushed fence is installed and tested again, and reported for ten minutes", async () => {
  await using site = monitored();
  await site.problemsAfter(1_000);
  site.host.check = failed("FENCE_MISSING");
  await site.problemsAfter(1_000);
  assert.deepEqual(site.events, ["self-test", "repair", "self-test"]);
  assert.deepEqual(await site.problemsAfter(590_000), ["FENCE_MISSING warning"]);
  assert.deepEqual(await site.problemsAfter(20_000), []);
});

test("if the fence cannot be installed again, the database is stopped and the agent exits", async () => {
  await using site = monitored({ repair: failed("SYSCTL_FAILED") });
  await site.problemsAfter(1_000);
  site.host.check = failed("FENCE_CHANGED");
  await site.problemsAfter(10_000);
  assert.deepEqual(site.events, ["self-test", "repair", "stop", "exit FENCE_CHANGED"]);
});

test("a bypassed firewall fails the status for as long as it lasts", async () => {
  await using site = monitored();
  site.host.isBypassed = true;
  assert.deepEqual(await site.problemsAfter(1_000), ["FIREWALL_BYPASSED failing"]);
  site.host.isBypassed = false;
  assert.deepEqual(await site.problemsAfter(1_000), []);
});

test("a fence that needs one repair after another fails the status until that ends", async () => {
  await using site = monitored();
  for (const severity of ["warning", "warning", "warning", "failing", "failing"]) {
    site.host.check = failed("FENCE_CHANGED");
    assert.deepEqual(await site.problemsAfter(5_000), [`FENCE_CHANGED ${severity}`]);
  }
  assert.deepEqual(await site.problemsAfter(60_000), ["FENCE_CHANGED warning"]);
});

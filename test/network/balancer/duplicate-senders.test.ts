// Tests that a running DNS server reports two processes that send for one site. The test moves the server's clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFailing } from "../../../src/core/problem.ts";
import { BALANCER_ROUTES, balancerStatusSchema } from "../../../src/core/api/balancer.ts";
import { startOfferSender } from "../../../src/deploy/kubernetes/traffic/offer-sender.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { ownBalancerProblems } from "../../../src/network/balancer/status/own-problems.ts";
import { parseBalancerOnlyPlan } from "../../../src/plan/balancer-only/parse.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const [PARIS, LONDON] = [`127.${NET}.1.1`, `127.${NET}.2.1`];
const PLAN = `
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: ${PARIS} }
    - { name: london, region: uk, address: ${LONDON} }
  balancer:
    hostname: www.shop.test
    port: 18080
    policy: { primarySecondary: [paris, london] }
    targets: { paris: [${PARIS}], london: [${LONDON}] }
    health: { tcp: {} }
`;
const plan = parseBalancerOnlyPlan(PLAN, "plan.yaml").plan ?? assert.fail("the plan is invalid");
const [EARLIER, LATER] = ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"];

for (const [kind, path, message] of [
  ["health reports", BALANCER_ROUTES.rows.path, { region: "uk", observer: "london", sites: [] }],
  ["offers", BALANCER_ROUTES.offers.path, { site: "london", applications: [] }],
] as const)
  test(`a DNS server reports a second sender of ${kind}, but not a restart`, async ({ signal }) => {
    let skippedMs = 0;
    const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs };
    const log = startLog("balancer", "paris", clock, () => undefined);
    await using server = await startDnsBalancer({
      plan,
      site: "paris",
      stateDirectory: null,
      log,
      clock,
      dnsPort: 0,
      controlPort: 0,
    });
    const url = `http://${PARIS}:${server.controlPort}`;
    const headers = { "content-type": "application/json" };
    async function problemsAfter(seconds: number, ...senders: readonly string[]) {
      for (let round = 0; round < seconds / 10; round++) {
        skippedMs += 10_000;
        for (const startedAt of senders) {
          const body = JSON.stringify({ ...message, startedAt, sequence: skippedMs });
          await (await fetch(url + path, { method: "POST", headers, body, signal })).text();
        }
      }
      const response = await fetch(url + BALANCER_ROUTES.status.path, { signal });
      return ownBalancerProblems(plan, balancerStatusSchema.parse(await response.json())).filter(
        ({ code }) => code === "BALANCER_DUPLICATE_SENDER",
      );
    }
    assert.deepEqual(await problemsAfter(30, EARLIER), []);
    assert.deepEqual(await problemsAfter(30, LATER), []);
    const [problem] = await problemsAfter(30, EARLIER, LATER);
    assert.ok(problem !== undefined && isFailing(problem));
    assert.match(problem.what, /london/);
    assert.deepEqual(await problemsAfter(90, EARLIER), []);
  });

test("one operator is a separate sender for each resource", async () => {
  const startTimes = new Map<string, string>();
  await using sender = startOfferSender({
    clock: { ...systemClock, wall: () => EARLIER },
    onChange: () => undefined,
    async sendOffer(_plan, _site, { startedAt }, _signal, key) {
      startTimes.set(key, startedAt);
      return null;
    },
  });
  for (const key of ["production/shop", "staging/shop"]) sender.offer(key, plan, "paris", []);
  await until("both have sent an offer", 10_000, () => startTimes.size === 2);
  assert.equal(new Set(startTimes.values()).size, 2);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { OfferedApplication } from "../../../core/routing/application-offer.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { examplePostgresPlan } from "../../../../test/failover/status/example-responses.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import { startOfferSender } from "./offer-sender.ts";

const plan = examplePostgresPlan();
const [first = "", silent = ""] = plan.sites.map(({ name }) => name);
const web = (address: string): readonly OfferedApplication[] => [
  { hostname: "web.example.test", addresses: [address], ready: true },
];

test("an unresponsive DNS server does not delay offers to the others", async () => {
  const received: string[] = [];
  const second = Promise.withResolvers<void>();
  await using telling = startOfferSender({
    clock,
    onChange: () => undefined,
    sendOffer: async (_plan, site, { applications }, signal) => {
      if (site === silent) {
        await new Promise<void>((resolve) =>
          signal.addEventListener("abort", () => resolve(), { once: true }),
        );
        return "no answer in time";
      }
      const address = applications[0]?.addresses[0] ?? "";
      if (site === first) received.push(address);
      if (site === first && address === "192.0.2.2") second.resolve();
      if (address === "192.0.2.1") telling.offer("shop/ledger", plan, first, web("192.0.2.2"));
      return null;
    },
  });
  telling.offer("shop/ledger", plan, first, web("192.0.2.1"));
  await second.promise;
  assert.deepEqual(received, ["192.0.2.1", "192.0.2.2"]);
  assert.equal(telling.deliveries("shop/ledger").find(({ site }) => site === silent)?.error, "");
});

test("continuous changes do not postpone a pass", async () => {
  let nowMs = 0;
  const scheduler = passScheduler({
    ...clock,
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += Math.min(ms, 10);
      assert.ok(nowMs < 1_000, "it is put off");
      scheduler.scheduleWithin(50);
    },
  });
  scheduler.begin(30_000);
  scheduler.scheduleWithin(50);
  await scheduler.wait(AbortSignal.timeout(5_000));
  assert.equal(nowMs, 50);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import { planDifference, settingDigests } from "./settings.ts";

const running = exampleBalancerPlan();
const status = { settings: settingDigests(running) } as BalancerStatus;
const differenceAfter = (changes: Partial<RoutingPlan>) =>
  planDifference({ ...running, ...changes }, status)?.what ?? "none";

test("a balancer that locates clients or ranks sites by an older plan is reported", () => {
  const regions = running.regions.map((region) => ({ ...region, prefixes: ["192.0.2.0/24"] }));
  assert.match(differenceAfter({ regions }), /in spec\.regions$/);
  const links = running.links.map((link) => ({ ...link, roundTripMs: 80 }));
  assert.match(differenceAfter({ links }), /in spec\.links$/);
  const balancer = { ...running.balancer, dnsServer: { clientSubnet: true } };
  assert.match(differenceAfter({ balancer }), /in spec\.balancer\.dns\.clientSubnet$/);
});

test("the region and address that a gateway pod adds to its plan are no difference", () => {
  const regions = [...running.regions, { name: "us-east", gateway: "198.19.0.1", prefixes: [] }];
  assert.equal(differenceAfter({ regions }), "none");
});

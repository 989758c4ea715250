import assert from "node:assert/strict";
import { test } from "node:test";
import { parseBalancerOnlyPlan } from "../../../plan/balancer-only/parse.ts";
import { dnsExposedCondition } from "./dns-exposed-condition.ts";

function conditionWith(dns: object): string {
  const spec = {
    sites: [{ name: "paris", region: "eu-west", address: "10.1.0.53" }],
    balancer: {
      hostname: "www.shop.example.test",
      dns: { zone: "shop.example.test", ...dns },
      targets: { paris: ["10.1.0.10"] },
      port: 80,
      health: { tcp: {} },
    },
  };
  const document = {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "RecoveryPlan",
    metadata: { name: "shop" },
    spec,
  };
  const { plan, errors } = parseBalancerOnlyPlan(JSON.stringify(document), "plan.yaml");
  assert.ok(plan !== null, JSON.stringify(errors));
  const status = { loadBalancer: { ingress: [{ ip: "10.1.0.53" }] } };
  const service = { apiVersion: "v1", kind: "Service", metadata: { name: "dns" }, status };
  const { reason, message } = dnsExposedCondition(plan, "paris", service);
  return `${reason}: ${message}`;
}

test("without a workload, the load balancer must also have the address that the zone publishes", () => {
  assert.match(conditionWith({}), /^Assigned/);
  assert.match(conditionWith({ nameServers: { paris: ["10.9.9.9"] } }), /^OtherAddress.*nameServers\.paris/);
});

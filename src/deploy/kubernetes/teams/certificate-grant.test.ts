import assert from "node:assert/strict";
import { test } from "node:test";
import { withCertificateGrant } from "./certificate-grant.ts";

test("a team's own StatefulSet does not stand in for the grant of a plan without a workload", async ({
  signal,
}) => {
  const metadata = { name: "outlast-orders", namespace: "shop" };
  const statefulSet = { metadata, spec: { template: { spec: { volumes: [{ name: "certificates" }] } } } };
  const api = {
    get: async (path: string) => ({
      status: path.includes("persistentvolumeclaims") ? 404 : 200,
      body: path.includes("statefulsets") ? { items: [statefulSet] } : { metadata: {} },
      retryAfterMs: null,
    }),
  };
  const check = withCertificateGrant(async () => ({ status: "True", reason: "Permitted", message: "" }), {
    api,
    clock: { nowMs: () => 0 },
    siteNamespace: "outlast-sites",
  });
  const plan = {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "RecoveryPlan",
    metadata: { name: "orders", namespace: "shop" },
    spec: { balancer: {}, certificates: "required" },
  };
  assert.equal((await check(plan, signal)).reason, "NotPermitted");
});

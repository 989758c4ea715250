import assert from "node:assert/strict";
import { test } from "node:test";
import { newPlanMemory, reconcilePlan } from "./reconcile.ts";

test("a turn whose cache lacks the previous status keeps its times, but still renews the heartbeat", async () => {
  const cached = {
    apiVersion: "v1",
    kind: "RecoveryPlan",
    metadata: { name: "shop", resourceVersion: "1" },
    spec: { workload: {} },
    status: {},
  };
  let stored = cached;
  const api = {
    get: async () => ({ status: 200, body: stored }),
    async apply({ metadata, status }: typeof cached) {
      if (metadata.resourceVersion !== stored.metadata.resourceVersion) return { status: 409 };
      stored = { ...stored, metadata: { ...metadata, resourceVersion: "2" }, status };
      return { status: 200 };
    },
  };
  async function statusAt(now: string) {
    const cluster = {
      api,
      clock: { wall: () => now },
      checkPermission: async () => ({ status: "True", reason: "Permitted", message: "" }),
      objectsIn: () => ({ claims: new Map(), workloads: new Map(), unsyncedReason: () => null }),
      trafficConditions: async () => ({}),
    };
    await reconcilePlan(cluster as never, cached, newPlanMemory(), new AbortController().signal);
    return JSON.stringify(stored.status);
  }
  const first = await statusAt("2026-01-01T00:00:00Z");
  assert.equal(await statusAt("2026-01-01T00:00:01Z"), first);
  assert.equal((await statusAt("2026-01-01T00:05:00Z")).match(/00:05:00/g)?.length, 1);
});

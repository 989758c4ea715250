// Tests that the ledger stops working on a request that its client has given up, over a scripted engine.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TIMEOUT_HEADER } from "../../../src/core/api/ledger.ts";
import type { EngineClient } from "../../../src/engines/contracts/engine.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { whenAborted } from "../../../src/platform/runtime/aborted.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { startLedger } from "../../../src/verify/ledger/server.ts";
import { startHttpConnections } from "../../../src/verify/load/http-connections.ts";
import { CLIENTS_NET, NET } from "../../support/loopback.ts";

const PORT = 18_082;
const PATH = "/v1/registers/a?from=paris";

/** Its reads end only when they are abandoned. */
async function startStalledLedger(deadlineMs: number, onAbandoned: () => void) {
  const engine = {
    write: async () => ({ kind: "done", value: { value: null, term: 1, position: 1 } }),
    async read(_key: string, _mode: string, signal: AbortSignal) {
      await whenAborted(signal);
      onAbandoned();
      return { kind: "failed", failure: { code: "NO_CONNECTION", definite: true, what: "", next: "" } };
    },
    [Symbol.asyncDispose]: async () => undefined,
  } as unknown as EngineClient;
  const example = exampleBalancerPlan({ sites: NET, clients: CLIENTS_NET });
  return await startLedger({
    plan: { ...example, regions: [], balancer: { ...example.balancer, port: PORT } },
    site: "paris",
    version: "test",
    client: () => engine,
    deadlineMs,
    readMode: "linearizable",
    clock,
    log: startLog("ledger", "paris", clock, () => undefined),
  });
}

test("a load generator's timeout ends the engine call, although the connection stays open", async () => {
  const abandoned = Promise.withResolvers<void>();
  await using ledger = await startStalledLedger(600_000, abandoned.resolve);
  await using connections = startHttpConnections(PORT, clock);
  const request = { method: "GET", path: PATH, body: null } as const;
  await connections.exchange(new URL(ledger.url).hostname, request, clock.nowMs() + 1_000);
  await abandoned.promise;
  assert.equal(connections.openCount(), 1);
});

test("a client cannot extend or remove the ledger's own deadline", async () => {
  await using ledger = await startStalledLedger(200, () => undefined);
  for (const timeout of ["600000", "Infinity", "0", "-1", "soon", ""]) {
    const headers = { [TIMEOUT_HEADER]: timeout };
    const { status } = await fetch(ledger.url + PATH, { headers, signal: AbortSignal.timeout(60_000) });
    assert.equal(status, 503, timeout);
  }
});

import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { SiteProbeResult } from "./site-health.ts";
import { startProber } from "./prober.ts";
import { openWorkloadCheck } from "./workload-check.ts";
import { exampleBalancerPlan } from "../plan-example.ts";

test("a site that reports a change is probed at once for the next round, and not again in that round", async (t) => {
  let ready = false;
  const server = createServer((_request, answer) => answer.writeHead(ready ? 200 : 503).end("{}"));
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const results: SiteProbeResult[] = [];
  let notify = () => undefined as void;
  const next = () => new Promise<void>((done) => (notify = done));
  const first = next();
  const rounds: number[] = [];
  const plan = exampleBalancerPlan();
  using check = openWorkloadCheck({
    ...plan,
    sites: plan.sites.map((site) => ({ ...site, address: "127.0.0.1" })),
    balancer: { ...plan.balancer, port },
  });
  await using prober = startProber({
    sites: ["paris"],
    timing: { intervalMs: 400, timeoutMs: 300, fall: 2, rise: 3 },
    check: check.run,
    onResult: (result) => {
      results.push(result);
      notify();
    },
    onTick: (round) => rounds.push(round),
  });
  await first;
  ready = true;
  const second = next();
  prober.probeNow("nobody");
  prober.probeNow("paris");
  prober.probeNow("paris");
  await second;
  assert.deepEqual(rounds, [0], "before the next tick");
  await next();
  assert.deepEqual(
    results.map(({ round, canCommit }) => [round, canCommit]),
    [
      [0, false],
      [1, true],
      [2, true],
    ],
  );
});

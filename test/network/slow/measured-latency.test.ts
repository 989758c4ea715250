// Drills a slow link between a site and its region's clients, with measured latency. Every balancer must move that
// region to the next site once, and back once, while the other regions stay where they are.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResultList } from "../../../src/core/results/drill-result.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { editedExample } from "../../plan/analysis/plans.ts";

const HOLD_MS = 2_000;

test("a region whose link becomes slow moves to the next site, and returns without flapping", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-latency-drill-"));
  t.after(() => removeTree(directory));
  const plan = join(directory, "plan.yaml");
  await writeFile(
    plan,
    editedExample("etcd", {
      "objectives.0.rto": "5m",
      // London is 12 ms from Paris's clients, and Frankfurt 32 ms, so that the next site is unambiguous.
      "links.0.roundTrip": "30ms",
      "balancer.measuredLatency": { hold: `${HOLD_MS}ms` },
      // The slow link takes 100 ms, and a health check needs two round trips.
      "balancer.health": { interval: "250ms", timeout: "240ms" },
    }),
  );
  const load = "--site paris --rate 10 --before 4 --hold 10 --after 12 --seed 7 -o json".split(" ");
  const commonArgs = ["-f", plan, "--evidence", join(directory, "drills")];
  const argv = outlastCommand("drill", "run", "slow-client-link", ...commonArgs, ...load);
  const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: 240_000 });
  assert.notEqual(stdout, "", stderr.slice(-2_000));
  const { status } = (JSON.parse(stdout) as DrillResultList).items[0] ?? assert.fail("no result");
  assert.equal(code, 0, `exit ${code}: ${status.reasons.join("; ")}`);
  assert.equal(status.lostAcknowledgedWrites, 0);

  const markedMs = (kind: string): number =>
    status.marks.find(({ mark }) => mark === kind)?.atMs ?? assert.fail(kind);
  const [faultMs, healMs] = [markedMs("fault"), markedMs("heal")];
  const changes = status.events.flatMap((event) =>
    event.event === "route-changed" && event.atMs >= faultMs ? [event] : [],
  );
  const balancers = Map.groupBy(changes, (change) => change.place);
  assert.deepEqual(
    [...balancers.keys()].toSorted(),
    ["frankfurt", "gateway/eu-west", "london", "paris"],
    JSON.stringify(changes),
  );
  for (const [balancer, own] of balancers) {
    const routes = own.map(({ groups }) => groups.map(({ sites }) => sites.join("+")).join(" "));
    const others = balancer === "gateway/eu-west" ? "" : " frankfurt london";
    assert.deepEqual(routes, [`london${others}`, `paris${others}`], balancer);
    const [movedMs = 0, returnedMs = 0] = own.map(({ atMs }) => atMs);
    assert.ok(movedMs >= faultMs + HOLD_MS && movedMs < healMs, `${balancer} moved at ${movedMs} ms`);
    assert.ok(returnedMs >= healMs + HOLD_MS, `${balancer} returned at ${returnedMs} ms`);
    t.diagnostic(
      `${balancer}: moved after ${Math.round(movedMs - faultMs)} ms, back after ${Math.round(returnedMs - healMs)} ms`,
    );
  }
  const disruptions = status.events.filter(
    ({ event, atMs }) =>
      (event === "connections-reset" || event === "site-health-changed") && atMs >= faultMs,
  );
  assert.deepEqual(disruptions, [], "a slow site stays healthy, and keeps its connections");
});

// Drains the nodes of three real clusters at once. The sites use the host network, so an evicted one stays down until its
// node is uncordoned.
import assert from "node:assert/strict";
import { test } from "node:test";
import { POD_ROLES } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { evictionTurn, TURN_INTERVAL_MS } from "../../../../src/deploy/kubernetes/site/drains/turns.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { startProcess } from "../../../../src/platform/runtime/process.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { eventually, until } from "../../../support/until.ts";
import { clusterAccess } from "../cluster-access.ts";

const STEP_MS = 3 * TURN_INTERVAL_MS;
const POLL_MS = 3_000;
const wallMs = () => Date.parse(systemClock.wall());

test("of three simultaneous drains one evicts its site, and the others wait while that site is down", async (t) => {
  const { signal } = t;
  const plan = await loadPlan("examples/etcd.yaml");
  const sites = plan.sites.map(({ name }) => name);
  const clusters = await provisionClusters(plan, signal, (line) => t.diagnostic(line));
  const options = { name: newLabName(plan), seed: 1, detached: false, signal, agentArguments: [], clusters };
  const opened = await openLab(plan, await provisionLab(plan, signal), options);
  await using lab = opened.lab;
  const { kubectl } = clusterAccess(lab, opened.topology);
  async function waitForEvictable(among: readonly string[], pattern: RegExp): Promise<void> {
    const path = `-o=jsonpath={.status.conditions[?(@.type=="Evictable")]['reason','message']}`;
    for (const site of among) {
      const matches = async () =>
        assert.match(await kubectl(site, "get", `rplan/${plan.name}`, path), pattern);
      await eventually(`Evictable in ${site}`, STEP_MS, matches, POLL_MS);
    }
  }
  await waitForEvictable(sites, /^Spare /);

  await using drains = new AsyncDisposableStack();
  const drained: string[] = [];
  for (const site of sites) {
    // The operator has no other node to move to.
    const argv = [
      "kubectl",
      "drain",
      site,
      "--delete-emptydir-data",
      `--pod-selector=app.kubernetes.io/name=${POD_ROLES.site}`,
    ];
    const drain = await startProcess(await commandOnLabHost(lab, site, argv), {
      stdio: ["ignore", "ignore", "inherit"],
    });
    drains.defer(() => drain.stop(5_000));
    drain.process.once(
      "exit",
      (code) => void drained.push(code === 0 ? site : `${site} exited with ${code}`),
    );
  }
  const first = await until("a drain ends", STEP_MS, () => drained[0] ?? null);
  assert.ok(sites.includes(first), first);
  const others = sites.filter((site) => site !== first);
  const turnEndMs = Math.min(...others.map((site) => evictionTurn(plan, site, wallMs()).untilMs));
  await until("the next site's turn has passed", STEP_MS, () => wallMs() > turnEndMs);
  await waitForEvictable(others, /^NoRedundancy /);
  assert.deepEqual(drained, [first]);
  assert.doesNotMatch(await kubectl(first, "get", "jobs,pods", "-o=name"), /-turn-/);

  await drains.disposeAsync();
  for (const site of sites) await kubectl(site, "uncordon", site);
  await waitForEvictable(sites, /^Spare /);
});

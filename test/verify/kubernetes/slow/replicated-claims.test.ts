// Takes an unmodified StatefulSet on replicated claims through routine events and disasters, in three real clusters.
import assert from "node:assert/strict";
import { test } from "node:test";
import { SITE_NAMESPACE } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import type { LabChange } from "../../../../src/verify/lab/changes.ts";
import { DATA_SITES, otherThan } from "../claims/application.ts";
import { type ClaimClusters, STEP_MS, startClaimClusters } from "../claims/clusters.ts";
import { startWriters, type Write } from "../claims/writers.ts";

const RPO_MS = { synchronous: 0, asynchronous: 60_000 };

async function survive(clusters: ClaimClusters, rpoMs: number) {
  const { kubectl, retry, query, run, lab, log } = clusters;
  const fault = (id: string, change: LabChange) =>
    lab.call("apply", { id, fault: id, target: id, changes: [change], deadlineMs: 2 * STEP_MS });
  const heal = (id: string) => lab.call("heal", { id, because: "the failover has finished" });
  const pidsIn = async (site: string, pattern: string) =>
    (await run(site, ["pgrep", "-f", pattern])).stdout.match(/\d+/g) ?? [];
  const signal = async (site: string, name: string, pids: string[]) =>
    assert.equal((await run(site, ["kill", `-${name}`, ...pids])).code, 0);

  await clusters.deploy("paris");
  await retry(
    "the application serves",
    async () => (await query("paris", "db", "CREATE TABLE IF NOT EXISTS orders (id int)")) !== null,
  );
  await retry("the standby's missing claim is reported", async () => {
    const { code, stdout } = await run("paris", ["kubectl", "outlast", "status", "shop"]);
    return code === 1 && /claim data-db-0 does not exist/.test(stdout);
  });
  await clusters.deploy("frankfurt");
  await clusters.untilReady();
  assert.match(
    await kubectl("frankfurt", "describe", "pod/db-0"),
    /Status: +Pending[\s\S]*WaitingForPrimary/,
  );

  await using writers = startWriters(clusters);
  const { nextWrite } = writers;
  async function assertKept(what: string, resumed: Write, allowedMs: number, reader?: string) {
    const outage = await writers.assess(resumed, reader);
    log(`${what}: ${JSON.stringify(outage)}`);
    assert.ok(outage.lost === 0 || outage.lostMs < allowedMs, what);
    assert.partialDeepStrictEqual(outage, { lostAfterwards: 0, byOldPrimary: 0 });
  }

  const containerId = () =>
    kubectl("paris", "get", "pod/db-0", "-o=jsonpath={.status.containerStatuses[0].containerID}");
  const before = await containerId();
  await kubectl("paris", "delete", "pods", `-n=${SITE_NAMESPACE}`, "-l=app.kubernetes.io/name=outlast-csi");
  await retry("the driver is back", () =>
    kubectl("paris", "rollout", "status", `-n=${SITE_NAMESPACE}`, "daemonset/outlast-csi"),
  );
  await assertKept("a restart of the driver", await nextWrite(["paris"]), 0, "frankfurt");
  assert.equal(await containerId(), before);

  await clusters.untilReady();
  let sinceMs = performance.now();
  const node = await kubectl("paris", "get", "pod/db-0", "-o=jsonpath={.spec.nodeName}");
  const drain = await run("paris", [
    "kubectl",
    "drain",
    node,
    "--ignore-daemonsets",
    "--delete-emptydir-data",
  ]);
  assert.equal(drain.code, 0, drain.stderr);
  await assertKept("a drain's switchover", await nextWrite(["frankfurt"], sinceMs), 0, "paris");

  await clusters.untilReady();
  const frozen = await pidsIn("frankfurt", "main.js (csi|agent) |^[^ ]*kubelet |^[^ ]*kube-apiserver ");
  assert.equal(frozen.length, 4);
  const stale = await pidsIn("frankfurt", "^postgres -D");
  assert.equal(stale.length, 1);
  sinceMs = performance.now();
  await signal("frankfurt", "STOP", frozen);
  const ends = ["paris", "london"].flatMap((site) => [
    { from: "frankfurt", to: site },
    { from: site, to: "frankfurt" },
  ]);
  await fault("partition", { kind: "links", ends, set: { cut: true } });
  const afterPartition = await nextWrite(["paris"], sinceMs);
  assert.equal(await query("frankfurt", "db", "SELECT 1"), null);
  assert.deepEqual(await pidsIn("frankfurt", "^postgres -D"), stale, "only the kernel has fenced the pod");
  await signal("frankfurt", "CONT", frozen);
  await heal("partition");
  await retry(
    "the stale pod has stopped",
    async () => (await pidsIn("frankfurt", "^postgres -D")).length === 0,
  );
  await assertKept("a partition with a frozen control plane", afterPartition, rpoMs);

  await clusters.untilReady();
  await signal("paris", "KILL", await pidsIn("paris", "outlast-service agent "));
  await retry(
    "the pod whose mount died has stopped",
    async () => (await pidsIn("paris", "^postgres -D")).length === 0,
  );
  const afterCrash = await nextWrite(DATA_SITES);
  await assertKept("a crash of the agent's container", afterCrash, rpoMs);

  await clusters.untilReady();
  sinceMs = performance.now();
  const last = otherThan(afterCrash.site);
  await kubectl(last, "outlast", "switchover", "shop");
  assert.equal(await query(last, "db", "SELECT 1"), "1", "the request waits for the application");
  await assertKept("a requested switchover", await nextWrite([last], sinceMs), 0);

  await clusters.untilReady();
  sinceMs = performance.now();
  await fault("lose-site", { kind: "lose-host", host: last, wipeDisks: false });
  const afterLoss = await nextWrite([afterCrash.site], sinceMs);
  await assertKept("a lost cluster", afterLoss, rpoMs);
}

for (const [mode, rpoMs] of Object.entries(RPO_MS))
  test(`a StatefulSet on ${mode} claims keeps its writes, and has one writer at a time`, {
    timeout: 6 * STEP_MS,
    skip: process.getuid?.() !== 0 && "needs root",
  }, async (t) => {
    await using clusters = await startClaimClusters(mode, t.signal);
    await survive(clusters, rpoMs);
  });

// Runs user databases with backups and certificates on three managed clusters, and fails the primary's cluster in three
// ways under an application that knows only the plan's Service.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResultList } from "../../../../src/core/results/drill-result.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import type { WorkloadStatus } from "../../../../src/failover/status/workload-status.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { listDirectory, readText } from "../../../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { LAB_PLAN_NAMESPACE } from "../../../../src/verify/sites/kubernetes/cluster.ts";
import { deleteCluster } from "../../../../src/verify/sites/lab/faults/clusters.ts";
import { loseSite } from "../../../../src/verify/sites/lab/faults/lose-site.ts";
import { isolateSite } from "../../../../src/verify/sites/lab/faults/partitions.ts";
import { until } from "../../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "../cluster-access.ts";

const WITHIN_MS = 880_000;
const STEP_MS = 240_000;
const POLL_MS = 3_000;

test("no write is lost when the primary's cluster is partitioned, lost or deleted, and the backups follow", async (t) => {
  const signal = AbortSignal.timeout(WITHIN_MS);
  const plan = await loadPlan("test/verify/kubernetes/east-west-backups.yaml");
  const clusters = await provisionClusters(plan, signal, (line) => t.diagnostic(line));
  const options = { name: newLabName(plan), seed: 1, detached: false, signal, agentArguments: [], clusters };
  const opened = await openLab(plan, await provisionLab(plan, signal), options);
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(opened.lab);
  const { kubectl, describe } = clusterAccess(lab, opened.topology);
  stack.defer(async () => (KEPT_LOGS === undefined ? undefined : await describe(KEPT_LOGS)));
  const evidence = mkdtempSync(join(tmpdir(), "outlast-clusters-"));
  stack.defer(() => rmSync(evidence, { recursive: true, force: true }));

  const pod = `${siteNamespaceName(LAB_PLAN_NAMESPACE, plan.name)}-0`;
  const exec = (site: string, container: string, ...argv: string[]) =>
    kubectl(site, "exec", `-n=${SITE_NAMESPACE}`, pod, `-c=${container}`, "--", ...argv);
  const eventually = async (what: string, attempt: () => Promise<unknown>) => {
    let last: unknown;
    const succeeds = () =>
      attempt().then(
        () => true,
        (cause: unknown) => {
          last = cause;
          return false;
        },
      );
    await until(what, STEP_MS, succeeds, POLL_MS).catch(() => assert.fail(`${what}: ${String(last)}`));
  };
  // The team needs nothing but its own namespace.
  for (const { name } of plan.sites)
    await kubectl(
      name,
      "patch",
      "secret",
      `outlast-${plan.name}-roles`,
      '-p={"stringData":{"shop":"secret"}}',
    );
  await eventually("the plan is ready, and has the new role", async () =>
    assert.match(await kubectl("frankfurt", "outlast", "status", plan.name), /^RolesCreated +True .*shop$/m),
  );
  const backup = (site: string, ...args: string[]) => exec(site, "backup", "outlast", "backup", ...args);

  async function healthyPrimary(): Promise<string> {
    let text = "";
    await eventually("all sites are healthy", async () => {
      text = await exec("london", "agent", "outlast", "status", "-o", "json");
    });
    return (JSON.parse(text) as { readonly status: WorkloadStatus }).status.primary ?? "";
  }

  for (const fault of [isolateSite, loseSite, deleteCluster]) {
    const primary = await healthyPrimary();
    const survivor = plan.sites.find(({ name }) => name !== primary);
    assert.ok(survivor !== undefined);
    const runs = join(evidence, fault.kind);
    const onClients = async (...args: string[]) => {
      const argv = ["outlast", "measure", ...args, "--evidence", runs];
      const command = await commandOnLabHost(lab, `clients/${survivor.region}`, argv);
      return await runCommand(command, { signal, timeoutMs: WITHIN_MS });
    };
    const measured = onClients(`postgres://shop:secret@${plan.name}-rw/shop`, "--rate", "10", "-o", "json");
    measured.catch(() => undefined); // Thrown where it is awaited.
    await until("the application is served", STEP_MS, async () => {
      const [run = ""] = await listDirectory(runs);
      return run !== "" && (await readText(join(runs, run, "told.jsonl"))) !== null;
    });
    await onClients("mark", "fault");
    const changes = fault.changes({ site: primary, peer: null, process: "" }, opened.topology);
    const id = fault.kind;
    await lab.call("apply", { id, fault: fault.kind, target: primary, changes, deadlineMs: WITHIN_MS });
    const failedAt = new Date().toISOString();
    await eventually("WAL of the new primary is archived", async () => {
      const listed = await backup(survivor.name, "list", "-o", "json");
      const { items } = JSON.parse(listed) as { readonly items: readonly { readonly until: string }[] };
      assert.ok(
        items.some(({ until: end }) => end > failedAt),
        listed,
      );
    });
    await eventually("the backups are healthy again", () => backup(survivor.name, "status"));
    await onClients("mark", "end");

    const { stdout, stderr } = await measured;
    assert.notEqual(stdout, "", stderr);
    const status = (JSON.parse(stdout) as DrillResultList).items[0]?.status;
    t.diagnostic(
      `${id}: recovery time ${status?.recoveryTimeMs.worst} ms, ${status?.acknowledgedWrites} writes`,
    );
    assert.equal(status?.lostAcknowledgedWrites, 0);
    assert.notEqual(status.recoveryTimeMs.worst, null);
    await lab.call("heal", { id, because: "the application has recovered" });
  }
  await healthyPrimary();
});

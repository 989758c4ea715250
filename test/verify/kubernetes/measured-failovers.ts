// Fails the primary of a plan with user databases and certificates while `outlast measure` plays the application. On
// clusters the plan also has backups, and the application knows only the plan's Service.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Plan } from "../../../src/core/plan/plan.ts";
import type { DrillResultList, DrillStatus } from "../../../src/core/results/drill-result.ts";
import { provisionClusters } from "../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../src/deploy/kubernetes/teams/placement.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { PROMPT_RETRANSMISSION, readSysctl } from "../../../src/platform/linux/sysctl.ts";
import { CERTIFICATES_VARIABLE } from "../../../src/platform/runtime/directories.ts";
import { listDirectory, readText } from "../../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { hostDiskPath, LAB_PLAN_FILE } from "../../../src/verify/lab/supervisor/supervisor.ts";
import type { LabSupervisorClient } from "../../../src/verify/lab/supervisor-client.ts";
import type { LabTopology } from "../../../src/verify/lab/topology.ts";
import { newLabName } from "../../../src/verify/sessions/lab-drill.ts";
import { LAB_CERTIFICATES, openLab, provisionLab } from "../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../src/verify/sessions/running-lab.ts";
import { LAB_PLAN_NAMESPACE } from "../../../src/verify/sites/kubernetes/cluster.ts";
import type { LabFault } from "../../../src/verify/sites/lab/faults/fault.ts";
import { until, eventually } from "../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "./cluster-access.ts";
import { loadWithSlowerTimings } from "./slower-timings.ts";

const STEP_MS = 240_000;
/** Each attempt starts several programs, which take CPU time from the sites that it waits for. */
const POLL_MS = 10_000;
/** How long a fault lasts without backups to wait for. */
const HOLD_MS = 10_000;

/** What differs between sites that are clusters and sites that are machines. */
interface Sites {
  readonly host: string;
  /** Rejects unless all sites are healthy. */
  status(): Promise<string>;
  /** Creates the role and the database `shop`. */
  createRole(primary: string): Promise<void>;
  /** Resolves when the fault may be healed. */
  afterFault(survivor: string): Promise<void>;
}

async function retryStep<T>(what: string, attempt: () => Promise<T>): Promise<T> {
  return (await eventually(what, STEP_MS, async () => ({ value: await attempt() }), POLL_MS)).value;
}

function clusterSites(plan: Plan, lab: LabSupervisorClient, topology: LabTopology): Sites {
  const { kubectl } = clusterAccess(lab, topology);
  const pod = `${siteNamespaceName(LAB_PLAN_NAMESPACE, plan.name)}-0`;
  const exec = (site: string, container: string, ...argv: string[]) =>
    kubectl(site, "exec", `-n=${SITE_NAMESPACE}`, pod, `-c=${container}`, "--", ...argv);
  const backup = (site: string, ...args: string[]) => exec(site, "backup", "outlast", "backup", ...args);
  return {
    host: `${plan.name}-rw`,
    async status() {
      // After a cluster has restarted, its Service needs longer than its site.
      for (const { name } of plan.sites)
        await kubectl(name, "wait", "--for=condition=Routed", `recoveryplan/${plan.name}`, "--timeout=30s");
      // The three clusters leave restic too little CPU time for the default limit.
      return await exec("london", "agent", "outlast", "status", "--search-timeout", "2m", "-o", "json");
    },
    async createRole() {
      assert.match(await exec("london", "agent", "psql", "--version"), /PostgreSQL/);
      if ((await readSysctl(PROMPT_RETRANSMISSION.name)) !== null)
        assert.equal(await exec("london", "agent", "cat", `/proc/sys/${PROMPT_RETRANSMISSION.name}`), "1000");
      // The team needs nothing but its own namespace.
      for (const { name } of plan.sites)
        await kubectl(
          name,
          "patch",
          "secret",
          `outlast-${plan.name}-roles`,
          '-p={"stringData":{"shop":"secret"}}',
        );
      await retryStep("the plan is ready, and has the new role", async () =>
        assert.match(
          await kubectl("frankfurt", "outlast", "status", plan.name),
          /^RolesCreated +True .*shop$/m,
        ),
      );
    },
    async afterFault(survivor) {
      const failedAt = new Date().toISOString();
      await retryStep("WAL of the new primary is archived", async () => {
        const listed = await backup(survivor, "list", "-o", "json");
        const { items } = JSON.parse(listed) as { readonly items: readonly { readonly until: string }[] };
        assert.ok(
          items.some(({ until: end }) => end > failedAt),
          listed,
        );
      });
      await retryStep("the backups are healthy again", () =>
        backup(survivor, "status", "--search-timeout", "2m"),
      );
    },
  };
}

function machineSites({ plan, hosts }: LabTopology<Plan>, lab: LabSupervisorClient, psql: string): Sites {
  async function run(site: string, ...argv: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand(await commandOnLabHost(lab, site, argv), {
      timeoutMs: STEP_MS,
      env: { [CERTIFICATES_VARIABLE]: LAB_CERTIFICATES },
    });
    assert.equal(code, 0, stderr + stdout);
    return stdout;
  }
  return {
    host: plan.balancer.virtualAddress,
    status: () => run("london", "outlast", "status", "-f", LAB_PLAN_FILE, "-o", "json"),
    async createRole(primary) {
      const host = hosts.find(({ name }) => name === primary);
      assert.ok(host !== undefined);
      const socket = `${hostDiskPath(host)}/agent/member/socket`;
      const statements = ["CREATE ROLE shop LOGIN PASSWORD 'secret'", "CREATE DATABASE shop OWNER shop"];
      await run(primary, psql, "-h", socket, "-U", "postgres", ...statements.flatMap((each) => ["-c", each]));
    },
    afterFault: () => new Promise((resolve) => setTimeout(resolve, HOLD_MS)),
  };
}

export interface MeasuredLabOptions {
  readonly onClusters: boolean;
  readonly slowerTimings?: boolean;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Applies each fault to the site that is then the primary, and returns the measurements in the same order. */
export async function measureFailovers(
  { onClusters, slowerTimings = false, signal, progress }: MeasuredLabOptions,
  faults: readonly LabFault[],
): Promise<DrillStatus[]> {
  const file = "test/verify/kubernetes/east-west-backups.yaml";
  const full = slowerTimings ? (await loadWithSlowerTimings(file)).plan : await loadPlan(file);
  const { backup: _backup, ...withoutBackups } = full;
  const plan: Plan = onClusters ? full : withoutBackups;
  const clusters = onClusters ? { clusters: await provisionClusters(plan, signal, progress) } : {};
  const software = await provisionLab(plan, signal);
  const options = {
    name: newLabName(plan),
    seed: 1,
    detached: false,
    signal,
    agentArguments: [],
    ...clusters,
  };
  const opened = await openLab(plan, software, options);
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(opened.lab);
  const { topology } = opened;
  if (onClusters && KEPT_LOGS !== undefined) {
    const directory = KEPT_LOGS;
    stack.defer(() => clusterAccess(lab, topology).describe(directory));
  }
  const evidence = mkdtempSync(join(tmpdir(), "outlast-clusters-"));
  stack.defer(() => rmSync(evidence, { recursive: true, force: true }));
  const sites = onClusters
    ? clusterSites(plan, lab, topology)
    : machineSites(topology, lab, join(dirname(software.engine.programs["postgres"] ?? ""), "psql"));

  async function healthyPrimary(): Promise<string> {
    const text = await retryStep("all sites are healthy", () => sites.status());
    return (JSON.parse(text) as { readonly status: WorkloadStatus }).status.primary ?? "";
  }

  async function measure(fault: LabFault, id: string): Promise<DrillStatus> {
    const primary = await healthyPrimary();
    const survivor = plan.sites.find(({ name }) => name !== primary);
    assert.ok(survivor !== undefined);
    const runs = join(evidence, id);
    const onClients = async (...args: string[]) => {
      const argv = ["outlast", "measure", ...args, "--evidence", runs];
      const command = await commandOnLabHost(lab, `clients/${survivor.region}`, argv);
      return await runCommand(command, { signal, timeoutMs: 3 * STEP_MS });
    };
    const measured = onClients(`postgres://shop:secret@${sites.host}/shop`, "--rate", "10", "-o", "json");
    let ended: string | null = null;
    measured.then(
      ({ stderr }) => (ended = stderr),
      (cause: unknown) => (ended = String(cause)),
    );
    await until("the application is served", STEP_MS, async () => {
      assert.equal(ended, null, `the application in ${survivor.name} did not start`);
      // A hidden file is the check that the directory is writable.
      const [run = ""] = (await listDirectory(runs)).filter((name) => !name.startsWith("."));
      return run !== "" && (await readText(join(runs, run, "told.jsonl"))) !== null;
    });
    await onClients("mark", "fault");
    const changes = fault.changes({ site: primary, peer: null, process: "" }, topology);
    await lab.call("apply", { id, fault: fault.kind, target: primary, changes, deadlineMs: STEP_MS });
    await sites.afterFault(survivor.name);
    await onClients("mark", "end");
    const { stdout, stderr } = await measured;
    assert.notEqual(stdout, "", stderr);
    const status = (JSON.parse(stdout) as DrillResultList).items[0]?.status;
    assert.ok(status !== undefined);
    progress(
      `${fault.kind} of ${primary}: write gap ${status.writeGapMs?.worst} ms, ${status.lostAcknowledgedWrites} of ${status.acknowledgedWrites} writes lost`,
    );
    await lab.call("heal", { id, because: "the application has recovered" });
    return status;
  }

  await sites.createRole(await healthyPrimary());
  const results: DrillStatus[] = [];
  for (const [index, fault] of faults.entries()) results.push(await measure(fault, `${fault.kind}-${index}`));
  await healthyPrimary();
  return results;
}

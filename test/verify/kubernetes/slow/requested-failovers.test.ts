// Fails over with `kubectl outlast failover` in real clusters, under an application that knows only the plan's Service.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import type { AgentHistoryEntry } from "../../../../src/core/api/agent-workflows.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { confirmationPolicy } from "../../../../src/deploy/kubernetes/manifests/confirmation-policy.ts";
import type { PlanResourceStatus } from "../../../../src/deploy/kubernetes/plan-status.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { installedDataDirectory } from "../../../../src/deploy/systemd/layout.ts";
import { parsePlan } from "../../../../src/plan/parse.ts";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { LAB_PLAN_NAMESPACE } from "../../../../src/verify/sites/kubernetes/cluster.ts";
import { eventually } from "../../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "../cluster-access.ts";

const STEP_MS = 420_000;
const POLL_MS = 5_000;
const POD = `${siteNamespaceName(LAB_PLAN_NAMESPACE, "shop")}-0`;

/** The plan of the backup tests without backups, with these sites and a manual failover. */
function planOf(sites: readonly string[], strategy: object) {
  const document = parse(readFileSync("test/verify/kubernetes/east-west-backups.yaml", "utf8"));
  const { backup: _backup, ...spec } = document.spec;
  spec.sites = spec.sites.filter(({ name }: { name: string }) => sites.includes(name));
  spec.links = spec.links.filter(({ between }: { between: string[] }) =>
    between.every((name) => sites.includes(name)),
  );
  spec.balancer.policy.primarySecondary = sites;
  // The slower timings of ../slower-timings.ts.
  spec.balancer.health = { interval: "1s", timeout: "900ms" };
  const lease = { ticket: "2s", fence: "3s", renewal: "1s" };
  Object.assign(spec.strategy, { trigger: "human", tolerance: "5s", lease }, strategy);
  spec.objectives[0].rto = "15m";
  const parsed = parsePlan(JSON.stringify({ ...document, spec }), "plan.yaml");
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return parsed.plan;
}

async function startClusters(t: TestContext, sites: readonly string[], strategy: object = {}) {
  const { signal } = t;
  const log = (line: string) => void process.stderr.write(`${new Date().toISOString()} ${line}\n`);
  const plan = planOf(sites, strategy);
  const clusters = await provisionClusters(plan, signal, log);
  const software = await provisionLab(plan, signal);
  const options = { name: newLabName(plan), seed: 1, detached: false, signal, agentArguments: [], clusters };
  const { lab, topology } = await openLab(plan, software, options);
  const access = clusterAccess(lab, topology);
  const { kubectl } = access;
  const run = async (host: string, argv: readonly string[]) =>
    await runCommand(await commandOnLabHost(lab, host, argv), { timeoutMs: STEP_MS });
  const retry = <T>(what: string, attempt: () => Promise<T | false>) => {
    log(`waiting: ${what}`);
    return eventually<T>(what, STEP_MS, attempt, POLL_MS);
  };
  const psql = join(dirname(software.engine.programs["postgres"] ?? ""), "psql");
  const statusIn = async (site: string) =>
    JSON.parse(await kubectl(site, "get", "rplan/shop", "-o=jsonpath={.status}")) as PlanResourceStatus;
  return {
    ...access,
    retry,
    statusIn,
    exec: (site: string, ...argv: string[]) =>
      kubectl(site, "exec", `-n=${SITE_NAMESPACE}`, POD, "-c=agent", "--", ...argv),
    /** On a busy machine a site may answer too late for the estimate. The guide says to repeat the command then. */
    failover: (site: string, ...args: string[]) =>
      retry(`a failover in ${site}`, async () => {
        const { code, stdout, stderr } = await run(site, ["kubectl", "outlast", "failover", "shop", ...args]);
        log(`${site}: failover ${args.join(" ")}: exit code ${code}\n${stdout}${stderr}`);
        return !/state has changed/.test(stderr) && { code, output: stdout + stderr };
      }),
    /** Writes a row through the Service of this cluster, and returns all rows. */
    write: (site: string, id: number) =>
      retry(`a write in ${site}`, async () => {
        const { code, stdout, stderr } = await run(
          `clients/${plan.sites.find(({ name }) => name === site)?.region}`,
          [
            psql,
            "postgres://shop:secret@shop-rw/shop?connect_timeout=5",
            "-XAtq",
            "-vON_ERROR_STOP=1",
            "-cCREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY)",
            `-cINSERT INTO orders VALUES (${id}) ON CONFLICT DO NOTHING`,
            "-cSELECT string_agg(id::text, ',' ORDER BY id) FROM orders",
          ],
        );
        assert.equal(code, 0, stderr);
        return stdout.trim();
      }),
    async untilReady() {
      for (const site of sites)
        await retry(`${site} is ready`, () => kubectl(site, "outlast", "status", "shop"));
    },
    lose: (host: string) =>
      lab.call("apply", {
        id: host,
        fault: "lose-site",
        target: host,
        changes: [{ kind: "lose-host", host, wipeDisks: false }],
        deadlineMs: 4 * STEP_MS,
      }),
    heal: (host: string) => lab.call("heal", { id: host, because: "the failover has finished" }),
    async [Symbol.asyncDispose]() {
      await using _lab = lab;
      if (KEPT_LOGS !== undefined) await access.describe(join(KEPT_LOGS, `${sites.length}-sites`));
    },
  };
}

async function createDatabase({ exec, untilReady }: Awaited<ReturnType<typeof startClusters>>) {
  await untilReady();
  await exec(
    "paris",
    "outlast-as-user",
    "psql",
    `--host=${installedDataDirectory("shop")}/member/socket`,
    "-Upostgres",
    "-cCREATE ROLE shop LOGIN PASSWORD 'secret'",
    "-cCREATE DATABASE shop OWNER shop",
  );
}

test("three clusters: a manual failover, a forced recovery in the last one, and the others' return", async (t) => {
  await using clusters = await startClusters(t, ["paris", "frankfurt", "london"]);
  const { kubectl, failover, write, retry, statusIn } = clusters;
  await createDatabase(clusters);
  for (const site of ["frankfurt", "london"])
    await retry(`${site} has the policy`, () => clusters.apply(site, confirmationPolicy()));
  assert.equal(await write("london", 1), "1");
  const unneeded = await failover("london");
  assert.match(
    unneeded.output,
    /paris is still serving.*NOT_AGREED .*requires --depose-primary and --reason/s,
  );
  assert.equal(unneeded.code, 4);

  await clusters.lose("paris");
  await retry("the loss is estimated", async () =>
    /no acknowledged writes would be lost/.test((await failover("london", "--dry-run")).output),
  );
  assert.equal((await failover("london", "--reason=fire in paris")).code, 0);
  assert.equal(await write("london", 2), "1,2");

  const primary = await retry("the plan names the new primary", async () => {
    const { serving = "" } = await statusIn("london");
    return ["frankfurt", "london"].includes(serving) && serving;
  });
  const survivor = primary === "london" ? "frankfurt" : "london";
  await clusters.lose(primary);
  const lost = [`--lost=paris,${primary}`, "--reason=flood"];
  const refused = await failover(survivor, ...lost);
  assert.match(refused.output, new RegExp(`expected data loss: ${survivor} will continue from log position`));
  assert.equal(refused.code, 4);
  const podUid = () =>
    kubectl(survivor, "get", `-n=${SITE_NAMESPACE}`, "pod", POD, "-o=jsonpath={.metadata.uid}");
  const podBefore = await podUid();
  const forced = await failover(survivor, ...lost, "--allow-data-loss", "--workload=shop");
  assert.equal(forced.code, 0);
  assert.equal(await write(survivor, 3), "1,2,3");
  assert.equal(await podUid(), podBefore);
  const history = JSON.parse(await clusters.exec(survivor, "outlast", "history", "-o", "json"));
  assert.match(
    (history.status.items as AgentHistoryEntry[]).find(({ kind }) => kind === "forced-recovery")?.by ?? "",
    /^FailoverRequest \S+, confirmed by admin$/,
  );

  await clusters.heal("paris");
  await clusters.heal(primary);
  await clusters.untilReady();
  assert.equal(await write("paris", 4), "1,2,3,4");
  // The status is unknown whenever the primary's agent has answered too late for the operator's last poll.
  const { serving, epoch = 0 } = await retry("the status in paris is known", async () => {
    const status = await statusIn("paris");
    return status.serving !== "unknown" && status;
  });
  assert.ok(serving === survivor && epoch > 1_000_000, `${serving} in epoch ${epoch}`);
});

test("two clusters: a stopped primary hands over, and a lost one is replaced on request", async (t) => {
  await using clusters = await startClusters(t, ["paris", "frankfurt"], { whenReplicaLost: "continue" });
  const { kubectl, failover, write, retry, statusIn } = clusters;
  await createDatabase(clusters);
  assert.equal(await write("frankfurt", 1), "1");
  await retry("the operator notices that the lab enforces no NetworkPolicies", async () =>
    (await statusIn("paris")).conditions.some(({ reason }) => reason === "PolicyNotEnforced"),
  );

  const plan = JSON.parse(await kubectl("paris", "get", "rplan/shop", "-o=json")) as KubernetesObject;
  await kubectl("paris", "delete", "rplan/shop");
  await retry(
    "the pod of paris is gone",
    async () => !(await kubectl("paris", "get", "pods", `-n=${SITE_NAMESPACE}`, "-o=name")).includes(POD),
  );
  assert.equal(await write("frankfurt", 2), "1,2");
  await clusters.apply("paris", [{ ...plan, metadata: { name: "shop" }, status: undefined }]);
  await clusters.untilReady();

  const lost = ["--lost=frankfurt", "--reason=fire"];
  assert.match((await failover("paris", ...lost, "--allow-data-loss")).output, /frankfurt is not lost/);
  await clusters.lose("frankfurt");
  const refused = await failover("paris", ...lost);
  assert.match(refused.output, /expected data loss: unknown: .*requires --allow-data-loss/s);
  assert.equal(refused.code, 4);
  const accepted = await failover("paris", ...lost, "--allow-data-loss");
  assert.match(accepted.output, /your name as unverified/);
  assert.equal(accepted.code, 0);
  assert.equal(await write("paris", 3), "1,2,3");

  await clusters.heal("frankfurt");
  await clusters.untilReady();
  assert.equal(await write("frankfurt", 4), "1,2,3,4");
  assert.equal((await statusIn("frankfurt")).serving, "paris");
});

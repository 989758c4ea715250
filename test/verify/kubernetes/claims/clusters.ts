// Runs a plain StatefulSet of PostgreSQL on two replicated claims in real clusters, with the chart's CSI driver.
import { dirname, join } from "node:path";
import { parseAllDocuments } from "yaml";
import { labClusterManifests } from "../../../../src/deploy/kubernetes/lab/lab-manifests.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { runCommand, startProcess } from "../../../../src/platform/runtime/process.ts";
import { outlastVersion } from "../../../../src/platform/runtime/version.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { helmOk, provisionHelm, RELEASE } from "../../../deploy/kubernetes/helm.ts";
import { eventually } from "../../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "../cluster-access.ts";
import { application, CREATE_TABLE, DATA_SITES, planOf, psqlCommand } from "./application.ts";
import { adminKubeconfigOf } from "../../../../src/verify/sites/kubernetes/cluster.ts";

export const STEP_MS = 300_000;

export type ClaimClusters = Awaited<ReturnType<typeof startClaimClusters>>;

export async function startClaimClusters(mode: string, signal: AbortSignal) {
  const log = (line: string) => void process.stderr.write(`${new Date().toISOString()} ${line}\n`);
  const plan = planOf(mode);
  const withPostgresql = await loadPlan("examples/east-west.yaml");
  const parts = await provisionClusters(withPostgresql, signal, log);
  const software = await provisionLab(withPostgresql, signal);
  const image = parts.outlast.name;
  await provisionHelm();
  const charts = new Map<string, string>();
  for (const { name } of plan.sites) {
    const text = await helmOk(
      "template",
      ...RELEASE,
      `--set=image=${image},site=${name},csiDriver=${DATA_SITES.includes(name)}`,
    );
    const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "outlast-system" } };
    const items = [namespace, ...parseAllDocuments(text).flatMap((document) => document.toJS() ?? [])];
    charts.set(name, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }
  const inputsOf: typeof parts.inputsOf = (cluster, secrets) => {
    const inputs = labClusterManifests(plan, cluster, secrets, { image, version: outlastVersion() });
    return {
      ...inputs,
      manifests: { ...inputs.manifests, "operator.json": charts.get(cluster.name) ?? "" },
      ready: [],
      followedContainers: {},
    };
  };
  const { lab, topology } = await openLab(plan, software, {
    name: newLabName(plan),
    seed: 1,
    detached: false,
    signal,
    agentArguments: [],
    clusters: { ...parts, inputsOf },
  });
  const access = clusterAccess(lab, topology);
  const run = async (host: string, argv: readonly string[], timeoutMs = 2 * STEP_MS) =>
    await runCommand(await commandOnLabHost(lab, host, argv), { timeoutMs });
  const retry = <T>(what: string, attempt: () => Promise<T | false>) => {
    log(`waiting: ${what}`);
    return eventually<T>(what, STEP_MS, attempt, 2_000);
  };
  const psql = join(dirname(software.engine.programs["postgres"] ?? ""), "psql");
  return {
    ...access,
    image,
    /** Runs a command in the site's pod, and returns its JSON output. */
    async outlast(site: string, verb: string) {
      const pod = `${siteNamespaceName("default", plan.name)}-0`;
      const { stdout, stderr } = await run(site, [
        "kubectl",
        "exec",
        `-n=${SITE_NAMESPACE}`,
        pod,
        "-c=agent",
        "--",
        "outlast",
        verb,
        "-o",
        "json",
      ]);
      if (stdout === "") throw new Error(stderr);
      return JSON.parse(stdout);
    },
    /** The counts that the running pod found on its two claims. */
    counts: (site: string) =>
      retry(
        "the counter has started",
        async () =>
          (await access.kubectl(site, "logs", "db-0", "-c=counter"))
            .match(/^(\d+) (\d+)/)
            ?.slice(1)
            .map(Number) ?? false,
      ),
    log,
    run,
    retry,
    deploy: (site: string) => access.apply(site, application(image)),
    /** Runs as a client in this site's cluster. Returns null if the statement was not acknowledged. */
    async query(site: string, service: string, ...statements: string[]) {
      const { code, stdout } = await run(`clients/${site}`, psqlCommand(psql, service, statements));
      return code === 0 ? stdout.trim() : null;
    },
    async enableSnapshots(site: string, controller: string) {
      await access.kubectl(site, "apply", "--server-side", `-k=${join(dirname(controller), "crd")}`);
      await access.kubectl(site, "wait", "--for=condition=Established", "crd", "--all");
      await access.apply(site, [
        {
          apiVersion: "snapshot.storage.k8s.io/v1",
          kind: "VolumeSnapshotClass",
          metadata: { name: "replicated" },
          driver: "volumes.outlast.dev",
          deletionPolicy: "Delete",
        },
      ]);
      // It ends with the lab.
      await startProcess(
        await commandOnLabHost(lab, site, [controller, `--kubeconfig=${adminKubeconfigOf(site)}`]),
        { stdio: ["ignore", "ignore", "ignore"] },
      );
    },
    /** Queries the site's DNS server from within its pod. */
    async resolve(site: string, hostname: string): Promise<string[]> {
      const server = topology.plan.sites.find(({ name }) => name === site)?.address;
      const script = `dns.setServers(["${server}"]); dns.promises.resolve4("${hostname}").then((all) => console.log(all.join()))`;
      const pod = `${siteNamespaceName("default", plan.name)}-0`;
      return (
        await access.kubectl(
          site,
          "exec",
          `-n=${SITE_NAMESPACE}`,
          pod,
          "-c=agent",
          "--",
          "node",
          "-e",
          script,
        )
      ).split(",");
    },
    async untilReady() {
      for (const site of DATA_SITES)
        await retry(`${site} is ready`, () =>
          access.kubectl(site, "wait", "--for=condition=Ready", "--timeout=20s", "rplan/shop"),
        );
    },
    async [Symbol.asyncDispose]() {
      await using _lab = lab;
      if (KEPT_LOGS !== undefined) await access.describe(join(KEPT_LOGS, `claims-${mode}`));
    },
  };
}

/** Calls `work` once the application is ready in both clusters, and has its table. */
export async function withApplication<T>(
  mode: string,
  signal: AbortSignal,
  work: (clusters: ClaimClusters) => Promise<T>,
) {
  await using clusters = await startClaimClusters(mode, signal);
  for (const site of DATA_SITES) await clusters.deploy(site);
  await clusters.untilReady();
  await clusters.retry("the table", async () => (await clusters.query("paris", "db", CREATE_TABLE)) !== null);
  return await work(clusters);
}

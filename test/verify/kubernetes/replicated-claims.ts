// Runs a plain StatefulSet of PostgreSQL on two replicated claims in real clusters, with the chart's CSI driver.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { parseAllDocuments } from "yaml";
import { labClusterManifests } from "../../../src/deploy/kubernetes/lab/lab-manifests.ts";
import { provisionClusters } from "../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { outlastVersion } from "../../../src/platform/runtime/version.ts";
import { newLabName } from "../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../../src/verify/sessions/running-lab.ts";
import { helmOk, provisionHelm, RELEASE } from "../../deploy/kubernetes/helm.ts";
import { eventually } from "../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "./cluster-access.ts";

export const STEP_MS = 300_000;
export const DATA_SITES = ["paris", "frankfurt"];
const CLAIMS = ["data", "wal"];

/** With the slower timings of ./slower-timings.ts. */
function planOf(mode: string) {
  const sites = [
    ...DATA_SITES.map((name) => ({ name, region: name })),
    { name: "london", region: "london", witness: true },
  ];
  const spec = {
    eastWest: { tunnel: "wireguard", gatewayPods: 1 },
    sites,
    links: sites.flatMap((one, index) =>
      sites.slice(index + 1).map((other) => ({ between: [one.name, other.name], roundTrip: "10ms" })),
    ),
    workload: { engine: "program", program: { claims: CLAIMS.map((name) => `${name}-db-0`), port: 5432 } },
    strategy: {
      kind: "volume-replication",
      mode,
      size: "1GiB",
      ...(mode === "synchronous" ? { whenReplicaLost: "continue" } : { interval: "5s" }),
      tolerance: "5s",
      lease: { ticket: "2s", fence: "3s", renewal: "1s" },
    },
    objectives: [{ survive: "site", rto: "15m", rpo: mode === "synchronous" ? "0s" : "1m" }],
    balancer: {
      hostname: "shop.example.test",
      policy: { primarySecondary: DATA_SITES },
      dns: { ttl: "1s" },
      health: { interval: "1s", timeout: "900ms" },
    },
  };
  const parsed = parsePlan(
    JSON.stringify({
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RecoveryPlan",
      metadata: { name: "shop" },
      spec,
    }),
    "plan.yaml",
  );
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return parsed.plan;
}

/** Like the usual images, it initialises an empty claim. */
const START_POSTGRESQL = `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ ! -e /data/pg ]; then
  initdb -D /data/pg -X /wal/pg -U shop --no-sync --wal-segsize=1
  echo 'host all all all trust' >>/data/pg/pg_hba.conf
  sync -f /data
fi
exec postgres -D /data/pg -h '*' -k '' -c recovery_init_sync_method=syncfs`;

function application(image: string) {
  const labels = { app: "db" };
  const container = {
    name: "postgres",
    image,
    command: ["sh", "-ec", START_POSTGRESQL],
    readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 2 },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    volumeMounts: [
      { name: "data", mountPath: "/data" },
      { name: "wal", mountPath: "/wal", subPath: "log" },
    ],
  };
  const securityContext = {
    runAsNonRoot: true,
    runAsUser: 7400,
    fsGroup: 7400,
    seccompProfile: { type: "RuntimeDefault" },
  };
  const claim = {
    storageClassName: "outlast-replicated",
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "200Mi" } },
  };
  return [
    {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata: { name: "db" },
      spec: { selector: { matchLabels: labels }, maxUnavailable: 0 },
    },
    // Clients keep trying the pod, so only its fence can stop them.
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "db" },
      spec: { selector: labels, ports: [{ port: 5432 }], publishNotReadyAddresses: true },
    },
    {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { name: "db" },
      spec: {
        serviceName: "db",
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { securityContext, containers: [container] } },
        volumeClaimTemplates: CLAIMS.map((name) => ({ metadata: { name }, spec: claim })),
      },
    },
  ];
}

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
    log,
    run,
    retry,
    deploy: (site: string) => access.apply(site, application(image)),
    /** Runs as a client in this site's cluster. Returns null if the statement was not acknowledged. */
    async query(site: string, service: string, sql: string) {
      const { code, stdout } = await run(`clients/${site}`, [
        "timeout",
        "8",
        psql,
        `postgres://shop@${service}/postgres?connect_timeout=3`,
        "-XAtqc",
        sql,
      ]);
      return code === 0 ? stdout.trim() : null;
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

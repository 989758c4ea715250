// Asks a real API server and its disruption controller to evict a site's pod, while an operator with only its own
// permissions maintains the budget. The evictions are dry runs, and the test sets the operator's wall clock.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, beforeEach, test } from "node:test";
import {
  type KubernetesClient,
  type KubernetesConnection,
  kubernetesClient,
  resourcePath,
} from "../../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { admissionPolicies } from "../../../../src/deploy/kubernetes/manifests/admission-policy.ts";
import { evictionTurn } from "../../../../src/deploy/kubernetes/site/drains/turns.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  silentResponse,
  siteResponse,
} from "../../../failover/status/example-responses.ts";
import { until } from "../../../support/until.ts";
import { addNode, applyObject, startOperator, waitForCondition } from "../operator-scenarios.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { examplePlan } from "../example-plan.ts";

const WITHIN_MS = 60_000;
const NAME = siteNamespaceName("shop", "ledger");
const POD = `${NAME}-0`;
const example = examplePlan("east-west");
/** Each test has a day of its own, because a turn has only one permit. */
let day = 0;
beforeEach(() => void (day += 1));
const turnOf = (site: string) => evictionTurn(examplePostgresPlan(), site, Date.UTC(2026, 0, day));

let cluster: RealApiServer;
let admin: KubernetesClient;
let connection: KubernetesConnection;

async function kubectl(args: string, input?: object): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubectl(args.split(" "), JSON.stringify(input));
  assert.equal(code, 0, `kubectl ${args}: ${stderr}`);
  return stdout.trim();
}

const read = async (kind: "Pod" | "PodDisruptionBudget", name: string) => {
  const { status, body } = await admin.get(
    resourcePath(kind, SITE_NAMESPACE, name),
    AbortSignal.timeout(WITHIN_MS),
  );
  return status === 200 ? (body as KubernetesObject) : null;
};

/** Waits until the disruption controller has seen the budget's current spec, because any eviction is refused until then. */
async function isEvictable(): Promise<boolean> {
  await until("the budget's status is current", WITHIN_MS, async () => {
    const budget = await read("PodDisruptionBudget", NAME);
    const status = budget?.["status"] as { observedGeneration?: number; currentHealthy: number } | undefined;
    return (
      status !== undefined &&
      status.currentHealthy >= 1 &&
      status.observedGeneration === budget?.metadata.generation
    );
  });
  const { code, stderr } = await cluster.kubectl(
    ["create", "--raw", `${resourcePath("Pod", SITE_NAMESPACE, POD, "eviction")}?dryRun=All`, "-f", "-"],
    JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name: POD } }),
  );
  if (code !== 0) assert.match(stderr, /disruption budget/);
  return code === 0;
}

async function applyPlan(name: string, annotations: Record<string, string> = {}): Promise<void> {
  await applyObject(admin, {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: `outlast-${name}-east-west`, namespace: "shop" },
    stringData: { "east-west.secret": newTunnelSecret() },
  });
  await applyObject(admin, { ...example, metadata: { name, namespace: "shop", annotations } });
}

/** The wall clock stands still at `state.wallMs`. */
function startParis(wallMs: number, more: Parameters<typeof startOperator>[1] = {}) {
  const state = { wallMs, offsetMs: 0, isDisconnected: false };
  const token = async () => (state.isDisconnected ? "revoked" : await connection.token());
  const operator = startOperator(
    { ...connection, token },
    {
      site: "paris",
      clock: { ...systemClock, wall: () => new Date(state.wallMs).toISOString() },
      askClocks: async () => EXAMPLE_SITES.map((site) => ({ site, offsetMs: state.offsetMs })),
      ...more,
    },
  );
  return { ...operator, state };
}
const becomes = (reason: string) => waitForCondition(admin, "ledger", "Evictable", reason);
const opens = () => until("the budget opens", WITHIN_MS, isEvictable);

before(async () => {
  cluster = await startRealApiServer(8);
  await kubectl("apply --server-side -f deploy/crd.yaml");
  await kubectl("wait --for=condition=Established crd/recoveryplans.outlast.dev --timeout=30s");
  await kubectl("apply -f deploy/operator.yaml -f deploy/site-namespace.yaml");
  const items = admissionPolicies({
    image: "registry.test/outlast:1",
    siteNamespace: SITE_NAMESPACE,
    operatorNamespace: "outlast-system",
  });
  await kubectl("apply -f -", { apiVersion: "v1", kind: "List", items });
  await kubectl("create namespace shop");
  await kubectl(grantNamespace("shop").join(" "));
  const token = await kubectl("create token outlast-operator --namespace=outlast-system");
  const access = { server: cluster.server, authority: readFileSync(cluster.authorityFile, "utf8") };
  admin = kubernetesClient({ ...access, token: async () => cluster.token });
  connection = { ...access, token: async () => token };
  await cluster.startPart("kube-controller-manager", [
    "--controllers=statefulset-controller,disruption-controller,job-controller",
  ]);
  await addNode(admin, "node-1", "192.0.2.10");
  await using _operator = startParis(turnOf("paris").fromMs);
  await applyPlan("ledger");
  await until("the site's pod exists", WITHIN_MS, () => read("Pod", POD));
  await kubectl(`create --raw ${resourcePath("Pod", SITE_NAMESPACE, POD, "binding")} -f -`, {
    apiVersion: "v1",
    kind: "Binding",
    metadata: { name: POD },
    target: { kind: "Node", name: "node-1" },
  });
  const ready = JSON.stringify({
    status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
  });
  await kubectl(`patch pod ${POD} -n ${SITE_NAMESPACE} --subresource=status --type=merge -p ${ready}`);
  await becomes("Spare");
});
after(async () => {
  admin?.close();
  await cluster?.[Symbol.asyncDispose]();
});

test("a drain that begins while the operator is down evicts no site, although the workload could spare it", async () => {
  await kubectl("cordon node-1");
  assert.equal(await isEvictable(), false);
});

test("a drain evicts the site only in its turn, with agreeing clocks, and while the workload can spare it", async () => {
  await using operator = startParis(turnOf("london").fromMs);
  await becomes("AwaitsTurn");
  assert.equal(await isEvictable(), false);

  operator.state.wallMs = turnOf("paris").fromMs;
  await becomes("Spare");
  await opens();

  operator.state.offsetMs = 60_000;
  await becomes("ClocksDiffer");
  assert.equal(await isEvictable(), false);

  operator.answers(
    EXAMPLE_SITES.map((site) => (site === "london" ? silentResponse(site) : siteResponse(site))),
  );
  operator.state.offsetMs = 0;
  await becomes("NoRedundancy");
  assert.equal(await isEvictable(), false);
});

test("an operator that is stopped during the site's turn closes the budget", async () => {
  {
    await using _operator = startParis(turnOf("paris").fromMs);
    await opens();
  }
  assert.equal(await isEvictable(), false);
});

test("the budget closes at the end of the turn, although the plan's reconciliation hangs", async () => {
  const generation = async () => (await read("PodDisruptionBudget", NAME))?.metadata.generation ?? 0;
  const closedGeneration = await generation();
  const released = Promise.withResolvers<void>();
  await using _operator = startParis(turnOf("paris").untilMs - 8_000, {
    async askClocks() {
      if ((await generation()) > closedGeneration) await released.promise;
      return EXAMPLE_SITES.map((site) => ({ site, offsetMs: 0 }));
    },
  });
  using _release = { [Symbol.dispose]: () => released.resolve() };
  await until("it opens and closes", WITHIN_MS, async () => (await generation()) === closedGeneration + 2);
  assert.equal(await isEvictable(), false);
});

test("the budget closes at the end of the turn, although the operator never writes again", async () => {
  await using operator = startParis(turnOf("paris").untilMs - 15_000);
  await opens();
  operator.state.isDisconnected = true;
  const generation = async () => (await read("PodDisruptionBudget", NAME))?.metadata.generation;
  const openGeneration = await generation();
  await until("the budget closes", WITHIN_MS, async () => !(await isEvictable()));
  assert.equal(await generation(), openGeneration);
});

test("on OpenShift, a site that exists stays, and a new one needs an annotation", async () => {
  const schema = { openAPIV3Schema: { type: "object" } };
  const name = "securitycontextconstraints.security.openshift.io";
  await kubectl("create -f -", {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name },
    spec: {
      group: "security.openshift.io",
      scope: "Cluster",
      names: { kind: "SecurityContextConstraints", plural: "securitycontextconstraints" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  await kubectl(`wait --for=condition=Established crd/${name} --timeout=30s`);
  await kubectl(`delete statefulset ${NAME} -n ${SITE_NAMESPACE}`);
  await using _operator = startParis(turnOf("london").fromMs);
  await applyPlan("orders");
  const { message } = await waitForCondition(admin, "orders", "Applied", "OpenShiftUnsupported");
  assert.match(message, /outlast.dev\/openshift=prepared$/);
  const exists = async (plan: string) =>
    (await kubectl(
      `get statefulset ${siteNamespaceName("shop", plan)} -n ${SITE_NAMESPACE} --ignore-not-found`,
    )) !== "";
  assert.equal(await exists("orders"), false);
  await applyPlan("orders", { "outlast.dev/openshift": "prepared" });
  for (const plan of ["ledger", "orders"]) await until(`${plan} is deployed`, WITHIN_MS, () => exists(plan));
});

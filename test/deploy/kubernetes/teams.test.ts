// Runs the operator with self-service against a fake API server, and checks that it keeps teams apart.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  kubernetesClient,
  type ResourceKind,
  resourcePath,
} from "../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../src/deploy/kubernetes/teams/placement.ts";
import { requestStatusOf } from "../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { until } from "../../support/until.ts";
import { startFakeApiServer } from "./fake-api-server.ts";
import {
  addNode,
  applyObject,
  planResourceNamed,
  readObject,
  startOperator,
  waitForCondition,
} from "./operator-scenarios.ts";
import { examplePlan } from "./example-plan.ts";

const example = examplePlan("east-west");
const plan = { ...example, metadata: { name: "ledger", namespace: "shop" } };
const SITE = { name: siteNamespaceName("shop", "ledger"), namespace: SITE_NAMESPACE };
const UID = "outlast.dev/namespace-uid";

async function startCluster(allow: string) {
  const server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  const apply = (kind: ResourceKind, metadata: KubernetesObject["metadata"], more: object = {}) =>
    applyObject(admin, { apiVersion: "v1", kind, metadata, ...more });
  const setSecret = (value: string) =>
    apply(
      "Secret",
      { name: "outlast-ledger-east-west", namespace: "shop" },
      { data: { "east-west.secret": value } },
    );
  await apply("ClusterRole", { name: "outlast-edit" });
  await apply("Namespace", { name: "shop", annotations: { "outlast.dev/allow": allow } });
  await setSecret("first");
  return {
    admin,
    apply,
    setSecret,
    server,
    connection: server.connection,
    read: async (kind: ResourceKind, namespace: string | null, name: string) =>
      (await admin.get(resourcePath(kind, namespace, name), AbortSignal.timeout(10_000)))
        .body as KubernetesObject,
    waitForRequest: (name: string, reason: string) =>
      until(`request ${name} has the reason ${reason}`, 10_000, async () => {
        const request = await readObject(admin, "RestartRequest", name);
        const status = request === null ? null : requestStatusOf(request);
        return status?.reason === reason ? status : null;
      }),
    async [Symbol.asyncDispose]() {
      admin.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

test("a namespace reaches its predecessor's site only after an administrator's approval", async () => {
  await using cluster = await startCluster("load-balancer");
  const { admin, apply, read, connection } = cluster;
  const { uid = "" } = (await read("Namespace", null, "shop")).metadata;
  {
    await using _operator = startOperator(connection, { site: "paris", allow: [] });
    await applyObject(admin, plan);
    await waitForCondition(admin, "ledger", "Applied", "NoPodYet");
  }
  const claim = await read("PersistentVolumeClaim", SITE.namespace, SITE.name);
  assert.equal(claim.metadata.annotations?.[UID], uid);

  await apply("PersistentVolumeClaim", { ...SITE, annotations: { [UID]: "earlier" } });
  await cluster.setSecret("second");
  await using _operator = startOperator(connection, { site: "paris", allow: [] });
  const { message } = await waitForCondition(admin, "ledger", "Applied", "NamespaceRecreated");
  assert.match(message, new RegExp(`pvc ${SITE.name} --namespace outlast-sites ${UID}=${uid}\\.`));
  const { status } = await read("RecoveryPlan", "shop", "ledger");
  assert.doesNotMatch(JSON.stringify(status), /"Routed"/, "PLAN-rw does not lead to the running site");
  const copy = await read("Secret", SITE.namespace, `${SITE.name}-east-west`);
  assert.deepEqual(copy["data"], { "east-west.secret": "first" });
  await apply(
    "RestartRequest",
    { name: "now", namespace: "shop" },
    { spec: { plan: "ledger", force: true } },
  );
  await cluster.waitForRequest("now", "NamespaceRecreated");

  await apply("PersistentVolumeClaim", { ...SITE, annotations: { [UID]: uid } });
  await waitForCondition(admin, "ledger", "Applied", "NoPodYet");
});

test("a namespace does not get its predecessor's gateways and Secrets when the claim has been deleted", async () => {
  const earlier = [{ annotations: { [UID]: "earlier" } }, { creationTimestamp: "2026-01-01T00:00:00Z" }];
  for (const metadata of earlier) {
    await using cluster = await startCluster("");
    const { admin, apply, read, connection } = cluster;
    await apply("Namespace", { name: "shop", creationTimestamp: "2026-02-01T00:00:00Z" });
    const copy = { name: `${SITE.name}-east-west`, namespace: SITE.namespace };
    await apply("Secret", { ...copy, ...metadata }, { data: { "east-west.secret": "theirs" } });
    await using _operator = startOperator(connection, { site: "paris", allow: ["load-balancer"] });
    await applyObject(admin, plan);
    const { message } = await waitForCondition(admin, "ledger", "Applied", "NamespaceRecreated");
    assert.match(message, /Delete the plan/);
    assert.deepEqual((await read("Secret", copy.namespace, copy.name))["data"], {
      "east-west.secret": "theirs",
    });
  }
});

test("the operator presents a certificate only for a plan that was granted one, or that already runs with one", async () => {
  await using cluster = await startCluster("");
  const { admin, apply, read, connection } = cluster;
  const grant = (names: string) =>
    apply("Namespace", { name: "shop", annotations: { "outlast.dev/certificates": names } });
  const metadata = { ...plan.metadata, annotations: { "outlast.dev/defaults": "0.1.0" } };
  const secured = { ...plan, metadata, spec: { ...(example["spec"] as object), certificates: "required" } };
  const files = { data: { "tls.crt": "" } };
  await apply("Secret", { name: "outlast-ledger-certificates", namespace: "shop" }, files);
  await grant("orders");
  let queries = 0;
  const start = () =>
    startOperator(connection, {
      site: "paris",
      allow: ["load-balancer"],
      async askBalancers() {
        queries += 1;
        return [];
      },
    });
  {
    await using _operator = start();
    await applyObject(admin, secured);
    const { message } = await waitForCondition(admin, "ledger", "Permitted", "NotPermitted");
    assert.match(message, /namespace shop outlast.dev\/certificates=orders,ledger$/);
    assert.equal(queries, 0);
    await grant("orders,ledger");
    await waitForCondition(admin, "ledger", "Applied", "NoPodYet");
  }
  const { uid } = (await read("Namespace", null, "shop")).metadata;
  const copy = await read("Secret", SITE.namespace, `${SITE.name}-certificates`);
  assert.equal(copy.metadata.annotations?.[UID], uid);

  // This is the state that an earlier release leaves.
  await grant("");
  await apply("RecoveryPlan", plan.metadata, { apiVersion: plan.apiVersion, status: { conditions: [] } });
  await using _operator = start();
  await waitForCondition(admin, "ledger", "Permitted", "Permitted");
  await apply("PersistentVolumeClaim", { ...SITE, annotations: { [UID]: "earlier" } });
  await waitForCondition(admin, "ledger", "Permitted", "NotPermitted");
});

test("a running request does not make the operator present a certificate that the plan was not granted", async () => {
  await using cluster = await startCluster("load-balancer");
  const { admin, apply, server } = cluster;
  // The plan keeps the status that it had before the team added `certificates`.
  server.refuse("/recoveryplans/ledger/status", { status: 503, body: {} });
  const statusWith = (type: string) => ({ conditions: [{ type, status: "True" }] });
  const spec = { ...(example["spec"] as object), certificates: "required" };
  await applyObject(admin, { ...plan, spec, status: statusWith("Applied") });
  await apply("Pod", { ...SITE, name: `${SITE.name}-0` }, { status: statusWith("Ready") });
  const status = { phase: "Running", reason: "Stopping", message: "", podUid: "earlier" };
  await apply("RestartRequest", { name: "now", namespace: "shop" }, { spec: { plan: "ledger" }, status });
  let queries = 0;
  await using _operator = startOperator(cluster.connection, {
    site: "paris",
    allow: [],
    async queryAgents() {
      queries += 1;
      return [];
    },
  });
  const { message } = await cluster.waitForRequest("now", "Recovering");
  assert.equal(queries, 0);
  assert.match(message, /outlast.dev\/certificates=ledger$/);
});

test("a StatefulSet in a team's namespace does not make the operator present a certificate", async () => {
  await using cluster = await startCluster("host-network");
  const { admin, apply, connection } = cluster;
  const secured = planResourceNamed("ledger", (spec) => void (spec["certificates"] = "required"));
  const labels = { "app.kubernetes.io/managed-by": "outlast-operator", "outlast.dev/site": "paris" };
  const template = {
    metadata: { annotations: { "outlast.dev/plan": JSON.stringify(secured) } },
    spec: { volumes: [{ name: "certificates" }] },
  };
  await apply("StatefulSet", { name: "outlast-ledger", namespace: "shop", labels }, { spec: { template } });
  let queries = 0;
  await using _operator = startOperator(connection, {
    allow: [],
    askBalancers: async () => `query ${(queries += 1)}`,
  });
  await applyObject(admin, secured);
  await waitForCondition(admin, "ledger", "Permitted", "NotPermitted");
  assert.equal(queries, 0);
});

test("a StatefulSet that a team labels as a site does not take a node from another namespace", async () => {
  await using cluster = await startCluster("host-network");
  const { admin, apply, connection } = cluster;
  await addNode(admin, "node-1", "192.0.2.10");
  await apply("Namespace", { name: "other" });
  await apply("StatefulSet", {
    name: "lookalike",
    namespace: "other",
    labels: { "app.kubernetes.io/managed-by": "outlast-operator" },
    annotations: { "outlast.dev/node": "node-1" },
  });
  await using _operator = startOperator(connection, { allow: [] });
  await applyObject(admin, planResourceNamed("first"));
  await waitForCondition(admin, "first", "Applied", "NoPodYet");
  await applyObject(admin, planResourceNamed("second"));
  await waitForCondition(admin, "second", "Applied", "NotScheduled");
});

test("publishing through external-dns needs a permission", async () => {
  await using cluster = await startCluster("load-balancer");
  const { admin, connection } = cluster;
  await using _operator = startOperator(connection, { site: "paris", allow: [] });
  const annotations = { "outlast.dev/external-dns": "delegation" };
  await applyObject(admin, { ...plan, metadata: { ...plan.metadata, annotations } });
  const { message } = await waitForCondition(admin, "ledger", "Permitted", "NotPermitted");
  assert.match(message, /allow=load-balancer,external-dns$/);
  assert.equal(await readObject(admin, "DNSEndpoint", "outlast-ledger"), null);
});

test("a request that Velero has restored is not carried out again", async () => {
  await using cluster = await startCluster("");
  await using _operator = startOperator(cluster.connection, { allow: [] });
  const metadata = { name: "old", namespace: "shop", labels: { "velero.io/restore-name": "monday" } };
  await cluster.apply("RestartRequest", metadata, { spec: { plan: "ledger", force: true } });
  assert.equal((await cluster.waitForRequest("old", "Restored")).phase, "Failed");
});

// Reconciles a plan with a tunnel turn by turn, in a cluster that is a map of objects. slow/api-pod-network.test.ts
// checks that a real API server accepts them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteNetworkPolicy } from "../../../src/deploy/kubernetes/manifests/network-policies.ts";
import type { TunnelStatus } from "../../../src/core/api/tunnel.ts";
import { type ResourceKind, resourcePath } from "../../../src/deploy/kubernetes/api-client.ts";
import { objectKey } from "../../../src/deploy/kubernetes/informer.ts";
import type { ConditionState, KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import type { PlanResourceStatus } from "../../../src/deploy/kubernetes/plan-status.ts";
import type { ReconcileContext } from "../../../src/deploy/kubernetes/plan-turn.ts";
import { newPlanMemory, reconcilePlan } from "../../../src/deploy/kubernetes/reconcile.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../src/deploy/kubernetes/teams/placement.ts";
import { newTunnelSecret } from "../../../src/network/east-west/secret.ts";
import { EXAMPLE_SITES, silentResponse, siteResponse } from "../../failover/status/example-responses.ts";
import { examplePlan } from "./example-plan.ts";

type Fields = Record<string, unknown>;
const example = examplePlan("east-west") as KubernetesObject & {
  spec: { sites: Fields[]; balancer: Fields; eastWest: Fields };
};
const NAME = siteNamespaceName("shop", "ledger");
const GATEWAYS = `${NAME}-gateway`;
const USER_DATABASES = {
  workload: { engine: "postgresql", version: "15", databases: "yours" },
  backup: { external: true },
};
const READERS = { ...USER_DATABASES, balancer: { ...example.spec.balancer, readers: {} } };
const links = [...EXAMPLE_SITES, "gateway/london/0"].map((peer) => ({ peer, state: "up", problem: null }));

/** Gives paris another endpoint, or none. */
const endpointOfParis = (endpoint: string | undefined) => ({
  sites: example.spec.sites.map((site) => (site["name"] === "paris" ? { ...site, endpoint } : site)),
});

const at = (value: unknown, path: string): unknown =>
  path.split(".").reduce((inner, key) => (inner as Fields | undefined)?.[key], value);

function newCluster() {
  const objects = new Map<string, KubernetesObject>();
  const pathOf = ({ kind, metadata }: KubernetesObject) =>
    resourcePath(kind as ResourceKind, metadata.namespace ?? null, metadata.name);
  const put = (object: KubernetesObject) => void objects.set(pathOf(object), object);
  const find = (kind: string, name: string) =>
    [...objects.values()].find((each) => each.kind === kind && each.metadata.name === name) ??
    assert.fail(`no ${kind} ${name}`);
  const cached = (kind: string) =>
    new Map(
      [...objects.values()].filter((each) => each.kind === kind).map((each) => [objectKey(each), each]),
    );
  const settings = {
    nowMs: 0,
    policies: [] as object[],
    /** By path. */
    responses: {
      "/apis": { status: 200, body: { groups: [{ name: "cilium.io", versions: [] }] } },
    } as Record<string, object>,
    openPorts: [] as number[],
    gatewayProbe: (_address: string, port: number): object => ({
      kind: port === 7501 ? "connected" : "unreachable",
    }),
    /** Whether each of the next probes is lost. */
    lostProbes: [] as boolean[],
    silent: [] as string[],
    unsyncedReason: null as ConditionState | null,
    /** What a check prints, by container, or "search" for the long search of the repository. */
    printed: {} as Record<string, string>,
    storage: { size: "1Gi", className: null as string | null },
    warnings: [] as { reason: string; message: string }[],
  };
  const context = () =>
    ({
      api: {
        get: async (path: string) =>
          path.includes("/events?")
            ? { status: 200, body: { items: settings.warnings } }
            : path.endsWith("/networkpolicies")
              ? {
                  status: 200,
                  body: {
                    items: [
                      ...settings.policies,
                      ...[...objects.values()].filter(({ kind }) => kind === "NetworkPolicy"),
                    ],
                  },
                }
              : (settings.responses[path] ?? {
                  status: objects.has(path) ? 200 : 404,
                  body: objects.get(path),
                }),
        exec: async ({ container }: { container: string }, argv: readonly string[]) => ({
          stdout: settings.printed[argv.includes("--search-timeout") ? "search" : container],
          stderr: "",
          failure: null,
        }),
        delete: async (path: string) => ({ status: objects.delete(path) ? 200 : 404 }),
        async apply(object: KubernetesObject) {
          const spec = { clusterIP: "192.0.2.200", ...(object["spec"] as object) };
          put(object.kind === "Service" ? { ...object, spec } : object);
          return { status: 200, body: object };
        },
      },
      site: "paris",
      siteNamespace: SITE_NAMESPACE,
      image: "registry.test/outlast:1",
      storage: settings.storage,
      version: "0.2.0",
      clock: { nowMs: () => settings.nowMs, wall: () => "2026-01-01T00:00:00Z" },
      checkPermission: async () => ({ status: "True", reason: "Permitted", message: "" }),
      objectsIn: () => ({
        claims: cached("PersistentVolumeClaim"),
        workloads: cached("StatefulSet"),
        pods: cached("Pod"),
        unsyncedReason: () => settings.unsyncedReason,
      }),
      probeHalfOpen: async (address: string, port: number) => settings.gatewayProbe(address, port),
      probePort: async (_: string, port: number) => ({
        kind:
          settings.lostProbes.shift() !== true && settings.openPorts.includes(port)
            ? "connected"
            : "unreachable",
      }),
      trafficConditions: async () => ({}),
      queryAgents: async () =>
        EXAMPLE_SITES.map((site) =>
          settings.silent.includes(site) ? silentResponse(site) : siteResponse(site),
        ),
      queryLosses: async () => [],
      queryBalancers: async () => [],
      queryTunnel: async () => ({ problem: null, links }) as unknown as TunnelStatus,
    }) as unknown as ReconcileContext;
  put({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "outlast-ledger-east-west", namespace: "shop" },
    data: { "east-west.secret": Buffer.from(newTunnelSecret()).toString("base64") },
  });
  put({ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop", uid: "5b1e" } });
  const memory = newPlanMemory();
  let resource: KubernetesObject = example;
  let addresses = 0;
  const turn = () => reconcilePlan(context(), resource, memory, new AbortController().signal);

  async function startPod(set: string, index: number, more: Fields = {}): Promise<void> {
    const { metadata, spec } = at(find("StatefulSet", set), "spec.template") as KubernetesObject;
    addresses += 1;
    const status = {
      phase: "Running",
      podIPs: [{ ip: `192.0.2.${addresses}` }],
      conditions: [{ type: "Ready", status: "True" }],
      initContainerStatuses: [{ name: "tunnel", ready: true, state: { running: {} } }],
      ...more,
    };
    const name = `${set}-${index}`;
    put({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { ...metadata, name, namespace: SITE_NAMESPACE },
      spec,
      status,
    });
    await turn();
  }
  return {
    settings,
    put,
    find,
    turn,
    startPod,
    has: (kind: string, name: string) => cached(kind).has(`${SITE_NAMESPACE}/${name}`),
    remove: (kind: string, name: string) => objects.delete(pathOf(find(kind, name))),
    field: (kind: string, name: string, path: string) => at(find(kind, name), path),
    async apply(more: Fields = {}, annotations: Record<string, string> = {}) {
      const spec: unknown = JSON.parse(JSON.stringify({ ...example.spec, ...more }));
      resource = { ...example, metadata: { name: "ledger", namespace: "shop", annotations }, spec };
      await turn();
    },
    async restart() {
      await startPod(NAME, 0);
      for (const index of [1, 0]) await startPod(GATEWAYS, index);
    },
    condition: (type: string) =>
      (find("RecoveryPlan", "ledger")["status"] as PlanResourceStatus).conditions.find(
        (each) => each.type === type,
      ) ?? assert.fail(`no condition ${type}`),
    /** The addresses to which a client Service sends new connections. */
    serving: (service: string) =>
      (find("EndpointSlice", service)["endpoints"] as Fields[])
        .filter((each) => at(each, "conditions.ready"))
        .map((each) => at(each, "addresses.0")),
  };
}

async function runningCluster(more: Fields = {}) {
  const cluster = newCluster();
  await cluster.apply(more);
  await cluster.restart();
  return cluster;
}

test("the plan is not ready until its Service leads to the gateways", async () => {
  const cluster = newCluster();
  await cluster.apply();
  assert.equal(cluster.condition("Available").status, "True");
  assert.equal(cluster.condition("Ready").status, "False");
  await cluster.restart();
  assert.equal(cluster.condition("Ready").reason, "AsPromised");
});

test("only ready gateways get connections, and a deleted slice is restored in the next turn", async () => {
  const cluster = await runningCluster();
  assert.deepEqual(cluster.serving("ledger-rw"), ["192.0.2.3", "192.0.2.2"]);
  await cluster.startPod(GATEWAYS, 0, { conditions: [] });
  cluster.remove("EndpointSlice", "ledger-rw");
  await cluster.turn();
  assert.deepEqual(cluster.serving("ledger-rw"), ["192.0.2.2"]);
});

test("a Service of another owner is left alone", async () => {
  const cluster = newCluster();
  const foreign = { apiVersion: "v1", kind: "Service", metadata: { name: "ledger-rw", namespace: "shop" } };
  cluster.put(foreign);
  await cluster.apply();
  assert.equal(cluster.condition("Routed").reason, "ServiceTaken");
  assert.equal(cluster.find("Service", "ledger-rw"), foreign);
});

test("new readers are not reported as routed until the gateways have been replaced", async () => {
  const cluster = await runningCluster(USER_DATABASES);
  const before = cluster.find("StatefulSet", GATEWAYS);
  await cluster.apply(READERS);
  assert.equal(cluster.find("StatefulSet", GATEWAYS), before, "they change only with the site's pod");
  assert.deepEqual(cluster.serving("ledger-ro"), []);
  assert.equal(cluster.condition("Routed").reason, "RunsAsBefore");
  await cluster.restart();
  assert.equal(cluster.condition("Routed").reason, "Routed");
  assert.equal(cluster.serving("ledger-ro").length, 2);
  const port = (kind: string, name: string) =>
    cluster.field(kind, name, kind === "Service" ? "spec.ports.0.port" : "ports.0.port");
  assert.equal(port("Service", "ledger-ro"), port("Service", "ledger-rw"));
  assert.notEqual(port("EndpointSlice", "ledger-ro"), port("EndpointSlice", "ledger-rw"));
});

test("the Service of removed readers does not keep the addresses of former gateways", async () => {
  const cluster = await runningCluster(READERS);
  await cluster.apply(USER_DATABASES);
  assert.equal(cluster.serving("ledger-ro").length, 2);
  await cluster.restart();
  assert.deepEqual(cluster.serving("ledger-ro"), []);
});

test("a site that is needed is protected while its agent responds, even if its pod is not ready", async () => {
  const cluster = await runningCluster();
  const budget = async (...silent: string[]) => {
    cluster.settings.silent = silent;
    await cluster.turn();
    return ["maxUnavailable", "unhealthyPodEvictionPolicy"].map((key) =>
      cluster.field("PodDisruptionBudget", NAME, `spec.${key}`),
    );
  };
  assert.deepEqual(await budget(), [0, "IfHealthyBudget"]);
  assert.deepEqual(await budget("london"), [0, "IfHealthyBudget"]);
  assert.deepEqual(await budget("paris"), [0, "AlwaysAllow"]);
});

test("a toleration of the plan replaces the default one only if it covers NoExecute", async () => {
  const key = "node.kubernetes.io/not-ready";
  const cluster = newCluster();
  const effects = async (toleration: Fields) => {
    await cluster.apply({ kubernetes: { tolerations: [{ key, operator: "Exists", ...toleration }] } });
    const all = cluster.field("StatefulSet", NAME, "spec.template.spec.tolerations") as Fields[];
    return all.filter((each) => each["key"] === key).map((each) => each["effect"]);
  };
  assert.deepEqual(await effects({ effect: "NoSchedule" }), ["NoExecute", "NoSchedule"]);
  assert.deepEqual(await effects({ effect: "NoExecute", tolerationSeconds: 60 }), ["NoExecute"]);
});

test("the plan's labels and annotations reach the pods at the next restart, and no selector", async () => {
  const cluster = await runningCluster();
  const selectors = () => [NAME, GATEWAYS].map((set) => cluster.field("StatefulSet", set, "spec.selector"));
  const [selectorsBefore, gatewaysBefore] = [selectors(), cluster.find("StatefulSet", GATEWAYS)];
  const optOut = "karpenter.sh/do-not-disrupt";
  await cluster.apply({ kubernetes: { podLabels: { team: "shop" }, podAnnotations: { [optOut]: "true" } } });
  assert.equal(cluster.condition("Applied").reason, "RunsAsBefore");
  assert.equal(cluster.find("StatefulSet", GATEWAYS), gatewaysBefore);
  await cluster.restart();
  assert.equal(cluster.condition("Applied").reason, "Runs");
  for (const set of [NAME, GATEWAYS]) {
    const { labels = {}, annotations = {} } = cluster.find("Pod", `${set}-0`).metadata;
    assert.deepEqual(
      [labels["team"], labels["outlast.dev/plan"], annotations[optOut]],
      ["shop", "ledger", "true"],
    );
  }
  assert.deepEqual(selectors(), selectorsBefore);
});

test("a site without an endpoint gets none of the common load balancer settings", async () => {
  const cluster = newCluster();
  const kubernetes = { endpointService: { loadBalancerClass: "example.test/nlb" } };
  const settings = () =>
    ["type", "loadBalancerClass"].map((key) => cluster.field("Service", `${NAME}-endpoint`, `spec.${key}`));
  await cluster.apply({ kubernetes });
  assert.deepEqual(settings(), ["LoadBalancer", "example.test/nlb"]);
  await cluster.apply({ kubernetes, ...endpointOfParis(undefined) });
  assert.deepEqual(settings(), ["ClusterIP", undefined]);
});

test("without an endpoint, the remedy names the node port that was allocated", async () => {
  const cluster = newCluster();
  await cluster.apply({
    kubernetes: { endpointService: { type: "NodePort" } },
    ...endpointOfParis(undefined),
  });
  const service = cluster.find("Service", `${NAME}-endpoint`);
  cluster.put({ ...service, spec: { ...(service["spec"] as object), ports: [{ nodePort: 31_234 }] } });
  await cluster.turn();
  assert.match(cluster.condition("Exposed").message, /"HOST:31234"/);
});

test("a changed endpoint does not disconnect the running pod, and is not reported as reached", async () => {
  const nodePort = (port: number) => ({
    kubernetes: { endpointService: { type: "NodePort" } },
    ...endpointOfParis(`192.0.2.10:${port}`),
  });
  const cluster = await runningCluster(nodePort(30_001));
  const ports = () =>
    (cluster.field("Service", `${NAME}-endpoint`, "spec.ports") as Fields[]).map((each) => [
      each["nodePort"],
      each["targetPort"],
    ]);
  assert.equal(cluster.condition("Exposed").reason, "Reached");
  await cluster.apply(nodePort(30_002));
  assert.equal(cluster.condition("Exposed").reason, "NotReached");
  assert.deepEqual(ports(), [
    [30_001, 30_001],
    [30_002, 30_001],
  ]);
  await cluster.restart();
  assert.deepEqual(ports(), [[30_002, 30_002]]);
});

const DNS_SERVICE = `${NAME}-names`;
const dnsLoadBalancer = (...paris: readonly string[]) => ({
  kubernetes: { dnsService: { type: "LoadBalancer" } },
  balancer: { ...example.spec.balancer, dns: paris.length === 0 ? {} : { nameServers: { paris } } },
});

test("the DNS server's load balancer keeps the resolvers' addresses, unless the plan says otherwise", async () => {
  const cluster = newCluster();
  for (const [dnsService, policy] of [
    [{}, undefined],
    [{ type: "NodePort" }, undefined],
    [{ type: "NodePort", externalTrafficPolicy: "Local" }, "Local"],
    [{ type: "LoadBalancer", externalTrafficPolicy: "Cluster" }, "Cluster"],
    [{ type: "LoadBalancer" }, "Local"],
  ] as const) {
    await cluster.apply({ kubernetes: { dnsService } });
    assert.equal(cluster.field("Service", DNS_SERVICE, "spec.externalTrafficPolicy"), policy);
  }
  await cluster.apply({ kubernetes: { dnsService: { externalTrafficPolicy: "Local" } } });
  assert.match(cluster.condition("Applied").message, /a ClusterIP Service has no external traffic/);
});

test("a plan is not ready while its DNS server's load balancer has no address, and reports the cloud's warning", async () => {
  const cluster = await runningCluster(dnsLoadBalancer());
  cluster.settings.warnings = [{ reason: "SyncLoadBalancerFailed", message: "mixed protocols" }];
  await cluster.turn();
  assert.equal(cluster.condition("Ready").reason, "LoadBalancerPending");
  assert.match(cluster.condition("Ready").message, /^DnsExposed: .*SyncLoadBalancerFailed: mixed protocols/);
  cluster.remove("Service", DNS_SERVICE);
  await cluster.turn();
  await cluster.turn();
  assert.ok(cluster.has("Service", DNS_SERVICE), "a deleted Service is restored");
});

test("the DNS server's load balancer is compared with the zone, and only a failure makes the plan unready", async () => {
  const ip = "192.0.2.53";
  const ports = [{ protocol: "UDP" }, { protocol: "TCP", error: "example.test/MixedProtocols" }];
  for (const [published, ingress, expected] of [
    [[ip], { ip }, "True Assigned"],
    [[], { ip }, "Unknown NotInZone"],
    [[ip], { ip, ports }, "False PortFailed"],
    [[ip, "192.0.2.54"], { ip }, "False OtherAddress"],
    [["10.0.0.54"], { ip: "10.0.0.53" }, "False OtherAddress"],
    [[ip], { ip: "10.0.0.53" }, "Unknown NotCompared"],
    [[ip], { hostname: "lb.example.test" }, "Unknown NotCompared"],
  ] as const) {
    const cluster = await runningCluster(dnsLoadBalancer(...published));
    cluster.put({
      ...cluster.find("Service", DNS_SERVICE),
      status: { loadBalancer: { ingress: [ingress] } },
    });
    await cluster.turn();
    const { status, reason } = cluster.condition("DnsExposed");
    assert.equal(`${status} ${reason}`, expected);
    assert.equal(cluster.condition("Ready").status, status === "False" ? "False" : "True");
  }
});

test("a claim that is being deleted is reported while its pod still runs", async () => {
  const cluster = await runningCluster();
  const claim = cluster.find("PersistentVolumeClaim", NAME);
  cluster.put({ ...claim, metadata: { ...claim.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  await cluster.turn();
  assert.equal(cluster.condition("Applied").reason, "ClaimLost");
});

const addressOf = (name: string) => ({
  sites: example.spec.sites.map((site) =>
    site["name"] === name ? { ...site, address: "198.19.7.7" } : site,
  ),
});
const OTHER_NETWORK = { eastWest: { ...example.spec.eastWest, network: "198.18.0.0/15" } };

test("a changed overlay network or address of this site is refused until it is undone", async () => {
  const cluster = await runningCluster();
  const objects = () => [cluster.find("StatefulSet", NAME), cluster.find("PersistentVolumeClaim", NAME)];
  const before = objects();
  for (const [change, message] of [
    [addressOf("paris"), /the address of site paris was changed from 198\.19\.\S+ to 198\.19\.7\.7.*Undo/],
    [OTHER_NETWORK, /spec.eastWest.network was changed from 198.19.0.0\/16 to 198.18.0.0\/15/],
  ] as const) {
    await cluster.apply(change);
    assert.match(cluster.condition("Applied").message, message);
    assert.deepEqual(
      [cluster.condition("Ready").status, cluster.condition("Ready").reason],
      ["False", "NetworkChanged"],
    );
    assert.deepEqual(objects(), before);
    assert.equal(cluster.serving("ledger-rw").length, 2);
    await cluster.apply();
    assert.equal(cluster.condition("Applied").reason, "Runs");
  }
  await cluster.apply(addressOf("london"));
  assert.equal(cluster.condition("Applied").reason, "RunsAsBefore", "the operator of london decides");
});

test("the claim of a deleted plan keeps its overlay address, until the claim is deleted too", async () => {
  const cluster = await runningCluster();
  cluster.remove("StatefulSet", NAME);
  cluster.remove("Pod", `${NAME}-0`);
  await cluster.apply(addressOf("paris"));
  assert.equal(cluster.condition("Applied").reason, "NetworkChanged");
  assert.ok(!cluster.has("StatefulSet", NAME));
  cluster.remove("PersistentVolumeClaim", NAME);
  await cluster.turn();
  assert.equal(cluster.condition("Applied").reason, "NoPodYet");
});

test("a claim without a record of its overlay address is bound to that of the running pod", async () => {
  const cluster = await runningCluster();
  const claim = cluster.find("PersistentVolumeClaim", NAME);
  cluster.put({
    ...claim,
    metadata: { ...claim.metadata, annotations: { "outlast.dev/defaults": "secure" } },
  });
  const running = [cluster.find("StatefulSet", NAME), cluster.find("Pod", `${NAME}-0`)];
  for (const { kind, metadata } of running) cluster.remove(kind, metadata.name);
  cluster.settings.unsyncedReason = { status: "Unknown", reason: "NotKnown", message: "not listed yet" };
  await cluster.apply(addressOf("paris"));
  assert.ok(!cluster.has("StatefulSet", NAME), "nothing is applied while the pod is unknown");
  cluster.settings.unsyncedReason = null;
  for (const object of running) cluster.put(object);
  await cluster.turn();
  assert.equal(cluster.condition("Applied").reason, "NetworkChanged");
  await cluster.apply();
  assert.deepEqual(cluster.find("PersistentVolumeClaim", NAME), claim);
});

test("an existing claim keeps its class, and never shrinks", async () => {
  const cluster = newCluster();
  const claim = () =>
    ["storageClassName", "resources.requests.storage"].map((path) =>
      cluster.field("PersistentVolumeClaim", NAME, `spec.${path}`),
    );
  cluster.settings.storage = { size: "2Gi", className: "slow" };
  await cluster.apply();
  cluster.settings.storage = { size: "2100M", className: "fast" };
  await cluster.turn();
  assert.deepEqual(claim(), ["slow", "2Gi"]);
  await cluster.apply({}, { "outlast.dev/storage": "1Ti" });
  assert.deepEqual(claim(), ["slow", "1Ti"]);
});

test("Argo CD does not take an object without an owner for part of an application named like the plan", async () => {
  const cluster = await runningCluster();
  for (const kind of ["PersistentVolumeClaim", "StatefulSet", "Service"])
    assert.notEqual(cluster.find(kind, NAME).metadata.labels?.["app.kubernetes.io/instance"], "ledger");
  const { annotations = {} } = cluster.find("PersistentVolumeClaim", NAME).metadata;
  assert.match(annotations["argocd.argoproj.io/sync-options"] ?? "", /Prune=false/);
});

test("if every node is silent, the gateways that were ready keep serving; a terminating one does not", async () => {
  const cluster = await runningCluster();
  for (const index of [0, 1])
    await cluster.startPod(GATEWAYS, index, {
      conditions: [],
      containerStatuses: [{ name: "gateway", ready: true }],
    });
  assert.equal(cluster.serving("ledger-rw").length, 2);
  await cluster.restart();
  const pod = cluster.find("Pod", `${GATEWAYS}-0`);
  cluster.put({ ...pod, metadata: { ...pod.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  await cluster.turn();
  assert.equal(cluster.serving("ledger-rw").length, 1);
});

test("the site's pod is never replaced by an update, and gateways reach it at its cluster IP", async () => {
  const cluster = await runningCluster();
  assert.equal(cluster.field("StatefulSet", NAME, "spec.updateStrategy.type"), "OnDelete");
  const { annotations = {} } = cluster.find("Pod", `${GATEWAYS}-0`).metadata;
  assert.equal(
    at(JSON.parse(annotations["outlast.dev/plan"] ?? ""), "spec.sites.0.endpoint"),
    "192.0.2.200:7420",
  );
});

test("a site with zones excludes the nodes of other zones", async () => {
  const sites = example.spec.sites.map((site) => ({
    ...site,
    zones: [{ name: `${String(site["name"])}-a` }],
  }));
  const cluster = await runningCluster({ sites });
  const terms = "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
  assert.deepEqual(cluster.field("Pod", `${NAME}-0`, `${terms}.0.matchExpressions.0.values`), ["paris-a"]);
});

test("a gateway that never became ready is replaced once its template has been corrected", async () => {
  const cluster = await runningCluster();
  await cluster.startPod(GATEWAYS, 1, { phase: "Pending", conditions: [] });
  for (const index of [0, 1]) {
    const pod = cluster.find("Pod", `${GATEWAYS}-${index}`);
    const labels = { ...pod.metadata.labels, "controller-revision-hash": "broken" };
    cluster.put({ ...pod, metadata: { ...pod.metadata, labels } });
  }
  const update = async (updateRevision: string, observedGeneration: number) => {
    const set = cluster.find("StatefulSet", GATEWAYS);
    cluster.put({
      ...set,
      metadata: { ...set.metadata, generation: 2 },
      status: { updateRevision, observedGeneration },
    });
    await cluster.turn();
    return [0, 1].map((index) => cluster.has("Pod", `${GATEWAYS}-${index}`));
  };
  assert.deepEqual(await update("broken", 2), [true, true]);
  assert.deepEqual(await update("earlier", 1), [true, true]);
  assert.deepEqual(await update("corrected", 2), [true, false]);
});

test("the plan is ready only while its backups are known to meet their objectives", async () => {
  const backup = {
    source: "postgres://backup@ledger.example.test/postgres",
    repository: "sftp:backup@vault.example.test:/ledger",
    passwordFile: "/etc/outlast/backup.password",
    every: "1d",
  };
  const cluster = newCluster();
  const metadata = { name: "outlast-ledger-backup", namespace: "shop" };
  cluster.put({ apiVersion: "v1", kind: "Secret", metadata, data: { "backup.password": "eA==" } });
  await cluster.apply({ ...USER_DATABASES, backup });
  await cluster.restart();
  const ready = () => [cluster.condition("Ready").status, cluster.condition("Ready").reason];
  assert.deepEqual(ready(), ["Unknown", "NotChecked"]);

  cluster.settings.printed = { agent: "exited 0\n", backup: "exited 1\nproblem: there is no backup\n" };
  const containerStatuses = ["agent", "backup"].map((name) => ({
    name,
    ready: true,
    state: { running: {} },
  }));
  await cluster.startPod(NAME, 0, { containerStatuses });
  assert.deepEqual(ready(), ["False", "BackupProblem"]);
  assert.match(cluster.condition("Ready").message, /there is no backup/);
  const unfinished = "unknown: time limit (BACKUP_CHECK_UNFINISHED)\n  remedy: allow more time\n";
  const denied = "unknown: no access (S3_CREDENTIALS_MISSING)\n";
  for (const [backup, search, expected] of [
    ["exited 3\nno repository", "exited 0\n", ["Unknown", "CheckFailed"]],
    ["running\n", "exited 0\n", ["Unknown", "NotChecked"]],
    [`exited 5\n${unfinished}`, "running\n", ["Unknown", "NotChecked"]],
    [`exited 5\n${unfinished}`, "exited 1\nproblem: a file is missing", ["False", "BackupProblem"]],
    [`exited 5\n${denied}${unfinished}`, "exited 0\n", ["Unknown", "CheckFailed"]],
    [`exited 1\nproblem: too old\n${unfinished}`, "exited 0\n", ["False", "BackupProblem"]],
    [`exited 5\n${unfinished}`, "exited 0\n", ["True", "AsPromised"]],
    ["exited 0\n", "running\n", ["True", "AsPromised"]],
  ] as const) {
    Object.assign(cluster.settings.printed, { backup, search });
    cluster.settings.nowMs += 60_000;
    await cluster.turn();
    assert.deepEqual(ready(), expected);
  }
});

const SITE_POLICY = siteNetworkPolicy("shop", "outlast-system");

/** Returns the site's policy with the annotation that the condition asks for. */
async function reviewedPolicy(cluster: ReturnType<typeof newCluster>) {
  Object.assign(cluster.settings, { policies: [SITE_POLICY], openPorts: [7501] });
  await cluster.turn();
  assert.equal(cluster.condition("Isolated").reason, "PluginPolicyNotReviewed");
  assert.equal(cluster.condition("Ready").status, "Unknown");
  cluster.settings.nowMs += 60_000;
  const [, name, key = "", value] = /(\S+) (\S+)=(\S+)$/.exec(cluster.condition("Isolated").message) ?? [];
  return { ...SITE_POLICY, metadata: { name, annotations: { [key]: value } } };
}

test("a NetworkPolicy counts as enforced only if its admitted port is open and its denied port is not", async () => {
  const cluster = await runningCluster({ kubernetes: { clientNamespaces: [] } });
  assert.match(cluster.condition("Isolated").message, /apply deploy\/network-policies.yaml/);
  cluster.settings.policies = [await reviewedPolicy(cluster)];
  for (const [openPorts, reason] of [
    [[], "PolicyNotTested"],
    [[7501], "PolicyEnforced"],
    [[7501, 7400], "PolicyNotEnforced"],
  ] as const) {
    cluster.settings.openPorts = [...openPorts];
    cluster.settings.nowMs += 300_000;
    await cluster.turn();
    assert.equal(cluster.condition("Isolated").reason, reason);
    assert.equal(cluster.condition("Ready").status, cluster.condition("Isolated").status);
  }
});

test("a plan is isolated only if every gateway denies the operator, whatever the listed policies say", async () => {
  const cluster = await runningCluster({ kubernetes: { clientNamespaces: [] } });
  const { settings } = cluster;
  settings.policies = [await reviewedPolicy(cluster)];
  const denying = settings.gatewayProbe;
  const addresses = new Set<string>();
  settings.gatewayProbe = (address, port) => {
    addresses.add(address);
    return denying(address, port);
  };
  await cluster.turn();
  assert.equal(cluster.condition("Isolated").reason, "PolicyEnforced");
  assert.equal(addresses.size, 2);
  for (const faulty of addresses)
    for (const [client, relay, reason] of [
      [{ kind: "connected" }, "connected", "GatewayOpen"],
      [{ kind: "unreachable", isReset: true }, "connected", "PolicyNotTested"],
      [{ kind: "inconclusive" }, "connected", "PolicyNotTested"],
      [{ kind: "unreachable" }, "unreachable", "PolicyNotTested"],
    ] as const) {
      settings.gatewayProbe = (address, port) =>
        address !== faulty ? denying(address, port) : port === 7501 ? { kind: relay } : client;
      settings.nowMs += 300_000;
      await cluster.turn();
      assert.equal(cluster.condition("Isolated").reason, reason);
      assert.notEqual(cluster.condition("Ready").status, "True");
    }
});

test("a lost packet or a pod that stops during the test does not pass for an enforced NetworkPolicy", async () => {
  const cluster = await runningCluster();
  for (const [lostProbes, reason] of [
    [[false, true], "PolicyNotEnforced"],
    [[false, true, true, true], "PolicyNotTested"],
  ] as const) {
    Object.assign(cluster.settings, { policies: [SITE_POLICY], openPorts: [7501, 7400], lostProbes });
    await cluster.turn();
    assert.equal(cluster.condition("Isolated").reason, reason);
    assert.equal(cluster.condition("Ready").status, "True", "the plan has no clientNamespaces");
  }
});

test("a plan is not isolated while another NetworkPolicy opens its gateways", async () => {
  const cluster = await runningCluster({ ...USER_DATABASES, kubernetes: { clientNamespaces: [] } });
  const onPort = (port: object) => ({ ingress: [{ ports: [port] }] });
  const selecting = (operator: string, ...values: string[]) => ({
    podSelector: { matchExpressions: [{ key: "app.kubernetes.io/name", operator, values }] },
    ingress: [{}],
  });
  const specsByReason = {
    OtherPolicyAdmits: [
      { ingress: [{}] },
      onPort({}),
      onPort({ port: "rw" }),
      onPort({ port: 1, endPort: 9_000 }),
      selecting("NotIn", "web"),
      selecting("Exists"),
      { podSelector: { matchLabels: { "apps.kubernetes.io/pod-index": "0" } }, ingress: [{}] },
    ],
    PolicyEnforced: [
      {},
      { policyTypes: ["Egress"], ingress: [{}] },
      { podSelector: { matchLabels: { app: "web" } }, ingress: [{}] },
      onPort({ port: 7_421 }),
      onPort({ protocol: "UDP" }),
      selecting("In", "web"),
      selecting("DoesNotExist"),
    ],
  };
  const sitePolicy = await reviewedPolicy(cluster);
  for (const [reason, specs] of Object.entries(specsByReason))
    for (const spec of specs) {
      cluster.settings.policies = [sitePolicy, { metadata: { name: "other" }, spec }];
      cluster.settings.nowMs += 300_000;
      await cluster.turn();
      assert.equal(cluster.condition("Isolated").reason, reason, JSON.stringify(spec));
    }
});

test("a network plugin's own ingress rules leave the isolation unknown until they are reviewed", async () => {
  const cluster = await runningCluster({ ...USER_DATABASES, kubernetes: { clientNamespaces: [] } });
  const { settings } = cluster;
  const groups = [{ name: "cilium.io", versions: [{ version: "v2alpha1" }, { version: "v2" }] }];
  settings.policies = [await reviewedPolicy(cluster)];
  settings.responses["/apis"] = { status: 200, body: { groups } };
  async function reasonWith(policy: object, status = 200) {
    const body = { items: [{ metadata: { name: "open" }, ...policy }] };
    settings.responses["/apis/cilium.io/v2/ciliumclusterwidenetworkpolicies"] = { status, body };
    settings.nowMs += 300_000;
    await cluster.turn();
    return cluster.condition("Isolated").reason;
  }
  const from = (entity: string) => ({ specs: [{ ingress: [{ fromEntities: [entity] }] }] });
  assert.equal(await reasonWith({ spec: { egress: [{}] } }), "PolicyEnforced");
  assert.equal(await reasonWith({}, 403), "PolicyNotTested");
  assert.equal(await reasonWith(from("health")), "PluginPolicyNotReviewed");
  settings.policies = [await reviewedPolicy(cluster)];
  assert.equal(await reasonWith(from("health")), "PolicyEnforced");
  assert.equal(await reasonWith(from("cluster")), "PluginPolicyNotReviewed");
  assert.equal(
    await reasonWith({ ...from("health"), spec: { ingressDeny: [{}] } }),
    "PluginPolicyNotReviewed",
  );
  const items = [{ metadata: { name: "office" }, spec: { externalCIDRs: ["0.0.0.0/0"] } }];
  settings.responses["/apis/cilium.io/v2/ciliumcidrgroups"] = { status: 200, body: { items } };
  assert.equal(await reasonWith(from("health")), "PluginPolicyNotReviewed");
});

test("a plan is never isolated if the operator cannot list the plugin's rules, and is ready only with a waiver", async () => {
  const cluster = await runningCluster({ kubernetes: { clientNamespaces: [] } });
  const { settings, condition } = cluster;
  const groups = [{ name: "policy.networking.k8s.io", versions: [] }];
  settings.responses["/apis"] = { status: 200, body: { groups } };
  async function statusesWith(policy: object) {
    Object.assign(settings, { policies: [policy], nowMs: settings.nowMs + 300_000 });
    await cluster.turn();
    return [condition("Isolated").status, condition("Ready").status];
  }
  const waived = await reviewedPolicy(cluster);
  const reviewed = JSON.parse(JSON.stringify(waived).replace("unverified-", ""));
  assert.deepEqual(await statusesWith(reviewed), ["Unknown", "Unknown"]);
  assert.deepEqual(await statusesWith(waived), ["Unknown", "True"]);
  assert.match(condition("Ready").message, /but clientNamespaces is not verified/);
  settings.gatewayProbe = () => ({ kind: "connected" });
  assert.deepEqual(await statusesWith(waived), ["False", "False"]);
});

test("a site's tunnel takes its CPU request out of the agent's, unless the plan sets it", async () => {
  async function requestsWith(resources: object) {
    const cluster = newCluster();
    await cluster.apply({ kubernetes: { resources } });
    const containers = ["initContainers", "containers"].flatMap((list) =>
      cluster.field("StatefulSet", NAME, `spec.template.spec.${list}`),
    );
    return ["agent", "tunnel"].map((name) =>
      at(
        containers.find((each) => at(each, "name") === name),
        "resources.requests.cpu",
      ),
    );
  }
  assert.deepEqual(await requestsWith({}), ["300m", "250m"]);
  assert.deepEqual(await requestsWith({ tunnel: { requests: { cpu: "1" } } }), ["500m", "1"]);
});

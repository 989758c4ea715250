// Runs gateways and DNS servers against two real API servers, with only the permissions of deploy/cluster-set.yaml.
// There are no nodes and no tunnel: the gateways' overlay addresses are loopback addresses.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { TunnelLinkStatus } from "../../../../../src/core/api/tunnel.ts";
import {
  kubernetesClient,
  type ResourceKind,
  resourcePath,
} from "../../../../../src/deploy/kubernetes/api-client.ts";
import {
  falseCondition,
  type KubernetesObject,
} from "../../../../../src/deploy/kubernetes/kubernetes-object.ts";
import {
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAMESPACE,
  type ClusterSetObject,
} from "../../../../../src/deploy/kubernetes/multicluster/cluster-set.ts";
import { runClusterSetDns } from "../../../../../src/deploy/kubernetes/multicluster/dns/server.ts";
import { runGateway } from "../../../../../src/deploy/kubernetes/multicluster/gateway/gateway.ts";
import { writeChanges } from "../../../../../src/deploy/kubernetes/multicluster/gateway/write-changes.ts";
import { startPodProbeServer } from "../../../../../src/deploy/kubernetes/multicluster/pod-path/probe-server.ts";
import type { ImportObject } from "../../../../../src/deploy/kubernetes/multicluster/services/summaries.ts";
import { absenceChanges } from "../../../../../src/deploy/kubernetes/multicluster/watchdog/gateway-absence.ts";
import { startGatewayWatchdog } from "../../../../../src/deploy/kubernetes/multicluster/watchdog/gateway-watchdog.ts";
import { systemClock as clock } from "../../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../../src/platform/runtime/log.ts";
import { NET } from "../../../../support/loopback.ts";
import { until } from "../../../../support/until.ts";
import { startRealApiServer } from "../../real-api-server.ts";

const WITHIN_MS = 60_000;
const NAMES = ["paris", "london"] as const;
const DNS_PORT = 5_353;
const PORTS = [{ name: "http", port: 80, protocol: "TCP" }];
const links = NAMES.map((peer) => ({ peer, state: "up", problem: null }) as TunnelLinkStatus);

const dnsAddress = (cluster: number) => `127.${NET}.62.${cluster}`;

const clusterSet = (localCluster: string, more: object = {}) => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind: "ClusterSet",
  metadata: { name: "default" },
  spec: {
    localCluster,
    network: `127.${NET}.61.0/24`,
    expireAfter: "5s",
    clusters: NAMES.map((name, at) => ({
      name,
      podRanges: [`10.${at + 1}.0.0/16`, `${dnsAddress(at + 1)}/32`],
      endpoint: `${name}.example.test:7430`,
    })),
    ...more,
  },
});

function exported(
  name: string,
  address: string,
  spec: object = {},
  exportSpec: object = {},
): readonly object[] {
  const metadata = { namespace: "shop", name };
  return [
    { apiVersion: "v1", kind: "Service", metadata, spec: { ports: PORTS, ...spec } },
    {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...metadata, labels: { "kubernetes.io/service-name": name } },
      addressType: "IPv4",
      ports: [{ name: "http", port: 8080 }],
      endpoints: [{ addresses: [address], hostname: "pod-0" }],
    },
    { apiVersion: "multicluster.x-k8s.io/v1beta1", kind: "ServiceExport", metadata, spec: exportSpec },
  ];
}

function background(run: (signal: AbortSignal) => Promise<void>): AsyncDisposable {
  const stop = new AbortController();
  const running = run(stop.signal);
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

const stack = new AsyncDisposableStack();

async function startCluster(name: string, number: number) {
  const server = stack.use(await startRealApiServer(number));
  const kubectl = async (args: readonly string[], input?: string) => {
    const { code, stdout, stderr } = await server.kubectl(args, input);
    assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  };
  const apply = (...items: readonly object[]) =>
    kubectl(["apply", "--server-side", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  const authority = readFileSync(server.authorityFile, "utf8");
  const connect = (token: string) =>
    stack.adopt(kubernetesClient({ server: server.server, authority, token: async () => token }), (api) =>
      api.close(),
    );
  const connectAs = async (account: string) =>
    connect(await kubectl(["create", "token", account, `--namespace=${CLUSTER_SET_NAMESPACE}`]));
  await kubectl(["apply", "--server-side", "-f", "deploy/cluster-set-crds.yaml"]);
  await kubectl(["apply", "-f", "deploy/cluster-set.yaml"]);
  await kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
  await apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } }, clusterSet(name));

  const admin = connect(server.token);
  const read = async <T = ImportObject>(kind: ResourceKind, key: string) => {
    const [namespace = "", object] = key.split("/");
    const { status, body } = await admin.get(
      resourcePath(kind, namespace || null, object),
      AbortSignal.timeout(WITHIN_MS),
    );
    return status === 200 ? (body as T) : null;
  };
  const address = `10.${number}.0.2`;
  async function addPod(
    component: keyof typeof CLUSTER_SET_COMPONENTS,
    pod: string,
    ip: string,
    ready: string,
  ): Promise<void> {
    const metadata = {
      namespace: CLUSTER_SET_NAMESPACE,
      name: pod,
      labels: { "app.kubernetes.io/name": CLUSTER_SET_COMPONENTS[component] },
    };
    await apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata,
      spec: { nodeName: "node", containers: [{ name: component, image: "outlast" }] },
    });
    const status = {
      podIP: ip,
      podIPs: [{ ip }],
      conditions: [{ type: "Ready", status: ready }],
    };
    assert.equal(
      (
        await admin.apply(
          { apiVersion: "v1", kind: "Pod", metadata, status },
          AbortSignal.timeout(WITHIN_MS),
          { subresource: "status" },
        )
      ).status,
      200,
    );
  }
  const addGatewayPod = (pod: string, ready = "True") => addPod("gateway", pod, address, ready);
  await addGatewayPod("gateway-1");

  const log = startLog("test", name, clock, () => undefined);
  const host = dnsAddress(number);
  await addPod("dns", "dns-1", host, "True");
  const dnsApi = await connectAs(CLUSTER_SET_COMPONENTS.dns);
  stack.use(
    background((signal) => runClusterSetDns({ api: dnsApi, clock, log, host, port: DNS_PORT }, signal)),
  );
  stack.use(startGatewayWatchdog({ api: dnsApi, clock, log }));
  stack.use(await startPodProbeServer({ api: dnsApi, clock, log, host }));
  function resolver(): Resolver {
    const uncached = new Resolver({ timeout: 1_000, tries: 1 });
    uncached.setServers([`${host}:${DNS_PORT}`]);
    return uncached;
  }
  const api = await connectAs(CLUSTER_SET_COMPONENTS.gateway);
  const state = { isForwarding: false };
  const dataPath = {
    async apply() {
      state.isForwarding = true;
      return { problem: null, links };
    },
    async remove() {
      state.isForwarding = false;
    },
  };
  const checkDns = () =>
    resolver()
      .resolveTxt("dns-version.clusterset.local")
      .then(() => null, String);
  const startGateway = () =>
    background((signal) =>
      runGateway(
        {
          api,
          clock,
          log,
          self: { pod: "gateway-1", address, nodeAddress: "192.0.2.1" },
          dataPath,
          checkDns,
        },
        signal,
      ),
    );
  let gateway = startGateway();
  stack.defer(async () => await gateway[Symbol.asyncDispose]());

  return {
    server,
    state,
    dnsApi,
    kubectl,
    apply,
    read,
    resolver,
    addGatewayPod,
    stopGateway: () => gateway[Symbol.asyncDispose](),
    startGateway() {
      gateway = startGateway();
    },
    /** `wanted` matches "Type=Status Reason: message". */
    async waitFor(kind: ResourceKind, key: string, wanted: RegExp): Promise<void> {
      let lines: string[] = [];
      await until("the condition", WITHIN_MS, async () => {
        lines = ((await read(kind, key))?.status?.conditions ?? []).map(
          (each) => `${each.type}=${each.status} ${each.reason}: ${each.message}`,
        );
        return lines.some((line) => wanted.test(line));
      }).catch(() => assert.fail(`${name}: ${kind} ${key} lacks ${wanted}:\n${lines.join("\n")}`));
    },
    resolves: (service: string, ...addresses: readonly string[]) =>
      until(`${name}: ${service} is ${addresses.join(", ")}`, WITHIN_MS, async () => {
        const found = await resolver()
          .resolve4(`${service}.shop.svc.clusterset.local`)
          .catch((cause: NodeJS.ErrnoException) => (cause.code === "ENOTFOUND" ? [] : [cause.message]));
        return isDeepStrictEqual(found.toSorted(), addresses);
      }),
    /** The resource version of every object that a gateway has created. */
    async versions(): Promise<readonly string[]> {
      const lists = await Promise.all(
        (["ServiceImport", "Service", "EndpointSlice"] as const).map((kind) =>
          read<{ items: KubernetesObject[] }>(kind, "shop/"),
        ),
      );
      return lists
        .flatMap((list) =>
          (list?.items ?? []).filter(({ metadata }) => metadata.ownerReferences !== undefined),
        )
        .map(
          ({ metadata }) => `${metadata.name} ${(metadata as { resourceVersion?: string }).resourceVersion}`,
        );
    },
  };
}

let paris: Awaited<ReturnType<typeof startCluster>>;
let london: typeof paris;
before(async () => {
  paris = await startCluster("paris", 1);
  london = await startCluster("london", 2);
});
after(() => stack.disposeAsync());

test("both clusters become ready, and a ClusterSet with another name is rejected", async () => {
  for (const cluster of [paris, london]) await cluster.waitFor("ClusterSet", "/default", /^Ready=True/);
  await assert.rejects(paris.apply({ ...clusterSet("paris"), metadata: { name: "other" } }), /"default"/);
});

test("an exported Service gets a ClusterSetIP and SRV records in the other cluster", async () => {
  await paris.apply(
    ...exported("web", "10.1.0.10", { sessionAffinity: "ClientIP" }, { exportedLabels: { tier: "web" } }),
  );
  await paris.waitFor("ServiceExport", "shop/web", /^Ready=True Exported/);
  await london.waitFor("ServiceImport", "shop/web", /^Ready=True/);
  const { spec, metadata } = (await london.read("ServiceImport", "shop/web")) ?? assert.fail();
  assert.equal(metadata.labels?.["tier"], "web");
  await london.resolves("web", ...(spec?.ips ?? ["none"]));
  const [record] = await london.resolver().resolveSrv("_http._tcp.web.shop.svc.clusterset.local");
  assert.deepEqual([record?.name, record?.port], ["web.shop.svc.clusterset.local", 80]);
  // What a service proxy reads: the Service with that address, and the slices that name it.
  const get = (kind: string, selector: string, path: string) =>
    london.kubectl(["-n", "shop", "get", kind, selector, `-o=jsonpath={.items[*]${path}}`]);
  const service = await get(
    "services",
    `--field-selector=spec.clusterIP=${spec?.ips?.[0]}`,
    ".metadata.name",
  );
  const ofService = `--selector=kubernetes.io/service-name=${service}`;
  assert.equal(await get("endpointslices", ofService, ".endpoints[*].addresses[*]"), "10.1.0.10");
  assert.equal(await get("endpointslices", ofService, ".ports[*].port"), "8080");
});

test("a headless Service has the pods of both clusters, each with its own name", async () => {
  await paris.apply(...exported("db", "10.1.0.20", { clusterIP: "None" }));
  await london.apply(...exported("db", "10.2.0.20", { clusterIP: "None" }));
  for (const cluster of [paris, london]) {
    await cluster.resolves("db", "10.1.0.20", "10.2.0.20");
    await cluster.resolves("pod-0.london.db", "10.2.0.20");
    await cluster.waitFor("ServiceExport", "shop/db", /^Conflict=False/);
  }
});

test("conflicting exports are reported in both clusters until one is withdrawn", async () => {
  await london.apply(...exported("web", "10.2.0.10", { clusterIP: "None" }));
  for (const cluster of [paris, london])
    await cluster.waitFor(
      "ServiceExport",
      "shop/web",
      /^Conflict=True TypeConflict.*oldest export, in paris/,
    );
  await paris.waitFor("ClusterSet", "/default", /^Ready=False ExportConflict: .*shop\/web/);
  await london.kubectl(["-n", "shop", "delete", "serviceexport", "web"]);
  await paris.waitFor("ClusterSet", "/default", /^Ready=True/);
  await paris.waitFor("ServiceExport", "shop/web", /^Conflict=False/);
  await london.waitFor("ServiceImport", "shop/web", /imported from paris$/);
});

test("a restarted gateway changes no imported object", async () => {
  await london.stopGateway();
  const before = await london.versions();
  await london.kubectl([
    "patch",
    "clusterset",
    "default",
    "--subresource=status",
    "--type=merge",
    '-p={"status":{"conditions":[]}}',
  ]);
  london.startGateway();
  await london.waitFor("ClusterSet", "/default", /^Ready=True/);
  assert.deepEqual(await london.versions(), before);
});

test("the DNS pods report a gateway that is down, keep the nodes' routes, and replace no newer status", async () => {
  const read = async () => (await london.read<ClusterSetObject>("ClusterSet", "/default")) ?? assert.fail();
  await london.waitFor("ServiceExport", "shop/db", /^Ready=True/);
  await london.stopGateway();
  const before = await read();
  await london.addGatewayPod("gateway-1", "False");
  await london.waitFor("ClusterSet", "/default", /^Ready=False GatewayDown/);
  assert.deepEqual({ ...(await read()).status, conditions: [] }, { ...before.status, conditions: [] });
  await london.waitFor("ServiceImport", "shop/web", /^Ready=Unknown GatewayDown/);
  assert.deepEqual((await london.read("ServiceImport", "shop/web"))?.status?.clusters, [
    { cluster: "paris" },
  ]);
  await london.waitFor("ServiceExport", "shop/db", /^Ready=Unknown GatewayDown/);
  await london.waitFor("ServiceExport", "shop/db", /^Conflict=False/);
  await london.addGatewayPod("gateway-1");
  london.startGateway();
  await london.waitFor("ClusterSet", "/default", /^Ready=True/);
  await london.waitFor("ServiceImport", "shop/web", /^Ready=True/);
  await london.waitFor("ServiceExport", "shop/db", /^Ready=True/);

  await london.stopGateway();
  const current = await read();
  const late = absenceChanges(before, falseCondition("GatewayDown", "late"), clock.wall());
  assert.equal(await writeChanges(london.dnsApi, late, AbortSignal.timeout(WITHIN_MS)), null);
  assert.deepEqual(await read(), current);
  london.startGateway();
});

test("a silent cluster's endpoints expire, and return with it", async () => {
  const addresses = (await london.read("ServiceImport", "shop/web"))?.spec?.ips ?? ["none"];
  await paris.stopGateway();
  await london.resolves("db", "10.2.0.20");
  await london.resolves("pod-0.paris.db");
  await london.waitFor("ServiceImport", "shop/web", /^Ready=False ClustersSilent/);
  await london.waitFor("ClusterSet", "/default", /^Connected=False .*paris, and its endpoints have expired/);
  await london.resolves("web", ...addresses);
  paris.startGateway();
  await london.resolves("db", "10.1.0.20", "10.2.0.20");
});

test("an export that the API server refuses to import does not affect the others", async () => {
  await paris.apply(
    ...exported("bad", "10.1.0.30", {}, { exportedLabels: { "not a label": "x" } }),
    ...exported("good", "10.1.0.31", { clusterIP: "None" }),
  );
  await paris.waitFor("ServiceExport", "shop/bad", /^Ready=False Failed: .*not a label/);
  await london.resolves("good", "10.1.0.31");
  await paris.kubectl(["-n", "shop", "delete", "serviceexport", "bad", "good"]);
  await london.resolves("good");
  await london.waitFor("ClusterSet", "/default", /^Ready=True/);
});

test("overlapping ranges are refused by name, and the previous spec keeps working", async () => {
  const clusters = clusterSet("london").spec.clusters.map((each) => ({
    ...each,
    podRanges: ["10.2.0.0/16"],
  }));
  await london.apply(clusterSet("london", { clusters }));
  await london.waitFor(
    "ClusterSet",
    "/default",
    /^Ready=False OverlappingRanges: .*cluster paris overlaps .*cluster london/,
  );
  await paris.apply(...exported("db", "10.1.0.21", { clusterIP: "None" }));
  await london.resolves("db", "10.1.0.21", "10.2.0.20");
  await london.apply(clusterSet("london"));
});

test("a missing permission or CRD is reported with its remedy, and withdraws nothing", async () => {
  const restart = async () => {
    await london.stopGateway();
    london.startGateway();
  };
  const role = ["clusterrole", CLUSTER_SET_COMPONENTS.gateway];
  const resources = (await london.kubectl(["get", ...role, "-o=jsonpath={.rules[*].resources[0]}"])).split(
    " ",
  );
  await london.kubectl([
    "patch",
    ...role,
    "--type=json",
    `-p=[{"op":"remove","path":"/rules/${resources.indexOf("serviceexports")}"}]`,
  ]);
  await restart();
  await london.waitFor(
    "ClusterSet",
    "/default",
    /^Synced=False Forbidden: .*serviceexports.*deploy\/cluster-set.yaml/,
  );
  await london.resolves("db", "10.1.0.21", "10.2.0.20");
  await london.kubectl(["apply", "-f", "deploy/cluster-set.yaml"]);
  await london.waitFor("ClusterSet", "/default", /^Ready=True/);

  await london.kubectl(["delete", "crd", "serviceexports.multicluster.x-k8s.io"]);
  await restart();
  await london.waitFor(
    "ClusterSet",
    "/default",
    /^Synced=False KindMissing: .*deploy\/cluster-set-crds.yaml/,
  );
  await london.kubectl(["apply", "--server-side", "-f", "deploy/cluster-set-crds.yaml"]);
  await london.waitFor("ClusterSet", "/default", /^Ready=True/);
});

test("a gateway stops forwarding when a newer gateway pod exists", async () => {
  assert.ok(london.state.isForwarding);
  await london.addGatewayPod("gateway-2");
  await until("the gateway stands by", WITHIN_MS, () => !london.state.isForwarding);
});

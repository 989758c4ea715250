// Runs gateways against fake API servers, and checks that the ClusterSet is not ready while something is wrong. There
// is no tunnel: the overlay addresses and the pod ranges are loopback addresses.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import type { TunnelLinkStatus } from "../../../../src/core/api/tunnel.ts";
import { kubernetesClient, resourcePath } from "../../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import {
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAMESPACE,
  CLUSTER_SET_PORTS,
  type ClusterSetObject,
} from "../../../../src/deploy/kubernetes/multicluster/cluster-set.ts";
import { runGateway } from "../../../../src/deploy/kubernetes/multicluster/gateway/gateway.ts";
import { startPodProbeServer } from "../../../../src/deploy/kubernetes/multicluster/pod-path/probe-server.ts";
import { getFromPeer } from "../../../../src/deploy/kubernetes/multicluster/services/exchange-client.ts";
import { listenHttp } from "../../../../src/deploy/kubernetes/multicluster/services/http-listener.ts";
import type { SliceObject } from "../../../../src/deploy/kubernetes/multicluster/services/summaries.ts";
import { startGatewayWatchdog } from "../../../../src/deploy/kubernetes/multicluster/watchdog/gateway-watchdog.ts";
import { type Clock, systemClock } from "../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { NET } from "../../../support/loopback.ts";
import { until } from "../../../support/until.ts";
import { startFakeApiServer } from "../fake-api-server.ts";

const WITHIN_MS = 20_000;
const SPEED = 20;
const clock: Clock = {
  ...systemClock,
  nowMs: () => systemClock.nowMs() * SPEED,
  wall: () => new Date(Date.UTC(2026, 0) + systemClock.nowMs() * SPEED).toISOString(),
  sleep: (ms, signal) => systemClock.sleep(ms / SPEED, signal),
};
const NETS = { paris: `127.${NET}.71`, london: `127.${NET}.72` } as const;
type Name = keyof typeof NETS;
const member = (name: Name, more: object = {}) => ({
  name,
  podRanges: [`${NETS[name]}.0/24`],
  endpoint: `${name}.example.test:7430`,
  ...more,
});
const both = (more: object = {}) => [member("paris", more), member("london", more)];
const links = Object.keys(NETS).map((peer) => ({ peer, state: "up", problem: null }) as TunnelLinkStatus);
const forbidden = (resource: string) => ({
  status: 403,
  body: { message: `User "gateway" cannot list resource "${resource}"` },
});

async function startCluster(name: Name, clusters: readonly object[]) {
  const stack = new AsyncDisposableStack();
  const server = stack.use(await startFakeApiServer());
  const api = stack.adopt(kubernetesClient(server.connection), (client) => client.close());
  const { signal } = new AbortController();
  const apply = (kind: string, metadata: object, more: object = {}) =>
    api.apply({ apiVersion: "v1", kind, metadata, ...more } as KubernetesObject, signal);
  const configure = (next: readonly object[]) =>
    apply(
      "ClusterSet",
      { name: "default" },
      { spec: { localCluster: name, network: `127.${NET}.70.0/24`, expireAfter: "5s", clusters: next } },
    );
  const self = { pod: "gateway-1", address: `${NETS[name]}.2`, nodeAddress: "192.0.2.1" };
  await configure(clusters);
  const addPod = (component: keyof typeof CLUSTER_SET_COMPONENTS, pod: string, ip: string, ready: string) =>
    apply(
      "Pod",
      {
        namespace: CLUSTER_SET_NAMESPACE,
        name: pod,
        labels: { "app.kubernetes.io/name": CLUSTER_SET_COMPONENTS[component] },
      },
      {
        spec: { nodeName: "node" },
        status: { podIPs: [{ ip }], conditions: [{ type: "Ready", status: ready }] },
      },
    );
  const addGatewayPod = (pod: string, ready = "True") => addPod("gateway", pod, self.address, ready);
  await addGatewayPod(self.pod);
  const dnsAddress = `${NETS[name]}.3`;
  const setDnsPod = (ready: string) => addPod("dns", "dns-1", dnsAddress, ready);
  await setDnsPod("True");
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
  const status = async () =>
    ((await api.get(resourcePath("ClusterSet", null, "default"), signal)).body as ClusterSetObject).status;
  const logged: string[] = [];
  const log = startLog("test", name, clock, (line) => void logged.push(JSON.stringify(line)));
  const startProbes = async () => stack.use(await startPodProbeServer({ api, clock, log, host: dnsAddress }));
  return {
    server,
    dnsAddress,
    setDnsPod,
    probes: await startProbes(),
    startProbes,
    apply,
    configure,
    status,
    logged,
    state,
    addGatewayPod,
    startWatchdog: () => stack.use(startGatewayWatchdog({ api, clock, log })),
    /** `client` replaces the gateway's. Returns a function that stops the gateway. */
    start(client = api) {
      const stop = new AbortController();
      const options = { api: client, clock, log, self, dataPath, checkDns: async () => null };
      const running = runGateway(options, stop.signal);
      const stopGateway = async () => {
        stop.abort();
        await running;
      };
      stack.defer(stopGateway);
      return stopGateway;
    },
    api,
    /** `wanted` matches "Status Reason: message" of the condition Ready. */
    async becomes(wanted: RegExp): Promise<void> {
      let text = "";
      await until("the condition", WITHIN_MS, async () => {
        const ready = (await status())?.conditions?.find(({ type }) => type === "Ready");
        text = `${ready?.status} ${ready?.reason}: ${ready?.message}`;
        return wanted.test(text);
      }).catch(() => assert.match(text, wanted));
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("a permission that a running gateway loses is reported with the cluster set's manifest", async () => {
  await using paris = await startCluster("paris", [member("paris")]);
  const revoked = Promise.withResolvers<void>();
  paris.start({
    ...paris.api,
    async *follow(path, signal) {
      if (!path.includes("/endpointslices")) return yield* paris.api.follow(path, signal);
      await revoked.promise;
      yield { type: "ERROR", object: { code: 410 } };
    },
  });
  await paris.becomes(/^True/).finally(() => {
    paris.server.refuse("/endpointslices", forbidden("endpointslices"));
    revoked.resolve();
  });
  await paris.becomes(/^False Forbidden: Synced: .*endpointslices.*deploy\/cluster-set.yaml/);
  await until("the warning", WITHIN_MS, () => paris.logged.some((line) => line.includes("cached data")));
  assert.doesNotMatch(paris.logged.join("\n"), /operator/);
});

test("an import that cannot be written is reported, also if the API server only times out", async () => {
  await using paris = await startCluster("paris", [member("paris")]);
  paris.start();
  await paris.becomes(/^True/);
  paris.server.refuse("/serviceimports/web", { status: 504, body: { message: "webhook timed out" } });
  const metadata = { namespace: "shop", name: "web", creationTimestamp: "2026-01-01T00:00:00Z" };
  await paris.apply("Namespace", { name: "shop" });
  await paris.apply("Service", metadata, { spec: { clusterIP: "None" } });
  await paris.apply("ServiceExport", metadata);
  await paris.becomes(/^Unknown NotApplied: Synced: .*shop\/web: webhook timed out/);
  paris.server.refuse("/serviceimports/web", { status: 403, body: { message: "exceeded quota" } });
  await paris.becomes(/^False Forbidden: Synced: .*exceeded quota.*ResourceQuota/);
  paris.server.refuse("/serviceimports/web", null);
  await paris.becomes(/^True/);
});

test("no spec is accepted before it has been compared with the Services' addresses", async () => {
  await using paris = await startCluster("paris", both());
  await paris.apply(
    "Service",
    { namespace: "shop", name: "web" },
    { spec: { clusterIP: `${NETS.london}.9` } },
  );
  paris.server.refuse("/services", forbidden("services"));
  paris.start();
  await paris.becomes(/^False Forbidden/);
  paris.server.refuse("/services", null);
  await paris.becomes(/^False OverlappingRanges/);
  assert.equal((await paris.status())?.active, undefined);
});

test("both clusters report a routing domain or a pod range that only one of them has", async () => {
  await using paris = await startCluster("paris", both());
  await using london = await startCluster("london", both({ routingDomain: "north" }));
  const clusters = [paris, london];
  for (const cluster of clusters) cluster.start();
  for (const cluster of clusters) await cluster.becomes(/^False ConfigurationDiffers: .*routingDomain/);
  await london.configure(both());
  for (const cluster of clusters) await cluster.becomes(/^True/);
  await london.configure([member("paris", { podRanges: [`${NETS.paris}.0/25`] }), member("london")]);
  for (const cluster of clusters) await cluster.becomes(/^False ConfigurationDiffers: .*\.0\/25/);
});

test("within a routing domain, a cluster whose pods cannot be reached directly expires", async () => {
  await using broken = createServer((socket) => socket.destroy());
  await once(broken.listen(CLUSTER_SET_PORTS.exchange, `${NETS.london}.2`), "listening");
  await using paris = await startCluster("paris", both({ routingDomain: "north" }));
  await using london = await startCluster("london", both({ routingDomain: "north" }));
  for (const cluster of [paris, london]) cluster.start();
  await paris.becomes(/^False DirectRouteDown: .*london.*endpoints have expired/);
  broken.close();
  for (const cluster of [paris, london]) await cluster.becomes(/^True/);
});

test("a cluster is not ready while its pods do not reach the other's, although the gateways are connected", async () => {
  await using paris = await startCluster("paris", both());
  await using london = await startCluster("london", both());
  for (const cluster of [paris, london]) cluster.start();
  await paris.becomes(/^True/);
  await london.probes[Symbol.asyncDispose]();
  await paris.becomes(/^False PodsUnreachable: PodsConnected: pod dns-1 .* in london/);
  await london.becomes(/^Unknown NotProbed: PodsConnected: pod dns-1 did not probe paris/);
  await london.startProbes();
  for (const cluster of [paris, london]) await cluster.becomes(/^True/);

  const { signal } = new AbortController();
  const ownPod = await getFromPeer(paris.dnsAddress, `/v1/reach?address=${paris.dnsAddress}`, {}, signal);
  assert.equal(ownPod.status, 403, "a DNS pod probes only the other clusters' pods");
});

test("a cluster is not ready while the other's pods cannot open a connection to its own", async () => {
  await using paris = await startCluster("paris", both());
  await using london = await startCluster("london", both());
  const { text } = await getFromPeer(london.dnsAddress, "/v1/payload", {}, AbortSignal.timeout(WITHIN_MS));
  await london.probes[Symbol.asyncDispose]();
  await using _oneWay = await listenHttp(london.dnsAddress, ({ url }, response) => {
    if (url === "/v1/payload") response.end(text);
    else response.writeHead(502).end("timed out");
  });
  for (const cluster of [paris, london]) cluster.start();
  await paris.becomes(/^False PodsUnreachable: .*cannot connect back to .*: timed out/);
});

test("a cluster without a ready DNS pod is not ready, although cluster DNS still answers", async () => {
  await using paris = await startCluster("paris", [member("paris")]);
  paris.start();
  await paris.becomes(/^True/);
  await paris.setDnsPod("False");
  await paris.becomes(/^False DnsPodsMissing: .*kubectl describe deployment/);
});

test("only endpoints within the ranges that this cluster gives a peer are imported", async () => {
  await using paris = await startCluster("paris", [
    member("paris"),
    member("london", { podRanges: [`${NETS.london}.0/25`] }),
  ]);
  await using london = await startCluster("london", both());
  const metadata = { namespace: "shop", name: "web", creationTimestamp: "2026-01-01T00:00:00Z" };
  const [inside, outside] = [`${NETS.london}.10`, `${NETS.london}.200`];
  await paris.apply("Namespace", { name: "shop" });
  await london.apply("Service", metadata, { spec: { clusterIP: "None" } });
  await london.apply("ServiceExport", metadata);
  await london.apply(
    "EndpointSlice",
    { ...metadata, labels: { "kubernetes.io/service-name": "web" } },
    { addressType: "IPv4", endpoints: [inside, outside].map((address) => ({ addresses: [address] })) },
  );
  for (const cluster of [paris, london]) cluster.start();
  const { endpoints } = await until("the imported slice", WITHIN_MS, async () => {
    const { body } = await paris.api.get(resourcePath("EndpointSlice", null), AbortSignal.timeout(WITHIN_MS));
    return (body as { items: SliceObject[] }).items[0] ?? null;
  });
  assert.deepEqual(
    endpoints?.flatMap(({ addresses }) => addresses),
    [inside],
  );
});

test("a gateway stops forwarding when a newer gateway pod exists", async () => {
  await using paris = await startCluster("paris", [member("paris")]);
  paris.start();
  await until("the gateway forwards", WITHIN_MS, () => paris.state.isForwarding);
  await paris.addGatewayPod("gateway-2");
  await until("the gateway stands by", WITHIN_MS, () => !paris.state.isForwarding);
});

test("the ClusterSet is not ready while its gateway is silent or has no ready pod", async () => {
  await using paris = await startCluster("paris", [member("paris")]);
  const stopGateway = paris.start();
  paris.startWatchdog();
  await paris.becomes(/^True/);
  await stopGateway();
  await paris.becomes(/^Unknown GatewaySilent: .*kubectl logs/);
  await paris.addGatewayPod("gateway-1", "False");
  await paris.becomes(/^False GatewayDown: .*kubectl describe/);
  assert.ok((await paris.status())?.conditions?.every(({ status }) => status !== "True"));
  await paris.addGatewayPod("gateway-1");
  paris.start();
  await paris.becomes(/^True/);
});

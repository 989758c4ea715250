// Tests application routing in clusters with fake API servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fetchDnsAnswers, sendOffer } from "../../../src/deploy/kubernetes/dns-server-client.ts";
import { siteAddress } from "../../../src/core/plan/site-address.ts";
import type { ApplicationOffer } from "../../../src/core/routing/application-offer.ts";
import { kubernetesClient } from "../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../src/deploy/kubernetes/teams/placement.ts";
import { startHealthReportPublisher } from "../../../src/network/balancer/health/report-publisher.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { until } from "../../support/until.ts";
import { type FakeApiServer, startFakeApiServer } from "./fake-api-server.ts";
import {
  addNode,
  applyObject,
  waitForCondition,
  type OperatorRig,
  readObject,
  startOperator,
} from "./operator-scenarios.ts";
import {
  addService,
  waitForDnsAnswers,
  ledgerPlanResource,
  hostnameInZone,
  trafficPlan,
  startTestDnsBalancer,
  trafficScenarios,
} from "./traffic-scenarios.ts";
import { examplePlan } from "./example-plan.ts";

async function startCluster(): Promise<OperatorRig & { readonly server: FakeApiServer }> {
  const server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  return {
    admin,
    server,
    connection: server.connection,
    cut: async () => server.cut(),
    async [Symbol.asyncDispose]() {
      admin.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

trafficScenarios(async () => {
  const paris = await startCluster();
  const frankfurt = await startCluster();
  return {
    paris,
    frankfurt,
    async [Symbol.asyncDispose]() {
      await paris[Symbol.asyncDispose]();
      await frankfurt[Symbol.asyncDispose]();
    },
  };
});

test("a restarted DNS server answers from the saved offers, and reports their age", async () => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-offers-"));
  await using _removed = { [Symbol.asyncDispose]: () => removeTree(directory) };
  const offer = (sequence: number, address: string): ApplicationOffer => ({
    site: "paris",
    startedAt: "2026-01-01T00:00:00Z",
    sequence,
    applications: [{ hostname: hostnameInZone("kept"), addresses: [address], ready: true }],
  });
  const send = (of: ApplicationOffer) => sendOffer(trafficPlan, "frankfurt", of, AbortSignal.timeout(5_000));
  {
    await using names = await startTestDnsBalancer("frankfurt", directory);
    assert.equal(await send(offer(2, "192.0.2.80")), null);
    assert.match((await send(offer(1, "192.0.2.81"))) ?? "", /older than the last one/);
    assert.match(
      (await send({ ...offer(3, "192.0.2.81"), site: "rome" })) ?? "",
      /its site is not in the plan/,
    );
    assert.match((await send(offer(3, "192.0.2.300"))) ?? "", /HTTP 400: .*expected IP addresses/s);
    await waitForDnsAnswers(names, hostnameInZone("kept"), ["192.0.2.80"]);
  }
  await using names = await startTestDnsBalancer("frankfurt", directory);
  await waitForDnsAnswers(names, hostnameInZone("kept"), ["192.0.2.80"]);
  const { offers = [] } = await names.status();
  assert.deepEqual(
    offers.map(({ site, applications }) => [site, applications]),
    [["paris", 1]],
  );
  assert.ok((offers[0]?.ageMs ?? 0) > 0);
});

const offerOf = (...addresses: readonly string[]): ApplicationOffer => ({
  site: "paris",
  startedAt: "2026-01-01T00:00:00Z",
  sequence: 1,
  applications: [{ hostname: hostnameInZone("cloud"), addresses, ready: true }],
});

test("a restarted DNS server still has an application's host name", async () => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-offers-"));
  await using _removed = { [Symbol.asyncDispose]: () => removeTree(directory) };
  const signal = AbortSignal.timeout(10_000);
  {
    await using _names = await startTestDnsBalancer("frankfurt", directory);
    assert.equal(await sendOffer(trafficPlan, "frankfurt", offerOf("lb.example.net"), signal), null);
  }
  await using _names = await startTestDnsBalancer("frankfurt", directory);
  const names = await fetchDnsAnswers(trafficPlan, "frankfurt", signal);
  const [region] = (typeof names === "string" ? assert.fail(names) : names).at(-1)?.regions ?? [];
  assert.deepEqual([region?.addresses, region?.targets], [[], ["lb.example.net"]]);
});

test("an operator that lacks a read permission withdraws nothing, and names the permission", async () => {
  await using server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  await addNode(admin, "node-1", trafficPlan.sites[0]?.address ?? "");
  await applyObject(admin, ledgerPlanResource());
  server.refuse("/endpointslices", { status: 403, body: { message: "cannot list endpointslices" } });
  let offers = 0;
  {
    await using _operator = startOperator(server.connection, {
      sendOffer: async () => {
        offers += 1;
        return null;
      },
    });
    const { status, message } = await waitForCondition(admin, "ledger", "Offered", "Forbidden");
    assert.equal(status, "Unknown");
    assert.match(message, /cannot list endpointslices.*deploy\/operator.yaml/);
    assert.equal(offers, 0);
    server.refuse("/endpointslices", null);
    await until("it offers", 20_000, async () => (offers > 0 ? true : null));
  }
  admin.close();
});

test("external-dns gets no delegation to a tunnel's overlay addresses", async () => {
  await using cluster = await startCluster();
  await using _operator = startOperator(cluster.connection, { site: "paris" });
  const plan = examplePlan("east-west");
  const annotations = { "outlast.dev/external-dns": "delegation" };
  await applyObject(cluster.admin, { ...plan, metadata: { name: "ledger", namespace: "shop", annotations } });
  const { status } = await waitForCondition(cluster.admin, "ledger", "Published", "OverlayAddresses");
  assert.equal(status, "False");
  assert.equal(await readObject(cluster.admin, "DNSEndpoint", "outlast-ledger"), null);
});

test("external-dns gets no delegation until the DNS server's load balancer has the published address", async () => {
  await using cluster = await startCluster();
  const { admin } = cluster;
  await using _operator = startOperator(cluster.connection, { site: "paris" });
  const plan = examplePlan("east-west") as KubernetesObject & {
    spec: { balancer: object };
  };
  const spec = {
    ...plan.spec,
    balancer: { ...plan.spec.balancer, dns: { nameServers: { paris: ["192.0.2.53"] } } },
    kubernetes: { dnsService: { type: "LoadBalancer" } },
  };
  const annotations = { "outlast.dev/external-dns": "delegation" };
  await applyObject(admin, { ...plan, metadata: { name: "ledger", namespace: "shop", annotations }, spec });
  const assign = (...addresses: readonly string[]) =>
    applyObject(admin, {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: `${siteNamespaceName("shop", "ledger")}-names`, namespace: SITE_NAMESPACE },
      status: { loadBalancer: { ingress: addresses.map((ip) => ({ ip })) } },
    });
  await assign();
  const { message } = await waitForCondition(admin, "ledger", "Published", "LoadBalancerPending");
  assert.match(message, /not delegated.*has no address yet.*set spec.kubernetes.dnsService/);
  await assign("192.0.2.54");
  await waitForCondition(admin, "ledger", "Published", "OtherAddress");
  assert.equal(await readObject(admin, "DNSEndpoint", "outlast-ledger"), null);
  await assign("192.0.2.53");
  await waitForCondition(admin, "ledger", "Published", "NotReadYet");
});

test("clients leave an application whose own address no other site reaches, and return with it", async () => {
  await using cluster = await startCluster();
  const { admin } = cluster;
  const [hostname, address, port] = [hostnameInZone("probed"), siteAddress(trafficPlan, "paris"), 18_080];
  const secondAddress = siteAddress(trafficPlan, "london");
  await using names = await startTestDnsBalancer("frankfurt");
  names.able("paris", "frankfurt");
  const other = { hostname, addresses: [siteAddress(trafficPlan, "frankfurt")], ready: true };
  await sendOffer(
    trafficPlan,
    "frankfurt",
    { ...offerOf(), site: "frankfurt", applications: [other] },
    AbortSignal.timeout(10_000),
  );
  await addNode(admin, "node-1", address);
  await applyObject(admin, ledgerPlanResource());
  const annotations = {
    "outlast.dev/hostname": hostname,
    "outlast.dev/addresses": `${address},${secondAddress}`,
    "outlast.dev/probe-port": String(port),
  };
  await applyObject(admin, {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "probed", namespace: "shop", annotations },
  });
  await using _operator = startOperator(cluster.connection, {
    sendOffer: async (plan, site, offer, signal) =>
      site === "frankfurt" ? await sendOffer(plan, site, offer, signal) : null,
  });
  const { message } = await waitForCondition(admin, "ledger", "Offered", "AddressUnreachable");
  assert.match(message, /frankfurt: connection refused/);
  await waitForDnsAnswers(names, hostname, other.addresses);
  await using application = createServer();
  await once(application.listen(port, address), "listening");
  const partly = await waitForCondition(admin, "ledger", "Offered", "AddressPartlyUnreachable");
  assert.ok(partly.message.includes(`connect to ${secondAddress},`), partly.message);
  await waitForDnsAnswers(names, hostname, other.addresses);
  await using second = createServer();
  await once(second.listen(port, secondAddress), "listening");
  await waitForCondition(admin, "ledger", "Offered", "Offered");
  await until("clients return", 10_000, async () => (await names.addresses(hostname)).includes(address));
});

test("the applications' conditions are unknown once a running operator can no longer list their endpoints", async () => {
  await using cluster = await startCluster();
  const { admin, server } = cluster;
  await addNode(admin, "node-1", siteAddress(trafficPlan, "paris"));
  await applyObject(admin, ledgerPlanResource());
  await addService(cluster, "web", { "outlast.dev/hostname": hostnameInZone("web") }, "192.0.2.80");
  await using _operator = startOperator(cluster.connection);
  await waitForCondition(admin, "ledger", "Offered", "Offered");
  server.refuse("/endpointslices", {
    status: 403,
    body: { message: 'cannot list resource "endpointslices"' },
  });
  server.expireWatches();
  for (const type of ["Offered", "ApplicationsReady"])
    assert.equal((await waitForCondition(admin, "ledger", type, "Forbidden")).status, "Unknown");
  server.refuse("/endpointslices", null);
  await waitForCondition(admin, "ledger", "Offered", "Offered");
});

test("a DNS server refuses the offers and health reports of a copied plan", async ({ signal }) => {
  await using names = await startTestDnsBalancer("frankfurt");
  const copy = { ...trafficPlan, name: "staging" };
  assert.match(
    (await sendOffer(copy, "frankfurt", offerOf("192.0.2.80"), signal)) ?? "",
    /runs the plan ledger, not staging/,
  );
  assert.deepEqual((await names.status()).offers ?? [], []);
  const server = { site: "frankfurt", address: siteAddress(copy, "frankfurt") };
  await using publisher = startHealthReportPublisher(copy, [server], 10_000);
  publisher.publish({ region: copy.regions[0]?.name ?? "", sequence: 1, startedAt: "2999", sites: [] });
  assert.equal(await until("a response", 10_000, () => publisher.state.get("frankfurt") ?? null), "HTTP 409");
});

test("applications are not ready while no cluster serves one of their names", async () => {
  await using cluster = await startCluster();
  const { admin } = cluster;
  await using _names = await startTestDnsBalancer("frankfurt");
  await addNode(admin, "node-1", siteAddress(trafficPlan, "paris"));
  await applyObject(admin, ledgerPlanResource());
  await addService(cluster, "web", { "outlast.dev/hostname": hostnameInZone("web") }, "192.0.2.80");
  await addService(cluster, "cart", { "outlast.dev/hostname": hostnameInZone("cart") }, null);
  await using _operator = startOperator(cluster.connection, { sendOffer });
  const { message } = await waitForCondition(admin, "ledger", "ApplicationsReady", "NameNotServed");
  assert.ok(message.includes(`advertises ${hostnameInZone("cart")},`), message);
});

test("a balancer's plan that is applied in a second namespace sends no offers until it has its own addresses", async () => {
  await using cluster = await startCluster();
  const { admin } = cluster;
  const apply = (namespace: string, network: string) =>
    applyObject(admin, {
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RecoveryPlan",
      metadata: { name: "web", namespace },
      spec: {
        certificates: "none",
        sites: ["paris", "london"].map((name, index) => ({
          name,
          region: name,
          address: `${network}.${index + 1}`,
        })),
        balancer: {
          hostname: "www.shop.test",
          port: 80,
          policy: { primarySecondary: ["paris", "london"] },
          targets: { paris: ["127.0.3.1"], london: ["127.0.3.2"] },
          health: { http: {} },
        },
      },
    });
  await apply("production", "127.0.1");
  await apply("shop", "127.0.1");
  const senders = new Set<string>();
  await using _operator = startOperator(cluster.connection, {
    site: "paris",
    allow: ["balancer", "load-balancer"],
    async sendOffer(_plan, _site, _offer, _signal, key) {
      senders.add(key);
      return null;
    },
  });
  await until("the original sends an offer", 20_000, () => senders.has("production/web"));
  assert.match((await waitForCondition(admin, "web", "Ready", "DuplicatePlan")).message, /production/);
  assert.deepEqual([...senders], ["production/web"]);
  await apply("shop", "127.0.2");
  await until("the copy sends an offer", 20_000, () => senders.has("shop/web"));
});

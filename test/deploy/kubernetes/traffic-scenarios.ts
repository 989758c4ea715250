// Checks that DNS answers follow the objects in two clusters, using a real DNS server and simulated gateway health
// reports. The scenarios run against fake API servers in this directory and real ones in slow/.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { decode, encode } from "dns-packet";
import {
  BALANCER_ROUTES,
  type BalancerStatus,
  balancerStatusSchema,
} from "../../../src/core/api/balancer.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { startHealthReportPublisher } from "../../../src/network/balancer/health/report-publisher.ts";
import { sendOffer } from "../../../src/deploy/kubernetes/dns-server-client.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import type { PlanResourceStatus } from "../../../src/deploy/kubernetes/plan-status.ts";
import { planReport } from "../../../src/deploy/kubernetes/teams/plugin/plan-report.ts";
import { localBalancerProblems } from "../../../src/network/balancer/status/assess.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { requestJsonBody } from "../../../src/platform/protocols/http/client.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { NET } from "../../support/loopback.ts";
import { eventually, until } from "../../support/until.ts";
import {
  addNode,
  applyObject,
  waitForCondition,
  type RunningOperator,
  planResourceNamed,
  readObject,
  type OperatorRig,
  startOperator,
  startSitePod,
} from "./operator-scenarios.ts";

const ADDRESSES = {
  paris: `127.${NET}.71.1`,
  frankfurt: `127.${NET}.71.2`,
  london: `127.${NET}.71.3`,
} as const;
type Site = keyof typeof ADDRESSES;

export const ledgerPlanResource = () =>
  planResourceNamed("ledger", (spec) => {
    spec["sites"] = (spec["sites"] as { name: Site }[]).map((site) => ({
      ...site,
      address: ADDRESSES[site.name],
    }));
  });
const planText = JSON.stringify({ ...ledgerPlanResource(), metadata: { name: "ledger" } });

function planOf(): Plan {
  const read = parsePlan(planText, "plan.yaml");
  if (!("plan" in read)) throw new Error(JSON.stringify(read.errors));
  return read.plan;
}
export const trafficPlan = planOf();
const ZONE = trafficPlan.balancer.hostname.slice(trafficPlan.balancer.hostname.indexOf(".") + 1);
export const hostnameInZone = (name: string): string => `${name}.${ZONE}`;

export interface TestDnsBalancer extends AsyncDisposable {
  /** From now on the gateways report that these sites can commit, and that the others are reachable but cannot. */
  able(...sites: readonly Site[]): void;
  /** Stops the gateways' reports. */
  silence(): void;
  addresses(hostname: string): Promise<string[]>;
  status(): Promise<BalancerStatus>;
}

/** Starts one site's DNS server, and publishes the same health report for each region's gateway. */
export async function startTestDnsBalancer(
  site: Site = "london",
  stateDirectory: string | null = null,
): Promise<TestDnsBalancer> {
  const server = await startDnsBalancer({
    plan: trafficPlan,
    site,
    stateDirectory,
    log: startLog("balancer", site, clock, () => undefined),
    dnsPort: 0,
  });
  const publisher = startHealthReportPublisher(trafficPlan, [{ site, address: ADDRESSES[site] }], 500);
  const startedAt = clock.wall();
  let sequence = 0;
  let able: readonly string[] = ["paris"];
  const publish = () => {
    sequence += 1;
    for (const { name: region } of trafficPlan.regions)
      publisher.publish({
        region,
        sequence,
        startedAt,
        sites: trafficPlan.sites.map(({ name }) => ({
          site: name,
          reachable: true,
          ableToCommit: able.includes(name),
          because: "the test says so",
          epoch: null,
        })),
      });
  };
  const timer = setInterval(publish, 100);
  return {
    able(...sites) {
      able = sites;
      publish();
    },
    silence: () => clearInterval(timer),
    addresses: (hostname) => resolve(hostname, server.dnsPort, ADDRESSES[site]),
    status: async () => {
      const url = `http://${ADDRESSES[site]}:${PORTS.balancer}${BALANCER_ROUTES.status.path}`;
      return balancerStatusSchema.parse(await requestJsonBody(url, AbortSignal.timeout(5_000)));
    },
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await publisher[Symbol.asyncDispose]();
      await server[Symbol.asyncDispose]();
    },
  };
}

function resolve(name: string, port: number, host: string): Promise<string[]> {
  return new Promise((done, failed) => {
    const socket = createSocket("udp4");
    socket.on("error", failed);
    socket.on("message", (bytes) => {
      socket.close();
      done((decode(bytes).answers ?? []).map((record) => String((record as { data: unknown }).data)));
    });
    socket.send(encode({ type: "query", id: 1, questions: [{ type: "A", name }] }), port, host);
  });
}

export const waitForDnsAnswers = (names: TestDnsBalancer, hostname: string, wanted: readonly string[]) =>
  until(`${hostname} is at ${wanted.join(", ") || "nowhere"}`, 10_000, async () =>
    JSON.stringify((await names.addresses(hostname)).toSorted()) === JSON.stringify(wanted) ? true : null,
  );

export async function addService(
  { admin }: OperatorRig,
  name: string,
  annotations: Readonly<Record<string, string>>,
  ip: string | null,
): Promise<void> {
  const service = { apiVersion: "v1", kind: "Service", metadata: { name, namespace: "shop" } };
  const spec = { type: "LoadBalancer", selector: { app: name }, ports: [{ port: 443, protocol: "TCP" }] };
  await applyObject(admin, { ...service, metadata: { ...service.metadata, annotations }, spec });
  if (ip !== null)
    await applyObject(admin, { ...service, status: { loadBalancer: { ingress: [{ ip }] } } }, "status");
}

export async function addEndpointSlice(
  { admin }: OperatorRig,
  service: string,
  ready: boolean,
): Promise<void> {
  const slice: KubernetesObject = {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: `${service}-1`, namespace: "shop", labels: { "kubernetes.io/service-name": service } },
    addressType: "IPv4",
    ports: [{ port: 443 }],
    endpoints: [{ addresses: ["10.0.0.7"], conditions: { ready } }],
  };
  await applyObject(admin, slice);
}

export interface TestClusters extends AsyncDisposable {
  readonly paris: OperatorRig;
  readonly frankfurt: OperatorRig;
}

export const startOperators = ({ paris, frankfurt }: TestClusters): readonly RunningOperator[] =>
  [paris, frankfurt].map(({ connection }) => startOperator(connection, { sendOffer }));

export function trafficScenarios(start: () => Promise<TestClusters>, skip: string | false = false): void {
  let clusters: TestClusters;
  before(async () => {
    if (skip !== false) return;
    clusters = await start();
    for (const site of ["paris", "frankfurt"] as const) {
      await addNode(clusters[site].admin, "node-1", ADDRESSES[site]);
      await applyObject(clusters[site].admin, ledgerPlanResource());
    }
  });
  after(() => clusters?.[Symbol.asyncDispose]());

  test("an application resolves to the site where its workload can commit", { skip }, async () => {
    const { paris, frankfurt } = clusters;
    await using names = await startTestDnsBalancer();
    const [one, other] = startOperators(clusters);
    await using _one = one;
    await using _other = other;
    const annotations = { "outlast.dev/hostname": hostnameInZone("web") };
    await addService(paris, "web", annotations, "192.0.2.80");
    await addService(frankfurt, "web", annotations, "198.51.100.80");
    await waitForDnsAnswers(names, hostnameInZone("web"), ["192.0.2.80"]);
    names.able("frankfurt");
    await waitForDnsAnswers(names, hostnameInZone("web"), ["198.51.100.80"]);
  });

  test("the status fails until every DNS server has the addresses, and while a name leads to an unready application", {
    skip,
  }, async () => {
    const { paris, frankfurt } = clusters;
    /** Waits for this result of `kubectl outlast status` in one cluster. */
    const reports = ({ admin }: OperatorRig, exitCode: number, line: RegExp) =>
      eventually(`exit code ${exitCode}`, 20_000, async () => {
        const plan = (await readObject(admin, "RecoveryPlan", "ledger")) ?? assert.fail("no plan");
        const report = planReport(plan, clock.wall());
        const text = report.lines.join("\n");
        assert.match(text, line);
        assert.match(text, /^Ready +True/m);
        assert.equal(report.exitCode, exitCode, text);
        return true;
      });
    await using stack = new AsyncDisposableStack();
    const servers = [stack.use(await startTestDnsBalancer("london"))];
    for (const operator of startOperators(clusters)) stack.use(operator);
    const annotations = { "outlast.dev/hostname": hostnameInZone("cart") };
    await addService(paris, "cart", annotations, "192.0.2.85");
    await addService(frankfurt, "cart", annotations, "198.51.100.85");
    for (const { admin } of [paris, frankfurt]) await startSitePod(admin, "ledger");
    await reports(paris, 1, /^Offered +False +PartlyOffered: .*DNS server of frankfurt .*port 7500/m);
    for (const site of ["paris", "frankfurt"] as const)
      servers.push(stack.use(await startTestDnsBalancer(site)));
    await reports(paris, 0, /^Offered +True/m);

    await addEndpointSlice(paris, "cart", false);
    const unready =
      /^ApplicationsReady +False +ApplicationNotReady: cart\.\S+ leads to paris, where Service shop\/cart is not ready.*switch over/m;
    for (const cluster of [paris, frankfurt]) await reports(cluster, 1, unready);
    const serverReports = (codes: string) =>
      until(`the DNS servers' problems are [${codes}]`, 20_000, async () => {
        const statuses = await Promise.all(servers.map((server) => server.status()));
        const codesOf = (status: BalancerStatus) =>
          localBalancerProblems(trafficPlan, status).map(({ code }) => code);
        return statuses.every((status) => codesOf(status).join() === codes);
      });
    await serverReports("APPLICATION_NOT_READY");
    for (const server of servers) server.able("frankfurt");
    await reports(paris, 0, /^ApplicationsReady +True .*not ready for a failover to this cluster: cart\./m);
    await reports(frankfurt, 0, /^ApplicationsReady +True/m);
    await serverReports("");
    await addEndpointSlice(paris, "cart", true);
  });

  test("the applications' state is unknown if no DNS server responds", { skip }, async () => {
    const { paris } = clusters;
    await using _operator = startOperator(paris.connection, { sendOffer });
    await addService(paris, "web", { "outlast.dev/hostname": hostnameInZone("web") }, "192.0.2.80");
    for (const type of ["Offered", "ApplicationsReady"])
      assert.equal(
        (await waitForCondition(paris.admin, "ledger", type, "NameServersSilent")).status,
        "Unknown",
      );
  });

  test("an unready application's clients move only if another site is equally good", {
    skip,
  }, async () => {
    const { paris, frankfurt } = clusters;
    await using names = await startTestDnsBalancer();
    const [one, other] = startOperators(clusters);
    await using _one = one;
    await using _other = other;
    const annotations = {
      "outlast.dev/hostname": hostnameInZone("slow"),
      "outlast.dev/depends-on": "ledger",
    };
    await addService(paris, "slow", annotations, "192.0.2.81");
    await addService(frankfurt, "slow", annotations, "198.51.100.81");
    await addEndpointSlice(paris, "slow", false);
    await waitForDnsAnswers(names, hostnameInZone("slow"), ["192.0.2.81"]);
    names.able("paris", "frankfurt");
    await waitForDnsAnswers(names, hostnameInZone("slow"), ["198.51.100.81"]);
    await addEndpointSlice(paris, "slow", true);
    await waitForDnsAnswers(names, hostnameInZone("slow"), ["192.0.2.81"]);
  });

  test("a restarted or absent operator withdraws no application", { skip }, async () => {
    const { paris } = clusters;
    await using names = await startTestDnsBalancer();
    {
      await using _operator = startOperator(paris.connection, { sendOffer });
      await addService(paris, "steady", { "outlast.dev/hostname": hostnameInZone("steady") }, "192.0.2.82");
      await waitForDnsAnswers(names, hostnameInZone("steady"), ["192.0.2.82"]);
    }
    const sentOffers: number[] = [];
    await using _operator = startOperator(paris.connection, {
      sendOffer: async (of, site, offer, signal) => {
        if (site === "london")
          sentOffers.push(
            offer.applications.filter(({ hostname }) => hostname === hostnameInZone("steady")).length,
          );
        return await sendOffer(of, site, offer, signal);
      },
    });
    await until("it has told London", 10_000, async () => (sentOffers.length > 0 ? true : null));
    assert.deepEqual(new Set(sentOffers), new Set([1]));
    await waitForDnsAnswers(names, hostnameInZone("steady"), ["192.0.2.82"]);
  });

  test("the plan's status reports invalid applications and unreachable DNS servers", { skip }, async () => {
    const { paris } = clusters;
    await using _names = await startTestDnsBalancer();
    await using _operator = startOperator(paris.connection, { sendOffer });
    await addService(paris, "waits", { "outlast.dev/hostname": hostnameInZone("waits") }, null);
    // Another service may have left the same reason, and the DNS servers respond one at a time.
    const parts = [
      "Service shop/waits: the application has no address yet",
      "the DNS server of frankfurt has not been updated",
    ];
    const { status } = await until(parts.join(", and "), 20_000, async () => {
      const offered = await waitForCondition(paris.admin, "ledger", "Offered", "NoAddressYet");
      return parts.every((part) => offered.message.includes(part)) ? offered : null;
    });
    assert.equal(status, "False");
  });

  test("an operator exits if it is stopped before its first sync", { skip }, async () => {
    const ended = startOperator(clusters.paris.connection)
      [Symbol.asyncDispose]()
      .then(() => "ended");
    const late = once(AbortSignal.timeout(20_000), "abort").then(() => "it goes on");
    assert.equal(await Promise.race([ended, late]), "ended");
  });

  test("an application without a plan gets a warning event, and another event when it recovers", {
    skip,
  }, async () => {
    const { paris } = clusters;
    await using _operator = startOperator(paris.connection);
    const hostname = { "outlast.dev/hostname": hostnameInZone("lost") };
    await addService(paris, "lost", { ...hostname, "outlast.dev/depends-on": "nobody" }, "192.0.2.83");
    const uid = (await readObject(paris.admin, "Service", "lost"))?.metadata.uid;
    const event = (reason: string) =>
      until(`an event ${reason}`, 10_000, async () => {
        const found = await readObject(paris.admin, "Event", `outlast-${uid}`);
        return found?.["reason"] === reason ? found : null;
      });
    assert.match(String((await event("PlanMissing"))["message"]), /no RecoveryPlan nobody in namespace shop/);
    await addService(paris, "lost", { ...hostname, "outlast.dev/depends-on": "ledger" }, "192.0.2.83");
    assert.equal((await event("Offered"))["type"], "Normal");
  });

  test("a route resolves to its Gateway's address, once the Gateway has accepted it", { skip }, async () => {
    const { paris } = clusters;
    await using names = await startTestDnsBalancer();
    await using _operator = startOperator(paris.connection, { sendOffer });
    const of = (kind: string, name: string) => ({
      apiVersion: "gateway.networking.k8s.io/v1",
      kind,
      metadata: { name, namespace: "shop" },
    });
    const annotations = { "outlast.dev/depends-on": "ledger" };
    const route = of("HTTPRoute", "api");
    await applyObject(paris.admin, {
      ...route,
      metadata: { ...route.metadata, annotations },
      spec: { hostnames: [hostnameInZone("api")], parentRefs: [{ name: "edge" }] },
    });
    const reported = (problem: string) =>
      until(problem, 10_000, async () => {
        const { status } = (await readObject(paris.admin, "RecoveryPlan", "ledger")) as unknown as {
          status: PlanResourceStatus;
        };
        const offered = status.conditions.find(({ type }) => type === "Offered");
        return offered?.message.includes(problem) === true ? true : null;
      });
    await reported("Gateway shop/edge does not exist");
    const spec = { gatewayClassName: "test", listeners: [{ name: "http", port: 80, protocol: "HTTP" }] };
    await applyObject(paris.admin, { ...of("Gateway", "edge"), spec });
    const addresses = [{ type: "IPAddress", value: "192.0.2.90" }];
    const conditions = (type: string, status: string, reason: string) => [
      { type, status, reason, observedGeneration: 1 },
    ];
    const status = { addresses, conditions: conditions("Programmed", "True", "Programmed") };
    await applyObject(paris.admin, { ...of("Gateway", "edge"), status }, "status");
    const setAccepted = (state: string, reason: string) => {
      const parents = [{ parentRef: { name: "edge" }, conditions: conditions("Accepted", state, reason) }];
      return applyObject(paris.admin, { ...route, status: { parents } }, "status");
    };
    await setAccepted("False", "NotAllowedByListeners");
    await reported("Gateway shop/edge rejects the route (NotAllowedByListeners)");
    assert.deepEqual(await names.addresses(hostnameInZone("api")), []);
    await setAccepted("True", "Accepted");
    await waitForDnsAnswers(names, hostnameInZone("api"), ["192.0.2.90"]);
  });

  test("external-dns gets the answers while they are stable, or the zone's delegation", {
    skip,
  }, async () => {
    const { paris } = clusters;
    await using names = await startTestDnsBalancer("paris");
    await using _operator = startOperator(paris.connection, { sendOffer });
    const planPublishing = (mode: string) => {
      const plan = ledgerPlanResource();
      const metadata = { ...plan.metadata, annotations: { "outlast.dev/external-dns": mode } };
      return applyObject(paris.admin, { ...plan, metadata });
    };
    const endpoints = (what: string, fit: (of: ReadonlyMap<string, readonly string[]>) => boolean) =>
      until(what, 20_000, async () => {
        const found = await readObject(paris.admin, "DNSEndpoint", "outlast-ledger");
        const { endpoints: all = [] } = (found?.["spec"] ?? {}) as {
          endpoints?: { dnsName: string; targets: string[] }[];
        };
        return found !== null && fit(new Map(all.map(({ dnsName, targets }) => [dnsName, targets])))
          ? true
          : null;
      });
    await addService(paris, "sure", { "outlast.dev/hostname": hostnameInZone("sure") }, "192.0.2.84");
    await planPublishing("answers");
    await endpoints("both names", (of) => {
      const at = [of.get(trafficPlan.balancer.hostname)?.join(), of.get(hostnameInZone("sure"))?.join()];
      return JSON.stringify(at) === JSON.stringify([ADDRESSES.paris, "192.0.2.84"]);
    });
    names.silence();
    await endpoints("nothing that is only held", (of) => of.size === 0);
    await planPublishing("delegation");
    await endpoints("the name servers", (of) => of.get(`ns-london.${ZONE}`)?.join() === ADDRESSES.london);
    await waitForCondition(paris.admin, "ledger", "Published", "NotReadYet");
    const { apiVersion, kind, metadata } =
      (await readObject(paris.admin, "DNSEndpoint", "outlast-ledger")) ?? assert.fail("no DNSEndpoint");
    const status = { observedGeneration: metadata.generation };
    const read = { apiVersion, kind, metadata: { name: metadata.name, namespace: "shop" }, status };
    await applyObject(paris.admin, read, "status");
    await waitForCondition(paris.admin, "ledger", "Published", "Published");
    await planPublishing("sometimes");
    await waitForCondition(paris.admin, "ledger", "Published", "WordUnknown");
  });
}

// Runs one cluster with a real API server, many plans whose agents never respond, and applications that depend on them.
// It needs its own network namespace, because it listens on every address of every plan. One DNS server is real, and
// the others are stubs. Prints one line of JSON.
//
//   rig.ts PLANS SERVICES CHANGES REST
//
// REST is an idle period in seconds. Memory that a plan's reconciliations retain shows only after several of them.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createServer as createHttpServer, type IncomingMessage } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { decode, encode } from "dns-packet";
import { parse } from "yaml";
import { applicationOfferSchema as offerSchema } from "../../src/core/api/application-offer.ts";
import { BALANCER_ROUTES } from "../../src/core/api/balancer.ts";
import { startDnsBalancer } from "../../src/network/balancer/dns-balancer.ts";
import { PORTS } from "../../src/core/plan/plan.ts";
import { type KubernetesClient, kubernetesClient } from "../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../src/deploy/kubernetes/kubernetes-object.ts";
import { parsePlan } from "../../src/plan/parse.ts";
import { requestJson } from "../../src/platform/protocols/http/client.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { startLog } from "../../src/platform/runtime/log.ts";
import { waitUntil } from "../../src/platform/runtime/poll.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../src/platform/runtime/process.ts";
import { startRealApiServer } from "../../test/deploy/kubernetes/real-api-server.ts";

const [plans = 0, services = 0, changes = 0, restS = 0] = process.argv.slice(2).map(Number);
const NAMESPACE = "shop";
const SITES = ["paris", "frankfurt", "london"];
const CONTROL_PORT = 17_500;
const AT_ONCE = 24;

const addressOf = (site: number, plan: number) =>
  `127.${200 + site}.${Math.floor(plan / 200)}.${(plan % 200) + 1}`;
const nameOf = (service: number) => `app-${service}.example.test`;
const example = parse(readFileSync("examples/postgresql-synchronous.yaml", "utf8")) as KubernetesObject & {
  spec: { sites: { name: string }[]; balancer: object };
};
function planAt(number: number): KubernetesObject {
  const sites = example.spec.sites.map((site) => ({
    ...site,
    address: addressOf(SITES.indexOf(site.name), number),
  }));
  const balancer = { ...example.spec.balancer, hostname: `plan-${number}.example.test` };
  const spec = { ...example.spec, sites, balancer };
  return { ...example, metadata: { name: `plan-${number}`, namespace: NAMESPACE }, spec };
}

async function each(count: number, act: (number: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async () => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
}

async function apply(
  admin: KubernetesClient,
  object: KubernetesObject,
  subresource?: "status",
): Promise<void> {
  const how = { force: true, ...(subresource === undefined ? {} : { subresource }) } as const;
  const { status, body } = await admin.apply(object, AbortSignal.timeout(20_000), how);
  assert.ok(status < 300, JSON.stringify(body));
}

const service = (number: number): KubernetesObject => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: {
    name: `app-${number}`,
    namespace: NAMESPACE,
    annotations: {
      "outlast.dev/hostname": nameOf(number),
      "outlast.dev/depends-on": `plan-${number % plans}`,
    },
  },
});
const setAddress = (admin: KubernetesClient, number: number, ip: string) =>
  apply(admin, { ...service(number), status: { loadBalancer: { ingress: [{ ip }] } } }, "status");

async function addApplication(admin: KubernetesClient, number: number): Promise<void> {
  const selector = { app: `app-${number}` };
  const spec = {
    type: "LoadBalancer",
    allocateLoadBalancerNodePorts: false,
    selector,
    ports: [{ port: 443, protocol: "TCP" }],
  };
  await apply(admin, { ...service(number), spec });
  await setAddress(admin, number, "192.0.2.1");
  await apply(admin, {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `app-${number}`,
      namespace: NAMESPACE,
      labels: { "kubernetes.io/service-name": `app-${number}` },
    },
    addressType: "IPv4",
    ports: [{ port: 443 }],
    endpoints: [{ addresses: ["10.0.0.7"], conditions: { ready: true } }],
  });
}

function resolve(name: string, port: number, host: string): Promise<string | null> {
  return new Promise((done) => {
    const socket = createSocket("udp4");
    socket.on("message", (bytes) => {
      socket.close();
      const [first] = decode(bytes).answers ?? [];
      done(first === undefined ? null : String((first as { data: unknown }).data));
    });
    socket.send(encode({ type: "query", id: 1, questions: [{ type: "A", name }] }), port, host);
  });
}

async function until(what: string, limitMs: number, ask: () => Promise<boolean>): Promise<number> {
  const fromMs = clock.nowMs();
  if (!(await waitUntil(ask, { clock, intervalMs: 2, timeoutMs: limitMs })))
    throw new Error(`not within ${limitMs} ms: ${what}`);
  return clock.nowMs() - fromMs;
}

await runCommandOk(["ip", "link", "set", "lo", "up"]);
await using cluster = await startRealApiServer();
const authority = readFileSync(cluster.authorityFile, "utf8");
const admin = kubernetesClient({ server: cluster.server, authority, token: async () => cluster.token });
const kubectl = async (...args: string[]) => {
  const { code, stdout, stderr } = await cluster.kubectl(args);
  assert.equal(code, 0, stderr);
  return stdout.trim();
};
await kubectl(
  "apply",
  "--server-side",
  "-f",
  "deploy/crd.yaml",
  "-f",
  "deploy/operator.yaml",
  "-f",
  "deploy/host-network.yaml",
);
await kubectl("wait", "--for=condition=Established", "crd/recoveryplans.outlast.dev", "--timeout=30s");
await kubectl("create", "namespace", NAMESPACE);
const fillingFromMs = clock.nowMs();
await each(plans, async (number) => {
  await apply(admin, planAt(number));
  // Each node is a site of one plan.
  const node = { apiVersion: "v1", kind: "Node", metadata: { name: `node-${number}` } };
  await apply(admin, node);
  const addresses = [{ type: "InternalIP", address: addressOf(0, number) }];
  await apply(admin, { ...node, status: { addresses } }, "status");
});
await each(services, (number) => addApplication(admin, number));
const filledMs = clock.nowMs() - fillingFromMs;

// Stub agents, which accept connections and never respond.
const silent = createServer((socket) => socket.on("error", () => socket.destroy()));
await new Promise<void>((done) => silent.listen(PORTS.agent, "0.0.0.0", done));
// Of the DNS servers, only plan 0's in London is real.
const own = addressOf(2, 0);
const { metadata, ...rest } = planAt(0);
const read = parsePlan(JSON.stringify({ ...rest, metadata: { name: metadata.name } }), "plan.yaml");
assert.ok("plan" in read);
await using names = await startDnsBalancer({
  plan: read.plan,
  site: "london",
  stateDirectory: null,
  log: startLog("balancer", "london", clock, () => undefined),
  dnsPort: 0,
  controlPort: CONTROL_PORT,
});
const offered = new Set<string>();
async function take(request: IncomingMessage): Promise<number> {
  const offer = offerSchema.parse(JSON.parse(await text(request)));
  const at = request.socket.localAddress ?? "";
  for (const { hostname } of offer.applications) offered.add(`${at} ${hostname}`);
  if (at !== own) return 204;
  const url = `http://${own}:${CONTROL_PORT}${BALANCER_ROUTES.offers.path}`;
  return (await requestJson(url, AbortSignal.timeout(5_000), offer)).status;
}
const taker = createHttpServer((request, answer) => {
  void take(request).then((status) => answer.writeHead(status).end());
});
await new Promise<void>((done) => taker.listen(PORTS.balancer, "0.0.0.0", done));

const token = join(cluster.directory, "operator.token");
await writeFile(token, await kubectl("create", "token", "outlast-operator", "--namespace=outlast-system"));
const operator = await startProcess(
  outlastCommand(
    "operator",
    "--allow=host-network",
    "--image=outlast:test",
    `--server=${cluster.server}`,
    `--authority-file=${cluster.authorityFile}`,
    `--service-token-file=${token}`,
  ),
  { stdio: ["ignore", "ignore", "inherit"] },
);
const memory = (what: "VmRSS" | "VmHWM") =>
  Number(new RegExp(`${what}:\\s+(\\d+)`).exec(readFileSync(`/proc/${operator.pid}/status`, "utf8"))?.[1]) /
  1024;
try {
  const allOfferedMs = await until(
    "all are offered",
    100_000,
    async () => offered.size === services * SITES.length,
  );
  const changedMs: number[] = [];
  for (let change = 0; change < changes; change += 1) {
    const ip = `198.51.100.${change + 1}`;
    const fromMs = clock.nowMs();
    await setAddress(admin, 0, ip);
    await until(
      "DNS has the new address",
      20_000,
      async () => (await resolve(nameOf(0), names.dnsPort, own)) === ip,
    );
    changedMs.push(clock.nowMs() - fromMs);
    await clock.sleep(100 + 37 * (change % 7));
  }
  await clock.sleep(restS * 1_000);
  const result = {
    filledMs,
    allToldMs: allOfferedMs,
    changedMs,
    atRestMb: memory("VmRSS"),
    mostMb: memory("VmHWM"),
  };
  process.stdout.write(`${JSON.stringify(result)}\n`);
} finally {
  await operator.stop(5_000);
  admin.close();
  taker.closeAllConnections();
  taker.close();
  silent.close();
}

// Runs three sites' DNS servers, three gateways, and stand-ins for the front-ends and agents,
// on loopback addresses, for the tests of `outlast route`.
import { Resolver } from "node:dns/promises";
import { mkdtemp, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AgentHistoryEntry } from "../../../src/core/api/agent-workflows.ts";
import { PORTS, type RoutingPlan } from "../../../src/core/plan/plan.ts";
import { planBalancers } from "../../../src/network/balancer/balancer-client.ts";
import type { DesiredPaths } from "../../../src/network/balancer/data-plane.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { startGateway } from "../../../src/network/balancer/gateway.ts";
import { fetchBalancerStatus } from "../../../src/network/balancer/status-client.ts";
import { loadRoutingPlan } from "../../../src/plan/load.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { CLIENTS_NET, NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

export const SITE_ADDRESSES = {
  paris: `127.${NET}.1.1`,
  frankfurt: `127.${NET}.2.1`,
  london: `127.${NET}.3.1`,
} as const;
export const WEST_CLIENT = `127.${CLIENTS_NET}.1.2`;
export const CENTRAL_CLIENT = `127.${CLIENTS_NET}.2.2`;
export const WAIT_MS = 20_000;

/** The health checks are slow, so that a busy machine neither fails them nor lets their reports go stale. */
const planText = (balancer: string): string => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: ledger }
spec:
  sites:
    - { name: paris, region: eu-west, address: ${SITE_ADDRESSES.paris} }
    - { name: frankfurt, region: eu-central, address: ${SITE_ADDRESSES.frankfurt} }
    - { name: london, region: eu-north, address: ${SITE_ADDRESSES.london} }
  regions:
    - { name: eu-west, gateway: 127.${NET}.101.1, prefixes: [127.${CLIENTS_NET}.1.0/24] }
    - { name: eu-central, gateway: 127.${NET}.102.1, prefixes: [127.${CLIENTS_NET}.2.0/24] }
    - { name: eu-north, gateway: 127.${NET}.103.1, prefixes: [127.${CLIENTS_NET}.3.0/24] }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 12ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  clientRoundTrip: 2ms
  workload: { engine: etcd, replicas: 3 }
  strategy: { kind: distributed, consistency: strong }
  objectives:
    - { survive: site, rto: 60s, rpo: 0s }
  balancer:
    hostname: ledger.example.test
    health: { http: { path: /health/ready }, interval: 1s, timeout: 900ms, fall: 2, rise: 1 }
    ${balancer}
`;

/** The same sites without a workload and without gateways, so that the DNS servers check them. */
const withoutWorkload = (text: string): string =>
  text.replace(/ {2}workload:.*(?= {2}balancer:)/s, "").replaceAll(/gateway: [\d.]+, /g, "");

export interface DrainRig extends AsyncDisposable {
  readonly plan: RoutingPlan;
  readonly planFile: string;
  /** The state directory of all balancers. */
  readonly directory: string;
  /** The sites whose front-ends report that they cannot commit. */
  readonly failing: Set<string>;
  /** The history that the agents return. While it is empty, they lack the route, as without a primary. */
  readonly failovers: AgentHistoryEntry[];
  /** Region → what its gateway last gave its data plane. */
  readonly paths: ReadonlyMap<string, DesiredPaths>;
  readonly warnings: readonly string[];
  start(balancerName: string): Promise<void>;
  stop(balancerName: string): Promise<void>;
  /** Returns the sites with which a DNS server answers this client, in order. */
  resolve(server: string, client: string): Promise<string[]>;
}

/** `balancer` is a line of YAML below `spec.balancer`. */
export async function startDrainRig(
  balancer = "policy: latency",
  { balancerOnly = false } = {},
): Promise<DrainRig> {
  await using stack = new AsyncDisposableStack();
  const directory = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-drain-")), removeTree);
  const planFile = join(directory, "plan.yaml");
  await writeFile(planFile, balancerOnly ? withoutWorkload(planText(balancer)) : planText(balancer));
  const plan = await loadRoutingPlan(planFile);
  const failing = new Set<string>();
  const failovers: AgentHistoryEntry[] = [];
  for (const [site, host] of Object.entries(SITE_ADDRESSES)) {
    const server = createServer((_request, response) => {
      response.writeHead(failing.has(site) ? 503 : 200, { connection: "close" });
      response.end(
        JSON.stringify({ site, because: failing.has(site) ? "disk full" : "committed", evidenceAgeMs: 0 }),
      );
    });
    await new Promise<void>((resolve) => server.listen(plan.balancer.port, host, resolve));
    stack.use(server);
    const agent = createServer((_request, response) => {
      response.writeHead(failovers.length === 0 ? 404 : 200, { connection: "close" });
      response.end(JSON.stringify({ site, items: failovers }));
    });
    await new Promise<void>((resolve) => agent.listen(PORTS.agent, host, resolve));
    stack.use(agent);
  }

  const running = new Map<string, AsyncDisposable & { readonly dnsPort?: number }>();
  const paths = new Map<string, DesiredPaths>();
  const warnings: string[] = [];
  const startPlane = (region: string) => async () => ({
    apply: async (desired: DesiredPaths) => void paths.set(region, desired),
    state: () => ({ plane: "recorder", state: "recording", serial: paths.get(region)?.serial ?? null }),
    generation: () => 0,
    [Symbol.asyncDispose]: async () => void paths.delete(region),
  });
  const start = async (balancerName: string) => {
    const log = startLog("balancer", balancerName, systemClock, (line, level) => {
      if (level !== "info") warnings.push(line);
    });
    const [, region] = balancerName.split("/");
    const common = { plan, stateDirectory: directory, log };
    running.set(
      balancerName,
      region === undefined
        ? await startDnsBalancer({ ...common, site: balancerName, dnsPort: 0 })
        : await startGateway({ ...common, region, startPlane: startPlane(region) }),
    );
  };
  const stop = async (balancerName: string) => {
    await running.get(balancerName)?.[Symbol.asyncDispose]();
    running.delete(balancerName);
  };
  stack.defer(async () => void (await Promise.all([...running.keys()].map(stop))));
  const balancers = planBalancers(plan);
  for (const { name: balancerName } of balancers) await start(balancerName);
  for (const each of balancers)
    await until(`${each.name} has all health reports`, WAIT_MS, async () => {
      const { route, rows } = await fetchBalancerStatus([each]);
      return route !== null && (each.kind === "gateway" || rows.length === plan.regions.length);
    });

  const resolve = async (server: string, client: string) => {
    const port = running.get(server)?.dnsPort;
    if (port === undefined) throw new Error(`${server} is not running`);
    const resolver = new Resolver();
    resolver.setServers([
      `${balancers.find(({ name: balancerName }) => balancerName === server)?.address}:${port}`,
    ]);
    resolver.setLocalAddress(client);
    const addresses = await resolver.resolve4(plan.balancer.hostname);
    return addresses.map((address) => plan.sites.find((site) => site.address === address)?.name ?? address);
  };
  const owned = stack.move();
  return {
    plan,
    planFile,
    directory,
    failing,
    failovers,
    paths,
    warnings,
    start,
    stop,
    resolve,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

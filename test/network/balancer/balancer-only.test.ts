// Tests a plan that consists of a balancer alone, with three DNS servers and three applications on loopback addresses.
// It covers plan → probe → joint verdict → route → DNS answer → status.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { startGateway } from "../../../src/network/balancer/gateway.ts";
import type { BalancerOnlyStatus } from "../../../src/network/balancer/status/assess.ts";
import { balancerStatusExitCode, balancerStatusText } from "../../../src/network/balancer/status/format.ts";
import { queryBalancerOnlyStatus } from "../../../src/network/balancer/status/query.ts";
import { parseBalancerOnlyPlan } from "../../../src/plan/balancer-only/parse.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const PORTS = { controlPort: 17_500, dnsPort: 15_353 };
const APPLICATION_PORT = 18_080;
const at = (site: number, host: number): string => `127.${NET}.${site}.${host}`;
const [PARIS, PARIS_2, FRANKFURT, VIRGINIA] = [at(1, 10), at(1, 11), at(2, 10), at(4, 10)];

/** London is a witness, and Virginia has no DNS server. */
const planText = (more: string, options: string): string => `
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: ${at(1, 1)} }
    - { name: frankfurt, region: eu, address: ${at(2, 1)} }
    - { name: london, region: uk, address: ${at(3, 1)}, witness: true }
    - { name: virginia, region: us }
  ${more}
  balancer:
    hostname: www.shop.test
    port: ${APPLICATION_PORT}
    policy: { primarySecondary: [paris, frankfurt, virginia] }
    targets: { paris: [${PARIS}, ${PARIS_2}], frankfurt: [${FRANKFURT}], virginia: [${VIRGINIA}] }
    health: { http: { path: /healthz }, interval: 150ms, timeout: 150ms, fall: 2, rise: 2 }
    ${options}
`;

async function startWorld(more = "", options = "") {
  const { plan, errors } = parseBalancerOnlyPlan(planText(more, options), "plan.yaml");
  assert.ok(plan !== null, JSON.stringify(errors));
  const stack = new AsyncDisposableStack();
  const failing = new Set<string>();
  const errorRatios = new Map<string, number>();
  for (const address of [PARIS, PARIS_2, FRANKFURT, VIRGINIA]) {
    const server = createServer((_request, response) =>
      response
        .writeHead(failing.has(address) ? 500 : 200, { "content-type": "application/json" })
        .end(JSON.stringify({ errorRatio: errorRatios.get(address) })),
    );
    await once(server.listen(APPLICATION_PORT, address), "listening");
    stack.use(server);
  }
  const common = {
    plan,
    stateDirectory: null,
    log: startLog("balancer", "test", systemClock, () => undefined),
    ...PORTS,
  };
  const servers = new Map<string, AsyncDisposableStack>();
  for (const site of ["paris", "frankfurt", "london"]) {
    const server = stack.use(new AsyncDisposableStack());
    server.use(await startDnsBalancer({ ...common, site }));
    servers.set(site, server);
  }
  return {
    common,
    failing,
    errorRatios,
    servers,
    status: (
      what: string,
      holds: (status: BalancerOnlyStatus) => boolean,
      routingPlan = plan,
    ): Promise<BalancerOnlyStatus> =>
      until(what, 30_000, async () => {
        const status = await queryBalancerOnlyStatus(routingPlan, {
          ...PORTS,
          timeoutMs: 5_000,
          signal: new AbortController().signal,
        });
        return holds(status) ? status : null;
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Waits until these sites' DNS servers all give this answer. */
const answered = (addresses: readonly string[], sites = [1, 2, 3]): Promise<true> =>
  until(`the answer ${addresses.join(", ")}`, 30_000, async () => {
    for (const site of sites) {
      const resolver = new Resolver();
      resolver.setServers([`${at(site, 1)}:${PORTS.dnsPort}`]);
      const found = await resolver.resolve4("www.shop.test").catch((cause: NodeJS.ErrnoException) => {
        if (cause.code === "ESERVFAIL") return [];
        throw cause;
      });
      if (found.map(String).toSorted().join() !== addresses.join()) return null;
    }
    return true;
  });

const causes = ({ problems }: BalancerOnlyStatus): string =>
  problems.map(({ where, what }) => `${where}: ${what}`).join("\n");

test("without a gateway, the DNS servers withhold a failed address, leave a failed site, hold, and return", async () => {
  await using world = await startWorld();
  await answered([PARIS, PARIS_2]);
  const healthy = await world.status("healthy", (status) => status.healthy === true);
  assert.equal(balancerStatusExitCode(healthy), 0);

  world.failing.add(PARIS);
  await answered([PARIS_2]);
  const degraded = await world.status("a failed address", (status) =>
    /paris: an address fails/.test(causes(status)),
  );
  assert.equal(balancerStatusExitCode(degraded), 1);

  world.failing.add(PARIS_2).add(FRANKFURT);
  await answered([VIRGINIA]);
  const metrics = await (await fetch(`http://${at(3, 1)}:${PORTS.controlPort}/metrics`)).text();
  assert.match(metrics, /^outlast_balancer_site_up\{place="paris"\} 0$/m);

  world.failing.add(VIRGINIA);
  const down = await world.status("all down", (status) =>
    /london: .* no site that is up/.test(causes(status)),
  );
  assert.match(balancerStatusText(down), /^virginia +down +\S+ +.*HTTP 500/m);
  await answered([VIRGINIA]);

  world.failing.clear();
  await answered([PARIS, PARIS_2]);
  await world.status("healthy again", (status) => status.healthy === true);
});

test("the others fail over when a site is lost with its DNS server, and status is unknown if none responds", async () => {
  await using world = await startWorld();
  await answered([PARIS, PARIS_2]);
  await world.servers.get("paris")?.disposeAsync();
  await world.status("the stopped DNS server is a known problem", ({ problems }) =>
    problems.some(
      ({ where, severity = "failing", what }) =>
        where === "paris" && severity === "failing" && /does not respond/.test(what),
    ),
  );
  world.failing.add(PARIS).add(PARIS_2);
  await answered([FRANKFURT], [2, 3]);
  for (const server of world.servers.values()) await server.disposeAsync();
  const unknown = await world.status("any status", () => true);
  assert.equal(balancerStatusExitCode(unknown), 5);
  assert.ok(unknown.sites.every(({ state }) => state === "unknown"));
});

test("a gateway checks the same targets, and the DNS servers carry on without it", async () => {
  await using world = await startWorld(`regions: [{ name: eu, gateway: ${at(9, 1)} }]`);
  {
    await using _gateway = await startGateway({
      ...world.common,
      region: "eu",
      startPlane: null,
      dnsServerControlPort: PORTS.controlPort,
    });
    const { balancers } = await world.status("healthy", (status) => status.healthy === true);
    assert.equal(balancers.at(-1)?.name, "gateway/eu");
  }
  world.failing.add(PARIS).add(PARIS_2);
  await answered([FRANKFURT]);
});

test("status is not healthy if the DNS servers still answer with the targets of an earlier plan", async () => {
  await using world = await startWorld();
  await answered([PARIS, PARIS_2]);
  const { plan } = world.common;
  const targets = { ...plan.balancer.targets, paris: [PARIS, at(1, 12)] };
  const edited = { ...plan, balancer: { ...plan.balancer, targets } };
  const unlisted = `london: the DNS server answers with ${PARIS_2}, which the plan does not list`;
  const stale = await world.status(
    "an unlisted target",
    (status) => causes(status).includes(unlisted),
    edited,
  );
  assert.equal(balancerStatusExitCode(stale), 1);
  assert.match(causes(stale), /london: the balancer runs a plan that differs .* in spec.balancer.targets$/m);
});

test("status is not healthy if the geography file cannot be used", async () => {
  const file = `${import.meta.filename}.mmdb`;
  await using world = await startWorld(
    "",
    `geography: { file: "${file}", regions: { eu: { continents: [EU] } }, otherwise: us }`,
  );
  const missing = await world.status("a missing file", (status) =>
    /^paris: the geography file .* there is no such file/m.test(causes(status)),
  );
  assert.equal(balancerStatusExitCode(missing), 1);
});

test("status is not healthy while errors keep a site from returning", async () => {
  await using world = await startWorld("", "gradualReturn: { duration: 1500ms }");
  await answered([PARIS, PARIS_2]);
  world.failing.add(PARIS).add(PARIS_2);
  await answered([FRANKFURT]);
  await world.status("every observer finds paris down", ({ problems }) =>
    problems.some(({ what }) => /the site is down: .*seen from frankfurt, london\)/.test(what)),
  );
  world.errorRatios.set(PARIS, 1);
  world.failing.clear();
  const stopped = await world.status("a stopped return", (status) =>
    /paris: its gradual return has stopped/.test(causes(status)),
  );
  assert.equal(balancerStatusExitCode(stopped), 1);
  world.errorRatios.clear();
  await world.status("healthy again", (status) => status.healthy === true);
});

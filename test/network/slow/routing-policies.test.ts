// Runs a gateway and a DNS server on loopback addresses, with scripted front-ends, and checks the routing options in the
// DNS answers and the metrics.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { mkdtemp, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { BalancerSpec } from "../../../src/core/plan/plan.ts";
import { exampleGeography } from "../../../src/network/balancer/clients/example-geography.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { startGateway } from "../../../src/network/balancer/gateway.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { EDNS_OPTION } from "../../../src/platform/protocols/dns/query.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { CLIENTS_NET, NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { answerData, askOverUdp, dnsQuery, optRecord, subnetOption } from "../balancer/dns-messages.ts";

const CONTROL_PORT = 17_500;
const LIMIT_MS = 20_000;
const base = exampleBalancerPlan({ sites: NET, clients: CLIENTS_NET });

async function startWorld(options: Partial<BalancerSpec>) {
  const timing = { intervalMs: 200, timeoutMs: 190, fall: 3, rise: 1 };
  const plan = { ...base, balancer: { ...base.balancer, port: 18_080, timing, ...options } };
  await using stack = new AsyncDisposableStack();
  const paris = { delayMs: 0, status: 200, errorRatio: 0 };
  for (const [at, { address }] of plan.sites.entries()) {
    const script = at === 0 ? paris : { delayMs: 20 * at, status: 200, errorRatio: 0 };
    const server = createServer((_request, response) => {
      setTimeout(() => response.writeHead(script.status).end(JSON.stringify(script)), script.delayMs);
    }).listen(plan.balancer.port, address ?? "");
    await once(server, "listening");
    stack.defer(() => server[Symbol.asyncDispose]());
  }
  const lines: string[] = [];
  const log = startLog("balancer", "test", systemClock, (line) => lines.push(line));
  const shared = { plan, stateDirectory: null, log, controlPort: CONTROL_PORT };
  const { dnsPort } = stack.use(await startDnsBalancer({ ...shared, site: "london", dnsPort: 0 }));
  stack.use(
    await startGateway({
      ...shared,
      region: "eu-west",
      startPlane: null,
      dnsServerControlPort: CONTROL_PORT,
    }),
  );
  const owned = stack.move();
  /** Returns the sites in the answer for a client address. */
  const sitesFor = async (client: string): Promise<string> => {
    const resolver = new Resolver({ timeout: 2_000, tries: 1 });
    resolver.setLocalAddress(client);
    resolver.setServers([`127.${NET}.3.1:${dnsPort}`]);
    const addresses = await resolver.resolve4(plan.balancer.hostname).catch((): string[] => []);
    return addresses.map((found) => plan.sites.find(({ address }) => address === found)?.name).join();
  };
  return {
    dnsPort,
    paris,
    lines,
    sitesFor,
    routedTo: (site: string, client = `127.${CLIENTS_NET}.1.2`) =>
      until(`${client} is sent to ${site}`, LIMIT_MS, async () => (await sitesFor(client)) === site, 100),
    metric: (host: string, pattern: RegExp) =>
      until(
        `${pattern}`,
        LIMIT_MS,
        async () =>
          pattern.test(await (await fetch(`http://127.${NET}.${host}:${CONTROL_PORT}/metrics`)).text()),
        100,
      ),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

test("a site that responds slowly loses its DNS clients, and gets them back", async () => {
  await using world = await startWorld({
    measuredLatency: { marginRatio: 0.2, minimumGainMs: 5, holdMs: 400 },
  });
  await world.routedTo("paris");
  world.paris.delayMs = 80;
  await world.routedTo("frankfurt");
  await world.metric("101.1", /round_trip_seconds\{place="paris"\} 0\.(0[89]|1)/);
  world.paris.delayMs = 0;
  await world.routedTo("paris");
});

test("a gradual return stops while the site reports errors, and then completes", async () => {
  await using world = await startWorld({ gradualReturn: { durationMs: 4_000, errorToleranceRatio: 0.05 } });
  await world.routedTo("paris");
  world.paris.status = 500;
  await world.routedTo("frankfurt");
  world.paris.status = 200;
  await world.metric("3.1", /route_share_ratio\{region="eu-west",place="paris"\} 0\.[2-9]/);
  assert.match(await world.sitesFor(`127.${CLIENTS_NET}.1.2`), /^(paris|frankfurt)$/);
  world.paris.errorRatio = 0.5;
  await world.metric("101.1", /return_share_ratio\{place="paris"\} 0\n/);
  await world.routedTo("frankfurt");
  assert.equal(world.lines.filter((line) => line.includes('"warning"')).length, 1);
  world.paris.errorRatio = 0;
  await world.metric("3.1", /route_share_ratio\{region="eu-west",place="paris"\} 1\n/);
});

test("a client or client subnet outside the plan's prefixes is located by the geography file", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-geography-"));
  t.after(() => removeTree(directory));
  const file = join(directory, "world.mmdb");
  await writeFile(file, exampleGeography({ [`127.${CLIENTS_NET}.50.0/24`]: { country_code: "DE" } }));
  const regions = { "eu-central": { continents: [], countries: ["DE"], subdivisions: [] } };
  await using world = await startWorld({
    geography: { file, maximumAgeMs: 1e13, regions, otherwise: "eu-west" },
  });
  await world.routedTo("frankfurt", `127.${CLIENTS_NET}.50.2`);
  await world.routedTo("paris", `127.${CLIENTS_NET}.51.2`);
  await world.metric("3.1", /geography_ok 1/);
  const additionals = [optRecord([subnetOption(1, 25, [127, CLIENTS_NET, 50, 128])])];
  const query = dnsQuery(base.balancer.hostname, { additionals });
  const response = await askOverUdp(`127.${NET}.3.1`, world.dnsPort, query);
  assert.deepEqual(answerData(response), [`127.${NET}.2.1`]);
  assert.equal(response.options?.get(EDNS_OPTION.CLIENT_SUBNET)?.[3], 24, "the scope");
});

// A gateway that cannot reach a running agent fails the workload's status, whether it reports that itself or through the
// DNS servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { startProbingGateway } from "../../../src/failover/client-path/probing-gateway.ts";
import { withExternalProblems } from "../../../src/failover/status/external-problems.ts";
import { workloadProblems } from "../../../src/failover/status/problems.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { queryBalancerFindings } from "../../../src/network/balancer/status/workload-findings.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  silentResponse,
  siteResponse,
} from "../../failover/status/example-responses.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const WAIT_MS = 30_000;
const example = examplePostgresPlan();
const addressOf = (site: string) =>
  `127.${NET}.${1 + example.sites.findIndex(({ name }) => name === site)}.1`;
const planWithGateway = (gateway: string) => ({
  ...example,
  sites: example.sites.map((site) => ({ ...site, address: addressOf(site.name) })),
  regions: [{ name: "eu-west", gateway, prefixes: [] }],
  links: exampleBalancerPlan().links,
});
const plan = planWithGateway(`127.${NET}.101.1`);
/** As seen from a host that cannot connect to the gateway. */
const withoutGateway = planWithGateway(`127.${NET}.102.1`);

/** An agent that takes no reports. Its port is open all the same. */
async function startAgent(site: string) {
  const server = createServer((_request, response) =>
    response.writeHead(404, { connection: "close" }).end("{}"),
  );
  await once(server.listen(PORTS.agent, addressOf(site)), "listening");
  return server;
}

async function statusOf(asked: typeof plan, silentSite?: string) {
  const answers = EXAMPLE_SITES.map((site) =>
    site === silentSite
      ? silentResponse(site)
      : siteResponse(site, { readiness: { ageMs: 0, problems: [] } }),
  );
  const findings = await queryBalancerFindings(asked, {
    timeoutMs: 5_000,
    signal: new AbortController().signal,
  });
  const status = withExternalProblems(
    aggregateStatus(asked, answers, { wall: systemClock.wall() }),
    findings,
  );
  return workloadProblems(status)
    .filter(({ what }) => what.startsWith("gateway/eu-west"))
    .map(({ where, code, severity = "failing" }) => `${where} ${code} ${severity}`)
    .join();
}

const becomes = (asked: typeof plan, expected: string) =>
  until(
    `the gateway's problems are "${expected}"`,
    WAIT_MS,
    async () => (await statusOf(asked)) === expected,
  );

test("a gateway that cannot reach a running agent fails the status until the port is open", async () => {
  const common = {
    plan,
    stateDirectory: null,
    log: startLog("balancer", "test", systemClock, () => undefined),
  };
  await using _paris = await startAgent("paris");
  await using _frankfurt = await startAgent("frankfurt");
  assert.equal(await statusOf(plan), "paris BALANCER_SILENT unknown");

  await using _gateway = await startProbingGateway({ ...common, region: "eu-west", startPlane: null });
  await becomes(plan, "london AGENT_PORT_BLOCKED failing");
  assert.equal(await statusOf(plan, "london"), "", "an agent that is down explains the error");

  await using _dns = await startDnsBalancer({ ...common, site: "paris", dnsPort: 0 });
  await becomes(withoutGateway, "london AGENT_PORT_BLOCKED failing");

  await using _london = await startAgent("london");
  await becomes(plan, "");
  await becomes(withoutGateway, "");
});

test("a silent gateway fails the status once gateways are in use, unless its region's sites are down too", async () => {
  const common = {
    plan,
    stateDirectory: null,
    log: startLog("balancer", "test", systemClock, () => undefined),
  };
  const silence = async (asked: typeof plan, silentSite?: string) =>
    (await statusOf(asked, silentSite))
      .split(",")
      .filter((each) => each.includes("BALANCER_SILENT"))
      .join();
  // A tunnel gives every region a gateway address, whether or not a gateway is meant to run there.
  const tunnelled = (asked: typeof plan) => ({ ...asked, eastWest: {} as NonNullable<typeof plan.eastWest> });
  const withSecond = {
    ...plan,
    regions: [...plan.regions, { name: "asia", gateway: `127.${NET}.102.1`, prefixes: [] }],
  };
  const silent = async (asked: typeof plan) => {
    const problems = await queryBalancerFindings(asked, {
      timeoutMs: 5_000,
      signal: AbortSignal.timeout(WAIT_MS),
    });
    return problems.flatMap(({ code, what, severity = "failing" }) =>
      code === "BALANCER_SILENT" && severity !== "warning"
        ? `${/gateway\/[\w-]+|DNS/.exec(what)?.[0]} ${severity}`
        : [],
    );
  };
  assert.deepEqual(await silent(tunnelled(plan)), []);

  {
    await using _dns = await startDnsBalancer({ ...common, site: "paris", dnsPort: 0 });
    assert.equal(await silence(plan), "paris BALANCER_SILENT warning", "no gateway is installed yet");
  }
  await using gateways = new AsyncDisposableStack();
  gateways.use(await startProbingGateway({ ...common, region: "eu-west", startPlane: null }));
  assert.deepEqual(
    await silent(plan),
    ["DNS unknown", "DNS unknown", "DNS unknown"],
    "no DNS server responds",
  );

  await using _dns = await startDnsBalancer({ ...common, site: "paris", dnsPort: 0 });
  await until(
    "the DNS server has a report",
    WAIT_MS,
    async () => (await silence(withoutGateway)) === "" && (await statusOf(withoutGateway)) !== "",
  );
  assert.deepEqual(await silent(withSecond), ["gateway/asia failing"]);
  assert.deepEqual(await silent(tunnelled(withSecond)), []);

  await gateways.disposeAsync();
  await until(
    "the report is stale",
    WAIT_MS,
    async () => (await silence(plan)) === "paris BALANCER_SILENT failing",
  );
  assert.deepEqual(await silent(tunnelled(plan)), ["gateway/eu-west failing"]);
  assert.equal(await silence(plan, "paris"), "paris BALANCER_SILENT warning");
});

// Runs a plan's DNS servers below a private root, and queries them through Unbound with Node's own DNS client. It needs
// a network namespace of its own, and prints the answers of each resolver as JSON.
// argv: DIRECTORY and the addresses of the three sites.
import { Resolver } from "node:dns/promises";
import { addressedSites } from "../../../../src/core/plan/site-address.ts";
import { sendOffer } from "../../../../src/deploy/kubernetes/dns-server-client.ts";
import { startDnsBalancer } from "../../../../src/network/balancer/dns-balancer.ts";
import { startHealthReportPublisher } from "../../../../src/network/balancer/health/report-publisher.ts";
import { parsePlan } from "../../../../src/plan/parse.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { synchronousPlan } from "../../../plan/analysis/plans.ts";
import { until } from "../../../support/until.ts";
import { ROOT_ADDRESS, startDefaultResolver, startRootServer } from "../delegation.ts";

const [directory = "", ...addresses] = process.argv.slice(2);
const LIMIT_MS = 30_000;
const ZONE = "db.example.com";
const HOSTNAME = `shop.eu.${ZONE}`;
const RESOLVERS = {
  default: { address: "127.0.1.1", settings: [] },
  strict: { address: "127.0.2.1", settings: ["qname-minimisation-strict: yes"] },
};

const parsed = parsePlan(
  synchronousPlan({
    ...Object.fromEntries(addresses.map((address, at) => [`sites.${at}.address`, address])),
    "balancer.hostname": HOSTNAME,
    "balancer.targets": { paris: ["192.0.2.1", "2001:db8::1"], frankfurt: ["lb.example.net"] },
    "balancer.dns.zone": ZONE,
    "balancer.dns.records": [
      { name: ZONE, type: "CAA", values: ['0 issue "ca.example.net"'] },
      { name: ZONE, type: "MX", values: ["10 mail.example.net"] },
      { name: ZONE, type: "TXT", values: ["v=spf1 -all"] },
      { name: `large.${ZONE}`, type: "TXT", values: ["k".repeat(3_000)] },
      { name: `fixed.${ZONE}`, type: "A", values: ["192.0.2.9"] },
      { name: `fixed.${ZONE}`, type: "AAAA", values: ["2001:db8::9"] },
      { name: `alias.${ZONE}`, type: "CNAME", values: [HOSTNAME] },
      { name: `_acme-challenge.${HOSTNAME}`, type: "CNAME", values: ["acme.example.net"] },
      { name: `_postgresql._tcp.${ZONE}`, type: "SRV", values: [`0 1 5432 ${HOSTNAME}`] },
    ],
  }),
  "plan.yaml",
);
if (!("plan" in parsed)) throw new Error(JSON.stringify(parsed.errors));
const { plan } = parsed;
const sites = addressedSites(plan.sites);

await runCommandOk(["ip", "link", "set", "lo", "up"]);
for (const address of [ROOT_ADDRESS, ...addresses])
  await runCommandOk(["ip", "address", "add", address, "dev", "lo"]);
await startRootServer(directory, plan, [
  "www.example.com. 60 A 198.51.100.80",
  "lb.example.net. 60 A 198.51.100.2",
  'acme.example.net. 60 TXT "token"',
]);

const startedAt = clock.wall();
const applications = [
  { hostname: `api.web.${ZONE}`, addresses: ["lb.example.net"], ready: true },
  { hostname: `six.${ZONE}`, addresses: ["2001:db8::6"], ready: true },
];
for (const { name: site } of sites) {
  await startDnsBalancer({
    plan,
    site,
    stateDirectory: null,
    log: startLog("balancer", site, clock, () => undefined),
  });
  const offer = { site: "paris", startedAt, sequence: 1, applications };
  const error = await sendOffer(plan, site, offer, AbortSignal.timeout(LIMIT_MS));
  if (error !== null) throw new Error(error);
}

let primary = { site: "paris", epoch: 1 };
let sequence = 0;
const publisher = startHealthReportPublisher(
  plan,
  sites.map(({ name, address }) => ({ site: name, address })),
  LIMIT_MS,
);
function reportHealth(): void {
  sequence += 1;
  const health = sites.map(({ name: site }) => {
    const ableToCommit = site === primary.site;
    return { site, reachable: true, ableToCommit, because: "test", epoch: primary.epoch };
  });
  publisher.publish({ region: "eu-west", startedAt, sequence, sites: health });
}
setInterval(reportHealth, 250);

function clientOf(server: string): Resolver {
  const client = new Resolver({ timeout: 5_000, tries: 1 });
  client.setServers([server]);
  return client;
}
/** Returns the records, or the error's code, such as ENODATA or ENOTFOUND (NXDOMAIN). */
const outcome = (lookup: Promise<unknown>) => lookup.catch((error: NodeJS.ErrnoException) => error.code);

async function untilResolved(server: string, name: string, expected: string): Promise<void> {
  let last = "";
  await until(`${name} is ${expected} at ${server}`, LIMIT_MS, async () => {
    last = String(await outcome(clientOf(server).resolve4(name)));
    return last === expected;
  }).catch((cause: Error) => {
    throw new Error(`${cause.message}; the last answer was ${last}`);
  });
}

await untilResolved(ROOT_ADDRESS, "www.example.com", "198.51.100.80");
for (const { address } of sites) await untilResolved(address, HOSTNAME, "192.0.2.1");

const answers: Record<string, Record<string, unknown>> = {};
for (const [name, { address, settings }] of Object.entries(RESOLVERS)) {
  await startDefaultResolver(directory, address, settings);
  await untilResolved(address, "root.example.net", ROOT_ADDRESS);
  const client = clientOf(address);
  const joined = async (lookup: Promise<string[][]>) => (await lookup).map((strings) => strings.join(""));
  const lookups = {
    routedA: () => client.resolve4(HOSTNAME),
    routedAaaa: () => client.resolve6(HOSTNAME),
    staticA: () => client.resolve4(`fixed.${ZONE}`),
    staticAaaa: () => client.resolve6(`fixed.${ZONE}`),
    cname: () => client.resolveCname(`alias.${ZONE}`),
    throughCname: () => client.resolve4(`alias.${ZONE}`),
    txt: () => joined(client.resolveTxt(ZONE)),
    txtOverTcp: () => joined(client.resolveTxt(`large.${ZONE}`)),
    acme: () => joined(client.resolveTxt(`_acme-challenge.${HOSTNAME}`)),
    caa: async () => (await client.resolveCaa(ZONE)).map(({ critical, issue }) => `${critical} ${issue}`),
    mx: async () => (await client.resolveMx(ZONE)).map(({ priority, exchange }) => `${priority} ${exchange}`),
    srv: async () =>
      (await client.resolveSrv(`_postgresql._tcp.${ZONE}`)).map(
        (each) => `${each.priority} ${each.weight} ${each.port} ${each.name}`,
      ),
    ns: async () => (await client.resolveNs(ZONE)).toSorted(),
    soa: async () => (await client.resolveSoa(ZONE)).hostmaster,
    applicationCname: () => client.resolve4(`api.web.${ZONE}`),
    applicationAaaa: () => client.resolve6(`six.${ZONE}`),
    emptyNonTerminal: () => client.resolve4(`eu.${ZONE}`),
    missing: () => client.resolve4(`missing.${ZONE}`),
    parent: () => client.resolve4("www.example.com"),
  };
  const found: Record<string, unknown> = {};
  for (const [what, lookUp] of Object.entries(lookups)) found[what] = await outcome(lookUp());
  answers[name] = found;
}

// The name changes from address records to a CNAME, which the resolvers see once their cached records have expired.
primary = { site: "frankfurt", epoch: 2 };
for (const { address } of Object.values(RESOLVERS)) await untilResolved(address, HOSTNAME, "198.51.100.2");

// Exiting ends the namespace and all of its processes.
process.stdout.write(`${JSON.stringify(answers)}\n`, () => process.exit(0));

// Changes a running cluster with `outlast apply` under load, while the command and agents are killed.
import assert from "node:assert/strict";
import { POSTGRESQL_PORTS } from "../../../../src/engines/postgresql/ports.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { eventually } from "../../../support/until.ts";
import { AUDIT_QUERY, CREATE_PAYMENTS, shopClient, startLiveClient } from "../live-client.ts";
import {
  createTokenCommand,
  logStep,
  type ManualPageSession,
  startManualPageSession,
  writeCommand,
} from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const SITES = { paris: "192.0.2.10", frankfurt: "192.0.2.11", london: "192.0.2.12", madrid: "192.0.2.13" };
type SiteName = keyof typeof SITES;
const [GATEWAY, VIRTUAL_IP, GATEWAY_CLIENT] = ["192.0.2.20", "10.79.0.1", "192.0.2.31"];
const FIRST: readonly SiteName[] = ["paris", "frankfurt", "london"];
const SOCKET = "-h /var/lib/outlast/agent/shop/member/socket -U postgres";
const STATUS = "outlast status -f /etc/outlast/plan.yaml";
const APPLY = "outlast apply -f next.yaml --yes";
const STEP_MS = 90_000;

/** The lease is long, so that a busy machine causes no failover. */
const planOf = (sites: readonly SiteName[], rto: string, fence = "3s") => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
${sites.map((name) => `    - { name: ${name}, region: ${name}, address: ${SITES[name]} }`).join("\n")}
  regions: [{ name: clients, gateway: ${GATEWAY}, prefixes: [192.0.2.0/24] }]
  links:
${sites.flatMap((a, at) => sites.slice(at + 1).map((b) => `    - { between: [${a}, ${b}], roundTrip: 10ms }`)).join("\n")}
  workload: { engine: postgresql }
  strategy: { kind: transaction-replication, mode: synchronous, tolerance: 5s, lease: { ticket: 2s, fence: ${fence} } }
  objectives: [{ survive: site, rto: ${rto}, rpo: 0s }]
  backup: { external: true }
  balancer: { hostname: shop.example.test, readers: {}, health: { interval: 1s, timeout: 1s } }
`;

const untilPrinted = (page: ManualPageSession, server: string, command: string, expected: RegExp) =>
  eventually(
    `${command} at ${server}`,
    STEP_MS,
    async () => assert.match(await page.try(server, command), expected),
    1_000,
  );

/** Keeps one session busy. The result ends it, and rejects if it was ever interrupted. */
async function holdSession(host: string, port: number): Promise<() => Promise<void>> {
  let client = shopClient(host, undefined, port);
  await eventually(`a session at ${host}:${port}`, STEP_MS, async () => {
    client = shopClient(host, undefined, port);
    await client.connect();
  });
  const stop = new AbortController();
  const querying = (async () => {
    while (!stop.signal.aborted) {
      await client.query("SELECT 1");
      await clock.sleep(25);
    }
  })().then(
    () => null,
    (cause: unknown) => `${host}:${port}: ${String(cause)}`,
  );
  return async () => {
    stop.abort();
    assert.equal(await querying, null);
    await client.end();
  };
}

async function install(page: ManualPageSession, site: SiteName, plan: string): Promise<void> {
  await page.type(site, `ip route add ${GATEWAY_CLIENT} via ${GATEWAY} dev eth0 onlink`);
  await page.type(site, writeCommand("shop.yaml", plan));
  await page.type(site, `outlast install -f shop.yaml --site ${site} --join join-token`);
}

async function startCluster(page: ManualPageSession): Promise<void> {
  const plan = planOf(FIRST, "60s");
  await page.each("apt-get install --yes ./outlast_*.deb && systemctl disable --now postgresql");
  await page.each(writeCommand("shop.yaml", plan));
  await page.type("paris", createTokenCommand("shop.yaml"));
  await Promise.all(FIRST.map((site) => install(page, site, plan)));
  await page.type("paris", "outlast certificates token -f shop.yaml --region clients >gateway-token");
  await page.type(
    "gateway",
    "sysctl -q net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0",
  );
  await page.type("gateway", "outlast install -f shop.yaml --region clients --join gateway-token");
  const routes = `ip address add ${GATEWAY_CLIENT}/32 dev wire && ip route add ${VIRTUAL_IP} via ${GATEWAY} dev wire onlink src ${GATEWAY_CLIENT}`;
  await runCommandOk(["sh", "-c", routes]);
  await page.type("paris", STATUS);
  await page.type(
    "paris",
    `psql ${SOCKET} -c "CREATE ROLE app LOGIN PASSWORD 'app-password'" -c "CREATE DATABASE shop"`,
  );
  await page.type(
    "paris",
    `pgbench ${SOCKET} --initialize --quiet shop && psql ${SOCKET} -c "${CREATE_PAYMENTS}" shop`,
  );
}

async function refuseBadPlans(page: ManualPageSession): Promise<void> {
  const plan = planOf(FIRST, "70s");
  for (const [text, cause] of [
    [`${plan}  hooks: { onRoleChange: { command: [/bin/true] } }\n`, /spec\.hooks needs 'outlast install'/],
    [plan.replace("name: shop", "name: bank"), /belongs to the workload bank/],
    [planOf(["paris", "frankfurt"], "70s").replace("tolerance", "trigger: human, tolerance"), /1 site is left|quorum/],
    [planOf([...FIRST, "madrid"], "70s"), /first run 'outlast install --site madrid'/],
  ] as const) {
    await page.type("london", writeCommand("next.yaml", text));
    const { code, stderr } = await page.server("london").type(APPLY);
    assert.match(stderr, cause);
    assert.equal(code, 4, stderr);
  }
  assert.match(await page.type("london", "outlast apply -f shop.yaml"), /Nothing needs to change/);
}

/** Kills the command once it has printed `line`, then kills an agent, and runs the command again. */
async function applyWithKills(
  page: ManualPageSession,
  plan: string,
  line: string,
  victim: SiteName,
): Promise<void> {
  await page.type("london", writeCommand("next.yaml", plan));
  const awaitLine = `until grep -q '${line}' out; do kill -0 $! || { cat out; exit 1; }; sleep 0.1; done`;
  await page.type("london", `: >out; ${APPLY} >out 2>&1 & ${awaitLine}; kill -KILL $!`);
  await page.type(victim, "systemctl kill --kill-whom=main --signal=KILL outlast-agent");
  logStep(await page.type("london", APPLY));
  await page.type("london", STATUS);
}

async function changeCluster({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, { ...SITES, gateway: GATEWAY });
  await startCluster(page);
  await using client = startLiveClient(SITES);
  assert.equal(await client.nextWrites(), "paris");
  logStep("the cluster serves");
  await refuseBadPlans(page);

  const { readWrite, readOnly } = POSTGRESQL_PORTS;
  const sessions = await Promise.all([
    holdSession(SITES.paris, readWrite),
    holdSession(SITES.london, readOnly),
    holdSession(VIRTUAL_IP, readWrite),
    holdSession(VIRTUAL_IP, readOnly),
  ]);
  const gatewayLog = "journalctl -u outlast-balancer -o cat";
  await page.type("london", writeCommand("next.yaml", planOf(FIRST, "90s", "4s")));
  assert.match(await page.type("london", `${APPLY} --dry-run`), /rto: 60s → 90s\n.*no connection is reset/s);
  logStep(await page.type("london", APPLY));
  await untilPrinted(page, "gateway", gatewayLog, /revision 1 of the plan takes effect/);
  await page.type("london", STATUS);
  assert.match(
    await page.type("paris", "outlast apply -f /etc/outlast/plan.yaml"),
    /Nothing needs to change/,
  );
  assert.match(
    await page.type("paris", "outlast install --site paris -f shop.yaml"),
    /keeps .*spec\.objectives/,
  );

  const withMadrid = planOf([...FIRST, "madrid"], "90s", "4s");
  await install(page, "madrid", withMadrid);
  await applyWithKills(page, withMadrid, "stored revision", "frankfurt");
  await untilPrinted(page, "gateway", gatewayLog, /revision 2 of the plan takes effect/);
  // The gateway's readers may have been at the site whose agent was killed.
  for (const end of sessions.slice(0, 3)) await end();
  await sessions[3]?.().catch((cause: Error) => logStep(cause.message));

  await applyWithKills(
    page,
    planOf(["frankfurt", "london", "madrid"], "90s", "4s"),
    "switched over",
    "madrid",
  );
  const primary = await client.nextWrites("paris");
  await (await holdSession(VIRTUAL_IP, readWrite))();
  await client.stop();
  for (const site of [primary, "madrid"])
    await eventually(`${site} has every write`, STEP_MS, async () =>
      client.assertComplete(await page.type(site, `psql ${SOCKET} -XAtq -c "${AUDIT_QUERY}" shop`), site),
    );
  await untilPrinted(
    page,
    "paris",
    "systemctl is-active outlast-agent outlast-balancer",
    /^failed\nfailed\n$/,
  );
  assert.equal(await page.try("paris", "pgrep -u outlast"), "");
  assert.notEqual(
    await page.type("paris", "find /var/lib/outlast/agent -name PG_VERSION"),
    "",
    "the data stays",
  );
  assert.doesNotMatch(await page.type("paris", "outlast uninstall --with-data shop"), /warning/);
}

await testOnServers(
  import.meta.url,
  { release: "13" },
  { "an objective is changed, a site added and the primary's removed, under load": changeCluster },
);

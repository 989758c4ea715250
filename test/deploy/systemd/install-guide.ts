// Installs the tutorial's cluster, runs the commands of docs/how-to/install.md on its emulated servers, and checks their effects.
// An application writes throughout, and must lose no acknowledged write.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { eventually, until } from "../../support/until.ts";
import { AUDIT_QUERY, CREATE_PAYMENTS, type LiveClient, startLiveClient } from "./live-client.ts";
import { readServersPages, siteAddresses } from "./manual-page.ts";
import { type ManualPageSession, startManualPageSession, writeCommand } from "./run-manual-page.ts";
import type { ServerLab } from "./test-on-servers.ts";

const GATEWAY_ADDRESS = "192.0.2.20";
const GATEWAY_SECTION = "Add a gateway";
const DATABASE_PID = "pgrep -o -x -u outlast postgres";
const AGENT = "/var/lib/outlast/agent/shop";
const SOCKET = `-h ${AGENT}/member/socket -U postgres`;
const SITES = ["paris", "frankfurt", "london"];

const psql = (sql: string): string => `psql -XAtq ${SOCKET} -c "${sql}" shop`;
const withLongerRto = (plan: string): string => plan.replace("rto: 5s", "rto: 30s");

const untilRtoIsApplied = (page: ManualPageSession, server: string, service: "agent" | "balancer") =>
  eventually(
    `the ${service} of ${server} has the applied RTO objective`,
    30_000,
    async () => {
      const record = await page.type(server, `cat /var/lib/outlast/${service}/shop/applied-plan.json`);
      assert.equal(JSON.parse(record).settings.objectives[0].rto, "30s");
    },
    500,
  );

/** The section "Change the plan". `withMadrid` adds a site that is not installed yet. */
async function changePlan(page: ManualPageSession, client: LiveClient, plan: string, withMadrid: string) {
  const primary = await client.nextWrites("paris");
  const session = () => page.type(primary, psql("SELECT pid FROM pg_stat_activity WHERE usename = 'app'"));
  const records = () => Promise.all(SITES.map((site) => page.type(site, `cat ${AGENT}/applied-plan.json`)));
  const apply = async (text: string) => {
    await page.type("paris", writeCommand("shop.yaml", withLongerRto(text)));
    return await page.try("paris", "outlast apply -f shop.yaml --yes 2>&1; echo exit code $?");
  };
  const [sessionBefore, recordsBefore] = [await session(), await records()];
  for (const [rejected, reason] of [
    [withMadrid, /no agent of madrid answers[^]*exit code 4/],
    [plan.replace("/mnt/shared/backups", "/mnt/other"), /needs 'outlast install'[^]*exit code 4/],
    [plan.replace("name: shop", "name: bank"), /bank[^]*exit code [24]/],
  ] as const) {
    assert.match(await apply(rejected), reason);
    assert.deepEqual(await records(), recordsBefore);
  }
  assert.match(await apply(plan), /rto: 5s → 30s\nEffect:\n {2}no connection is reset\n[^]*exit code 0/);
  for (const site of SITES) await untilRtoIsApplied(page, site, "agent");
  for (const server of [...SITES, "gateway"]) await untilRtoIsApplied(page, server, "balancer");
  await client.nextWrites();
  assert.equal(await session(), sessionBefore, "the application kept its connection");
}

/** `setupOf` returns the script that runs on a server before systemd. */
export async function followInstallGuide(
  { network, postgresqlVersion }: ServerLab,
  setupOf?: (name: string) => string,
): Promise<void> {
  const { tutorial, installGuide: typed, plans, sql } = readServersPages(postgresqlVersion);
  const addresses: Readonly<Record<string, string>> = {
    ...siteAddresses(plans[2]),
    gateway: GATEWAY_ADDRESS,
  };
  await using page = await startManualPageSession(network, {}, setupOf);
  const boot = async (name: string, plan: string) => {
    await page.boot(name, addresses[name] ?? assert.fail(`the page has no server ${name}`));
    await page.type(name, writeCommand("shop.yaml", plan));
    // The package is already in the server's root, so this does what its installation would.
    if (name !== "gateway") await page.type(name, "systemctl enable --now postgresql");
  };

  for (const name of SITES) await boot(name, plans[0]);
  await page.type("paris", writeCommand("shop.sql", sql));
  for (const heading of ["Install", "Check the cluster", "Create your database"])
    await page.section(tutorial, heading);
  await page.type("paris", `pgbench ${SOCKET} --initialize --quiet shop && ${psql(CREATE_PAYMENTS)}`);
  const authority = await page.type("paris", `cat ${AGENT}/certificates/ca.crt`);
  await using client = startLiveClient(siteAddresses(plans[0]), authority);
  await client.nextWrites();
  const untilHealthy = () => page.type("paris", "outlast status");

  let databasePid = "";
  const before: Readonly<Record<string, () => Promise<unknown>>> = {
    [GATEWAY_SECTION]: async () => {
      await page.each(writeCommand("shop.yaml", plans[1]));
      await page.section(typed, GATEWAY_SECTION, ({ server }) => server !== "gateway");
      await boot("gateway", plans[1]);
    },
    "Upgrade Outlast": async () => (databasePid = await page.type("paris", DATABASE_PID)),
    "Add a site": async () => {
      await page.each(writeCommand("shop.yaml", withLongerRto(plans[2])));
      await boot("madrid", withLongerRto(plans[2]));
    },
    "Remove a site": () => page.each(writeCommand("shop.yaml", withLongerRto(plans[1]))),
    "Replace a failed server": async () => {
      await page.lose("london");
      await boot("london", plans[1]); // an outdated file
    },
    Uninstall: async () => {
      const primary = await client.nextWrites();
      await client.stop();
      client.assertComplete(await page.type(primary, psql(AUDIT_QUERY)), primary);
    },
  };
  const after: Readonly<Record<string, () => Promise<void>>> = {
    [GATEWAY_SECTION]: async () => {
      // This process is a client of that region.
      const resolver = new Resolver({ timeout: 1_000 });
      resolver.setServers(["192.0.2.10"]);
      const resolve = () => resolver.resolve4("shop.example.test").catch(() => null);
      assert.deepEqual(await until("the hostname resolves", 30_000, resolve), ["192.0.2.10"]);
      // A service that rejects its plan is not restarted in a loop, and its message has error priority in the journal.
      const plan = "/etc/outlast/plan.yaml";
      await page.try("gateway", `cp ${plan} kept; echo broken >${plan}; systemctl restart outlast-balancer`);
      assert.equal(await page.try("gateway", "systemctl is-failed outlast-balancer"), "failed\n");
      const firstError = () => page.type("gateway", "journalctl -u outlast-balancer -p err -o cat | head -1");
      const logged = await until("the error is logged", 30_000, async () => (await firstError()) || null);
      assert.match(logged, /^outlast: PLAN_INVALID/);
      await page.type("gateway", `cp kept ${plan} && systemctl start outlast-balancer`);
      assert.match(await page.try("gateway", "apt-get remove --yes outlast"), /STILL_INSTALLED/);
    },
    "Switch over for maintenance": () =>
      page.step("Change the plan", () => changePlan(page, client, plans[1], plans[2])),
    "Upgrade Outlast": async () => {
      assert.equal(await page.type("paris", DATABASE_PID), databasePid, "the database kept running");
      const journal = await page.type("paris", "journalctl -u outlast-agent -o cat");
      assert.match(journal, /epoch/);
      assert.doesNotMatch(journal, /FENCE_CHANGED|FENCE_MISSING/, "the fence needed no repair");
    },
    "Add a site": async () => assert.match(await untilHealthy(), /^ +madrid: /m),
    "Remove a site": async () => assert.doesNotMatch(await untilHealthy(), /^ +madrid: /m),
    "Replace a failed server": async () => {
      assert.match(await page.type("london", `psql ${SOCKET} -Atl`), /^shop\|app\|/m);
      for (const service of ["agent", "balancer"] as const) await untilRtoIsApplied(page, "london", service);
    },
    Uninstall: async () => {
      const left =
        "ls -d /etc/outlast/*.yaml /etc/systemd/system/outlast* /var/cache/outlast /usr/bin/outlast 2>/dev/null || true";
      assert.equal(await page.type("london", left), "");
      assert.notEqual(await page.type("london", "ls /var/lib/outlast/agent/shop"), "", "the data stays");
    },
  };

  const headings = new Set(typed.map(({ heading }) => heading));
  for (const heading of Object.keys({ ...before, ...after }))
    assert.ok(headings.has(heading), `the page has no commands under ${heading}`);
  for (const heading of headings) {
    await before[heading]?.();
    await page.section(typed, heading, ({ server }) => heading !== GATEWAY_SECTION || server === "gateway");
    await page.step(`${heading}: checks`, async () => {
      await after[heading]?.();
      if (heading !== "Uninstall") await client.nextWrites();
    });
  }
}

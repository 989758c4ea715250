// Installs the tutorial's cluster, runs the commands of docs/how-to/install.md on its emulated servers, and checks their effects.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { until } from "../../support/until.ts";
import { readServersPages, siteAddresses } from "./manual-page.ts";
import { startManualPageSession, writeCommand } from "./run-manual-page.ts";
import type { ServerLab } from "./test-on-servers.ts";

const GATEWAY_ADDRESS = "192.0.2.20";
const GATEWAY_SECTION = "Add a gateway";
const DATABASE_PID = "pgrep -o -x -u outlast postgres";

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

  let databasePid = "";
  const before: Readonly<Record<string, () => Promise<unknown>>> = {
    [GATEWAY_SECTION]: async () => {
      await page.each(writeCommand("shop.yaml", plans[1]));
      await page.section(typed, GATEWAY_SECTION, ({ server }) => server !== "gateway");
      await boot("gateway", plans[1]);
    },
    "Upgrade Outlast": async () => (databasePid = await page.type("paris", DATABASE_PID)),
    "Add a site": async () => {
      await page.each(writeCommand("shop.yaml", plans[2]));
      await boot("madrid", plans[2]);
    },
    "Remove a site": () => page.each(writeCommand("shop.yaml", plans[1])),
    "Replace a failed server": async () => {
      await page.lose("london");
      await boot("london", plans[1]);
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
    "Upgrade Outlast": async () => {
      assert.equal(await page.type("paris", DATABASE_PID), databasePid, "the database kept running");
      const journal = await page.type("paris", "journalctl -u outlast-agent -o cat");
      assert.match(journal, /epoch/);
      assert.doesNotMatch(journal, /FENCE_CHANGED|FENCE_MISSING/, "the fence needed no repair");
    },
    "Replace a failed server": async () => {
      const databases = "psql -h /var/lib/outlast/agent/shop/member/socket -U postgres -Atl";
      assert.match(await page.type("london", databases), /^shop\|app\|/m);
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
  for (const name of Object.keys(siteAddresses(plans[1]))) await boot(name, plans[0]);
  await page.type("paris", writeCommand("shop.sql", sql));
  for (const heading of ["Install", "Check the cluster", "Create your database"])
    await page.section(tutorial, heading);
  for (const heading of headings) {
    await before[heading]?.();
    await page.section(typed, heading, ({ server }) => heading !== GATEWAY_SECTION || server === "gateway");
    await after[heading]?.();
  }
}

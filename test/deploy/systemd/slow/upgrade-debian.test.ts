// Follows "Upgrade the operating system" in docs/how-to/upgrade.md under a live client: each site in turn runs a real
// `apt-get dist-upgrade` from Debian 12 to 13, and reboots. The servers have no internet access, so their root already has
// the new release's sources and downloaded packages.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { addDebianLayer, APT_UPDATE, type DebianRoot } from "../../../support/debian-root.ts";
import { AUDIT_QUERY, psqlCommand, startLiveClient } from "../live-client.ts";
import { manualCommands } from "../manual-page.ts";
import { ADOPTION_SECTION, readAdoptionGuide, startPlainCluster } from "../plain-cluster.ts";
import { logStep, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const UPGRADE_TIMEOUT_MS = 1_200_000;
const STATUS = "outlast status -f shop.yaml";

const downloadDebian13 = (root: DebianRoot) =>
  addDebianLayer(
    root,
    "the downloads for an upgrade to Debian 13",
    `sed -i s/bookworm/trixie/ /etc/apt/sources.list && ${APT_UPDATE} && apt-get -q -y --download-only dist-upgrade postgresql-`,
  );

async function upgradeDebian({ network, postgresqlVersion }: ServerLab): Promise<void> {
  const { commands, plan, addresses } = readAdoptionGuide(postgresqlVersion);
  const guide = manualCommands(readFileSync("docs/how-to/upgrade.md", "utf8"));
  await using page = await startManualPageSession(network, addresses);
  await page.each(writeCommand("shop.yaml", plan));
  await startPlainCluster(page, postgresqlVersion, addresses);
  await page.type("paris", psqlCommand("CREATE TABLE customers (name text PRIMARY KEY)", "shop"));
  await page.section(commands, ADOPTION_SECTION);
  await using client = startLiveClient(addresses);

  const upgrade = async (name: string, primary: string) => {
    for (const { command } of guide.filter(({ heading }) => heading === "Upgrade a standby")) {
      if (command === "reboot") await page.server(name).reboot();
      else if (command.startsWith("apt-get "))
        await page.type(name, `DEBIAN_FRONTEND=noninteractive ${command}`, UPGRADE_TIMEOUT_MS);
      else await page.type(name, command);
      assert.equal(await client.nextWrites(), primary, `after ${command} on ${name}`);
    }
    assert.match(await page.type(name, "cat /etc/debian_version"), /^13\./);
    logStep(`${name} runs Debian 13`);
  };

  await upgrade("london", "paris");
  assert.match(await page.type("paris", STATUS), /customers_pkey/, "the status names the index to rebuild");
  await upgrade("frankfurt", "paris");
  await page.section(guide, "Switch over and rebuild indexes");
  await upgrade("paris", "frankfurt");
  assert.doesNotMatch(await page.type("paris", STATUS), /collation/i);

  // The upgraded cluster still fails over.
  await page.lose("frankfurt");
  const primary = await client.nextWrites("frankfurt");
  await client.stop();
  client.assertComplete(await page.type(primary, psqlCommand(AUDIT_QUERY, "shop")), primary);
}

await testOnServers(
  import.meta.url,
  { release: "12", extendRoot: downloadDebian13 },
  {
    "a cluster is upgraded to Debian 13 one site at a time, and loses no acknowledged write": upgradeDebian,
  },
);

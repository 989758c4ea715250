// Replaces the package of release 0.1.0 with this one, one site at a time and under a live client. Whatever the mix
// of releases, only the primary admits clients.
import assert from "node:assert/strict";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { join } from "node:path";
import { earlierRelease, LAST_RELEASE } from "../../../released/earlier-release.ts";
import { admitsClients, AUDIT_QUERY, psqlCommand, startLiveClient } from "../live-client.ts";
import {
  ADOPTION_SECTION,
  isPackageInstallation,
  readAdoptionGuide,
  startPlainCluster,
} from "../plain-cluster.ts";
import { startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { buildDebianPackage, type ServerLab, testOnServers } from "../test-on-servers.ts";

const AGENT_PID = "systemctl show --value --property MainPID outlast-agent";
const DATABASE_PID = "pgrep -o -x postgres";
/** The released cluster runs in clear text, which fails the status unless the plan asks for it. */
const STATUS = `sed "/^spec:/a\\  certificates: none" shop.yaml >clear-text.yaml && outlast status -f clear-text.yaml`;

async function addReleasedPackage(files: string): Promise<void> {
  await buildDebianPackage(await earlierRelease(LAST_RELEASE), join(files, "root/released"));
}

async function replaceAgents({ network, postgresqlVersion }: ServerLab): Promise<void> {
  // The release is installed by its own guide.
  const guide = await runCommandOk(["git", "show", `${LAST_RELEASE}:docs/how-to/adopt.md`]);
  const { commands, plan, addresses } = readAdoptionGuide(postgresqlVersion, guide.stdout);
  await using page = await startManualPageSession(network, addresses);
  await page.each(`apt-get install --yes ./released/outlast_*.deb && ${writeCommand("shop.yaml", plan)}`);
  await startPlainCluster(page, postgresqlVersion, addresses);
  await page.section(commands, ADOPTION_SECTION, (line) => !isPackageInstallation(line));
  await using client = startLiveClient(addresses);

  const assertOnlyPrimary = async (primary: string) => {
    assert.equal(await client.nextWrites(), primary);
    for (const [name, address] of Object.entries(addresses))
      assert.equal(await admitsClients(address), name === primary, `the fence of ${name}`);
  };
  const replaceAgent = async (name: string) => {
    const agent = (await page.type(name, AGENT_PID)).trim();
    const database = await page.type(name, DATABASE_PID);
    const checksum = "cksum /usr/lib/outlast/dist/cli/main.js";
    const released = await page.type(name, checksum);
    await page.type(name, "apt-get install --yes --reinstall --allow-downgrades ./outlast_*.deb");
    assert.notEqual(await page.type(name, checksum), released);
    await page.type(name, "systemctl reload outlast-agent && systemctl restart outlast-balancer");
    await page.type(name, `while ${AGENT_PID} | grep -qx -e 0 -e ${agent}; do sleep 0.1; done`);
    await page.type(name, STATUS);
    assert.equal(await page.type(name, DATABASE_PID), database, "the database kept running");
  };
  const switchOver = async (to: string) => {
    await page.type(
      to,
      `outlast switchover -f shop.yaml --token-file /var/lib/outlast/agent/shop/token --to ${to}`,
    );
    await page.type(to, STATUS);
    await assertOnlyPrimary(to);
  };

  await assertOnlyPrimary("paris");
  await replaceAgent("frankfurt");
  await assertOnlyPrimary("paris");
  await switchOver("frankfurt");
  await replaceAgent("paris");
  await assertOnlyPrimary("frankfurt");

  // Frankfurt's fence was installed by the old agent. It must lapse while clients can still reach the site.
  const peers = `${addresses["paris"]}, ${addresses["london"]}`;
  await page.type(
    "frankfurt",
    `nft 'table ip partition { chain incoming { type filter hook input priority 0; ip saddr { ${peers} } drop; }; }'`,
  );
  const successor = await client.nextWrites("frankfurt");
  await assertOnlyPrimary(successor);
  await page.type("frankfurt", "nft delete table ip partition");
  await page.type("frankfurt", STATUS);
  if (successor === "london") await switchOver("paris");
  await replaceAgent("london");
  await assertOnlyPrimary("paris");

  await client.stop();
  client.assertComplete(await page.type("paris", psqlCommand(AUDIT_QUERY, "shop")), "paris");
}

await testOnServers(
  import.meta.url,
  { release: "12", addFiles: addReleasedPackage },
  {
    "agents of 0.1.0 are replaced, and their fences stay correct": replaceAgents,
  },
);

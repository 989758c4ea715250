// Debian 11 is too old for the three-server tutorial. Its reader is told so before anything is changed.
import assert from "node:assert/strict";
import { readServersPage, siteAddresses } from "../manual-page.ts";
import { startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

async function isRefused({ network, postgresqlVersion }: ServerLab): Promise<void> {
  const [written] = readServersPage().plans;
  await using page = await startManualPageSession(network, { paris: siteAddresses(written)["paris"] ?? "" });
  await page.type("paris", "apt-get install --yes postgresql ./outlast_*.deb");
  const plans = {
    "the tutorial's version": written,
    "the release's version": readServersPage(postgresqlVersion).plans[0],
    "no version": written.replace(/, version: "\d+"/, ""),
  };
  for (const [variant, plan] of Object.entries(plans)) {
    await page.type("paris", writeCommand("ledger.yaml", plan));
    const { code, stderr } = await page.server("paris").type("outlast install --site paris -f ledger.yaml");
    process.stdout.write(`${variant}:\n${stderr}`);
    assert.notEqual(code, 0, variant);
    assert.match(stderr, /(postgresql|nftables|\bnft\b).*\b(15 to 18|or later|minimum)/is, variant);
    const created =
      "ls -d /etc/outlast /etc/systemd/system/outlast* /var/lib/outlast 2>/dev/null; getent passwd outlast";
    assert.equal(await page.try("paris", created), "", variant);
  }
}

await testOnServers(
  import.meta.url,
  { release: "11" },
  {
    "install is refused with the minimum version, and changes nothing": isRefused,
  },
);

// Debian 11 is too old for the three-server tutorial. Its reader is told so before anything is changed.
import assert from "node:assert/strict";
import { readServersPages, siteAddresses } from "../manual-page.ts";
import { startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

async function isRefused({ network, postgresqlVersion }: ServerLab): Promise<void> {
  const [written] = readServersPages().plans;
  await using page = await startManualPageSession(network, { paris: siteAddresses(written)["paris"] ?? "" });
  await page.type("paris", "apt-get install --yes postgresql ./outlast_*.deb");
  const refusals = [
    [written, /^outlast: TOOL_TOO_OLD nftables 0\.9\.8 .*minimum is 1\./],
    [
      readServersPages(postgresqlVersion).plans[0],
      /^outlast: PLAN_INVALID [^]*postgresql .*15 to \d+, got "13"/,
    ],
  ] as const;
  for (const [plan, refusal] of refusals) {
    await page.type("paris", writeCommand("ledger.yaml", plan));
    const { code, stderr } = await page.server("paris").type("outlast install --site paris -f ledger.yaml");
    assert.notEqual(code, 0);
    assert.match(stderr, refusal);
    const created =
      "ls -d /etc/outlast /etc/systemd/system/outlast* /var/lib/outlast 2>/dev/null; getent passwd outlast";
    assert.equal(await page.try("paris", created), "");
  }
}

await testOnServers(
  import.meta.url,
  { release: "11" },
  {
    "install is refused with the minimum version, and changes nothing": isRefused,
  },
);

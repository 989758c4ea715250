// Runs the servers' commands of docs/how-to/install.md#survive-the-loss-of-a-region and docs/how-to/outage.md#the-majority-is-lost, as they are written there.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { blocksOf } from "../../../docs/markdown.ts";
import { eventually } from "../../../support/until.ts";
import {
  createTokenCommand,
  type ManualPageSession,
  startManualPageSession,
  writeCommand,
} from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const ADDRESSES = { paris: "192.0.2.10", orly: "192.0.2.11", london: "203.0.113.10" };
const DIRECTORY = "/var/lib/outlast/agent/shop";
const STATUS = "outlast status -f ledger.yaml";
const STEP_MS = 90_000;
const POLL_MS = 1_000;

const planWith = (strategy: string) => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: france, address: ${ADDRESSES.paris} }
    - { name: orly, region: france, address: ${ADDRESSES.orly} }
    - { name: london, region: britain, address: ${ADDRESSES.london} }
  links:
    - { between: [paris, orly], roundTrip: 1ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [orly, london], roundTrip: 10ms }
  workload: { engine: postgresql, version: "17", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous, tolerance: 5s, ${strategy} }
  objectives: [{ survive: site, rto: 60s, rpo: 0s }]
  backup: { external: true }
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
`;

const readGuide = (name: string) =>
  readFileSync(`docs/how-to/${name}.md`, "utf8").replaceAll("DIR/", `${DIRECTORY}/`);

const psql = (sql: string, socket = `${DIRECTORY}/member/socket`) =>
  `runuser -u outlast -- psql -XAtq -h ${socket} -U postgres -c "${sql}"`;

const untilPrinted = (page: ManualPageSession, site: string, command: string, expected: RegExp) =>
  eventually(
    `${command} at ${site}`,
    STEP_MS,
    async () => assert.match(await page.try(site, command), expected),
    POLL_MS,
  );

async function enforceRegions(page: ManualPageSession): Promise<void> {
  const text = readGuide("install");
  const apply = /(?<=`)outlast apply -f ledger[^`]+/.exec(text)?.[0] ?? assert.fail();
  await page.each(
    writeCommand("ledger.yaml", planWith("acknowledgeFrom: other-regions, whenReplicaLost: continue")),
  );
  assert.match(await page.try("paris", `${STATUS}; echo $?`), /acknowledgeFrom.*\n1\n/s);
  await page.type("paris", `${apply} --yes`);
  await page.type("paris", STATUS);
  await page.type("paris", "outlast switchover -f ledger.yaml --to orly");
  await page.type("paris", STATUS);
  const synchronous = psql("SELECT application_name FROM pg_stat_replication WHERE sync_state <> 'async'");
  assert.equal(await page.type("orly", synchronous), "london\n");
}

async function readKeptDirectory(page: ManualPageSession): Promise<void> {
  const text = readGuide("outage");
  await page.type("london", /^export .*/m.exec(text)?.[0] ?? assert.fail());
  const recovery = /^outlast failover .*--lost.*--allow-data-loss.*/m.exec(text)?.[0] ?? assert.fail();
  await page.type(
    "london",
    "nft 'table ip partition { chain incoming { type filter hook input priority 0; ip saddr 192.0.2.0/24 drop; }; }'",
  );
  await page.type("orly", psql("CREATE TABLE divergent AS SELECT 42"));
  await untilPrinted(page, "paris", psql("TABLE divergent"), /^42\n/);
  await untilPrinted(page, "london", STATUS, /--lost/);
  await page.type("london", recovery.replace("frankfurt", "orly"));
  await page.type("london", "nft delete table ip partition");
  await untilPrinted(page, "paris", psql("TABLE divergent"), /"divergent" does not exist/);

  const script =
    blocksOf(readGuide("failover"), "text").find((block) => block.startsWith("cp ")) ?? assert.fail();
  await page.type("paris", writeCommand("/var/tmp/read.sh", script.replace("TIME", "*")));
  await page.type("paris", "systemd-run --uid outlast --unit kept sh -e /var/tmp/read.sh");
  await untilPrinted(
    page,
    "paris",
    `${psql("TABLE divergent", "/var/tmp/old")} || journalctl -u kept`,
    /^42\n/,
  );
}

async function followRunbooks({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  await page.each("apt-get install --yes ./outlast_*.deb && systemctl disable --now postgresql");
  await page.each(writeCommand("ledger.yaml", planWith("")));
  await page.type("paris", createTokenCommand("ledger.yaml"));
  await Promise.all(
    Object.keys(ADDRESSES).map((site) =>
      page.type(site, `outlast install -f ledger.yaml --site ${site} --join join-token`),
    ),
  );
  await page.type("paris", STATUS);
  await enforceRegions(page);
  await readKeptDirectory(page);
}

await testOnServers(
  import.meta.url,
  { release: "13" },
  { "regions are enforced in a running cluster, and a lost standby's data can be read": followRunbooks },
);

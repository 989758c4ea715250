// Tests a scheduled rehearsal, a scheduled drill and the records of failovers, under Debian 13's systemd.
import assert from "node:assert/strict";
import type { ProofRecord, ScheduleEntry } from "../../../../src/core/api/proof-record.ts";
import { until } from "../../../support/until.ts";
import {
  createTokenCommand,
  type ManualPageSession,
  startManualPageSession,
  writeCommand,
} from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const ADDRESSES = { paris: "192.0.2.10", frankfurt: "198.51.100.10", london: "203.0.113.10" };
const INSTALL_PACKAGE = "apt-get install --yes ./outlast_*.deb";

const REHEARSAL = `apiVersion: outlast.dev/v1alpha1
kind: Rehearsal
metadata: { name: media }
spec:
  passwordFile: password
  directories: [{ name: media, from: vault, path: /srv/media }]
  checks: [{ name: the invoice is there, command: test -s /srv/media/invoice }]
  proof: { records: /mnt/records, schedule: { cron: "* * * * *", grace: 10m } }
`;

const planWith = (version: string) => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
${Object.entries(ADDRESSES)
  .map(([name, address]) => `    - { name: ${name}, region: ${name}, address: ${address} }`)
  .join("\n")}
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 10ms }
  workload: { engine: postgresql, version: "${version}", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous, acknowledgements: 1, tolerance: 10s }
  objectives: [{ survive: site, rto: 60s, rpo: 0s }]
  backup: { external: true }
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
  proof: { records: /mnt/records }
`;

async function documentsAt(page: ManualPageSession, server: string) {
  const text = await page.type(server, "find /mnt/records -name '[0-9]*.json' | sort | xargs -r cat");
  const documents = JSON.parse(`[${text.replaceAll("}\n{", "},{")}]`) as (ProofRecord | ScheduleEntry)[];
  return {
    records: documents
      .filter((document) => document.kind === "ProofRecord")
      .filter(({ placeholder }) => placeholder === undefined),
    schedules: documents.filter((document) => document.kind === "ProofSchedule"),
  };
}

async function runTimer({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, { tester: "192.0.2.20" });
  const type = (command: string) => page.type("tester", command);
  const file = "/home/dba/rehearsal.yaml";
  const repository = "--repository vault --password-file password --workload media";
  await type(`${INSTALL_PACKAGE} && useradd -m dba`);
  await type(
    `runuser -l dba -c 'mkdir media && echo 1 >media/invoice && echo secret >password && chmod 600 password && outlast backup init ${repository} && outlast backup now file://$PWD/media ${repository}'`,
  );
  await type(writeCommand(file, REHEARSAL));
  await type(`chown dba ${file}`);
  const installed = () =>
    page.try(
      "tester",
      "ls -d /etc/systemd/system/outlast* /etc/systemd/system/*/outlast* /var/lib/outlast /var/spool/outlast 2>/dev/null",
    );

  assert.match(await page.try("tester", `outlast install -f ${file}`), /RECORDS_UNREADABLE/);
  await type(`install -d -o dba /mnt/records && outlast install -f ${file} --dry-run`);
  assert.equal(await installed(), "");
  assert.match(await type(`outlast install -f ${file}`), /as dba/);
  assert.doesNotMatch(await type(`outlast install -f ${file}`), /write|update|enable/);
  await until(
    "the timer has run the rehearsal",
    180_000,
    async () => (await documentsAt(page, "tester")).records.length > 0,
  );
  const { records } = await documentsAt(page, "tester");
  assert.equal(records[0]?.result.outcome, "passed", await type("journalctl -u outlast-rehearsal-media"));
  await type(`outlast status -f ${file}`);

  // Root's status finds a record that the service could not store.
  const service = "systemctl start outlast-rehearsal-media.service";
  await type(`systemctl stop outlast-rehearsal-media.timer && ${service} && chmod a-w /mnt/records/media`);
  await page.try("tester", service);
  assert.match(await page.try("tester", `outlast status -f ${file}`), /RECORD_NOT_STORED/);
  await type(`chmod u+w /mnt/records/media && ${service} && outlast status -f ${file}`);

  await type("outlast uninstall");
  assert.equal(await installed(), "");
  assert.doesNotMatch(await type("systemctl list-timers --all"), /outlast/);
  const { schedules } = await documentsAt(page, "tester");
  assert.deepEqual(
    schedules.map(({ schedule }) => schedule?.timing.kind),
    ["cron", undefined],
  );
}

async function runDrillTimer({ network, postgresqlVersion }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, { tester: "192.0.2.20" });
  const type = (command: string) => page.type("tester", command);
  const file = "/home/dba/shop.yaml";
  const schedule = 'schedule: { cron: "0 3 1 1 *", scenario: isolate-site }';
  const plan = planWith(postgresqlVersion).replace("/mnt/records", `/mnt/records, ${schedule}`);
  await type(`${INSTALL_PACKAGE} && useradd -m dba && install -d -o dba /mnt/records`);
  await type(writeCommand(file, plan));
  assert.match(await type(`outlast install --schedule -f ${file} --user dba`), /drill of shop .* as dba/);
  assert.match(await type("systemctl list-timers"), /-01-01 03:00:00 UTC .*outlast-drill-shop\.timer/);
  await page.try("tester", "systemctl start outlast-drill-shop.service");
  const { records } = await documentsAt(page, "tester");
  const log = await type("journalctl -u outlast-drill-shop");
  assert.deepEqual(
    records.map(({ scope }) => [scope.subject, scope.environment]),
    [["isolate-site", "lab"]],
    log,
  );
  // On a busy machine, the drill is inconclusive. It has conditions only if it ran to its end.
  assert.ok(records[0]?.conditions !== undefined && records[0].result.outcome !== "failed", log);

  await type("outlast uninstall --schedule shop");
  assert.doesNotMatch(await type("systemctl list-timers --all"), /outlast/);
  assert.deepEqual(
    (await documentsAt(page, "tester")).schedules.map((entry) => [entry.type, entry.schedule?.timing.kind]),
    [
      ["drill", "cron"],
      ["drill", undefined],
    ],
  );
}

async function runFailover({ network, postgresqlVersion }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  await page.each(`${INSTALL_PACKAGE} && install -d -m 777 /mnt/records`);
  await page.each(writeCommand("shop.yaml", planWith(postgresqlVersion)));
  await page.type("paris", createTokenCommand("shop.yaml"));
  await Promise.all(
    Object.keys(ADDRESSES).map((site) =>
      page.type(site, `outlast install -f shop.yaml --site ${site} --join join-token`),
    ),
  );
  const { status } = JSON.parse(await page.type("paris", "outlast status -f shop.yaml -o json")) as {
    status: { primary: string; proofRecords: { problems: { code: string }[] } };
  };
  assert.deepEqual(
    status.proofRecords.problems.map(({ code }) => code),
    ["PROOF_MISSING"],
  );
  const survivor = status.primary === "london" ? "paris" : "london";
  await page.lose(status.primary);
  await until(
    "the failover is recorded",
    180_000,
    async () => (await documentsAt(page, survivor)).records.length > 0,
  );
  assert.deepEqual(
    (await documentsAt(page, survivor)).records.map(({ scope, result, versions }) => [
      scope,
      result.outcome,
      versions.engines[0]?.version.split(".")[0],
    ]),
    [
      [
        {
          name: "shop",
          subject: "automatic failover",
          data: "user",
          environment: "production",
          site: status.primary,
        },
        "completed",
        postgresqlVersion,
      ],
    ],
  );
}

await testOnServers(
  import.meta.url,
  { release: "13", packages: ["bubblewrap", "ethtool", "unbound"] },
  {
    "a timer runs a rehearsal as the file's owner, and uninstall ends its schedule": runTimer,
    "a drill's timer runs its scenario in a lab, as an ordinary user": runDrillTimer,
    "the surviving agents record a failover": runFailover,
  },
);

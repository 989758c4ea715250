// Tests a cluster's notifications and a watcher's service, under Debian 13's systemd.
import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../../support/until.ts";
import { startWebhookReceiver } from "../../../support/webhook-receiver.ts";
import { CLIENT_ADDRESS } from "../emulated-servers.ts";
import { createTokenCommand, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const ADDRESSES = { paris: "192.0.2.10", frankfurt: "198.51.100.10", london: "203.0.113.10" };
const INSTALL_PACKAGE = "apt-get install --yes ./outlast_*.deb";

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
  strategy: { kind: transaction-replication, mode: synchronous, acknowledgements: 1 }
  objectives: [{ survive: site, rto: 60s, rpo: 0s }]
  backup: { external: true }
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
  notify: { webhookFile: /etc/webhook.url, heartbeatFile: /etc/webhook.url }
`;

async function loseTheSender({ network, postgresqlVersion }: ServerLab): Promise<void> {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-notify-"));
  await using receiver = await startWebhookReceiver(root.path, CLIENT_ADDRESS);
  await using page = await startManualPageSession(network, ADDRESSES);
  await page.each(`${INSTALL_PACKAGE} && echo ${receiver.url} >/etc/webhook.url`);
  await page.each(writeCommand("shop.yaml", planWith(postgresqlVersion)));
  await page.type("paris", createTokenCommand("shop.yaml"));
  await Promise.all(
    Object.keys(ADDRESSES).map((site) =>
      page.type(site, `outlast install -f shop.yaml --site ${site} --join join-token`),
    ),
  );
  const open = () =>
    receiver.messages().reduce((sum, { began, ended }) => sum + began.length - ended.length, 0);
  await page.step("a healthy cluster", () =>
    until(
      "two heartbeats arrive, and no problem is open",
      180_000,
      () => receiver.heartbeats >= 2 && open() === 0,
    ),
  );
  for (const site of ["london", "paris"])
    await page.type("paris", `outlast switchover -f shop.yaml --to ${site}`);
  const { heartbeats } = receiver;
  await until("the next heartbeat arrives", 120_000, () => receiver.heartbeats > heartbeats);
  assert.deepEqual([receiver.messages().flatMap(({ events }) => events), open()], [[], 0]);
  assert.match(await page.type("paris", "outlast status -f shop.yaml -o json"), /"primary": "paris"/);
  const before = receiver.bodies.length;

  await page.lose("paris");
  const message = await page.step("the failover", () =>
    until("a message arrives", 120_000, () => receiver.messages()[before] ?? null),
  );
  const arrivedMs = Date.now();
  assert.match(message.title, /^shop: automatic failover from paris to /, JSON.stringify(message));
  assert.ok(message.began.some(({ place }: { place: string }) => place === "paris"));
  const afterMs = arrivedMs - Date.parse(message.events[0].at);
  console.log(`the message arrived ${afterMs} ms after the failover: ${JSON.stringify(message)}`);
  assert.ok(afterMs <= 10_000, `${afterMs} ms`);

  // A later problem is told after any further message about the loss would have been.
  await page.type("london", "outlast pause -f shop.yaml --reason test");
  await until("the pause is told", 120_000, () =>
    receiver.bodies.slice(before).join().includes("FAILOVER_PAUSED"),
  );
  assert.deepEqual(
    receiver
      .messages()
      .slice(before + 1)
      .map(({ title }) => title),
    ["shop: FAILOVER_PAUSED began"],
    receiver.bodies.slice(before + 1).join("\n"),
  );
  assert.doesNotMatch(await page.type("london", "journalctl -u outlast-agent"), /secret-token/);
}

async function installWatcher({ network, postgresqlVersion }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, { tester: "192.0.2.20" });
  const type = (command: string) => page.type("tester", command);
  const psql = (sql: string) => type(`cd / && runuser -u postgres -- psql -p 5440 -XAtq -c "${sql}"`);
  const schemas = async () =>
    Number(await psql("select count(*) from pg_namespace where nspname like 'outlast%'"));
  await type(
    `${INSTALL_PACKAGE} && useradd dba && install -d -o dba /mnt/records && pg_createcluster ${postgresqlVersion} watched --port 5440 --start`,
  );
  await psql("create role app login password 'hunter2'; grant create on database postgres to app");
  const install =
    "outlast install watch postgres://app:hunter2@127.0.0.1:5440/postgres?sslmode=disable --name shop --records /mnt/records --objective 'rto 1m, rpo 0'";
  const installed = () =>
    page.try(
      "tester",
      "ls -d /etc/systemd/system/outlast* /etc/systemd/system/*/outlast* /var/lib/outlast* 2>/dev/null",
    );
  await type(`${install} --dry-run`);
  assert.equal(await installed(), "");
  assert.match(await page.try("tester", install.replace("hunter2", "wrong")), /WRONG_PASSWORD/);
  assert.match(await type(install), /as dba/);
  assert.doesNotMatch(
    await type("systemctl cat outlast-watch-shop; ps ax; journalctl -u outlast-watch-shop"),
    /hunter2/,
  );
  assert.match(
    await page.try("tester", "runuser -u nobody -- cat /var/lib/outlast/watchers/shop.url"),
    /denied/,
  );

  // Another user's watch of that name is another watch.
  await type(
    "outlast watch clean --url-file /var/lib/outlast/watchers/shop.url --name shop --records /mnt/records",
  );
  assert.equal(await schemas(), 1);
  await type(`pg_ctlcluster ${postgresqlVersion} watched stop -m immediate`);
  await until("the outage is seen", 30_000, async () =>
    /a write failed/.test(await type("journalctl -u outlast-watch-shop")),
  );
  await type(
    `systemctl kill --signal KILL outlast-watch-shop && pg_ctlcluster ${postgresqlVersion} watched start`,
  );
  const row = async () =>
    JSON.parse(await page.try("tester", "outlast status --records /mnt/records -o json")).status.items[0];
  await until(
    "the restarted watcher records the incident",
    120_000,
    async () => (await row())?.incidents === 1,
  );

  await type("outlast uninstall --watch shop");
  assert.deepEqual([await installed(), await schemas(), await row()], ["", 0, undefined]);
}

await testOnServers(
  import.meta.url,
  { release: "13" },
  {
    "when the sender's site is lost, another tells of the failover, once and within 10 s": loseTheSender,
    "a watcher runs as a service without showing its password, and uninstall removes its data":
      installWatcher,
  },
);

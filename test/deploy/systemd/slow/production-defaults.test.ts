// Outlast's main job on default settings: follows the tutorial on Debian 13 under systemd, with the network captured. The
// cluster renews its certificates, loses its primary's site and no acknowledged write, and its backup restores.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import pg from "pg";
import { until } from "../../../support/until.ts";
import { AUDIT_QUERY, CREATE_PAYMENTS, startLiveClient } from "../live-client.ts";
import { readServersPages, siteAddresses } from "../manual-page.ts";
import { type ManualPageSession, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const DATA = "/var/lib/outlast/agent/shop";
const SOCKET = `-h ${DATA}/member/socket -U postgres`;
const PRIVATE_ROW = "a-private-row";
/** The only setting that differs from the tutorial. A certificate is renewed after half of this time. */
const SHORT_CERTIFICATES = `mkdir -p /etc/systemd/system.conf.d
printf '[Manager]\\nDefaultEnvironment=OUTLAST_CERTIFICATE_LIFETIME=40s\\n' >/etc/systemd/system.conf.d/test.conf`;
const WAIT_MS = 120_000;
const DATABASE_PORTS = [5432, 5433, 5434];
const DNS_PORT = 53;

const psql = (sql: string, options = SOCKET): string => `psql -XAtq ${options} -c "${sql}" shop`;

/** Returns what the server sends in reply to an HTTP request, within a second. */
async function replyTo(socket: Socket): Promise<string> {
  let reply = "";
  socket.setTimeout(1_000, () => socket.destroy());
  socket.on("data", (data) => (reply += data)).write("GET /version HTTP/1.1\r\nHost: x\r\n\r\n");
  await new Promise((resolve) => socket.on("error", () => undefined).on("close", resolve));
  return reply;
}

/** Tries every TCP port that the server has opened to the network, from a client's machine, without credentials. */
async function assertPortsRefuse(page: ManualPageSession, server: string, host: string): Promise<void> {
  const listeners = await page.type(server, "ss -Htln");
  const ports = [...listeners.matchAll(/^\S+\s+\d+\s+\d+\s+(\S+):(\d+)/gm)]
    .filter(([, address]) => [host, "0.0.0.0", "*", "[::]"].includes(address ?? ""))
    .map(([, , port]) => Number(port));
  for (const expected of [2479, 2480, 7400, 7500]) assert.ok(ports.includes(expected), listeners);
  const httpPorts = ports.filter((port) => port !== DNS_PORT && !DATABASE_PORTS.includes(port));
  await Promise.all([
    ...httpPorts.map(async (port) => {
      assert.doesNotMatch(
        await replyTo(connectTcp({ host, port })),
        /^HTTP\/1\.. (?!400)/,
        `${server}:${port}`,
      );
      assert.equal(
        await replyTo(connectTls({ host, port, rejectUnauthorized: false })),
        "",
        `${server}:${port}`,
      );
    }),
    ...DATABASE_PORTS.flatMap((port) =>
      ["postgres", "outlast", "app"].map(async (user) => {
        const client = new pg.Client({
          host,
          port,
          user,
          password: "",
          database: "shop",
          connectionTimeoutMillis: 1_000,
        });
        await assert.rejects(client.connect(), `${user} at ${server}:${port}`);
        client.connection.stream.destroy();
      }),
    ),
  ]);
}

/** The certificate that PostgreSQL presents to its clients. */
async function databaseCertificate(host: string): Promise<X509Certificate> {
  const socket = connectTcp({ host, port: 5432 });
  socket.write(Buffer.from("0000000804d2162f", "hex")); // SSLRequest
  await once(socket, "data");
  const secured = connectTls({ socket, rejectUnauthorized: false });
  await once(secured, "secureConnect");
  const certificate = secured.getPeerX509Certificate() ?? assert.fail("no certificate");
  secured.destroy();
  return certificate;
}

async function runOnDefaults({ network, postgresqlVersion }: ServerLab): Promise<void> {
  const { tutorial, plans, sql } = readServersPages(postgresqlVersion);
  const addresses = siteAddresses(plans[0]);
  for (const name of Object.keys(addresses)) {
    const own = tutorial.filter(
      ({ heading, server }) => heading === "Install" && [name, "each"].includes(server),
    );
    assert.ok(own.length <= 3, `${name} needs ${own.length} commands`);
  }
  await using page = await startManualPageSession(network, addresses, () => SHORT_CERTIFICATES);
  await page.each(writeCommand("shop.yaml", plans[0]));
  await page.each("systemd-run --unit capture tcpdump -Z root -U -i eth0 -w /mnt/shared/$(hostname).pcap");
  await page.section(tutorial, "Install", ({ server }) => server === "each" || server === "paris");

  const install = "outlast install --site london -f shop.yaml";
  assert.match(await page.try("london", install), /JOIN_TOKEN_MISSING/);
  const foreign = "outlast certificates token -f shop.yaml --create --certificates other >foreign";
  assert.match(await page.try("london", `${foreign} && ${install} --join foreign`), /JOIN_TOKEN_INVALID/);
  assert.equal(await page.try("london", "ls -d /etc/outlast /var/lib/outlast 2>/dev/null"), "");

  await page.section(tutorial, "Install", ({ command }) => command.includes("--join"));
  await page.section(tutorial, "Check the cluster");
  await page.type("london", "outlast backup status -f shop.yaml");
  await page.type("paris", writeCommand("shop.sql", sql));
  await page.section(tutorial, "Create your database");
  await page.type("paris", `pgbench ${SOCKET} --initialize --quiet shop`);
  await page.type("paris", psql(`${CREATE_PAYMENTS}; CREATE TABLE notes AS SELECT '${PRIVATE_ROW}' AS note`));
  await using client = startLiveClient(
    addresses,
    await page.type("paris", `cat ${DATA}/certificates/ca.crt`),
  );
  assert.equal(await client.nextWrites(), "paris");
  await page.type("london", "outlast pause -f shop.yaml --reason test && outlast resume -f shop.yaml");
  for (const [server, address] of Object.entries(addresses))
    await page.step(`the ports of ${server} refuse strangers`, () =>
      assertPortsRefuse(page, server, address),
    );

  const serials = new Set<string>();
  const hasRenewedThrice = async () =>
    serials.add((await databaseCertificate(addresses["paris"] ?? "")).serialNumber).size > 3;
  await page.step("the certificates are renewed three times", async () => {
    await until("the database has had three renewals", WAIT_MS, hasRenewedThrice, 1_000);
    assert.match(await page.type("london", "outlast status -f shop.yaml"), /primary paris, epoch 1\b/);
    assert.deepEqual(client.errors(), {}, "no request has failed");
  });

  const password = (await page.type("london", `cat ${DATA}/engine.password`)).trim().split(":").at(-1) ?? "";
  const secrets = [
    (await page.type("london", "cut -d. -f4 join-token")).trim(),
    (await page.type("london", `cat ${DATA}/token`)).trim(),
    password,
  ];
  assert.ok(secrets.every((secret) => /^[0-9a-f]{32,}$/.test(secret)));
  assert.equal(
    await page.try("london", `grep -rlF ${password} ${DATA}/store`),
    "",
    "the store has no password",
  );

  await page.lose("paris");
  const primary = await client.nextWrites("paris");
  await client.stop();
  client.assertComplete(await page.type(primary, psql(AUDIT_QUERY)), primary);
  await page.section(tutorial, "Lose a server");

  const now = (await page.type(primary, psql("SELECT now()"))).trim();
  await page.type(primary, psql("INSERT INTO notes VALUES ('later')"));
  const dryRun = `outlast restore -f shop.yaml --to /srv/restored --target-time '${now}' --dry-run`;
  const isArchived = async () => (await page.server("london").type(dryRun)).code === 0;
  await until("the last write is archived", WAIT_MS, isArchived, 2_000);
  const { command: restore } =
    tutorial.find(({ heading }) => heading === "Restore a backup") ?? assert.fail();
  const restored = await page.type("london", `${restore} 2>&1`);
  await page.type(
    "london",
    `${/start it with: (.* start)$/m.exec(restored)?.[1] ?? assert.fail(restored)} >/dev/null`,
  );
  const [, , , port, socket] = (await page.type("london", "cat /srv/restored/postmaster.pid")).split("\n");
  const copy = `-h ${socket} -p ${port} -U postgres`;
  client.assertComplete(await page.type("london", psql(AUDIT_QUERY, copy)), "the restored database");

  const filesWith = (text: string) => page.try("london", `cd /mnt/shared && grep -lF -- '${text}' *.pcap`);
  // PostgreSQL's request for TLS is clear text, and shows that each capture has the replication connections.
  const sslRequests = "cd /mnt/shared && LC_ALL=C grep -laP '\\x04\\xd2\\x16\\x2f' *.pcap";
  assert.equal(await page.try("london", sslRequests), "frankfurt.pcap\nlondon.pcap\nparis.pcap\n");
  // Every status that an agent sends has the field "creationValues".
  for (const text of [
    PRIVATE_ROW,
    "pgbench_accounts",
    "app-password",
    "creationValues",
    "Bearer ",
    ...secrets,
  ])
    assert.equal(await filesWith(text), "", text);
}

await testOnServers(
  import.meta.url,
  { release: "13", packages: ["tcpdump"] },
  {
    "the tutorial's cluster is encrypted, survives its primary's site, and its backup restores":
      runOnDefaults,
  },
);

// Outlast's main job, under systemd, from the package, with the distribution's own PostgreSQL, etcd, restic and nftables:
// adopt a cluster that is in use, lose the primary's site without losing a write, and restore a backup.
import assert from "node:assert/strict";
import { parse, stringify } from "yaml";
import { until } from "../../../support/until.ts";
import { AUDIT_QUERY, psqlCommand, startLiveClient } from "../live-client.ts";
import { siteAddresses } from "../manual-page.ts";
import {
  ADOPTION_SECTION,
  isPackageInstallation,
  readAdoptionGuide,
  startPlainCluster,
} from "../plain-cluster.ts";
import { logStep, type ManualPageSession, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const ARCHIVE_TIMEOUT_MS = 120_000;
const REPOSITORY = "/mnt/shared/backups";
const PASSWORD_FILE = "/etc/outlast/backup.password";

function withBackups(plan: string): string {
  const document = parse(plan) as { readonly spec: object };
  const backup = {
    source: `postgres://copier@${Object.values(siteAddresses(plan)).join(",")}/postgres`,
    repository: REPOSITORY,
    passwordFile: PASSWORD_FILE,
    every: "20m", // with a longer interval, the first backup would wait for a spread checkpoint
    rpo: "10s",
  };
  return stringify({ ...document, spec: { ...document.spec, backup } });
}

/** The steps of docs/how-to/backup.md. An adopted cluster's services run as `postgres`. */
async function createRepository(page: ManualPageSession): Promise<void> {
  const secret = (path: string, text: string) =>
    `echo '${text}' | install -D -o postgres -m 600 /dev/stdin ${path}`;
  await page.each(
    `${secret(PASSWORD_FILE, "a repository password")} && ${secret("/etc/outlast/pgpass", "*:*:*:copier:SECRET")}`,
  );
  const init = `outlast backup init --repository ${REPOSITORY} --password-file ${PASSWORD_FILE}`;
  await page.type("london", `cd / && runuser -u postgres -- ${init}`);
}

/** Waits until the repository can restore this point in time. */
async function untilArchived(page: ManualPageSession, server: string, time: string): Promise<string> {
  const restore = `outlast restore -f shop.yaml --to /srv/restored --target-time '${time}'`;
  const isCovered = async () => (await page.server(server).type(`${restore} --dry-run`)).code === 0;
  await until(`${time} is archived`, ARCHIVE_TIMEOUT_MS, isCovered, 1_000).catch(async (cause: unknown) => {
    const logs = await page.each("journalctl -u outlast-backup -n 20 -o cat");
    throw new Error(`${await page.try(server, `${restore} --dry-run`)}${logs.join("\n")}`, { cause });
  });
  return restore;
}

async function adoptAndRecover({ network, postgresqlVersion }: ServerLab): Promise<void> {
  const { commands, plan, addresses } = readAdoptionGuide(postgresqlVersion);
  await using page = await startManualPageSession(network, addresses);
  const now = async (server: string) => (await page.type(server, psqlCommand("SELECT now()"))).trim();
  await page.each(writeCommand("shop.yaml", withBackups(plan)));
  await startPlainCluster(page, postgresqlVersion, addresses);
  await using client = startLiveClient(addresses);
  assert.equal(await client.nextWrites(), "paris");

  await page.section(commands, ADOPTION_SECTION, isPackageInstallation);
  await page.each("rm /usr/lib/outlast/libexec/etcd"); // the tutorial's test runs that one
  await createRepository(page);
  await page.section(commands, ADOPTION_SECTION, (line) => !isPackageInstallation(line));
  assert.equal(await client.nextWrites(), "paris");
  const programs = "for name in postgres etcd; do readlink /proc/$(pgrep -o -x $name)/exe; done";
  for (const running of await page.each(programs))
    assert.equal(running, `/usr/lib/postgresql/${postgresqlVersion}/bin/postgres\n/usr/bin/etcd\n`);
  await untilArchived(page, "london", await now("paris"));

  logStep("the first backup is complete");
  await page.lose("paris");
  const primary = await client.nextWrites("paris");
  logStep(`${primary} is the primary`);
  await client.stop();
  client.assertComplete(await page.type(primary, psqlCommand(AUDIT_QUERY, "shop")), primary);

  // The base backup is from before the failover, so the restore has to follow the WAL to the new timeline.
  const beforeMistake = await now(primary);
  await page.type(primary, psqlCommand("DELETE FROM payments", "shop"));
  const restore = await untilArchived(page, "london", beforeMistake);
  logStep("the new timeline is archived");
  const restored = await page.type("london", `${restore} 2>&1`);
  const startCommand = /start it with: (.* start)$/m.exec(restored)?.[1] ?? assert.fail(restored);
  await page.type("london", `${startCommand} >/dev/null`);
  const [, , , port = "", socket = ""] = (
    await page.type("london", "cat /srv/restored/postmaster.pid")
  ).split("\n");
  const audit = await page.type("london", psqlCommand(AUDIT_QUERY, "shop", `-h ${socket} -p ${port}`));
  client.assertComplete(audit, "the restored database");
}

await testOnServers(
  import.meta.url,
  {},
  {
    "an adopted cluster loses its primary's site and no acknowledged write, and its backup restores":
      adoptAndRecover,
  },
);

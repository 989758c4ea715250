// Runs the commands of docs/how-to/adopt.md on servers with their own systemd: adopts and releases plain PostgreSQL,
// and adopts a Patroni cluster.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";
import { manualPlans, manualCommands, siteAddresses } from "../manual-page.ts";
import { type ManualPageSession, startManualPageSession } from "../run-manual-page.ts";
import { WRITE_COPIER_PASSWORD } from "../plain-cluster.ts";

const text = readFileSync("docs/how-to/adopt.md", "utf8");
const typed = manualCommands(text);
const [plan = ""] = manualPlans(text);
const addresses = siteAddresses(plan);
const [PRIMARY = ""] = Object.values(addresses);

const DATA = "/var/lib/postgresql/15/main";
const psql = (sql: string, database = "postgres") =>
  `runuser -u postgres -- psql -XAtqc "${sql}" ${database}`;
const COUNT = psql("SELECT count(*) FROM notes", "shop");
const FILE = "stat -c %i $(find /var/lib/postgresql/15/main -name PG_VERSION -not -path '*/base/*')";

/** Sets up the page's prerequisites: each server has the plan, and no cluster. */
async function begin({ network }: ServerLab): Promise<ManualPageSession> {
  const page = await startManualPageSession(network, addresses);
  const own = `rm -rf /etc/postgresql/* /var/lib/postgresql/*; cat >shop.yaml <<'END'\n${plan}END`;
  await Promise.all(Object.keys(addresses).map((name) => page.type(name, own)));
  await page.each(WRITE_COPIER_PASSWORD);
  return page;
}

const SETTINGS = `echo "listen_addresses = '*'" >/etc/postgresql/15/main/conf.d/own.conf
printf '%s\\n' "host replication copier all scram-sha-256" "host all app all scram-sha-256" >>/etc/postgresql/15/main/pg_hba.conf`;

const FILLED = [
  psql("CREATE ROLE copier REPLICATION LOGIN PASSWORD 'SECRET'"),
  psql("CREATE DATABASE shop"),
  psql("CREATE TABLE notes AS SELECT generate_series(1, 1000) AS id", "shop"),
].join(" && ");

/** The primary's data directory is a mount point. */
async function plainServers(page: ManualPageSession): Promise<void> {
  await page.type(
    "paris",
    `mkdir -p ${DATA} && mount -t tmpfs -o mode=700 disk ${DATA} && chown postgres: ${DATA}`,
  );
  await page.type(
    "paris",
    `pg_createcluster 15 main && ${SETTINGS} && pg_ctlcluster 15 main start && ${FILLED}`,
  );
  const copy = `runuser -u postgres -- pg_basebackup -d 'host=${PRIMARY} user=copier password=SECRET' -D ${DATA} -R -C -S theirs -c fast`;
  await page.type(
    "frankfurt",
    `pg_createcluster 15 main && rm -rf ${DATA} && ${SETTINGS} && ${copy} && pg_ctlcluster 15 main start`,
  );
}

async function fromPlainServers(lab: ServerLab): Promise<void> {
  await using page = await begin(lab);
  await plainServers(page);
  const before = await Promise.all(["paris", "frankfurt"].map((name) => page.type(name, FILE)));
  await page.section(typed, "Adopt a primary and its standby");
  const after = await Promise.all(["paris", "frankfurt"].map((name) => page.type(name, FILE)));
  assert.deepEqual(after, before, "nothing was copied");
  for (const name of Object.keys(addresses)) {
    assert.equal(await page.type(name, COUNT), "1000\n");
    assert.equal(await page.type(name, "stat -c %U /proc/$(pgrep -o -x postgres)"), "postgres\n");
  }
  // A non-root agent reseeds onto the disk that is mounted directly at the data directory.
  const token = "--token-file /var/lib/outlast/agent/shop/token";
  await page.type("paris", `outlast switchover -f shop.yaml ${token} --to frankfurt`);
  await page.type("paris", "outlast status -f shop.yaml");
  await page.type("paris", `outlast reinitialise -f shop.yaml ${token} paris --reason 'to try it'`);
  await page.type("paris", "outlast status -f shop.yaml");
  assert.notEqual(await page.type("paris", FILE), before[0], "it was copied");
  await page.type("paris", `outlast switchover -f shop.yaml ${token} --to paris`);
  await page.type("paris", "outlast status -f shop.yaml");

  assert.match(await page.try("paris", "outlast uninstall --with-data shop"), /SERVER_ADOPTED/);
  assert.match(await page.try("paris", "outlast release -f shop.yaml --site paris --yes"), /AGENT_INSTALLED/);
  await page.section(typed, "Release the servers");
  await page.type("paris", psql("INSERT INTO notes VALUES (1001)", "shop"));
  for (const name of Object.keys(addresses)) {
    const arrived = `for turn in $(seq 50); do [ "$(${COUNT})" = 1001 ] && exit; sleep 0.2; done; exit 1`;
    await page.type(name, arrived);
    assert.equal(await page.type(name, "nft list tables; ip rule show | grep -c 'lookup local'"), "1\n");
    assert.equal(await page.type(name, "ls /etc/systemd/system | grep outlast || true"), "");
  }
  assert.equal(
    await page.type("paris", psql("SELECT count(*) FROM pg_roles WHERE rolname = 'outlast'")),
    "0\n",
  );
  assert.equal(await page.type("paris", `ls ${DATA} | grep outlast || true`), "");
}

const PATRONI = "patronictl -c /etc/patroni/15-main.yml";
const untilListed = (what: string) =>
  `for turn in $(seq 100); do ${PATRONI} list | grep -q "${what}" && exit; sleep 0.5; done; ${PATRONI} list; journalctl -n 30 -o cat -u patroni@15-main; exit 1`;

/** Sets up Patroni from Debian's packages: a leader, a replica, and the DCS on the third machine. */
async function patroniServers(page: ManualPageSession): Promise<void> {
  const urls = `--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://${addresses["london"]}:2379`;
  await page.type("london", `systemd-run --quiet --unit=dcs etcd --data-dir /var/tmp/dcs ${urls}`);
  for (const [name, state] of [
    ["paris", "Leader.*running"],
    ["frankfurt", "Replica.*\\(running\\|streaming\\)"],
  ] as const) {
    const store = `printf 'etcd3:\\n  host: ${addresses["london"]}:2379\\n' >/etc/patroni/dcs.yml`;
    const createConfig = `pg_createconfig_patroni --hostip=${addresses[name]} --network=0.0.0.0/0 15 main`;
    await page.type(
      name,
      `${store} && ${createConfig} && systemctl enable --now patroni@15-main && ${untilListed(state)}`,
    );
  }
  await page.type("paris", FILLED);
}

async function fromPatroni(lab: ServerLab): Promise<void> {
  await using page = await begin(lab);
  await patroniServers(page);
  const before = await Promise.all(["paris", "frankfurt"].map((name) => page.type(name, FILE)));
  const PLAIN = "Adopt a primary and its standby";
  const installs = ({ command }: { readonly command: string }) => command.startsWith("apt-get ");
  await page.section(typed, PLAIN, installs);
  const adopt = `outlast adopt -f shop.yaml --site paris --data ${DATA}`;
  assert.match(await page.try("paris", `${adopt} --yes`), /SERVICE_RUNS_IT[^]*patroni@15-main/);
  await page.section(typed, "Migrate from Patroni");
  assert.match(await page.type("paris", `${adopt} --dry-run`), /started with .*wal_level/);
  await page.section(typed, PLAIN, (line) => !installs(line));
  const after = await Promise.all(["paris", "frankfurt"].map((name) => page.type(name, FILE)));
  assert.deepEqual(after, before, "nothing was copied");
  for (const name of Object.keys(addresses)) assert.equal(await page.type(name, COUNT), "1000\n");
  const slots = COUNT.replace(
    /SELECT.*notes/,
    "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'physical'",
  );
  assert.equal(await page.type("paris", slots), "0\n");
}

// The page is written for Debian 12. adopt-and-recover.test.ts follows it on Debian 13.
await testOnServers(
  import.meta.url,
  { release: "12", packages: ["patroni", "python3-etcd"] },
  {
    "three Debian servers are adopted by the page's commands, and released": fromPlainServers,
    "a Patroni leader and its replica are adopted by the page's commands": fromPatroni,
  },
);

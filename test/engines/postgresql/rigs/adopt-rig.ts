// Runs inside the namespaces of test/support/rig/run-rig.ts: adopts an existing server with two databases and its streaming
// standby at two sites, while the third site is empty. A failover, a reseed and a switchover back follow, and both
// servers are released. Prints one JSON line.
// The first server's data directory is a mount point, and its WAL is on another disk. Under real root the servers
// belong to the user postgres, and the first is a Debian cluster if Debian's tools are installed.
import { appendFile, chmod, mkdir, readdir, readFile, readlink, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { findExecutable, outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import {
  rigAddressOf,
  isolateRigSite,
  reconnectRigSite,
  type RigSiteName,
  RIG_SITES,
} from "../../../support/rig/sites.ts";
import { shellQuoted, startSiteShell } from "../../../support/rig/site-shell.ts";
import { until } from "../../../support/until.ts";
import { LOCAL_SERIES } from "../local-series.ts";

const [, directory = "", users = "", standby = "streaming"] = process.argv.slice(2);
/** The standby loses its slot and falls behind between the two adoptions. The rig then ends after the adoption. */
const isStranded = standby === "stranded";
/** The standby was once promoted by mistake, and has writes of its own. The rig then ends after the adoption too. */
const isDiverged = standby === "diverged";
/** Whether users other than root are available. */
const apart = users === "apart";
const REPLICATION = "host=10.77.1.1 port=5432 user=copier password=hush";
const SOCKET = "/run/postgresql";
const plan = join(directory, "plan.yaml");

const installed = orThrow(
  await provisionPostgresql(null, AbortSignal.timeout(60_000), {
    cacheDirectory: defaultCacheDirectory(),
    progress: logProgress,
  }),
);
const bin = join(installed.programs["postgres"] ?? "", "..");
const debian = apart && (await findExecutable("pg_createcluster")) !== null;

/** Builds a command line that runs as the servers' owner. */
const asOwner = (...argv: readonly string[]): string =>
  shellQuoted(...(apart ? ["runuser", "-u", "postgres", "--", ...argv] : asUnprivilegedUser(argv)));
const outlast = (verb: string, site: RigSiteName, ...args: readonly string[]): string =>
  shellQuoted(
    ...outlastCommand(verb, "-f", plan, "--site", site, "--agent-data", join(directory, site), ...args),
  );

type Adopted = "paris" | "frankfurt";
const DATABASES = ["shop", "books"] as const;
const DATA_PATHS: Readonly<Record<Adopted, string>> = {
  paris: debian ? `/var/lib/postgresql/${LOCAL_SERIES}/main` : join(directory, "servers", "paris"),
  frankfurt: join(directory, "servers", "frankfurt"),
};
/** The first server's WAL directory. */
const LOG = join(directory, "disks", "log");
const SETTINGS = `listen_addresses = '*'\nunix_socket_directories = '${SOCKET}'\nwork_mem = '6MB'\n`;
const ACCESS = `local all all trust
host replication copier 10.77.0.0/16 scram-sha-256
host all app 10.77.0.0/16 scram-sha-256
`;

const FOUND = `SELECT json_build_object(
  'roles', (SELECT json_agg(row(rolname, rolpassword, rolsuper) ORDER BY rolname) FROM pg_authid
    WHERE rolname !~ '^(pg_|outlast$)'),
  'databases', (SELECT json_agg(row(datname, datdba, datacl) ORDER BY datname) FROM pg_database WHERE datname <> 'outlast'),
  'set', (SELECT json_agg(row(name, setting) ORDER BY name) FROM pg_settings WHERE name IN ('work_mem', 'max_connections')))`;

async function drill(agents: RigAgents): Promise<unknown> {
  const { ok, run } = startSiteShell(agents);
  const hold = (site: RigSiteName) => writeFile(`${join(directory, site)}.hold`, "");
  const letAgent = (site: RigSiteName) => rm(`${join(directory, site)}.hold`);
  const sql = (site: RigSiteName, database: string, text: string) =>
    ok(site, asOwner(`${bin}/psql`, "-h", SOCKET, "-U", "postgres", "-d", database, "-XAtqc", text));
  const found = (site: RigSiteName) => sql(site, "postgres", FOUND);
  const rows = async (site: RigSiteName) => {
    const counts = DATABASES.map((database) => sql(site, database, "SELECT count(*) FROM notes"));
    return (await Promise.all(counts)).map(Number);
  };
  /** Returns the inode of PG_VERSION, which a reseed changes. */
  const file = async (site: Adopted) => {
    const movedVersionFile = join(DATA_PATHS[site], "outlast-data", "PG_VERSION");
    return (await stat(movedVersionFile).catch(() => stat(join(DATA_PATHS[site], "PG_VERSION")))).ino;
  };
  const starts = async (site: RigSiteName) =>
    (await readFile(`${join(directory, site)}.jsonl`, "utf8")).split(
      `"event":"member-started","member":"${site}"`,
    ).length - 1;
  const stopAgent = async (site: RigSiteName) => {
    await hold(site);
    await ok(
      site,
      `pid=$(cat ${join(directory, site)}.pid); kill $pid; while kill -0 $pid; do sleep 0.1; done 2>/dev/null`,
    );
  };
  const pgCtl = (site: Adopted, ...args: readonly string[]) =>
    asOwner(
      `${bin}/pg_ctl`,
      "-D",
      DATA_PATHS[site],
      "-l",
      join(directory, "servers", `${site}.log`),
      "-w",
      ...args,
    );
  const startServer = (site: Adopted) =>
    ok(
      site,
      debian && site === "paris"
        ? `pg_ctlcluster ${LOCAL_SERIES} main start`
        : `${pgCtl(site, "start")} || { tail ${join(directory, "servers", `${site}.log`)}; exit 1; }`,
    );
  const streams = (site: RigSiteName, name: string) =>
    until(`${name} streams from ${site}`, 20_000, async () => {
      const text = `SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name = '${name}'`;
      return (await sql(site, "postgres", text)) === "1" ? true : null;
    });

  /** Releases the replica that Outlast cloned as a Debian cluster. */
  async function releaseCopy() {
    const output = await ok("london", outlast("release", "london", "--follow", REPLICATION, "--yes"));
    logProgress(output);
    const [, start = "", cluster = ""] =
      /Start the server: (pg_ctlcluster (\S+ \S+) start)/.exec(output) ?? [];
    await ok("london", start);
    const port = await ok("london", `pg_conftool -s ${cluster} show port`);
    const psqlArgs = ["-h", SOCKET, "-p", port, "-U", "postgres", "-XAtqc"];
    return await until("the copy follows", 20_000, async () => {
      const text = "SELECT count(*) FROM notes, pg_stat_wal_receiver WHERE status = 'streaming'";
      const rows = await ok("london", asOwner(`${bin}/psql`, ...psqlArgs, text, "shop"));
      return rows === "1001"
        ? { rows: Number(rows), user: await ok("london", "stat -c %U /proc/$(pgrep -o -x postgres)") }
        : null;
    });
  }

  for (const site of RIG_SITES)
    await ok(site, `mkdir -p ${SOCKET} && mount -t tmpfs -o mode=1777 tmpfs ${SOCKET}`);
  if (debian) {
    await ok("paris", `pg_createcluster ${LOCAL_SERIES} main -p 5432 -- --waldir=${LOG}`);
    await appendFile(`/etc/postgresql/${LOCAL_SERIES}/main/conf.d/own.conf`, SETTINGS);
    await writeFile(`/etc/postgresql/${LOCAL_SERIES}/main/pg_hba.conf`, ACCESS);
  } else {
    await ok(
      "paris",
      asOwner(`${bin}/initdb`, "-D", DATA_PATHS.paris, "-U", "postgres", "--auth=trust", `--waldir=${LOG}`),
    );
    await appendFile(join(DATA_PATHS.paris, "postgresql.conf"), SETTINGS);
    await writeFile(join(DATA_PATHS.paris, "pg_hba.conf"), ACCESS);
  }
  await startServer("paris");
  await sql("paris", "postgres", "CREATE ROLE app LOGIN PASSWORD 'geheim'");
  await sql("paris", "postgres", "CREATE ROLE copier REPLICATION LOGIN PASSWORD 'hush'");
  await sql("paris", "postgres", "ALTER SYSTEM SET work_mem = '9MB'");
  for (const database of DATABASES) {
    await sql("paris", "postgres", `CREATE DATABASE ${database} OWNER app`);
    await sql("paris", database, "CREATE TABLE notes AS SELECT generate_series(1, 1000) AS id");
    await sql("paris", database, "ALTER TABLE notes OWNER TO app");
  }
  const copies = [
    "-d",
    REPLICATION,
    "-D",
    DATA_PATHS.frankfurt,
    "-R",
    "-C",
    "-S",
    "theirs",
    "-X",
    "stream",
    "-c",
    "fast",
  ];
  await ok("frankfurt", asOwner(`${bin}/pg_basebackup`, ...copies));
  const write = async (name: string, text: string) => {
    await writeFile(join(DATA_PATHS.frankfurt, name), text);
    if (apart) await runCommandOk(["chown", "postgres", join(DATA_PATHS.frankfurt, name)]);
  };
  await write("postgresql.conf", SETTINGS);
  await write("pg_hba.conf", ACCESS);
  await startServer("frankfurt");
  await streams("paris", "walreceiver");
  await sql("paris", "postgres", "SELECT pg_reload_conf()");
  const before = { found: await found("paris"), files: [await file("paris"), await file("frankfurt")] };
  logProgress(before.found);

  const refusals = {
    dry: await run("paris", outlast("adopt", "paris", "--data", DATA_PATHS.paris, "--dry-run")),
    unasked: await run("paris", outlast("adopt", "paris", "--data", DATA_PATHS.paris)),
    elsewhere: await run("frankfurt", outlast("adopt", "paris", "--data", DATA_PATHS.frankfurt)),
  };
  logProgress(JSON.stringify(refusals, null, 1));
  const adopting = outlast("adopt", "paris", "--data", DATA_PATHS.paris, "--yes");
  await sql("paris", "postgres", "CREATE ROLE outlast");
  const whileRunning = await run("paris", adopting);
  await sql("paris", "postgres", "SELECT"); // The server still runs.
  await ok("paris", pgCtl("paris", "stop"));
  const taken = await run("paris", adopting);
  logProgress(await ok("paris", outlast("release", "paris", "--yes")));
  await startServer("paris");
  await sql("paris", "postgres", "DROP ROLE outlast"); // the user's own role must have survived
  await streams("paris", "walreceiver");
  const undone = {
    code: taken.code,
    whileRunning: whileRunning.out,
    said: taken.out.split("\n").at(-3),
    found: (await found("paris")) === before.found,
  };
  logProgress(JSON.stringify(undone));

  if (isDiverged) {
    await ok("frankfurt", pgCtl("frankfurt", "promote"));
    await sql("frankfurt", "shop", "DELETE FROM notes");
    await ok("frankfurt", pgCtl("frankfurt", "stop"));
    await write("standby.signal", "");
    await startServer("frankfurt");
  }
  if (apart)
    await ok(
      "london",
      `install -d -g postgres -m 750 ${directory}/london/member && install -d -o postgres -g postgres -m 700 ${directory}/london/member/socket`,
    );
  logProgress(await ok("frankfurt", outlast("adopt", "frankfurt", "--data", DATA_PATHS.frankfurt, "--yes")));
  if (isStranded) await sql("paris", "postgres", "SELECT pg_drop_replication_slot('theirs')");
  for (let segment = 0; segment < 3; segment += 1)
    for (const text of [`CREATE TABLE between_${segment} ()`, "SELECT pg_switch_wal()", "CHECKPOINT"])
      await sql("paris", "postgres", text);
  await Promise.all([letAgent("frankfurt"), letAgent("london")]);
  if (!isStranded && !isDiverged)
    await until("the adopted standby streams from the unadopted primary", 60_000, async () => {
      const text = "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn = pg_current_wal_lsn()";
      return (await sql("paris", "postgres", text)) === "1" ? true : null;
    });
  if (!isStranded && !isDiverged)
    await until("status tells the operator to adopt the primary", 30_000, async () => {
      const problems = (await agents.status("frankfurt"))?.recovery?.readiness?.problems ?? [];
      return problems.find(({ remedy }) => remedy.includes("'outlast adopt' on the primary")) ?? null;
    });
  const fromMs = clock.nowMs();
  const output = join(directory, "adopting");
  await ok(
    "paris",
    `${adopting} >${output} & pid=$!; until grep -q "stopped the server" ${output}; do sleep 0.02; done; kill -9 $pid`,
  );
  // A child of the killed command may hold its lock briefly.
  const again = await until("it goes on", 20_000, async () => {
    const { code, out } = await run("paris", adopting);
    return code === 0 ? out : null;
  });
  logProgress(again);
  await letAgent("paris");
  await until("it serves", 60_000, async () =>
    (await agents.status("paris"))?.recovery?.fenceOpenFor == null ? null : true,
  );
  const twice = await run("paris", adopting);
  const awayMs = Math.round(clock.nowMs() - fromMs);
  if (isDiverged) {
    await until("the divergence is reported", 30_000, async () => {
      const problems = (await agents.status("frankfurt"))?.recovery?.readiness?.problems ?? [];
      return problems.find(({ code }) => code === "REPLICATION_STOPPED") ?? null;
    });
    const { code, stderr } = await agents.runCli(
      null,
      "reinitialise",
      "frankfurt",
      "--reason",
      "it has diverged",
    );
    if (code !== 0) throw new Error(stderr);
  }
  const first = await agents.untilHealthy(90_000);
  await until("the standby's former slot is dropped", 30_000, async () => {
    const text = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'theirs'";
    return (await sql("paris", "postgres", text)) === "0" ? true : null;
  });
  const same = async (site: RigSiteName) =>
    (await found(site)) === before.found && String(await rows(site)) === "1000,1000";
  const adopted = {
    ...first,
    awayMs,
    twice: twice.out,
    same: [await same("paris"), await same("frankfurt")],
    rows: await rows("london"),
    starts: [await starts("paris"), await starts("frankfurt")],
    copied: [await file("paris"), await file("frankfurt")].some((each, at) => each !== before.files[at]),
  };
  logProgress(JSON.stringify(adopted));
  if (isStranded || isDiverged) return { adopted };

  await isolateRigSite("paris");
  await until("another site serves", 30_000, async () => {
    const all = await Promise.all([agents.status("frankfurt"), agents.status("london")]);
    return all.some((each) => each?.recovery?.fenceOpenFor != null) ? true : null;
  });
  await reconnectRigSite("paris");
  const after = await agents.untilHealthy(60_000);
  await sql(after.primary, "shop", "INSERT INTO notes VALUES (1001)");
  const copying = await agents.runCli(null, "reinitialise", "paris", "--reason", "to try it");
  await agents.untilHealthy(60_000);
  const copied = {
    code: copying.code,
    copied: (await file("paris")) !== before.files[0],
    same: (await found("paris")) === before.found,
    // The WAL is still on its own disk, and the old WAL has been removed.
    log: (await readdir(LOG)).length === 1,
  };
  logProgress(`${JSON.stringify({ after, copied })} ${copying.stderr}`);
  await agents.runCli(null, "switchover", "--to", "paris");
  await agents.untilHealthy(60_000);

  const running = await run("paris", outlast("release", "paris", "--yes"));
  for (const site of ["london", "frankfurt", "paris"] as const) await stopAgent(site);
  logProgress(await ok("paris", outlast("release", "paris", "--yes")));
  await startServer("paris");
  logProgress(
    await ok("frankfurt", outlast("release", "frankfurt", "--follow", rigAddressOf("paris"), "--yes")),
  );
  await startServer("frankfurt");
  await streams("paris", "walreceiver");
  const copy = debian ? await releaseCopy() : null;
  const left = await sql(
    "paris",
    "postgres",
    "SELECT (SELECT count(*) FROM pg_roles WHERE rolname = 'outlast') + (SELECT count(*) FROM pg_database WHERE datname = 'outlast') + (SELECT count(*) FROM pg_replication_slots)",
  );
  const tables = await ok("paris", "nft list tables; ip rule show; ip address show dev lo");
  const reached = await runCommandOk([
    "ip",
    "netns",
    "exec",
    "client",
    `${bin}/psql`,
    `host=${rigAddressOf("paris")} user=app password=geheim dbname=shop`,
    "-XAtqc",
    "SELECT count(*) FROM notes",
  ]);
  const released = {
    running: running.out.split("\n")[0],
    found: (await found("paris")) === before.found,
    rows: [await rows("paris"), await rows("frankfurt")],
    left: Number(left),
    fence: /outlast|169\.254/.test(tables),
    rules: tables.split("lookup local").length - 1,
    reached: reached.stdout.trim(),
    log: await readlink(join(DATA_PATHS.paris, "pg_wal")),
    // No Outlast directory, or link to one, may remain.
    remains: [...(await readdir(DATA_PATHS.paris)), ...(await readdir(LOG))].filter((name) =>
      /outlast/.test(name),
    ),
  };
  return { copy, refusals, undone, adopted, taken: after.primary, copied, released };
}

if (apart) {
  for (const path of ["/var/lib/postgresql", "/etc/postgresql", "/var/log/postgresql"]) {
    await mkdir(path, { recursive: true });
    await runCommandOk(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", path]);
    await runCommandOk(["chown", "postgres", path]);
  }
}
await chmod(directory, 0o755);
await mkdir(join(directory, "servers"));
if (apart) await runCommandOk(["chown", "postgres", join(directory, "servers")]);
for (const path of [DATA_PATHS.paris, LOG]) {
  await mkdir(path, { recursive: true });
  await runCommandOk(["mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", path]);
  if (apart) await runCommandOk(["chown", "postgres", path]);
}
for (const site of RIG_SITES) await writeFile(`${join(directory, site)}.hold`, "");
await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    serviced: true,
    change: (basePlan) => ({
      ...basePlan,
      hasExternalBackup: true,
      workload: { ...basePlan.workload, databases: "yours" },
      balancer: { ...basePlan.balancer, port: 5432 },
    }),
  },
  drill,
);

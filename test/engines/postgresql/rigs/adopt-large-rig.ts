// Runs inside the namespaces of test/support/rig/run-rig.ts: restarts a server of several gigabytes, then adopts it and its
// standby, while a client writes. Prints one JSON line with both downtimes and whether any file was copied.
import { appendFile, chmod, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { shellQuoted, startSiteShell } from "../../../support/rig/site-shell.ts";
import { until } from "../../../support/until.ts";

const [, directory = "", users = "", parts = "5"] = process.argv.slice(2);
const apart = users === "apart";
const plan = join(directory, "plan.yaml");
const dataPathOf = (site: RigSiteName) => join(directory, "servers", site);
const SOCKET = "/run/postgresql";
/** Rows per part. Each row fills a page. */
const ROWS = 131_072;

const provisionOptions = { cacheDirectory: defaultCacheDirectory(), progress: logProgress };
const installed = orThrow(await provisionPostgresql(null, AbortSignal.timeout(60_000), provisionOptions));
const bin = join(installed.programs["postgres"] ?? "", "..");
const asOwner = (...argv: readonly string[]): string =>
  shellQuoted(...(apart ? ["runuser", "-u", "postgres", "--", ...argv] : asUnprivilegedUser(argv)));

/**
 * Clones a data directory. The large files are never written, so they are hard-linked to save 5 GB. A real copy would
 * change their inodes.
 */
const COPY = `set -e
cd "$1" && mkdir -m 700 "$2" && chown --reference="$1" "$2"
find . -type f -size +100M >"$2.large"
tar -c --exclude-from="$2.large" . | tar -x -p -C "$2"
while IFS= read -r file; do ln "$file" "$2/$file"; done <"$2.large"`;

async function drill(agents: RigAgents): Promise<unknown> {
  const { ok } = startSiteShell(agents);
  const sql = (text: string, database = "postgres") =>
    ok(
      "paris",
      asOwner(`${bin}/psql`, "-h", SOCKET, "-U", "postgres", "-d", database, "-XAtqc", text),
      120_000,
    );
  const control = (site: RigSiteName, ...args: readonly string[]) =>
    ok(
      site,
      asOwner(`${bin}/pg_ctl`, "-D", dataPathOf(site), "-l", `${dataPathOf(site)}.log`, "-w", "-s", ...args),
      120_000,
    );
  const adopt = async (site: RigSiteName) => {
    const args = ["--site", site, "--data", dataPathOf(site), "--agent-data", join(directory, site), "--yes"];
    logProgress(await ok(site, shellQuoted(...outlastCommand("adopt", "-f", plan, ...args)), 120_000));
    await rm(`${join(directory, site)}.hold`);
  };
  /** Lists the inode and modification time of each large file. */
  const files = async () => {
    const all = ["paris", "frankfurt"].map((site) => join(directory, "servers", site, "base"));
    return (await runCommandOk(["find", ...all, "-type", "f", "-size", "+100M", "-printf", "%p %i %T@\\n"]))
      .stdout;
  };

  for (const site of RIG_SITES)
    await ok(site, `mkdir -p ${SOCKET} && mount -t tmpfs -o mode=1777 tmpfs ${SOCKET}`);
  await ok(
    "paris",
    asOwner(`${bin}/initdb`, "-D", dataPathOf("paris"), "-U", "postgres", "--auth=trust", "--no-sync"),
  );
  await control(
    "paris",
    "start",
    "-o",
    "-c fsync=off -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=4GB",
  );
  await sql("CREATE ROLE app LOGIN; CREATE ROLE copier REPLICATION LOGIN");
  await sql("CREATE DATABASE part1");
  await sql(
    `BEGIN; CREATE TABLE wide (id int, filler text); ALTER TABLE wide ALTER filler SET STORAGE PLAIN;
     INSERT INTO wide SELECT id, repeat('x', 7900) FROM generate_series(1, ${ROWS}) AS id; COMMIT`,
    "part1",
  );
  await sql("VACUUM (FREEZE) wide", "part1");
  for (let part = 2; part <= Number(parts); part += 1)
    await sql(`CREATE DATABASE part${part} TEMPLATE part1 STRATEGY file_copy`);
  await sql("CREATE TABLE beats (at timestamptz); GRANT INSERT ON beats TO app");
  await control("paris", "stop", "-m", "fast");
  logProgress("filled");
  const own = `autovacuum = off\nlisten_addresses = '*'\nunix_socket_directories = '${SOCKET}'\n`;
  await appendFile(join(dataPathOf("paris"), "postgresql.conf"), own);
  await appendFile(
    join(dataPathOf("paris"), "pg_hba.conf"),
    "host all,replication app,copier 10.77.0.0/16 trust\n",
  );
  // A standby rejects data last run with wal_level=minimal. Starting the server once records the higher level.
  await control("paris", "start");
  await control("paris", "stop", "-m", "fast");
  await runCommandOk(["sh", "-c", COPY, "sh", dataPathOf("paris"), dataPathOf("frankfurt")], {
    timeoutMs: 60_000,
  });
  logProgress("copied by hand");
  const follows = `primary_conninfo = 'host=${rigAddressOf("paris")} user=copier'\n`;
  await appendFile(join(dataPathOf("frankfurt"), "postgresql.auto.conf"), follows);
  await runCommandOk([
    "cp",
    "-a",
    join(dataPathOf("frankfurt"), "PG_VERSION"),
    join(dataPathOf("frankfurt"), "standby.signal"),
  ]);
  await control("paris", "start");
  await control("frankfurt", "start");
  await sql("CHECKPOINT");
  const before = await files();

  const beats = join(directory, "beats");
  await writeFile(beats, "");
  const write = `${bin}/psql "host=${rigAddressOf("paris")} user=app dbname=postgres connect_timeout=1" -XAtqc "INSERT INTO beats VALUES (now())"`;
  const loop = `while :; do ${write} 2>/dev/null && date +%s%3N; done >>${beats}`;
  await using _client = await startProcess(["ip", "netns", "exec", "client", "sh", "-c", loop], {
    stdio: "ignore",
  });
  const readBeats = async () =>
    (await readFile(beats, "utf8"))
      .split("\n")
      .filter((line) => line !== "")
      .map(Number);
  /** Returns the longest write gap from now until several writes have succeeded after `what`. */
  const without = async (what: () => Promise<unknown>) => {
    await until("the client writes", 20_000, async () => ((await readBeats()).length > 5 ? true : null));
    const from = (await readBeats()).length - 1;
    await what();
    const then = (await readBeats()).length;
    await until("the client writes again", 60_000, async () =>
      (await readBeats()).length > then + 5 ? true : null,
    );
    const all = (await readBeats()).slice(from);
    return Math.max(...all.slice(1).map((at, index) => at - (all[index] ?? at)));
  };
  const restartMs = await without(() => control("paris", "restart", "-m", "fast"));
  logProgress(`restarted: ${restartMs}`);
  await adopt("frankfurt");
  await rm(`${join(directory, "london")}.hold`); // an empty site, which reports that it has no data
  const adoptionMs = await without(async () => {
    await adopt("paris");
    await until("it serves", 60_000, async () =>
      (await agents.status("paris"))?.recovery?.fenceOpenFor == null ? null : true,
    );
  });
  const starts = await Promise.all(
    (["paris", "frankfurt"] as const).map(async (site) => {
      const log = await readFile(`${join(directory, site)}.jsonl`, "utf8");
      return log.split(`"event":"member-started","member":"${site}"`).length - 1;
    }),
  );
  const bytes = Number((await runCommandOk(["du", "-sb", dataPathOf("frankfurt")])).stdout.split("\t")[0]);
  const untouched = before !== "" && (await files()) === before;
  return { restartMs, adoptionMs, starts, bytes, untouched, files: before.split("\n").length - 1 };
}

await chmod(directory, 0o755);
await mkdir(join(directory, "servers"));
if (apart) await runCommandOk(["chown", "postgres", join(directory, "servers")]);
for (const site of RIG_SITES) await writeFile(`${join(directory, site)}.hold`, "");
logProgress(`begun at ${clock.wall()}`);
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

// Runs inside the namespaces of test/support/rig/run-rig.ts: two user databases have passwords, an extension, settings and
// access rules, and a reconnecting application writes to them. The primary site is isolated and rejoins, a standby is
// reseeded, and an operator switches over. Prints one JSON line.
import { appendFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import pg from "pg";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import {
  type ApplicationWrite,
  administer as administerAt,
  maxConnectionsOf,
  USER_DATABASES,
  longestGapMs,
  createUserDatabases,
  rigMemberDirectory,
  USER_PASSWORD,
  startApplication,
  USER_DATABASE_AGENTS,
} from "../../../support/rig/user-databases.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { startClientProcess } from "../../../support/rig/client-process.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import {
  rigAddressOf,
  isolateRigSite,
  reconnectRigSite,
  type RigSiteName,
  RIG_SITES,
} from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";

const [role = "main", directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const administer = (site: RigSiteName, database: string, ...statements: string[]) =>
  administerAt(directory, site, database, ...statements);

/**
 * Returns what must stay unchanged: roles with their passwords, databases, extensions, and this site's settings and
 * access rules.
 */
async function findings(site: RigSiteName): Promise<string> {
  const { rows } = await administer(
    site,
    "shop",
    `SELECT json_build_object(
  'roles', (SELECT json_agg(row(rolname, rolpassword, rolsuper) ORDER BY rolname) FROM pg_authid WHERE rolname !~ '^pg_'),
  'databases', (SELECT json_agg(row(datname, datdba, datacl, datcollate) ORDER BY datname) FROM pg_database),
  'extensions', (SELECT json_agg(extname ORDER BY extname) FROM pg_extension),
  'set', (SELECT json_agg(row(name, setting) ORDER BY seqno) FROM pg_file_settings
    WHERE sourcefile ~ '(auto.conf$|/yours/)'),
  'rules', (SELECT json_agg(row(type, database, user_name, address, auth_method) ORDER BY line_number)
    FROM pg_hba_file_rules WHERE user_name <> '{outlast}')
)::text AS found`,
  );
  return String(rows[0]?.["found"]);
}

const everywhere = async () =>
  Object.fromEntries(await Promise.all(RIG_SITES.map(async (site) => [site, await findings(site)])));

/** Counts the writes acknowledged so far that some site still lacks after waiting for replication. */
async function missing(acknowledged: readonly ApplicationWrite[]): Promise<number> {
  const upTo = [...acknowledged];
  const untilMs = clock.nowMs() + 5_000;
  for (;;) {
    const presentIds = new Map<string, Set<string>>();
    for (const site of RIG_SITES)
      for (const database of USER_DATABASES) {
        const { rows } = await administer(site, database, "SELECT id FROM notes");
        presentIds.set(`${site} ${database}`, new Set(rows.map((row) => String(row["id"]))));
      }
    const lacking = upTo.filter(({ id, database }) =>
      RIG_SITES.some((site) => presentIds.get(`${site} ${database}`)?.has(id) !== true),
    );
    if (lacking.length === 0 || clock.nowMs() > untilMs) return lacking.length;
    await clock.sleep(200);
  }
}

async function refusedWith(user: string, password: string): Promise<string> {
  const argv = [process.execPath, self, "connect", user, password];
  const messages: string[] = [];
  const child = await startClientProcess<{ said: string }>(argv, (line) => messages.push(line.said));
  await child.read;
  return messages[0] ?? "nothing";
}

/** Standbys restart one at a time to apply a higher limit, and refuse connections meanwhile. */
const untilLimitIsRaised = (standbys: readonly RigSiteName[]) =>
  until(`max_connections is raised at ${standbys.join(", ")}`, 60_000, async () => {
    const limits = await Promise.all(standbys.map((site) => maxConnectionsOf(directory, site)));
    return limits.every((connections) => connections >= 120) ? limits : null;
  });

const thoughts: string[] = [];

async function drill(agents: RigAgents): Promise<unknown> {
  const first = await agents.untilHealthy(90_000);
  const at = first.primary;
  await createUserDatabases(directory, at);
  await administer(
    at,
    "postgres",
    "ALTER SYSTEM SET work_mem = '9MB'",
    "ALTER SYSTEM SET max_connections = 120", // more than the standbys have
    "SELECT pg_reload_conf()",
  );
  await untilLimitIsRaised(RIG_SITES.filter((site) => site !== at));
  await administer(at, "shop", "CREATE EXTENSION pgcrypto");
  for (const site of RIG_SITES) {
    const userConfigFile = (name: string) => join(rigMemberDirectory(directory, site), "yours", name);
    await writeFile(userConfigFile("auditors"), "auditor\nreviser\n");
    await appendFile(userConfigFile("pg_hba.conf"), "hostssl books @auditors 10.0.0.0/8 cert\r\n");
    await writeFile(userConfigFile("more.conf"), `log_min_duration_statement = '${site.length}s'  \r\n`);
    await appendFile(userConfigFile("postgresql.conf"), "include 'more.conf'\r\n");
  }
  const strangers = {
    wrongPassword: await refusedWith("app", "geheim"),
    agentsRole: await refusedWith("outlast", ""),
    right: await refusedWith("app", USER_PASSWORD),
  };
  logProgress(JSON.stringify(strangers));

  const acknowledged: ApplicationWrite[] = [];
  const application = await startApplication((one) => acknowledged.push(one));
  await until("the application writes", 10_000, () => acknowledged[50] ?? null);
  await clock.sleep(1_500); // changed access rules are reloaded within a second
  const before = await everywhere();

  const atMs = clock.nowMs();
  await isolateRigSite(at);
  const served = await until(
    "another site serves",
    30_000,
    () => acknowledged.find((one) => one.atMs > atMs && one.site !== at) ?? null,
  );
  logProgress(`cut: served after ${Math.round(served.atMs - atMs)} ms`);
  await clock.sleep(1_000);
  await reconnectRigSite(at);
  await untilLimitIsRaised([at]); // It rejoins with the limit that it had as the primary.
  const after = await agents.untilHealthy(60_000);
  const rewound = { ...after, missing: await missing(acknowledged), same: await sameAs(before) };
  logProgress(JSON.stringify(rewound));

  const standby = RIG_SITES.find((site) => site !== after.primary && site !== at) as RigSiteName;
  const copying = await agents.runCli(null, "reinitialise", standby, "--reason", "to try it");
  logProgress(`${copying.code} ${copying.stdout} ${copying.stderr}`);
  await agents.untilHealthy(60_000);
  const copied = { code: copying.code, missing: await missing(acknowledged), same: await sameAs(before) };
  logProgress(JSON.stringify(copied));

  // A session is idle in a transaction. The switchover must roll it back rather than wait for it.
  const thinking = await startClientProcess<{ said: string }>([process.execPath, self, "think"], (line) => {
    thoughts.push(line.said);
  });
  await until("a transaction is open", 10_000, () => thoughts[0] ?? null);
  const fromMs = clock.nowMs();
  // On a busy machine the primary may have moved meanwhile.
  const { primary: serving } = await agents.untilHealthy(60_000);
  const to = RIG_SITES.find((site) => site !== serving) as RigSiteName;
  const last = await agents.moveTo(to);
  await thinking.read;
  const readers: string[] = [];
  const reading = await startClientProcess<{ said: string }>(
    [process.execPath, self, "read", RIG_SITES.find((site) => site !== last.primary) ?? ""],
    (line) => readers.push(line.said),
  );
  await reading.read;
  await clock.sleep(500);
  application.process.kill("SIGKILL");
  await application.exited;
  const gapMs = longestGapMs(acknowledged.filter((one) => one.atMs > fromMs - 1_000));
  const switched = { ...last, gapMs, missing: await missing(acknowledged), same: await sameAs(before) };
  return {
    first,
    strangers,
    rewound,
    copied,
    switched,
    thoughts,
    readers,
    acknowledged: acknowledged.length,
  };
}

const sameAs = async (before: Record<string, unknown>): Promise<boolean> => {
  const now = await everywhere();
  for (const site of RIG_SITES)
    if (now[site] !== before[site])
      logProgress(`${site} was ${String(before[site])}\nis ${String(now[site])}`);
  return RIG_SITES.every((site) => now[site] === before[site]);
};

/** An unmodified application: one connection per database, to whichever site accepts writes. */
async function write(
  sites: readonly RigSiteName[] = RIG_SITES,
  databases: readonly string[] = USER_DATABASES,
): Promise<void> {
  await Promise.all(
    databases.map(async (database) => {
      for (let turn = 0, number = 0; ; turn += 1) {
        const site = sites[turn % sites.length] as RigSiteName;
        const client = new pg.Client({ ...at(site), user: "app", password: USER_PASSWORD, database });
        client.on("error", () => undefined);
        try {
          await client.connect();
          for (;;) {
            const id = `${database}-${sites[0]}-${(number += 1)}`;
            await client.query("INSERT INTO notes VALUES ($1)", [id]);
            process.stdout.write(`${JSON.stringify({ id, database, site, atMs: clock.nowMs() })}\n`);
            await clock.sleep(20);
          }
        } catch {
          await Promise.race([client.end().catch(() => undefined), clock.sleep(50)]);
          if (sites.length === 1) await clock.sleep(20);
        }
      }
    }),
  );
}

/** A client that tries the sites in turn waits 300 ms at the failed one, which is too coarse for a benchmark. */
async function writeAtEachSite(): Promise<void> {
  await Promise.all(RIG_SITES.map((site) => write([site], ["shop"])));
}

const at = (site: RigSiteName) => ({
  host: rigAddressOf(site),
  port: 5432,
  connectionTimeoutMillis: 300,
  query_timeout: 1_000,
});

async function connect(user: string, password: string): Promise<void> {
  for (let turn = 0; turn < 60; turn += 1) {
    const site = RIG_SITES[turn % RIG_SITES.length] as RigSiteName;
    const client = new pg.Client({ ...at(site), user, password: password || "none", database: "shop" });
    client.on("error", () => undefined);
    try {
      await client.connect();
      process.stdout.write(`${JSON.stringify({ said: "welcome" })}\n`);
      process.exit(0);
    } catch (cause) {
      const { code, message } = cause as { code?: string; message: string };
      if (code === "ECONNREFUSED" || code === "ECONNRESET" || /timeout|terminated/.test(message)) continue;
      process.stdout.write(`${JSON.stringify({ said: message })}\n`);
      process.exit(0);
    }
  }
}

/** Holds a transaction open until the connection ends, then reports whether its row exists. */
async function think(): Promise<void> {
  const print = (message: string) => void process.stdout.write(`${JSON.stringify({ said: message })}\n`);
  const client = await anywhere("shop");
  await client.query("BEGIN");
  await client.query("INSERT INTO notes VALUES ('a thought')");
  print("open");
  const ended = new Promise<string>((resolve) => {
    client.on("error", (cause) => resolve((cause as { code?: string }).code ?? cause.message));
  });
  print(await ended);
  const { rows } = await (await anywhere("shop")).query(
    "SELECT count(*)::int AS n FROM notes WHERE id = 'a thought'",
  );
  print(`${String(rows[0]?.["n"])} rows`);
  process.exit(0);
}

/** Connects like an application that knows all sites. */
const anywhere = (database: string) =>
  arrived((turn) => ({ ...at(RIG_SITES[turn % RIG_SITES.length] as RigSiteName), database }));

/** Retries until a connection is accepted. */
async function arrived(where: (turn: number) => pg.ClientConfig): Promise<pg.Client> {
  for (let turn = 0; ; turn += 1) {
    const client = new pg.Client({ ...where(turn), user: "app", password: USER_PASSWORD });
    client.on("error", () => undefined);
    try {
      await client.connect();
      return client;
    } catch {
      await clock.sleep(20);
    }
  }
}

/** Reads from a standby's read-only port. The standby may need a moment to follow its new primary. */
async function read(site: RigSiteName): Promise<void> {
  const client = await arrived(() => ({ ...at(site), port: 5434, database: "shop" }));
  const { rows } = await client.query(
    "SELECT pg_is_in_recovery() AS standby, count(*) > 0 AS filled FROM notes",
  );
  process.stdout.write(`${JSON.stringify({ said: JSON.stringify(rows[0]) })}\n`);
  process.exit(0);
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main: () => runRigDrill(directory, USER_DATABASE_AGENTS, drill),
  write,
  writeAtEachSite,
  think,
  read: () => read(directory as RigSiteName),
  connect: () => connect(directory, process.argv[4] ?? ""),
};
await ROLES[role]?.();

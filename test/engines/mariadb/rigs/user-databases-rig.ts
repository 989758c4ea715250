// Runs inside the namespaces of test/support/rig/run-rig.ts: the MariaDB counterpart of test/engines/postgresql/rigs/user-databases-rig.ts. Two user databases have
// accounts, an event and per-site settings, and a reconnecting application writes to them. The primary site is isolated
// and rejoins, then an operator switches over. Prints one JSON line for each part.
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type Connection,
  type ConnectionOptions,
  createConnection,
  type RowDataPacket,
} from "mysql2/promise";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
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
import { patient } from "../../../support/rig/patient-plan.ts";

/** For roles other than "main", the role is followed by its own arguments. */
const [role = "main", , directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const PASSWORD = "it's 100% $ecret";
const DATABASES = ["shop", "books"] as const;
type Row = Readonly<Record<string, unknown>>;

interface Acknowledged {
  readonly id: string;
  readonly database: string;
  readonly site: string;
  readonly atMs: number;
}

const memberOf = (site: RigSiteName) => join(directory, site, "member");

async function query(connection: Connection, ...statements: string[]): Promise<readonly Row[]> {
  let last: readonly Row[] = [];
  for (const text of statements) {
    const [rows] = await connection.query<RowDataPacket[]>(text);
    last = Array.isArray(rows) ? rows : [];
  }
  return last;
}

/** Runs the statements as root over the local socket. */
async function administer(site: RigSiteName, ...statements: string[]): Promise<readonly Row[]> {
  const socketPath = join(memberOf(site), "socket", "mariadb.sock");
  const connection = await createConnection({ socketPath, user: "root" });
  try {
    return await query(connection, ...statements);
  } finally {
    await connection.end();
  }
}

/**
 * Queries what must stay unchanged: accounts with their passwords and privileges, databases, events, and this site's
 * settings.
 */
const FOUND = `SELECT JSON_OBJECT(
  'accounts', (SELECT JSON_ARRAYAGG(CONCAT(User, '@', Host, ' ', Priv) ORDER BY User, Host) FROM mysql.global_priv
    WHERE User <> 'outlast' AND User NOT LIKE 'replica-%' AND User NOT LIKE 'joining-%'),
  'roles', (SELECT JSON_ARRAYAGG(CONCAT(User, '@', Host, ' ', Role) ORDER BY User, Host, Role) FROM mysql.roles_mapping),
  'rights', (SELECT JSON_ARRAYAGG(CONCAT(User, '@', Host, ' ', Db, ' ', Insert_priv) ORDER BY User, Host, Db) FROM mysql.db),
  'databases', (SELECT JSON_ARRAYAGG(CONCAT(SCHEMA_NAME, ' ', DEFAULT_COLLATION_NAME) ORDER BY SCHEMA_NAME)
    FROM information_schema.SCHEMATA),
  'events', (SELECT JSON_ARRAYAGG(CONCAT(EVENT_SCHEMA, '.', EVENT_NAME, ' ', DEFINER) ORDER BY EVENT_NAME) FROM information_schema.EVENTS),
  'settings', CONCAT(@@global.long_query_time, ' ', @@global.max_connections, ' ', @@global.sync_binlog)
) AS found`;

const findings = async (site: RigSiteName): Promise<string> =>
  String((await administer(site, FOUND))[0]?.["found"]);

const everywhere = async () =>
  Object.fromEntries(await Promise.all(RIG_SITES.map(async (site) => [site, await findings(site)])));

const sameAs = async (before: Record<string, unknown>): Promise<boolean> => {
  const now = await everywhere();
  for (const site of RIG_SITES)
    if (now[site] !== before[site])
      logProgress(`${site} was ${String(before[site])}\nis ${String(now[site])}`);
  return RIG_SITES.every((site) => now[site] === before[site]);
};

/** Counts the writes acknowledged so far that some site still lacks after waiting for replication. */
async function missing(
  acknowledged: readonly Acknowledged[],
  sites: readonly RigSiteName[] = RIG_SITES,
): Promise<number> {
  const upTo = [...acknowledged];
  const untilMs = clock.nowMs() + 10_000;
  for (;;) {
    const presentIds = new Set<string>();
    for (const site of sites)
      for (const database of DATABASES)
        for (const row of await administer(site, `SELECT id FROM ${database}.notes`))
          presentIds.add(`${site} ${String(row["id"])}`);
    const lacking = upTo.filter(({ id }) => sites.some((site) => !presentIds.has(`${site} ${id}`)));
    if (lacking.length === 0 || clock.nowMs() > untilMs) return lacking.length;
    await clock.sleep(200);
  }
}

/** Runs a client process, and returns its first message. */
async function clientOutput(...args: string[]): Promise<string> {
  const messages: string[] = [];
  const child = await startClientProcess<{ said: string }>([process.execPath, self, ...args], (line) =>
    messages.push(line.said),
  );
  await child.read;
  return messages[0] ?? "nothing";
}

/**
 * Summarises the rows of an event that records which server ran it. `twice` counts the seconds in which it ran at two
 * sites.
 */
const TICKS = `SELECT COUNT(*) AS n, COUNT(DISTINCT server) AS servers, (SELECT COUNT(*) FROM
  (SELECT at_second FROM shop.ticks GROUP BY at_second HAVING COUNT(DISTINCT server) > 1) AS both_ran) AS twice FROM shop.ticks`;

async function drill(agents: RigAgents, report: (part: unknown) => void): Promise<unknown> {
  const { primary: at } = await agents.untilHealthy(240_000);
  logProgress(`whole: ${at}`);
  await administer(
    at,
    ...DATABASES.flatMap((name) => [
      `CREATE DATABASE ${name} COLLATE utf8mb4_general_ci`,
      `CREATE TABLE ${name}.notes (id VARCHAR(40) PRIMARY KEY)`,
    ]),
    "CREATE ROLE clerk",
    ...DATABASES.map((name) => `GRANT ALL ON ${name}.* TO clerk`),
    `CREATE USER app@'%' IDENTIFIED BY '${PASSWORD.replaceAll("'", "''")}'`,
    "GRANT clerk TO app@'%'",
    "SET DEFAULT ROLE clerk FOR app@'%'",
    "CREATE TABLE shop.ticks (at_second BIGINT, server BIGINT)",
    "CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES (UNIX_TIMESTAMP(), @@server_id)",
  );
  const strangers = {
    wrongPassword: await clientOutput("connect", "app", "geheim"),
    agentsAccount: await clientOutput("connect", "outlast", ""),
    root: await clientOutput("connect", "root", ""),
    right: await clientOutput("connect", "app", PASSWORD),
  };
  report({ first: at, strangers });

  const acknowledged: Acknowledged[] = [];
  const application = await startClientProcess<Acknowledged>([process.execPath, self, "write"], (one) => {
    acknowledged.push(one);
  });
  await until("the application writes", 60_000, () => acknowledged[100] ?? null);
  const before = await everywhere();

  const atMs = clock.nowMs();
  await isolateRigSite(at);
  const served = await until(
    "another site serves",
    60_000,
    () => acknowledged.find((one) => one.atMs > atMs && one.site !== at) ?? null,
  );
  await clock.sleep(1_000);
  const others = RIG_SITES.filter((site) => site !== at);
  report({
    cut: {
      by: served.site,
      servedMs: Math.round(served.atMs - atMs),
      acknowledged: acknowledged.length,
      missing: await missing(acknowledged, others),
    },
  });
  await reconnectRigSite(at);
  const after = await agents.untilHealthy(90_000);
  report({ back: { ...after, missing: await missing(acknowledged), same: await sameAs(before) } });

  const to = RIG_SITES.find((site) => site !== after.primary) as RigSiteName;
  const last = await agents.moveTo(to);
  const reader = await clientOutput("read", RIG_SITES.find((site) => site !== last.primary) ?? "");
  const [ticks] = await administer(last.primary, TICKS);
  application.process.kill("SIGKILL");
  await application.exited;
  const switched = { ...last, missing: await missing(acknowledged), same: await sameAs(before) };
  return { switched, reader, ticks };
}

const at = (site: RigSiteName): ConnectionOptions => ({
  host: rigAddressOf(site),
  port: 3306,
  connectTimeout: 1_000,
});
const print = (what: unknown) => void process.stdout.write(`${JSON.stringify(what)}\n`);

/** Inserts a row, with a timeout of one second. */
async function insert(connection: Connection, id: string): Promise<void> {
  const late = clock.sleep(1_000).then(() => Promise.reject(new Error("no answer in time")));
  await Promise.race([connection.query("INSERT INTO notes VALUES (?)", [id]), late]);
}

/** An unmodified application: one connection per database, to whichever site accepts writes. */
async function write(): Promise<void> {
  await Promise.all(
    DATABASES.map(async (database) => {
      for (let turn = 0, number = 0; ; turn += 1) {
        const site = RIG_SITES[turn % RIG_SITES.length] as RigSiteName;
        const connection = await createConnection({
          ...at(site),
          user: "app",
          password: PASSWORD,
          database,
        }).catch(() => null);
        if (connection === null) continue;
        connection.on("error", () => undefined);
        try {
          for (;;) {
            const id = `${database}-${(number += 1)}`;
            await insert(connection, id);
            print({ id, database, site, atMs: clock.nowMs() });
            await clock.sleep(20);
          }
        } catch {
          connection.destroy();
        }
      }
    }),
  );
}

/** Retries until a server responds. Returns the connection or the server's error message. */
async function arrived(where: (turn: number) => ConnectionOptions): Promise<Connection | string> {
  for (let turn = 0; ; turn += 1)
    try {
      return await createConnection(where(turn));
    } catch (cause) {
      const { errno, message } = cause as { errno?: number; message: string };
      if (errno !== undefined && errno >= 1_000) return message;
      await clock.sleep(50);
    }
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  async main() {
    // Each site has its own settings from its first start. One of them cannot be overridden by a user's file.
    for (const site of RIG_SITES) {
      await mkdir(join(memberOf(site), "yours"), { recursive: true });
      const text = `[mariadbd]\nlong_query_time = ${site.length}\nmax_connections = 150\nsync_binlog = 0\nevent_scheduler = ON\n`;
      await writeFile(join(memberOf(site), "yours", "my.cnf"), text);
    }
    await runRigDrill(
      directory,
      { frontend: false, listRole: [], example: "mariadb-yours", change: patient },
      drill,
    );
  },
  write,
  async connect() {
    const [user = "", password = ""] = process.argv.slice(3);
    const found = await arrived((turn) => ({
      ...at(RIG_SITES[turn % RIG_SITES.length] as RigSiteName),
      user,
      password,
    }));
    print({ said: typeof found === "string" ? found : "welcome" });
    process.exit(0);
  },
  /** Reads from a standby's read-only port. The standby may need a moment to follow its new primary. */
  async read() {
    const site = process.argv[3] as RigSiteName;
    const found = await arrived(() => ({ ...at(site), port: 3308, user: "app", password: PASSWORD }));
    if (typeof found === "string") throw new Error(found);
    // In a query with COUNT, MariaDB returns 0 for every variable.
    const [row] = await query(
      found,
      "SELECT @@global.read_only AS standby, EXISTS (SELECT 1 FROM shop.notes) AS filled",
    );
    print({ said: JSON.stringify(row) });
    process.exit(0);
  },
};
await ROLES[role]?.();

// Runs inside the namespaces of test/support/rig/run-rig.ts: three PostgreSQL sites, of which one lacks files that its databases
// need. A site "lacks" a directory while an empty file system is mounted on it there. Prints one JSON line.
import { cp, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, rigAgentStatus } from "../../support/rig/agents.ts";
import { hostileEnvironment } from "../../support/rig/hostile-environment.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { startSiteShell } from "../../support/rig/site-shell.ts";
import { RIG_SITES, type RigSiteName } from "../../support/rig/sites.ts";
import { administer, USER_DATABASE_AGENTS, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const [, directory = ""] = process.argv.slice(2);
const WAIT_MS = 90_000;
const LOCALE = "xx_XX.utf8";
const LOCALE_DIRECTORY = `/usr/lib/locale/${LOCALE}`;
const LIBRARIES = join(directory, "libraries");

async function outlast(...args: string[]) {
  const env = { OUTLAST_PLAN: join(directory, "plan.yaml"), OUTLAST_TOKEN_FILE: join(directory, "token") };
  const { code, stdout, stderr } = await runCommand(outlastCommand(...args), { timeoutMs: WAIT_MS, env });
  logProgress(`${args.join(" ")}: ${code}\n${stdout}${stderr}`);
  return { code, output: stdout + stderr };
}

const statusWithExitCode = (code: number) =>
  until(
    `the status exits with ${code}`,
    WAIT_MS,
    async () => {
      const status = await outlast("status", "--timeout", "3000");
      return status.code === code ? status.output : null;
    },
    2_000,
  );

/** Waits until the site reports that many problems with the code, and returns their causes. */
const causesAt = (site: RigSiteName, code: string, count: number) =>
  until(`${site} reports ${count} of ${code}`, WAIT_MS, async () => {
    const problems = (await rigAgentStatus(site))?.recovery?.readiness?.problems ?? [];
    const causes = problems.filter((problem) => problem.code === code).map(({ cause }) => cause);
    return causes.length === count ? causes : null;
  });

const servingSite = (except: RigSiteName) =>
  until("another site serves", WAIT_MS, async () => {
    const statuses = await Promise.all(RIG_SITES.filter((site) => site !== except).map(rigAgentStatus));
    return statuses.find((status) => status?.recovery?.fenceOpenFor != null)?.site ?? null;
  });

async function createDatabases(): Promise<void> {
  const sql = (database: string, ...statements: string[]) =>
    administer(directory, "paris", database, ...statements);
  const { rows } = await sql("postgres", "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
  for (const name of ["auto_explain.so", "pg_buffercache.so"])
    await cp(join(rows[0].setting, name), join(LIBRARIES, name));
  await sql(
    "postgres",
    `CREATE DATABASE shop TEMPLATE template0 LOCALE '${LOCALE}'`,
    ...["columns", "preloading", "extended"].map((name) => `CREATE DATABASE ${name}`),
    `ALTER DATABASE preloading SET session_preload_libraries = '${LIBRARIES}/auto_explain'`,
    "CREATE ROLE audited LOGIN",
    `ALTER ROLE audited SET session_preload_libraries = '${LIBRARIES}/auto_explain'`,
  );
  await sql(
    "shop",
    'CREATE TABLE items (id int PRIMARY KEY, name text UNIQUE, code text COLLATE "C" UNIQUE)',
  );
  await sql(
    "columns",
    `CREATE COLLATION local (locale = '${LOCALE}')`,
    "CREATE TABLE people (name text COLLATE local UNIQUE, login text UNIQUE)",
  );
  await sql(
    "extended",
    `CREATE FUNCTION pages() RETURNS SETOF record AS '${LIBRARIES}/pg_buffercache', 'pg_buffercache_pages' LANGUAGE c`,
    "ALTER EXTENSION plpgsql ADD FUNCTION pages()",
  );
}

async function drill(agents: RigAgents) {
  const shell = startSiteShell(agents);
  const hide = (site: RigSiteName, ...paths: string[]) =>
    shell.ok(site, paths.map((path) => `mount -t tmpfs tmpfs '${path}'`).join(" && "));
  const restore = (site: RigSiteName, ...paths: string[]) => shell.ok(site, `umount ${paths.join(" ")}`);
  if ((await agents.untilHealthy(2 * WAIT_MS)).primary !== "paris") await agents.moveTo("paris");

  await hide("frankfurt", LOCALE_DIRECTORY, LIBRARIES);
  await createDatabases();
  const switchover = await outlast("switchover", "--to", "frankfurt");
  const causes = await causesAt("frankfurt", "DATABASE_UNUSABLE", 5);
  const standbyStatus = await outlast("status", "--timeout", "3000");

  await until("only london is synchronous", WAIT_MS, async () => {
    const standbys = (await rigAgentStatus("paris"))?.recovery?.primaryship?.standbys;
    return standbys?.join() === "london" || null;
  });
  await agents.lose("paris");
  const promoted = await servingSite("paris");
  await agents.comeBack("paris");
  await restore("frankfurt", LOCALE_DIRECTORY, LIBRARIES);
  await statusWithExitCode(0);

  await hide("london", LOCALE_DIRECTORY);
  await causesAt("london", "DATABASE_UNUSABLE", 2);
  const primaryStatus = await outlast("status", "--timeout", "3000");
  await restore("london", LOCALE_DIRECTORY);

  await administer(
    directory,
    "london",
    "columns",
    "UPDATE pg_collation SET collversion = '1.0' WHERE collname = 'local'",
  );
  await administer(
    directory,
    "london",
    "postgres",
    "UPDATE pg_database SET datcollversion = '1.0' WHERE datname = 'shop'",
  );
  const collations = await causesAt("frankfurt", "COLLATION_VERSION_DIFFERS", 2);
  const upgradeStatus = await statusWithExitCode(5);
  const upgradeSwitchover = await outlast("switchover", "--to", "frankfurt");
  return {
    switchover,
    causes,
    standbyStatus,
    promoted,
    primaryStatus,
    collations,
    upgradeStatus,
    upgradeSwitchover,
  };
}
export type UnusableDatabasesResult = Awaited<ReturnType<typeof drill>>;

const locales = join(directory, "locales");
await mkdir(LIBRARIES);
for (const name of ["C.utf8", LOCALE])
  await cp("/usr/lib/locale/C.utf8", join(locales, name), { recursive: true });
await runCommandOk(["mount", "--bind", locales, "/usr/lib/locale"]);
await runRigDrill(
  directory,
  {
    ...USER_DATABASE_AGENTS,
    ...(await hostileEnvironment(directory)),
    change: (example) => {
      const plan = withUserDatabases(example);
      if (plan.strategy.kind !== "transaction-replication") throw new RangeError(plan.strategy.kind);
      const objectives = plan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 }));
      return { ...plan, strategy: { ...plan.strategy, toleranceMs: 5_000 }, objectives };
    },
  },
  drill,
);

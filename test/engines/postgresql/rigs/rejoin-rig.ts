// Runs inside the namespaces of test/support/rig/run-rig.ts: a site is away until the primary has removed the WAL that it needs, and comes back.
// Prints one JSON line for each case of the chosen scenario.
import { open, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BASE_LEASE_TIMINGS } from "../../../../src/core/failover/lease-timings.ts";
import type { Plan } from "../../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { listDirectory, makeDirectory, readText } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import {
  administer,
  createUserDatabases,
  rigMemberDirectory,
  withUserDatabases,
  USER_DATABASE_AGENTS,
} from "../../../support/rig/user-databases.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import {
  createRigRepository,
  createBackupRole,
  startRigBackups,
  withRigRepository,
} from "../../../support/rig/backups.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { isolateRigSite, type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";

export interface RejoinResult {
  readonly name: string;
  /** The codes of the problems that the site has logged, in order of first appearance. */
  readonly problems: readonly string[];
  /** True if a file that was put into the old data directory is gone. */
  readonly isCloned: boolean;
  readonly missingRows: number;
  /** The cause and remedy that the site reported while it waited. */
  readonly waited?: string;
}

const [, directory = "", scenario = ""] = process.argv.slice(2);
const WAIT_MS = 120_000;
const backup = (await loadPlan("examples/backup-restore.yaml")).backup;
const sql = (site: RigSiteName, ...statements: string[]) =>
  administer(directory, site, "shop", ...statements);
const value = async (site: RigSiteName, query: string) =>
  Object.values((await sql(site, query)).rows[0] ?? {})[0];
const dataOf = (site: RigSiteName) => join(rigMemberDirectory(directory, site), "data");
/** Only the old data directory has this file. */
const sentinelOf = (site: RigSiteName) => join(dataOf(site), "pg_twophase", ".sentinel");
const logOf = async (site: RigSiteName) => (await readText(join(directory, `${site}.jsonl`))) ?? "";
let rows = 0;

function change(plan: Plan): Plan {
  const { strategy } = plan;
  if (strategy.kind !== "transaction-replication" || backup === undefined)
    throw new RangeError(strategy.kind);
  const lease = {
    ...BASE_LEASE_TIMINGS,
    ticketMs: 2_000,
    fenceMs: 3_000,
    renewalMs: 500,
    silenceMs: 2_000,
  };
  const changed = withUserDatabases({
    ...plan,
    strategy: { ...strategy, lease, ...(scenario === "manual" ? { reseed: "manual" } : {}) },
    objectives: plan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 })),
  });
  return scenario === "archive"
    ? withRigRepository({ ...changed, backup }, directory, {
        recoveryPointMs: 5_000,
        proof: null,
        hasTestsOff: true,
      })
    : changed;
}

const write = (primary: RigSiteName) => sql(primary, `INSERT INTO notes VALUES ('${(rows += 1)}')`);

/**
 * Advances the WAL by two segments, then writes until the primary has removed the segment that was current at that
 * point.
 */
async function removeWal(primary: RigSiteName): Promise<void> {
  const next = async () => {
    await write(primary);
    await sql(primary, "SELECT pg_switch_wal()", "CHECKPOINT");
  };
  await next();
  await next();
  const needed = String(await value(primary, "SELECT pg_walfile_name(pg_current_wal_lsn())")).slice(8);
  const isRemoved = async () => {
    await next();
    return (await listDirectory(join(dataOf(primary), "pg_wal"))).some((name) => name.slice(8) === needed)
      ? null
      : true;
  };
  await until("the WAL is removed", WAIT_MS, isRemoved, 500);
}

const problemOf = (agents: RigAgents, site: RigSiteName, code: string) =>
  until(`${site} reports ${code}`, WAIT_MS, async () => {
    const found = (await agents.status(site))?.recovery?.readiness?.problems.find(
      (each) => each.code === code,
    );
    return found === undefined ? null : `${found.cause}; ${found.remedy}`;
  });

const serving = (agents: RigAgents, not: RigSiteName) =>
  until("another site serves", WAIT_MS, async () => {
    for (const site of RIG_SITES.filter((each) => each !== not))
      if ((await agents.status(site))?.recovery?.fenceOpenFor != null) return site;
    return null;
  });

async function drill(agents: RigAgents, report: (line: RejoinResult) => void): Promise<unknown> {
  const first = (await agents.untilHealthy(2 * WAIT_MS)).primary;
  const [standby, third] = RIG_SITES.filter((site) => site !== first) as [RigSiteName, RigSiteName];
  await createUserDatabases(directory, first);
  for (const site of RIG_SITES)
    await administer(
      directory,
      site,
      "postgres",
      "ALTER SYSTEM SET wal_keep_size = '8MB'",
      "SELECT pg_reload_conf()",
    );

  /** `away` runs while the site is lost, `back` once its agent has been started again. */
  async function rejoins(
    name: string,
    site: RigSiteName,
    away: () => Promise<unknown>,
    back?: () => Promise<string>,
  ) {
    await agents.lose(site);
    const left = await serving(agents, site);
    const streams = `SELECT count(*)::int FROM pg_stat_replication WHERE application_name = '${site}'`;
    await until("its stream has ended", WAIT_MS, async () => (await value(left, streams)) === 0 || null);
    await writeFile(sentinelOf(site), "");
    await away();
    const logged = (await logOf(site)).length;
    await agents.comeBack(site);
    const waited = await back?.();
    const { primary } = await agents.untilHealthy(WAIT_MS);
    await write(primary);
    const last = `SELECT count(*)::int FROM notes WHERE id = '${rows}'`;
    await until(
      "the last row arrives",
      WAIT_MS,
      async () => (await value(site, last).catch(() => 0)) === 1 || null,
    );
    const codes = [...(await logOf(site)).slice(logged).matchAll(/problem ((?:RESEED|CATCHING)\w+):/g)];
    logProgress(`${name}: back`);
    report({
      name,
      problems: [...new Set(codes.map((match) => match[1] ?? ""))],
      isCloned: (await readText(sentinelOf(site))) === null,
      missingRows: rows - Number(await value(site, "SELECT count(*)::int FROM notes")),
      ...(waited === undefined ? {} : { waited }),
    });
  }

  if (scenario === "manual")
    await rejoins(
      "manual",
      standby,
      () => removeWal(first),
      async () => {
        const waited = await problemOf(agents, standby, "RESEED_REQUIRED");
        if ((await value(standby, "SHOW primary_conninfo")) !== "")
          throw new Error("it still tries to stream");
        await readFile(sentinelOf(standby));
        const { code, stderr } = await agents.runCli(
          null,
          "reinitialise",
          standby,
          "--reason",
          "as status says",
        );
        if (code !== 0) throw new Error(stderr);
        return waited;
      },
    );

  if (scenario === "archive") {
    await createBackupRole(directory, first, RIG_SITES);
    const password = join(directory, "vault.password");
    await writeFile(password, "secret\n", { mode: 0o600 });
    const plan = ["-f", join(directory, "plan.yaml")];
    await createRigRepository(directory);
    const archiver = await startRigBackups(directory, first, plan);
    const removeArchivedWal = async () => {
      await removeWal(first);
      const atMs = Number(await value(first, "SELECT extract(epoch FROM now()) * 1000"));
      const isArchived = async () => {
        const { stdout } = await runCommandOk(outlastCommand("backup", "list", ...plan, "-o", "json"));
        const { items } = JSON.parse(stdout) as { readonly items: readonly { until: string }[] };
        return items.some((each) => Date.parse(each.until) > atMs) || null;
      };
      await until("the archive has all of it", WAIT_MS, isArchived, 1_000);
    };
    await rejoins("archive", standby, removeArchivedWal);

    // A pipe in place of the password file makes the fetch hang. Then the primary fails, and the next one needs this standby.
    const hang = async () => {
      await removeArchivedWal();
      await sql(third, "CHECKPOINT");
      await archiver.stop(10_000);
      await rename(password, `${password}.kept`);
      await runCommandOk(["mkfifo", password]);
    };
    const failOver = async () => {
      const waited = await problemOf(agents, standby, "CATCHING_UP_FROM_ARCHIVE");
      const epoch = (await agents.status(third))?.recovery?.primaryship?.epoch ?? Infinity;
      await agents.lose(first);
      const isSealed = async () =>
        ((await agents.status(standby))?.recovery?.sealedEpoch ?? 0) > epoch || null;
      await until("the standby is sealed", WAIT_MS, isSealed);
      {
        await using pipe = await open(password, "r+");
        await rename(`${password}.kept`, password);
        await pipe.write(await readFile(password));
      }
      await serving(agents, first);
      await agents.comeBack(first);
      return waited;
    };
    await rejoins("failover during a fetch", standby, hang, failOver);

    const { primary } = await agents.untilHealthy(WAIT_MS);
    await rejoins("archive with a gap", primary === standby ? third : standby, () => removeWal(primary));
  }

  if (scenario === "automatic") {
    await sql(first, "SELECT pg_create_physical_replication_slot('mine')");
    await sql(standby, "ALTER SYSTEM SET primary_slot_name = 'mine'");
    await rejoins("dropped slot", standby, () => sql(first, "SELECT pg_drop_replication_slot('mine')"));
    await sql(first, "ALTER SYSTEM SET max_slot_wal_keep_size = '8MB'", "SELECT pg_reload_conf()");
    await rejoins("invalidated slot", standby, () => removeWal(first));

    // The state that a kill leaves between the end of the clone and the swap.
    await rejoins("killed during the swap", third, async () => {
      await rm(sentinelOf(third));
      await rename(dataOf(third), `${dataOf(third)}.new`);
      await makeDirectory(dataOf(third));
      await writeFile(join(dataOf(third), "PG_VERSION"), await readFile(`${dataOf(third)}.new/PG_VERSION`));
      await writeFile(join(`${dataOf(third)}.new`, "pg_twophase", ".sentinel"), "");
      await writeFile(join(rigMemberDirectory(directory, third), "rewinding"), "swapping\n");
    });

    // A sparse file makes the primary look larger than any disk here.
    const large = join(dataOf(first), "base", "1", "999999");
    await rejoins(
      "no disk space",
      third,
      async () => {
        await removeWal(first);
        await runCommandOk(["truncate", "--size=8T", large]);
      },
      async () => {
        const waited = await problemOf(agents, third, "RESEED_FAILED");
        await readFile(sentinelOf(third));
        await rm(large);
        return waited;
      },
    );

    await isolateRigSite(first);
    await sql(first, "SET synchronous_commit = local", "INSERT INTO notes VALUES ('divergent')");
    await rejoins(
      "old primary",
      first,
      async () => await removeWal(await serving(agents, first)),
      () => problemOf(agents, first, "RESEEDING"),
    );
  }
  return { name: "end" };
}

await runRigDrill(directory, { ...USER_DATABASE_AGENTS, change }, drill);

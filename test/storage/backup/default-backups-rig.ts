// Runs inside the namespaces of test/support/rig/run-rig.ts: three PostgreSQL sites whose plan names only a repository, each with
// a backup scheduler, as `outlast install` sets up. The primary's site is partitioned, and the backup is then restored outside all
// sites with only the plan and the join token. Prints one JSON line.
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { JOIN_TOKEN_FILE, newJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { restorableRange } from "../../support/rig/backups.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { isolateRigSite, RIG_SITES, type RigSiteName } from "../../support/rig/sites.ts";
import { administer, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const directory = process.argv[3] ?? "";
const repository = join(directory, "vault");
const planFile = join(directory, "backed-up.yaml");
const tokenDirectory = join(directory, "carried");
const token = ["--certificates", tokenDirectory];
const plan = ["-f", planFile, ...token];

async function outlast(...args: readonly string[]) {
  const result = await runCommand(outlastCommand(...args), { cwd: directory, timeoutMs: 120_000 });
  logProgress(`outlast ${args.join(" ")}: ${result.code}\n${result.stdout}${result.stderr}`);
  return result;
}

const schedulerArguments = (site: RigSiteName) =>
  ["backup", "run", ...plan, "--rpo", "10s", "--work-dir", join(directory, `${site}.spool`)] as const;
const logOf = (site: RigSiteName) => readFile(join(directory, `${site}.backup`), "utf8");
const untilLogged = (site: RigSiteName, pattern: RegExp) =>
  until(`${site} logs ${pattern}`, 120_000, async () => pattern.test(await logOf(site)), 500);

async function drill(agents: RigAgents): Promise<unknown> {
  const document = parse(await readFile(join(directory, "plan.yaml"), "utf8")) as {
    metadata: { name: string };
    spec: object;
  };
  await writeFile(
    planFile,
    stringify({ ...document, spec: { ...document.spec, certificates: undefined, backup: { repository } } }),
  );
  await mkdir(tokenDirectory);
  await writeFile(join(tokenDirectory, JOIN_TOKEN_FILE), newJoinToken(document.metadata.name));
  for (const site of RIG_SITES) {
    const command = outlastCommand(...schedulerArguments(site)).map((word) => `'${word}'`);
    await writeFile(join(directory, `${site}.backup`), "");
    agents.rigSites
      .get(site)
      ?.runInBackground(`exec ${command.join(" ")} >>${directory}/${site}.backup 2>&1`);
  }
  const { primary } = await agents.untilHealthy(120_000);
  await untilLogged(primary, /restore test of \S+ passed/);
  const status = await outlast("backup", "status", ...plan);
  await administer(directory, primary, "postgres", "CREATE TABLE orders AS SELECT 1 AS id");

  // The old primary keeps running, and can still reach the repository.
  await isolateRigSite(primary);
  const next = await until("another site serves", 60_000, async () => {
    for (const site of RIG_SITES)
      if ((await agents.status(site))?.recovery?.fenceOpenFor != null) return site;
    return null;
  });
  await administer(directory, next, "postgres", "INSERT INTO orders VALUES (2)");
  const writtenAt = clock.wall();
  await untilLogged(primary, /passed[^]*not the serving primary/);
  const isArchived = async () => ((await restorableRange(plan))?.until ?? "") > writtenAt;
  await until("the new primary's commit is archived", 120_000, isArchived, 2_000);
  const query = ["--query", "postgres: select count(*) = 2 from orders"];
  const restored = await outlast("restore", ...plan, "--to", join(directory, "restored"), ...query);
  const rehearsed = await outlast("rehearse", repository, ...token);
  const withoutToken = await outlast("backup", "status", "-f", planFile, "--certificates", directory);
  const logs = (await Promise.all(RIG_SITES.map(logOf))).join("");
  await rename(repository, `${repository}.unmounted`);
  const unmounted = await outlast(...schedulerArguments(primary));
  return {
    codes: [status, restored, rehearsed].map(({ code }) => code),
    refusals: [withoutToken, unmounted].map(({ stderr }) => /^outlast: (\w+)/m.exec(stderr)?.[1]),
    initialisations: logs.match(/initialised repository/g)?.length,
  };
}

const options = {
  frontend: false,
  listRole: [],
  example: "postgresql-synchronous",
  change: withUserDatabases,
};
await runRigDrill(directory, options, async (agents) => {
  try {
    return await drill(agents);
  } finally {
    for (const site of RIG_SITES) logProgress(`${site}'s scheduler:\n${await logOf(site)}`);
  }
});

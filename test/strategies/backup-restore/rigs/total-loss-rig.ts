// Runs inside the namespaces of test/support/rig/run-rig.ts: an application writes, backups go to a directory outside all
// sites, and all sites and their disks are destroyed at once. The database is restored from the repository alone,
// adopted at one site, and cloned to the others. Prints one JSON line.
import { appendFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import {
  type ApplicationWrite,
  createUserDatabases,
  startApplication,
  USER_DATABASE_AGENTS,
} from "../../../support/rig/user-databases.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { createBackupRole, lostWritesAt, startRigBackups } from "../../../support/rig/backups.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { reconnectRigSite, RIG_SITES } from "../../../support/rig/sites.ts";
import { shellQuoted, startSiteShell } from "../../../support/rig/site-shell.ts";
import { until } from "../../../support/until.ts";

const [, directory = ""] = process.argv.slice(2);
const RECOVERY_POINT_MS = 10_000;
const plan = join(directory, "plan.yaml");
const args = [
  "--repository",
  join(directory, "vault"),
  "--password-file",
  join(directory, "vault.password"),
  "--workload",
  "shop",
];

async function drill(agents: RigAgents): Promise<unknown> {
  const { primary } = await agents.untilHealthy(90_000);
  await createUserDatabases(directory, primary);
  await createBackupRole(directory, primary, RIG_SITES);
  await writeFile(join(directory, "vault.password"), "a password\n", { mode: 0o600 });
  await runCommandOk(outlastCommand("backup", "init", ...args));
  const acknowledged: ApplicationWrite[] = [];
  const application = await startApplication((one) => acknowledged.push(one));
  await until("the application writes", 10_000, () => acknowledged[50] ?? null);
  const point = `${RECOVERY_POINT_MS / 1_000}s`;
  const runner = await startRigBackups(
    directory,
    primary,
    args,
    "--rpo",
    point,
    "--restore-test-every",
    "never",
  );

  const lostAtMs = clock.nowMs();
  await Promise.all(RIG_SITES.map(agents.lose));
  await runner.stop();
  const before = [...acknowledged];
  logProgress(`all sites are lost after ${before.length} writes`);
  for (const site of RIG_SITES) await rm(join(directory, site), { recursive: true });

  const data = join(directory, "restored");
  for (const site of RIG_SITES) await writeFile(`${join(directory, site)}.hold`, "");
  for (const site of RIG_SITES) await agents.comeBack(site);
  const { ok } = startSiteShell(agents);
  const output = await ok("paris", shellQuoted(...outlastCommand("restore", ...args, "--to", data)), 120_000);
  logProgress(output);
  // The backup role cannot read the access rules, which are outside the data directory (docs/how-to/restore.md).
  await appendFile(join(data, "pg_hba.conf"), "host all all 10.77.0.0/16 scram-sha-256\n");
  const adopted = await ok(
    "paris",
    shellQuoted(
      ...outlastCommand(
        "adopt",
        "-f",
        plan,
        "--site",
        "paris",
        "--data",
        data,
        "--agent-data",
        join(directory, "paris"),
        "--yes",
      ),
    ),
    120_000,
  );
  logProgress(adopted);
  for (const site of RIG_SITES) await rm(`${join(directory, site)}.hold`);
  await Promise.all(RIG_SITES.map(reconnectRigSite));
  const after = await agents.untilHealthy(120_000);
  const servedMs = clock.nowMs() - lostAtMs;
  const lost = await lostWritesAt(directory, after.primary, before, lostAtMs);
  await until("the application writes again", 30_000, () =>
    acknowledged.length > before.length ? true : null,
  );
  await application.stop();
  return { ...lost, allowedMs: RECOVERY_POINT_MS, servedMs: Math.round(servedMs) };
}

await runRigDrill(directory, { ...USER_DATABASE_AGENTS, serviced: true }, drill);

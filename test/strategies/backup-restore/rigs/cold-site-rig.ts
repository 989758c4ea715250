// Runs inside the namespaces of test/support/rig/run-rig.ts: an application writes to the only data site, which is backed up to
// a directory outside all sites. The site and its disks are destroyed, and an operator fails over to the cold site.
// With the argument "majority", the witness is lost too, and the recovery is forced. Prints one JSON line.
import { appendFile, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Plan } from "../../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import {
  type ApplicationWrite,
  administer,
  createUserDatabases,
  rigMemberDirectory,
  startApplication,
  withUserDatabases,
} from "../../../support/rig/user-databases.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import {
  createRigRepository,
  createBackupRole,
  lostWritesAt,
  restorableRange,
  startRigBackups,
  withRigRepository,
} from "../../../support/rig/backups.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import type { RigSiteName } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";

const [, directory = "", variant = ""] = process.argv.slice(2);
const isMajorityLost = variant === "majority";
const FORCED = ["--lost", "paris,frankfurt", "--reason", "flood", "--allow-data-loss", "--workload", "shop"];
const planFile = join(directory, "plan.yaml");
const passwordFile = join(directory, "vault.password");

const proof = { everyMs: 86_400_000, queries: [{ database: "shop", text: "select count(*) from notes" }] };
const change = (plan: Plan) =>
  withUserDatabases(withRigRepository(plan, directory, { recoveryPointMs: 10_000, proof }));

async function drill(agents: RigAgents): Promise<unknown> {
  const serves = (site: RigSiteName, limitMs: number) =>
    until(`${site} serves`, limitMs, async () =>
      (await agents.status(site))?.recovery?.fenceOpenFor == null ? null : clock.nowMs(),
    );
  await serves("paris", 90_000);
  await createUserDatabases(directory, "paris");
  await createBackupRole(directory, "paris", ["paris"]);
  await appendFile(
    join(rigMemberDirectory(directory, "paris"), "yours", "postgresql.conf"),
    "work_mem = '7MB'\r\n",
  );
  const settingsFile = join(rigMemberDirectory(directory, "paris"), "data", "outlast-settings.json");
  await until("the settings are kept with the data", 30_000, async () => {
    const text = await readFile(settingsFile, "utf8").catch(() => "{}");
    const { found = [] } = JSON.parse(text) as { found?: readonly { base64: string }[] };
    return found.some(({ base64 }) => Buffer.from(base64, "base64").toString().includes("7MB")) || null;
  });
  await createRigRepository(directory);
  const acknowledged: ApplicationWrite[] = [];
  const application = await startApplication((one) => acknowledged.push(one));
  await until("the application writes", 10_000, () => acknowledged[50] ?? null);
  const runner = await startRigBackups(directory, "paris", ["-f", planFile]);
  const readStatus = async () =>
    (await runCommand(outlastCommand("status", "-f", planFile), { timeoutMs: 20_000 })).stdout;
  const healthyStatus = async () => {
    const status = await readStatus();
    return /^shop: .*, healthy/.test(status) && status;
  };
  const status = await until(
    "the first restore test makes the status healthy",
    120_000,
    healthyStatus,
    1_000,
  );
  const before = { status, empty: (await agents.status("london"))?.member.data };
  logProgress(before.status);

  const [lostAtMs, lostAtWall] = [clock.nowMs(), clock.wall()];
  await agents.lose("paris");
  if (isMajorityLost) await agents.lose("frankfurt");
  await runner.stop();
  const written = [...acknowledged];
  await rm(join(directory, "paris"), { recursive: true });
  await clock.sleep(2_000); // the operator's reaction time
  const during = await readStatus();
  const archived = await restorableRange(["-f", planFile]);
  const result = await agents.runCli(
    "london",
    "failover",
    "--to",
    "london",
    ...(isMajorityLost ? FORCED : []),
  );
  logProgress(`${result.code} ${result.stdout} ${result.stderr}`);
  const servedMs = (await serves("london", 60_000)) - lostAtMs;
  const lost = await lostWritesAt(directory, "london", written, lostAtMs);
  const { rows: settings } = await administer(directory, "london", "shop", "SHOW work_mem");
  const after = await readStatus();

  // The failed site returns with empty disks. The operator reseeds it, and then switches back to it.
  await agents.comeBack("paris");
  if (isMajorityLost) await agents.comeBack("frankfurt");
  const emptyAgain = await until("paris is in contact with the store", 60_000, async () => {
    const status = await agents.status("paris");
    return status?.recovery?.store.inContact === true ? status.member.data : null;
  });
  const copying = await agents.runCli(null, "reinitialise", "paris", "--reason", "to go home");
  logProgress(`${copying.code} ${copying.stdout} ${copying.stderr}`);
  await agents.untilHealthy(60_000);
  const home = await agents.runCli(null, "switchover", "--to", "paris");
  logProgress(`${home.code} ${home.stdout} ${home.stderr}`);
  await serves("paris", 60_000);
  await application.stop();
  const since = acknowledged.slice(written.length);
  const { lost: missing } = await lostWritesAt(directory, "paris", since, clock.nowMs());
  const back = { emptyAgain, codes: [copying.code, home.code], written: since.length, missing };
  return {
    before,
    workMem: settings[0]?.["work_mem"],
    during,
    after,
    back,
    code: result.code,
    said: result.stdout,
    ...lost,
    notArchivedMs: Date.parse(lostAtWall) - Date.parse(archived?.until ?? ""),
    servedMs: Math.round(servedMs),
  };
}

await writeFile(passwordFile, "a password\n", { mode: 0o600 });
await runRigDrill(directory, { frontend: false, listRole: [], example: "backup-restore", change }, drill);

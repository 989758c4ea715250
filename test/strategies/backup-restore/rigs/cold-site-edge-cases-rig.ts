// Runs inside the namespaces of test/support/rig/run-rig.ts: the difficult cases of a data site and a cold site. There is no
// backup; a failed site returns with its data; the latest backup predates the last failover; a healthy primary is
// moved. Prints one JSON line.
import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { createRigRepository, withRigRepository } from "../../../support/rig/backups.ts";
import { until } from "../../../support/until.ts";
import { testRecordsOf } from "./test-records.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import type { RigSiteName } from "../../../support/rig/sites.ts";

const [, engine = "", directory = ""] = process.argv.slice(2);
const plan = ["-f", join(directory, "plan.yaml")];
const passwordFile = join(directory, "vault.password");
const notes = testRecordsOf(engine, directory);

const backUp = (site: RigSiteName) =>
  runCommandOk(outlastCommand("backup", "now", notes.source(site), ...plan));
const setAside = async (site: RigSiteName) =>
  (await readdir(join(directory, site))).filter((name) => name.startsWith("member-before-")).length;

async function drill(agents: RigAgents): Promise<unknown> {
  const recovery = async (site: RigSiteName) => (await agents.status(site))?.recovery;
  const serves = (site: RigSiteName) =>
    until(`${site} serves`, 90_000, async () => (await recovery(site))?.fenceOpenFor ?? null);
  const comeBack = async (site: RigSiteName) => {
    await agents.comeBack(site);
    await until(
      `${site} hears the store`,
      60_000,
      async () => (await recovery(site))?.store.inContact || null,
    );
  };
  const ask = async (via: RigSiteName, verb: string, ...args: string[]) => {
    const { code, stdout, stderr } = await agents.runCli(via, verb, ...args);
    logProgress(`${verb}: ${code} ${stdout} ${stderr}`);
    return { code, said: stdout + stderr };
  };
  const failOver = (to: RigSiteName, ...args: string[]) =>
    ask(to, "failover", "--to", to, "--reason", "a test", ...args);
  const servedAt = async (site: RigSiteName) => {
    await serves(site);
    return await notes.read(site);
  };

  await serves("paris");
  await notes.make("paris");
  await createRigRepository(directory);
  const withoutBackup = await failOver("london", "--depose-primary");

  await notes.write("paris", "a");
  await backUp("paris");
  await notes.write("paris", "b");
  await agents.lose("paris");
  const first = { ...(await failOver("london", "--allow-data-loss")), has: await servedAt("london") };

  // London's write is in no backup, and Paris has only its old data.
  await notes.write("london", "c");
  await agents.lose("london");
  await comeBack("paris");
  const unasked = await failOver("paris");
  const second = { ...(await failOver("paris", "--allow-data-loss")), has: await servedAt("paris") };

  await comeBack("london");
  await until("London's data is set aside", 90_000, async () => (await setAside("london")) || null);
  await notes.write("paris", "d");
  if (engine !== "etcd") await agents.untilHealthy(90_000);
  const switchover = await ask("london", "switchover", "--to", "london");
  if (engine === "etcd") {
    await backUp("paris");
    assert.equal((await ask("paris", "fence", "--site", "paris", "--reason", "to move")).code, 0);
    await failOver("london");
    const before = await setAside("paris");
    assert.equal((await ask("paris", "unfence", "--site", "paris")).code, 0);
    await until("Paris is cold again", 60_000, async () => (await setAside("paris")) > before || null);
  }
  const moved = await servedAt("london");
  return { withoutBackup, first, unasked, second, switchover, moved, keptAtParis: await setAside("paris") };
}

await writeFile(passwordFile, "a password\n", { mode: 0o600 });
const example = engine === "postgresql" ? "backup-restore" : `backup-restore-${engine}`;
await runRigDrill(
  directory,
  { frontend: false, listRole: [], example, change: (plan) => withRigRepository(plan, directory) },
  drill,
);

// Runs inside the namespaces of test/support/rig/run-rig.ts: an application on a volume replicated between two sites, with a
// backup scheduler at each, as `outlast install` sets up. Prints what `outlast status` reports before the first backup,
// and which site takes one after the application has moved.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { BackupSpec } from "../../../src/core/backup.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import type { RigSiteName } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";
import { createQuickRepository } from "../backup/quick-repository.ts";

const directory = process.argv[3] ?? "";
const self = fileURLToPath(import.meta.url);
const HOLDERS = ["paris", "frankfurt"] as const;
const EVERY_MS = 5_000;

const backup: BackupSpec = {
  source: "file:///where/each/runner/says",
  storage: { kind: "folder", path: join(directory, "repository") },
  passwordFile: join(directory, "password"),
  schedule: { kind: "every", ms: EVERY_MS },
  recoveryPointMs: 60_000,
  keep: { last: 7, days: 1 },
  proof: null,
  hasTestsOff: true,
};

async function drill(agents: RigAgents): Promise<unknown> {
  const plan = ["-f", join(directory, "plan.yaml")];
  const quoted = (argv: readonly string[]) => argv.map((word) => `'${word}'`).join(" ");
  const status = () => runCommand(outlastCommand("status", ...plan));
  const { primary } = await agents.untilHealthy(120_000);
  const to = HOLDERS.find((site) => site !== primary) ?? "paris";
  await writeFile(join(directory, "password"), "of a test\n", { mode: 0o600 });
  await createQuickRepository(join(directory, "repository"), backup.passwordFile);
  const before = await status();
  // Each site has its own directory here; on real servers the path is the same.
  const filesOf = (site: RigSiteName) => join(directory, site, "member/disk/engine");
  for (const site of HOLDERS) {
    const argv = outlastCommand(
      "backup",
      "run",
      `file://${filesOf(site)}`,
      ...plan,
      "--work-dir",
      `${directory}/${site}.spool`,
    );
    agents.rigSites.get(site)?.runInBackground(`exec ${quoted(argv)} >>${directory}/${site}.backup 2>&1`);
  }
  const takenAt = async (site: RigSiteName) => {
    const { stdout } = await runCommandOk(outlastCommand("backup", "list", ...plan, "-o", "json"));
    return stdout.includes(encodeURIComponent(`/${site}/`)) || stdout.includes(`/${site}/`) ? true : null;
  };
  await until(`${primary} has taken a backup`, 60_000, () => takenAt(primary), 1_000);
  const after = await status();
  await agents.moveTo(to);
  await until(`${to} has taken a backup`, 60_000, () => takenAt(to), 1_000);
  const back = await agents.moveTo(primary);
  return {
    before: before.stdout,
    after: after.stdout,
    codes: [before.code, after.code],
    isBack: back.primary === primary,
  };
}

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [process.execPath, self, "list"],
    example: "any-program",
    change: (plan) => ({ ...plan, backup }),
  },
  drill,
);

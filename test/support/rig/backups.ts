// Backup helpers for rigs: a backup role, a backup scheduler in the bridge's network namespace, and a count of the
// writes lost in a restore.
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupSpec } from "../../../src/core/backup.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { createQuickRepository } from "../../storage/backup/quick-repository.ts";
import { until } from "../until.ts";
import { type ApplicationWrite, administer, USER_DATABASES, rigMemberDirectory } from "./user-databases.ts";
import { rigAddressOf, type RigSiteName } from "./sites.ts";

/** Points the plan's backups at a directory outside all sites. The password file is FOLDER/vault.password. */
export function withRigRepository(
  { backup, ...rest }: Plan,
  directory: string,
  more: Partial<BackupSpec> = {},
): Plan {
  if (backup === undefined) throw new RangeError("a plan without backups");
  const location = { kind: "folder", path: join(directory, "vault") } as const;
  return {
    ...rest,
    backup: { ...backup, storage: location, passwordFile: join(directory, "vault.password"), ...more },
  };
}

/** Creates the repository of `withRigRepository`, once its password file exists. */
export const createRigRepository = (directory: string): Promise<void> =>
  createQuickRepository(join(directory, "vault"), join(directory, "vault.password"));

/** Creates the backup role and admits it at every site, because any of them may be backed up later. */
export async function createBackupRole(
  directory: string,
  primary: RigSiteName,
  sites: readonly RigSiteName[],
): Promise<void> {
  await administer(directory, primary, "postgres", "CREATE ROLE backup LOGIN REPLICATION PASSWORD 'copy'");
  for (const site of sites)
    await appendFile(
      join(rigMemberDirectory(directory, site), "yours", "pg_hba.conf"),
      "host replication,postgres backup 10.77.0.0/16 scram-sha-256\n",
    );
}

/**
 * Starts the scheduler, and waits for a base backup and two later WAL batches. `where` has the CLI arguments for the
 * plan or repository.
 */
export async function startRigBackups(
  directory: string,
  primary: RigSiteName,
  where: readonly string[],
  ...rules: readonly string[]
) {
  const source = `postgres://backup:copy@${rigAddressOf(primary)}/postgres`;
  const args = [source, ...where, ...rules, "--work-dir", join(directory, "spool")];
  const runner = await startProcess(outlastCommand("backup", "run", ...args), {
    stdio: ["ignore", "inherit", "inherit"],
  });
  const currentRange = () => restorableRange(where);
  const first = await until("a copy and log after it are kept", 90_000, currentRange, 1_000);
  await until(
    "more log",
    60_000,
    async () => ((await currentRange())?.until ?? "") > first.until || null,
    1_000,
  );
  return runner;
}

/** Returns the range that the newest backup can be restored to, or null if no WAL has been archived after it. */
export async function restorableRange(
  where: readonly string[],
): Promise<{ at: string; until: string } | null> {
  const { stdout } = await runCommandOk(outlastCommand("backup", "list", ...where, "-o", "json"));
  const [newest] = (JSON.parse(stdout) as { readonly items: readonly { at: string; until: string }[] }).items;
  return newest !== undefined && newest.until > newest.at ? newest : null;
}

export interface LostWrites {
  readonly acknowledged: number;
  readonly lost: number;
  /** The time from the oldest lost write to the site's failure. */
  readonly lostMs: number;
}

/** Counts the writes in `written` that the site lacks. `atMs` is the time of the failure. */
export async function lostWritesAt(
  directory: string,
  site: RigSiteName,
  written: readonly ApplicationWrite[],
  atMs: number,
): Promise<LostWrites> {
  const presentKeys = await notesAt(directory, site);
  const lost = written.filter(({ id }) => !presentKeys.has(id));
  const oldestMs = Math.min(atMs, ...lost.map((each) => each.atMs));
  return { acknowledged: written.length, lost: lost.length, lostMs: Math.round(atMs - oldestMs) };
}

async function notesAt(directory: string, site: RigSiteName): Promise<ReadonlySet<string>> {
  const presentKeys = new Set<string>();
  for (const database of USER_DATABASES) {
    const { rows } = await administer(directory, site, database, "SELECT id FROM notes");
    for (const row of rows) presentKeys.add(String(row["id"]));
  }
  return presentKeys;
}

// Recovers the output of pg_basebackup: copies it, verifies it against its manifest, and replays the WAL that it has.
import { lstat, rm } from "node:fs/promises";
import { totalmem, userInfo } from "node:os";
import { join } from "node:path";
import { definiteError } from "../../../../core/outcome.ts";
import { unverified } from "../../../../core/problem.ts";
import {
  fileSize,
  listDirectory,
  readText,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../../platform/runtime/process.ts";
import { SCAN_WITHIN_MS, unreadableDumpError } from "../../../backup/dump-file.ts";
import {
  type DumpHeader,
  type DumpLoadTask,
  hostCannotTestError,
  type LoadedDump,
} from "../../../backup/rehearsal-contract.ts";
import {
  AUTO_CONF,
  CONFIG_FILE_MODE,
  OVERRIDES_HEADING,
  writeRestoreNote,
} from "../../config/restore-overrides.ts";
import { formatSettings } from "../../config/setting-lines.ts";
import { inertCopySettings } from "../delivery/inert-settings.ts";
import { buildRestoredConfig, RESTORED_CONFIG_FILES } from "../delivery/restored-config.ts";
import {
  postgresqlStartError,
  readControlSettings,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { provideLocales } from "../isolated/locales.ts";
import { readBootstrapSuperuser } from "../isolated/shared-catalogs.ts";
import { restoredDatabaseProblems } from "../restore/host-problems.ts";
import { linkTablespaces } from "../restore/roll-forward.ts";
import { userDatabases } from "./inventory.ts";
import { clientProgram } from "./load-part.ts";

const MANIFEST = "backup_manifest";
/** With these, the server would follow production, or use production's tablespaces. */
const REMOVED_FILES = ["standby.signal", "recovery.signal", "tablespace_map", "postmaster.pid", MANIFEST];

export async function recogniseBaseBackup(path: string): Promise<DumpHeader | null> {
  const version = (await readText(join(path, "PG_VERSION")))?.trim();
  return version === undefined ? null : { format: "physical", version, database: null };
}

/** Returns false if the backup has no manifest. */
async function verifyManifest(task: DumpLoadTask, signal: AbortSignal): Promise<boolean> {
  const { dataDirectory, file } = task;
  if ((await fileSize(join(dataDirectory, MANIFEST))) === null) return false;
  const program = await clientProgram(task, "pg_verifybackup");
  // The recovery itself checks the WAL.
  const argv = [program, "--exit-on-error", "--no-parse-wal", "--quiet", dataDirectory];
  const { code, stderr } = await runCommand(argv, { signal, timeoutMs: SCAN_WITHIN_MS });
  if (code === 0) return true;
  throw unreadableDumpError(
    file.path,
    `the backup differs from its manifest: ${stderr.split("\n")[0]?.replace(/^.*?error: /, "")}`,
  );
}

async function refuseUnusable({ file: { path } }: DumpLoadTask): Promise<void> {
  const label = await readText(join(path, "backup_label"));
  if (label === null)
    throw unreadableDumpError(
      path,
      "the directory has no backup_label: it is an unfinished backup, or a data directory on which a server has run",
    );
  if (label.includes("\nINCREMENTAL FROM LSN"))
    throw hostCannotTestError(
      "this is an incremental backup",
      path,
      "combine it with its full backup by pg_combinebackup, for example in a fetch command",
    );
  for (const oid of await listDirectory(join(path, "pg_tblspc")))
    if ((await lstat(join(path, "pg_tblspc", oid))).isSymbolicLink())
      throw hostCannotTestError(
        `the tablespace ${oid} is outside the backup's directory`,
        path,
        "take the backup with --format=tar, which includes the tablespaces",
      );
}

/** As after any restore, the copy neither archives nor replicates. Returns what had to be generated. */
async function writeConfiguration(
  { dataDirectory: directory, programs }: DumpLoadTask,
  role: string,
  signal: AbortSignal,
) {
  const originals: Record<string, string | null> = {};
  for (const name of RESTORED_CONFIG_FILES) originals[name] = await readText(join(directory, name));
  const access = { user: userInfo().username, role };
  const config = await buildRestoredConfig({
    directory,
    replacedDirectory: null,
    stored: null,
    originals,
    access,
  });
  const { limits } = await readControlSettings(directory, programs, signal);
  const { overrides } = inertCopySettings(
    config.settings,
    {},
    { memoryBytes: totalmem(), hasTlsFiles: false, subscriptions: [] },
  );
  const prepared = formatSettings({
    max_prepared_transactions: String(limits["max_prepared_transactions"] ?? 0),
  });
  const autoConf = `${config.files[AUTO_CONF]}\n${prepared}${OVERRIDES_HEADING}\n${formatSettings(overrides)}`;
  for (const [name, text] of Object.entries({ ...config.files, [AUTO_CONF]: autoConf }))
    await writeFileAtomic(join(directory, name), text, CONFIG_FILE_MODE);
  await writeRestoreNote(directory, { backup: "pg_basebackup", originals, overrides });
  return RESTORED_CONFIG_FILES.filter((name) => originals[name] === null).map(
    (name) => `${name}, with default contents`,
  );
}

export async function loadBaseBackup(task: DumpLoadTask, signal: AbortSignal): Promise<LoadedDump> {
  const { file, dataDirectory: directory, programs } = task;
  await refuseUnusable(task);
  // Links are followed, so that the server cannot write to the backup through one.
  const copy = 'cp -RL --reflink=auto -- "$0/." "$1" && chmod -R u+rwX,go= -- "$1"';
  await runCommandOk(["sh", "-c", copy, file.path, directory], { signal, timeoutMs: SCAN_WITHIN_MS });
  const hasManifest = await verifyManifest(task, signal);
  if (!(await listDirectory(join(directory, "pg_wal"))).some((name) => /^[\dA-F]{24}$/.test(name)))
    throw definiteError(
      "BACKUP_DATA_MISSING",
      1,
      "the backup has no WAL, so it cannot be recovered by itself",
      file.path,
      "take it with --wal-method=stream, and keep pg_wal.tar with it",
    );
  for (const name of REMOVED_FILES) await rm(join(directory, name), { force: true });
  if (task.isDurable !== true) await provideLocales(directory, signal);
  const admin = await readBootstrapSuperuser(directory);
  const problems = await withServerDirectory(directory, async (serverDirectory) => {
    const spec = { directory, signal, programs, walDirectory: null, admin };
    const settings = { allow_in_place_tablespaces: "on", fsync: "off" };
    const started = await startIsolatedPostgresql(spec, serverDirectory, settings);
    if ("serverLog" in started) throw postgresqlStartError(started.serverLog, directory);
    await using server = started;
    const found = await restoredDatabaseProblems(
      server,
      await userDatabases(server),
      Number(task.header.version),
    );
    await server.stop();
    return found;
  });
  await linkTablespaces(directory);
  const unlisted = unverified(
    "DUMP_END_UNKNOWN",
    `the backup has no ${MANIFEST}, so a missing or shortened file may not show`,
    "keep the manifest that pg_basebackup writes",
  );
  return {
    additions: await writeConfiguration(task, admin, signal),
    problems: hasManifest ? problems : [...problems, unlisted],
  };
}

// Prepares a recovered, stopped data directory for its user: configuration files, settings for its role, ownership and a start command.
//
//   postgresql.auto.conf = the original ─► corrections ─► overrides that keep a copy inert ─► the user's settings     (the last line wins)
import { createHash } from "node:crypto";
import { realpath, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { totalmem } from "node:os";
import { dirname, join, resolve } from "node:path";
import { shellQuoted } from "../../domain/shell-word.ts";
import { type DebianCluster, debianCluster } from "../../engines/postgresql/adoption/debian.ts";
import {
  AUTO_CONF,
  CONFIG_MODE,
  OVERRIDES_HEADING,
  readDeliveryNote,
  writeDeliveryNote,
} from "../../engines/postgresql/delivery-note.ts";
import { commentedOut, isOn, type Settings, settingsText } from "../../engines/postgresql/setting-lines.ts";
import { readText, writeFileAtomic } from "../../runtime/files.ts";
import { findProgram, run } from "../../runtime/process.ts";
import type { Delivery, Restored, RestoreTask } from "../contract.ts";
import { replacedDirectory } from "../occupied-place.ts";
import { putAutoConfBack } from "./auto-conf-aside.ts";
import { fetchConfigFiles, type StoredConfig } from "./config-files.ts";
import { type ControlSettings, readControlSettings } from "./control-settings.ts";
import { type CopyHost, inertCopy } from "./inert-settings.ts";
import { lastUsedPaths } from "./local-server.ts";
import { checkedRecoveryOptions, invalidRecoveryOption } from "./recovery-options.ts";
import { CONFIG_FILES, restoredConfig } from "./restored-config.ts";
import { handToAccount, type ServerAccount, serverAccount } from "./server-account.ts";
import { enabledSubscriptionNames } from "./shared-catalogs.ts";

type Programs = Readonly<Record<string, string>>;

/** Of the source's own past, with their defaults. A slot serves one standby: the source's may still be in use. */
const STALE: Settings = {
  recovery_target: "",
  recovery_target_lsn: "",
  recovery_target_name: "",
  recovery_target_time: "",
  recovery_target_xid: "",
  recovery_target_timeline: "latest",
  recovery_target_inclusive: "on",
  recovery_target_action: "pause",
  recovery_min_apply_delay: "0",
  primary_slot_name: "",
};
const DEFAULT_LIMITS: Readonly<Record<string, number>> = {
  max_connections: 100,
  max_worker_processes: 8,
  max_wal_senders: 10,
  max_prepared_transactions: 0,
  max_locks_per_transaction: 64,
};
/** Above the ports that clusters usually get, below the kernel's ephemeral ports. */
const PORTS = { first: 20_000, count: 10_000, tries: 100 };
const SOCKET_DIRECTORY_BYTES_MAX = 107 - "/.s.PGSQL.20000".length;

/** Idempotent: a second call starts again from the files that the backup had. */
export async function deliver(
  task: RestoreTask,
  programs: Programs,
): Promise<Pick<Restored, "start" | "disabled">> {
  const { folder, choice, signal, progress } = task;
  await putAutoConfBack(folder);
  if (task.onTrial === true) {
    await fetchConfigFiles(task); // a restore test only has to show that they are readable
    return { start: null };
  }
  const role = task.delivery?.role ?? "copy";
  const chosen = checkedRecoveryOptions(task.delivery?.settings ?? {});
  const target = await targetOf(task, role, programs);
  const { account, replaces, debian } = target;
  const hasNewOwner = await handToAccount(folder, account, signal);

  const originals = await originalFiles(folder, choice.backup.id);
  const access = { user: account.name, role: choice.backup.admin ?? "postgres" };
  const stored = await storedConfigFor(target, task);
  const config = await restoredConfig({ folder, replaces, stored, originals, access });
  const corrections = correctionsFor(
    role,
    config.settings,
    await readControlSettings(folder, programs, signal),
  );
  const settings = { ...config.settings, ...corrections };
  const hasTlsFiles = await canReadTlsFiles({ ...settings, ...chosen }, account, task);
  const { overrides, disabled } =
    role === "copy"
      ? inertCopy(settings, chosen, await copyHost(folder, settings, hasTlsFiles))
      : { overrides: {}, disabled: [] };

  await writeDeliveryNote(folder, { backup: choice.backup.id, originals, overrides });
  const { [AUTO_CONF]: originalAutoConf = "", ...files } = config.files;
  const autoConf = [
    commentedOut(originalAutoConf, Object.keys(STALE)).replace(/(?<=[^\n])$/, "\n"),
    settingsText(corrections),
    role === "copy" ? `${OVERRIDES_HEADING}\n${settingsText(overrides)}` : "",
  ].join("");
  await writeIfChanged(join(folder, AUTO_CONF), autoConf);
  if (debian === null)
    for (const [name, text] of Object.entries(files)) await writeIfChanged(join(folder, name), text);
  await rm(join(folder, "recovery.signal"), { force: true });
  if (role === "standby") await writeFileAtomic(join(folder, "standby.signal"), "", CONFIG_MODE);
  else await rm(join(folder, "standby.signal"), { force: true });
  const problems = await applyChosen(join(folder, AUTO_CONF), autoConf, chosen, async () => {
    await handToAccount(folder, account, signal);
    return await configProblems(target, task);
  });

  const final = { ...settings, ...overrides, ...chosen };
  const notices = [
    ...(debian === null ? config.notices : [`the server uses this host's configuration: ${debian.settings}`]),
    hasNewOwner && `the files now belong to the system user ${account.name}`,
    problems.length > 0 &&
      `warning: the server will not start until its configuration is corrected: ${problems.join("; ")}`,
    isOn(final["ssl"]) &&
      !hasTlsFiles &&
      `warning: ssl is on, but ${account.name} cannot read the certificate or key here: provide them before the start`,
    role === "standby" &&
      !final["primary_conninfo"] &&
      !final["restore_command"] &&
      "warning: the standby has no source of WAL: set primary_conninfo before the start",
    role === "copy" && `once it is started, connect with: ${psqlCommand(final, access.role, account)}`,
  ];
  for (const notice of notices) if (notice !== false) progress(notice);
  return { start: startCommand(folder, target), disabled };
}

interface Target {
  readonly postgres: string;
  readonly account: ServerAccount;
  /** The data directory of the server whose place it takes. */
  readonly replaces: string | null;
  /** The cluster of this host that Debian's tools start in that place. */
  readonly debian: DebianCluster | null;
}

async function targetOf(
  { folder, signal }: RestoreTask,
  role: Delivery["role"],
  programs: Programs,
): Promise<Target> {
  const postgres = programs["postgres"] ?? "postgres";
  const replaced = role === "copy" ? null : await replacedDirectory(folder);
  const mayBeDebian = role !== "copy" && (await findProgram("pg_ctlcluster")) !== null;
  const debian = mayBeDebian ? await debianCluster(replaced ?? (await realpath(folder))) : null;
  const replaces = replaced ?? (debian === null ? null : folder);
  return { postgres, account: await serverAccount(folder, replaces, postgres, signal), replaces, debian };
}

/** The backup's configuration, unless Debian's tools will use the host's. A backup without one takes that of the server it replaces. */
async function storedConfigFor(
  { replaces, debian }: Target,
  task: RestoreTask,
): Promise<StoredConfig | null> {
  const stored = debian === null ? await fetchConfigFiles(task) : null;
  if (replaces === null || stored?.files[stored.paths.config_file] !== undefined) return stored;
  const paths = await lastUsedPaths(replaces, debian?.settings);
  return paths === null ? stored : { format: "outlast-config=1", paths, files: {}, directories: {} };
}

const copyHost = async (folder: string, settings: Settings, hasTlsFiles: boolean): Promise<CopyHost> => ({
  port: await freePort(folder, settings["port"]),
  socketDirectory: socketDirectoryFor(folder),
  memoryBytes: totalmem(),
  hasTlsFiles,
  subscriptions: await enabledSubscriptionNames(folder),
});

/** Returns the problems that the original configuration still has. A problem that `chosen` adds is an error. */
async function applyChosen(
  file: string,
  autoConf: string,
  chosen: Settings,
  check: () => Promise<string[]>,
): Promise<string[]> {
  const before = await check();
  if (Object.keys(chosen).length === 0) return before;
  await writeIfChanged(file, autoConf + settingsText(chosen));
  const after = await check();
  const added = after.filter((problem) => !before.includes(problem));
  if (added.length === 0) return after;
  await writeIfChanged(file, autoConf);
  throw invalidRecoveryOption(added.join("; "));
}

async function originalFiles(folder: string, backup: string): Promise<Record<string, string | null>> {
  const note = await readDeliveryNote(folder);
  if (note?.backup === backup) return note.originals;
  const originals: Record<string, string | null> = {};
  for (const name of CONFIG_FILES) originals[name] = await readText(join(folder, name));
  return originals;
}

async function writeIfChanged(file: string, text: string): Promise<void> {
  if ((await readText(file)) !== text) await writeFileAtomic(file, text, CONFIG_MODE);
}

/** Pure. The configuration is as old as the base backup, and the limits may have been raised in the WAL since, or on the command line. */
function correctionsFor(
  role: Delivery["role"],
  settings: Settings,
  { limits, modes }: ControlSettings,
): Settings {
  const stale = Object.entries(STALE).filter(([name, unset]) => (settings[name] ?? unset) !== unset);
  const raised = Object.entries(limits)
    .filter(([name]) => role === "standby" || name === "max_prepared_transactions")
    .filter(([name, needed]) => Number(settings[name] ?? DEFAULT_LIMITS[name]) < needed)
    .map(([name, needed]): [string, string] => [name, String(needed)]);
  const losesTimestamps = isOn(modes["track_commit_timestamp"]) && !isOn(settings["track_commit_timestamp"]);
  return {
    ...Object.fromEntries([...stale, ...raised]),
    ...(losesTimestamps ? { track_commit_timestamp: "on" } : {}),
  };
}

async function canReadTlsFiles(
  settings: Settings,
  { prefix }: ServerAccount,
  { folder, signal }: RestoreTask,
): Promise<boolean> {
  if (!isOn(settings["ssl"])) return true;
  const files = [
    settings["ssl_cert_file"] ?? "server.crt",
    settings["ssl_key_file"] ?? "server.key",
    ...["ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file"].flatMap((name) => settings[name] || []),
  ].map((file) => resolve(folder, file));
  const script = 'for file; do test -r "$file" || exit 1; done';
  return (await run([...prefix, "sh", "-c", script, "sh", ...files], { signal, cwd: "/" })).code === 0;
}

/** `postgres -C` reads and checks the whole configuration without starting a server. */
async function configProblems(
  { postgres, account, debian }: Target,
  { folder, signal }: RestoreTask,
): Promise<string[]> {
  const settings = [
    `data_directory=${folder}`,
    "log_min_messages=log",
    ...(debian === null ? [] : [`config_file=${debian.settings}`]),
  ];
  const argv = [
    ...account.prefix,
    postgres,
    "-C",
    "port",
    "-D",
    folder,
    ...settings.flatMap((setting) => ["-c", setting]),
  ];
  const { code, stderr } = await run(argv, { signal, cwd: "/", env: { LC_ALL: "C" } });
  if (code === 0) return [];
  const lines = stderr
    .trim()
    .split("\n")
    .map((line) => line.replace(/^.*?\b(?:LOG|ERROR|FATAL): +/, ""));
  return lines.filter((line) => lines.length === 1 || !line.endsWith("contains errors"));
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((answer) => {
    const probe = createServer();
    probe.once("error", () => answer(false));
    probe.listen(port, "127.0.0.1", () => probe.close(() => answer(true)));
  });

/** Derived from the path, so that copies that are not running yet get different ports. */
async function freePort(folder: string, production: string | undefined): Promise<number> {
  const offset = createHash("sha256").update(folder).digest().readUInt32BE(0);
  const ports = Array.from({ length: PORTS.tries }, (_, at) => PORTS.first + ((offset + at) % PORTS.count));
  for (const port of ports) if (String(port) !== production && (await isFree(port))) return port;
  return PORTS.first + (offset % PORTS.count); // no loopback here, so none could be checked
}

/** The data directory admits only the server's user. The setting is a list, and a socket's path is limited. */
const socketDirectoryFor = (folder: string): string =>
  Buffer.byteLength(folder) <= SOCKET_DIRECTORY_BYTES_MAX && !/[,"]/.test(folder) ? folder : "/tmp";

const commandOf = (argv: readonly string[]): string =>
  argv.map((word) => (/^[\w/.=-]+$/.test(word) ? word : shellQuoted(word))).join(" ");

function psqlCommand(settings: Settings, role: string, { prefix }: ServerAccount): string {
  const host = settings["unix_socket_directories"]?.split(",")[0] || "localhost";
  return commandOf([...prefix, "psql", "-h", host, "-p", settings["port"] ?? "5432", "-U", role, "postgres"]);
}

/** The directory is always in quotes: `restore --over` replaces it in this text after the rename. */
function startCommand(folder: string, { postgres, account, debian }: Target): string {
  if (debian !== null) return commandOf(["pg_ctlcluster", debian.series, debian.name, "start"]);
  const program = commandOf([...account.prefix, join(dirname(postgres), "pg_ctl")]);
  return `${program} -D ${shellQuoted(folder)} -l ${shellQuoted(join(folder, "logfile"))} start`;
}

// Prepares a recovered, stopped data directory for its user: configuration files, settings for its role, ownership and a start command.
//
//   postgresql.auto.conf = the original ─► corrections ─► overrides that keep a copy inert ─► the user's settings     (the last line wins)
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { totalmem } from "node:os";
import {
  AUTO_CONF,
  CONFIG_FILE_MODE,
  OVERRIDES_HEADING,
  readRestoreNote,
  writeRestoreNote,
} from "../../config/restore-overrides.ts";
import {
  commentedOut,
  isSettingOn,
  type PostgresqlSettings,
  formatSettings,
} from "../../config/setting-lines.ts";
import { failing, warning } from "../../../../core/problem.ts";
import { canListen } from "../../../../platform/runtime/can-listen.ts";
import { readText, fileSize, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import type { RestoreDelivery, RestoreResult, RestoreTask } from "../../../backup/contract.ts";
import { restoreAutoConf, type ControlSettings, readControlSettings } from "../isolated/isolated-server.ts";
import { fetchConfigFiles, type StoredConfigFiles } from "../base/config-files.ts";
import {
  canUseTlsFiles,
  restoredConfigProblems,
  type DeliveryTarget,
  resolveDeliveryTarget,
  psqlCommand,
  readSocketDirectories,
  restoredStartCommand,
  settingList,
  unloadableLibraries,
  unusableSocketDirectories,
} from "./target.ts";
import { inertCopySettings, type RestoreHost } from "./inert-settings.ts";
import { lastUsedServerPaths } from "../local-server.ts";
import { validateRecoveryOptions, invalidRecoveryOption } from "./recovery-options.ts";
import { RESTORED_CONFIG_FILES, buildRestoredConfig } from "./restored-config.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";
import { readEnabledSubscriptionNames, readBootstrapSuperuser } from "../isolated/shared-catalogs.ts";
import { chownToAccount } from "../../../backup/server-account.ts";
import { spareAddress } from "./spare-address.ts";
import { startObstacles } from "./start-check.ts";

type Programs = Readonly<Record<string, string>>;

/**
 * Recovery settings left over from the source, with their defaults. A slot serves one standby, and the source's may
 * still be in use.
 */
const STALE_RECOVERY_SETTINGS: PostgresqlSettings = {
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
/** Idempotent: a second call starts again from the files that the backup had. */
export async function deliverPostgresqlRestore(
  task: RestoreTask,
  programs: Programs,
): Promise<Pick<RestoreResult, "start" | "disabled" | "problems">> {
  const { directory: dataDirectory, choice, signal, progress } = task;
  await restoreAutoConf(dataDirectory);
  if (task.isRestoreTest === true) {
    await fetchConfigFiles(task); // a restore test only has to show that they are readable
    return { start: null };
  }
  const role = task.delivery?.role ?? "copy";
  const userSettings = validateRecoveryOptions({ role, settings: task.delivery?.settings ?? {} });
  const target = await resolveDeliveryTarget(task, role, programs);
  const { account, replaces: replacedDirectory, debian } = target;
  const hasNewOwner = await chownToAccount(dataDirectory, account, signal);

  const originals = await originalFiles(dataDirectory, choice.backup.id);
  const access = {
    user: account.name,
    role: choice.backup.admin ?? (await readBootstrapSuperuser(dataDirectory)),
  };
  const stored = await storedConfigFor(target, task);
  const config = await buildRestoredConfig({
    directory: dataDirectory,
    replacedDirectory,
    stored,
    originals,
    access,
  });
  const control = await readControlSettings(dataDirectory, programs, signal);
  const corrections = correctionsFor(role, config.settings, control);
  const settings = { ...config.settings, ...corrections };
  const hasTlsFiles = await canUseTlsFiles({ ...settings, ...userSettings }, target, task);
  const { overrides, disabled } =
    role === "copy"
      ? inertCopySettings(settings, userSettings, await inspectRestoreHost(dataDirectory, hasTlsFiles))
      : { overrides: {}, disabled: [] };

  await writeRestoreNote(dataDirectory, { backup: choice.backup.id, originals, overrides });
  const { [AUTO_CONF]: originalAutoConf = "", ...files } = config.files;
  const autoConf = [
    commentedOut(originalAutoConf, Object.keys(STALE_RECOVERY_SETTINGS)).replace(/(?<=[^\n])$/, "\n"),
    formatSettings(corrections),
    role === "copy" ? `${OVERRIDES_HEADING}\n${formatSettings(overrides)}` : "",
  ].join("");
  await writeIfChanged(join(dataDirectory, AUTO_CONF), autoConf);
  if (debian === null)
    for (const [name, text] of Object.entries(files)) await writeIfChanged(join(dataDirectory, name), text);
  await writeMarkers(dataDirectory, role, control.timeline);
  const check = async () => {
    await chownToAccount(dataDirectory, account, signal);
    return await restoredConfigProblems(target, task);
  };
  const problemsBefore = await check();
  const sockets =
    "unix_socket_directories" in userSettings ? null : await unusableSocketDirectories(target, task);
  const fallback: PostgresqlSettings = sockets === null ? {} : { unix_socket_directories: "/tmp" };
  // `adopt` must remove the fallback too, or it would override the agent's socket directory.
  if (sockets !== null)
    await writeRestoreNote(dataDirectory, {
      backup: choice.backup.id,
      originals,
      overrides: { ...overrides, ...fallback },
    });
  const added = { ...fallback, ...userSettings };
  const problems =
    Object.keys(added).length === 0
      ? problemsBefore
      : await addSettings(join(dataDirectory, AUTO_CONF), autoConf, added, problemsBefore, check);

  const configured = { ...settings, ...overrides, ...added };
  const address = role === "copy" ? await spareAddressOptions(task, configured, userSettings) : {};
  const final = { ...configured, ...address };
  const notices = [
    ...(debian === null
      ? config.notices
      : [`the server uses this host's configuration: ${debian.configFile}`]),
  ];
  const startAdvice = [
    hasNewOwner && `the files now belong to the system user ${account.name}`,
    sockets !== null && `the socket is in /tmp, because ${account.name} cannot write to ${sockets} here`,
    ...(role === "replacement"
      ? replacementWarnings(final, await readEnabledSubscriptionNames(dataDirectory))
      : []),
    role !== "copy" &&
      !(await canListen(Number(final["port"] ?? 5432), "*")) &&
      `warning: port ${final["port"] ?? 5432} is in use on this host: stop the other server, or change the port before the start`,
    role === "standby" &&
      !final["primary_conninfo"] &&
      !final["restore_command"] &&
      "warning: the standby has no source of WAL: set primary_conninfo before the start",
    role === "standby" &&
      Boolean(final["primary_conninfo"]) &&
      !("primary_conninfo" in userSettings) &&
      `warning: the standby keeps the backup's primary_conninfo (${upstreamOf(final["primary_conninfo"] ?? "")}): check that this is the current primary and that no other standby has the same application_name, or give --recovery-option primary_conninfo=…`,
    role === "copy" &&
      !("port" in address) &&
      `the copy listens on port ${final["port"] ?? 5432}: if the original uses that port, its clients may reach the copy`,
    role === "copy" &&
      `once it is started, connect with: ${psqlCommand({ unix_socket_directories: await readSocketDirectories(target, task), ...final }, access.role, target)}`,
  ];
  for (const notice of [...notices, ...(task.isRehearsal === true ? [] : startAdvice)])
    if (notice !== false) progress(notice);
  const obstacles = [
    problems.length > 0 &&
      `the server will not start until its configuration is corrected: ${problems.join("; ")}`,
    isSettingOn(final["ssl"]) &&
      !hasTlsFiles &&
      `ssl is on, but ${account.name} cannot use the certificate or key here: provide them before the start`,
    ...(problems.length > 0 ? [] : await unloadableLibraries(target, task)),
    ...(problems.length > 0 || role === "copy"
      ? []
      : await startObstacles(hasTlsFiles ? final : { ...final, ssl: "off" }, target, task)),
  ].filter((cause) => cause !== false);
  return {
    start: restoredStartCommand(dataDirectory, target, address),
    disabled,
    problems: [
      ...obstacles.map((cause) =>
        failing(
          "RESTORED_CANNOT_START",
          cause,
          "install what is missing or correct the setting; the restore need not be repeated",
        ),
      ),
      ...(task.isRehearsal === true && !config.hasAllSettings ? [SETTINGS_MISSING] : []),
    ],
  };
}

/** Any other restore prints this as a notice. A rehearsal keeps it in its report. */
const SETTINGS_MISSING = warning(
  "SETTINGS_NOT_BACKED_UP",
  "postgresql.conf, or a file that it includes, is not in the backup, so the copy has default settings in its place",
  "let the backup's role read the configuration files (docs/how-to/backup.md), or keep them by other means",
);

/** The backup's configuration, unless Debian's tools will use the host's. A backup without one takes that of the server it replaces. */
async function storedConfigFor(
  { replaces, debian }: DeliveryTarget,
  task: RestoreTask,
): Promise<StoredConfigFiles | null> {
  const stored = debian === null ? await fetchConfigFiles(task) : null;
  if (replaces === null || stored?.files[stored.paths.config_file] !== undefined) return stored;
  const paths = await lastUsedServerPaths(replaces, debian?.configFile);
  return paths === null ? stored : { format: "outlast-config=1", paths, files: {}, directories: {} };
}

/** Pure. The server that a connection string names, without its password. */
const upstreamOf = (conninfo: string): string =>
  /^postgres(?:ql)?:\/\/(?:.*@)?([^/?]*)/.exec(conninfo)?.[1] ??
  [...conninfo.matchAll(/(\w+)\s*=\s*('(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)/g)]
    .filter(([, name = ""]) => ["host", "hostaddr", "port", "application_name"].includes(name))
    .map(([pair]) => pair)
    .join(" ");

/** Pure. The original settings assume other servers that have not gone back in time. */
function replacementWarnings(settings: PostgresqlSettings, subscriptions: readonly string[]): string[] {
  const standbys = settings["synchronous_standby_names"] ?? "";
  return [
    standbys !== "" &&
      `warning: commits will wait for a synchronous standby (${standbys}): clone the standbys again, or reset synchronous_standby_names`,
    subscriptions.length > 0 &&
      `warning: publishers do not resend changes that were received after the recovery target: resynchronize the subscriptions ${subscriptions.join(", ")}`,
  ].filter((warning) => warning !== false);
}

async function writeMarkers(
  dataDirectory: string,
  role: RestoreDelivery["role"],
  timeline: number,
): Promise<void> {
  await rm(join(dataDirectory, "recovery.signal"), { force: true });
  if (role === "standby")
    return await writeFileAtomic(join(dataDirectory, "standby.signal"), "", CONFIG_FILE_MODE);
  await rm(join(dataDirectory, "standby.signal"), { force: true });
  // The server was promoted with archiving off. Without this file, archive_command would never get the new timeline's history.
  const history = timelineHistoryFile(timeline);
  const status = join(dataDirectory, "pg_wal", "archive_status", history);
  if (
    (await fileSize(join(dataDirectory, "pg_wal", history))) !== null &&
    (await fileSize(`${status}.done`)) === null
  )
    await writeFileAtomic(`${status}.ready`, "", CONFIG_FILE_MODE);
}

/** Returns the problems that remain of those `problemsBefore`. A new one is an error. */
async function addSettings(
  file: string,
  autoConf: string,
  userSettings: PostgresqlSettings,
  problemsBefore: readonly string[],
  check: () => Promise<string[]>,
): Promise<string[]> {
  await writeIfChanged(file, autoConf + formatSettings(userSettings));
  const problemsAfter = await check();
  const added = problemsAfter.filter((problem) => !problemsBefore.includes(problem));
  if (added.length === 0) return problemsAfter;
  await writeIfChanged(file, autoConf);
  throw invalidRecoveryOption(added.join("; "));
}

async function originalFiles(dataDirectory: string, backup: string): Promise<Record<string, string | null>> {
  const note = await readRestoreNote(dataDirectory);
  if (note?.backup === backup) return note.originals;
  const originals: Record<string, string | null> = {};
  for (const name of RESTORED_CONFIG_FILES) originals[name] = await readText(join(dataDirectory, name));
  return originals;
}

async function writeIfChanged(file: string, text: string): Promise<void> {
  if ((await readText(file)) !== text) await writeFileAtomic(file, text, CONFIG_FILE_MODE);
}

/** Pure. The configuration is as old as the base backup, and the limits may have been raised in the WAL since, or on the command line. */
function correctionsFor(
  role: RestoreDelivery["role"],
  settings: PostgresqlSettings,
  { limits, modes }: ControlSettings,
): PostgresqlSettings {
  const stale = Object.entries(STALE_RECOVERY_SETTINGS).filter(
    ([name, unset]) => (settings[name] ?? unset) !== unset,
  );
  const raised = Object.entries(limits)
    .filter(([name]) => role === "standby" || name === "max_prepared_transactions")
    .filter(([name, needed]) => Number(settings[name] ?? DEFAULT_LIMITS[name]) < needed)
    .map(([name, needed]): [string, string] => [name, String(needed)]);
  const losesTimestamps =
    isSettingOn(modes["track_commit_timestamp"]) && !isSettingOn(settings["track_commit_timestamp"]);
  return {
    ...Object.fromEntries([...stale, ...raised]),
    ...(losesTimestamps ? { track_commit_timestamp: "on" } : {}),
  };
}

const inspectRestoreHost = async (dataDirectory: string, hasTlsFiles: boolean): Promise<RestoreHost> => ({
  memoryBytes: totalmem(),
  hasTlsFiles,
  subscriptions: await readEnabledSubscriptionNames(dataDirectory),
});

/**
 * Options for the start command if the configured address is in use or belongs to another host; otherwise none. They are not written to
 * the configuration, where they would override a port that the user sets afterwards. `userSettings`: the user's own settings, which stay.
 */
async function spareAddressOptions(
  { directory: dataDirectory, delivery }: RestoreTask,
  settings: PostgresqlSettings,
  userSettings: PostgresqlSettings,
): Promise<PostgresqlSettings> {
  const { port = "5432", listen_addresses: addresses = "localhost" } = settings;
  const taken = [delivery?.isOnSite === true];
  for (const address of settingList(addresses)) taken.push(!(await canListen(Number(port), address)));
  for (const directory of settingList(settings["unix_socket_directories"] ?? "/var/run/postgresql, /tmp"))
    taken.push((await fileSize(join(directory, `.s.PGSQL.${port}.lock`))) !== null);
  if (!taken.includes(true)) return {};
  const spare = await spareAddress(dataDirectory, settings);
  return Object.fromEntries(Object.entries(spare).filter(([name]) => !(name in userSettings)));
}

// Determines how a restored PostgreSQL runs on this host: its user, its start command, and whether the paths in its
// settings are usable.
import { realpath } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { shellQuote } from "../../../../core/text/shell-quote.ts";
import { type DebianCluster, findDebianCluster } from "../../adoption/debian.ts";
import { localPreloadPath, isSettingOn, type PostgresqlSettings } from "../../config/setting-lines.ts";
import { findExecutable, runCommand } from "../../../../platform/runtime/process.ts";
import type { RestoreDelivery, RestoreTask } from "../../../backup/contract.ts";
import { replacedDirectory } from "../../../backup/restore-directory.ts";
import { withLocales } from "../isolated/locales.ts";
import { type ServerAccount, chooseAccount } from "../../../backup/server-account.ts";

export interface DeliveryTarget {
  readonly postgres: string;
  readonly account: ServerAccount;
  /** The data directory of the server that is being replaced. */
  readonly replaces: string | null;
  /** The Debian cluster on this host that uses that data directory. */
  readonly debian: DebianCluster | null;
}

export async function resolveDeliveryTarget(
  { directory, signal }: RestoreTask,
  role: RestoreDelivery["role"],
  programs: Readonly<Record<string, string>>,
): Promise<DeliveryTarget> {
  const postgres = programs["postgres"] ?? "postgres";
  const replaced = role === "copy" ? null : await replacedDirectory(directory);
  const mayBeDebian = role !== "copy" && (await findExecutable("pg_ctlcluster")) !== null;
  const debian = mayBeDebian ? await findDebianCluster(replaced ?? (await realpath(directory))) : null;
  const replaces = replaced ?? (debian === null ? null : directory);
  const account = await chooseAccount(
    directory,
    replaces,
    { program: postgres, usualUser: "postgres" },
    signal,
  );
  return { postgres, account, replaces, debian };
}

/** The key's owner and mode are checked as in PostgreSQL's check_ssl_key_file_permissions. */
const TLS_FILES_USABLE = `for file; do test -r "$file" || exit 1; done
case $(stat -Lc %u:%a "$1") in "$(id -u)":?00 | 0:?[04]0) ;; *) exit 1 ;; esac`;

export async function succeedsAsServer(
  { account }: DeliveryTarget,
  script: string,
  args: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  return (
    (await runCommand([...account.prefix, "sh", "-c", script, "sh", ...args], { signal, cwd: "/" })).code ===
    0
  );
}

export const settingList = (text: string): string[] =>
  text
    .split(",")
    .map((each) => each.trim().replace(/^"(.*)"$/, "$1"))
    .filter((each) => each !== "");

const TLS_FILE_DEFAULTS = {
  ssl_key_file: "server.key",
  ssl_cert_file: "server.crt",
  ssl_ca_file: "",
  ssl_crl_file: "",
  ssl_dh_params_file: "",
};

/** The absolute paths by setting, the key first. */
export const tlsFiles = (settings: PostgresqlSettings, directory: string): PostgresqlSettings =>
  Object.fromEntries(
    Object.entries(TLS_FILE_DEFAULTS).flatMap(([name, fallback]) => {
      const file = settings[name] || fallback;
      return file === "" ? [] : [[name, resolve(directory, file)]];
    }),
  );

export async function canUseTlsFiles(
  settings: PostgresqlSettings,
  target: DeliveryTarget,
  { directory, signal }: RestoreTask,
): Promise<boolean> {
  if (!isSettingOn(settings["ssl"])) return true;
  return await succeedsAsServer(
    target,
    TLS_FILES_USABLE,
    Object.values(tlsFiles(settings, directory)),
    signal,
  );
}

/** `postgres -C` reads and checks the whole configuration without starting a server. */
async function showSetting(
  name: string,
  { postgres, account, debian }: DeliveryTarget,
  { directory, signal }: RestoreTask,
  ...extraSettings: string[]
) {
  const settings = [
    ...extraSettings,
    `data_directory=${directory}`,
    "log_min_messages=log",
    ...(debian === null ? [] : [`config_file=${debian.configFile}`]),
  ];
  const argv = [
    ...account.prefix,
    postgres,
    "-C",
    name,
    "-D",
    directory,
    ...settings.flatMap((setting) => ["-c", setting]),
  ];
  return await runCommand(await withLocales(directory, argv), { signal, cwd: "/", env: { LC_ALL: "C" } });
}

export async function restoredConfigProblems(target: DeliveryTarget, task: RestoreTask): Promise<string[]> {
  const { code, stderr } = await showSetting("port", target, task);
  if (code === 0) return [];
  const lines = stderr
    .trim()
    .split("\n")
    .map((line) => line.replace(/^.*?\b(?:LOG|ERROR|FATAL): +/, ""));
  return lines.filter((line) => lines.length === 1 || !line.endsWith("contains errors"));
}

/**
 * To compute shared_memory_size, `postgres -C` loads the shared libraries, as a start does. Versions before 15 do not have that
 * setting, and are not checked.
 */
export async function unloadableLibraries(target: DeliveryTarget, task: RestoreTask): Promise<string[]> {
  const problems: string[] = [];
  const show = async (name: string) => (await showSetting(name, target, task)).stdout.trim();
  for (const name of [
    "shared_preload_libraries",
    "session_preload_libraries",
    "local_preload_libraries",
    "archive_library",
  ]) {
    const value = await show(name);
    if (value === "" || (name === "archive_library" && (await show("archive_mode")) === "off")) continue;
    const libraries =
      name === "local_preload_libraries" ? settingList(value).map(localPreloadPath).join() : value;
    const { stderr } = await showSetting(
      "shared_memory_size",
      target,
      task,
      `shared_preload_libraries=${libraries}`,
    );
    const reason = /FATAL: +((?:could not (?:access file|load library)|incompatible library).*)/.exec(
      stderr,
    )?.[1];
    if (reason !== undefined) problems.push(`a library in ${name} cannot be loaded on this host: ${reason}`);
  }
  return problems;
}

/** The effective setting, which may be the server's built-in default. */
export const readSocketDirectories = async (target: DeliveryTarget, task: RestoreTask): Promise<string> =>
  (await showSetting("unix_socket_directories", target, task)).stdout.trim();

/** The configured directories if the server could not create its socket in one of them, which is fatal. Debian's tools create theirs. */
export async function unusableSocketDirectories(
  target: DeliveryTarget,
  task: RestoreTask,
): Promise<string | null> {
  if (target.debian !== null) return null;
  const value = await readSocketDirectories(target, task);
  const directories = settingList(value).filter((each) => each.startsWith("/"));
  return (await succeedsAsServer(
    target,
    'for each; do test -w "$each" || exit 1; done',
    directories,
    task.signal,
  ))
    ? null
    : value;
}

const commandOf = (argv: readonly string[]): string =>
  argv.map((word) => (/^[\w/.=-]+$/.test(word) ? word : shellQuote(word))).join(" ");

export function psqlCommand(
  settings: PostgresqlSettings,
  role: string,
  { postgres, account }: DeliveryTarget,
): string {
  // Without -h, a PGHOST in the user's environment would lead psql to another server, such as the original.
  const [directory] = settingList(settings["unix_socket_directories"] ?? "");
  return commandOf([
    ...account.prefix,
    join(dirname(postgres), "psql"),
    "-h",
    directory || "localhost",
    "-p",
    settings["port"] ?? "5432",
    "-U",
    role,
    "postgres",
  ]);
}

/** The directory is always in quotes: `restore --over` replaces it in this text after the rename. */
export function restoredStartCommand(
  directory: string,
  { postgres, account, debian }: Pick<DeliveryTarget, "postgres" | "account" | "debian">,
  settings: PostgresqlSettings,
): string {
  if (debian !== null) return commandOf(["pg_ctlcluster", debian.series, debian.name, "start"]);
  const program = commandOf([...account.prefix, join(dirname(postgres), "pg_ctl")]);
  // pg_ctl passes these through a shell of its own.
  const options = commandOf(Object.entries(settings).map(([name, value]) => `--${name}=${value}`));
  return `${program} -D ${shellQuote(directory)} -l ${shellQuote(join(directory, "logfile"))}${options === "" ? "" : ` -o ${shellQuote(options)}`} start`;
}

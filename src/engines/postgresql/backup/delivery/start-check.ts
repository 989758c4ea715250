// Finds what would stop a restored server although `postgres -C` accepts its configuration.
//
// The postmaster allocates shared memory, loads the TLS files and pg_hba.conf, and creates its socket before it reads any data. It is
// therefore started with the final configuration on a directory that has nothing but pg_control, where it cannot begin recovery.
// A start on the restored data would run subscriptions, archiving and background workers.
import { join, resolve } from "node:path";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { canListen } from "../../../../platform/runtime/can-listen.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { createServerDirectory } from "../../../shared/temporary-server.ts";
import { AUTO_CONF } from "../../config/restore-overrides.ts";
import { isSettingOn, type PostgresqlSettings } from "../../config/setting-lines.ts";
import { startTemporaryPostgresql } from "../../temporary-server.ts";
import { type DeliveryTarget, settingList, succeedsAsServer, tlsFiles } from "./target.ts";

const START_WITHIN_MS = 120_000;
/** The startup process fails on this first, and it runs only after all checks of the postmaster. */
const PASSED = /required WAL directory "pg_wal" does not exist/;
const PROGRESS = /^(?:starting PostgreSQL|listening on|database system is shut down)/;
/** PostgreSQL creates the directory, but not its parents. */
const LOG_DIRECTORY_USABLE = 'if test -e "$1"; then test -w "$1"; else test -w "$(dirname "$1")"; fi';
const PREPARE =
  'mkdir "$2/global" "$2/pg_dynshmem" "$2/pg_notify" "$2/pg_tblspc" && cp "$1/global/pg_control" "$2/global" && cp "$1/PG_VERSION" "$2" && ln -s "$1/$3" "$2"';

export async function startObstacles(
  settings: PostgresqlSettings,
  target: DeliveryTarget,
  task: RestoreTask,
): Promise<string[]> {
  const addresses = settingList(settings["listen_addresses"] ?? "");
  const usable = await Promise.all(addresses.map((address) => canListen(0, address)));
  const logDirectory = resolve(task.directory, settings["log_directory"] ?? "log");
  return [
    // One usable address is enough for PostgreSQL.
    addresses.length > 0 &&
      !usable.includes(true) &&
      `listen_addresses names no address of this host: ${addresses.join(", ")}`,
    isSettingOn(settings["logging_collector"]) &&
      !(await succeedsAsServer(target, LOG_DIRECTORY_USABLE, [logDirectory], task.signal)) &&
      `${target.account.name} cannot write to the log_directory ${logDirectory}`,
    await postmasterFailure(settings, target, task),
  ].filter((cause) => typeof cause === "string");
}

async function postmasterFailure(
  settings: PostgresqlSettings,
  { postgres, debian }: DeliveryTarget,
  { directory, signal }: RestoreTask,
): Promise<string | null> {
  await using scratch = await createServerDirectory(directory);
  const prepared = await runCommand(
    asUnprivilegedUser(["sh", "-c", PREPARE, "sh", directory, scratch.path, AUTO_CONF], directory),
    { signal },
  );
  if (prepared.code !== 0)
    return `the server's user cannot read the restored files: ${prepared.stderr.trim()}`;
  await using server = await startTemporaryPostgresql([postgres, "-D", directory], {
    directory: scratch.path,
    ownerOf: directory,
    isRestored: true,
    configFile: {
      ...(debian === null ? {} : { config_file: debian.configFile }),
      ...tlsFiles(settings, directory),
      // The passphrase command may prompt, or need the network.
      ssl: settings["ssl_passphrase_command"] ? "off" : (settings["ssl"] ?? "off"),
      data_directory: scratch.path,
      external_pid_file: join(scratch.path, "external.pid"),
      shared_preload_libraries: "",
      logging_collector: "off",
      log_destination: "stderr",
      log_min_messages: "log",
      log_error_verbosity: "default",
      log_line_prefix: "",
      lc_messages: "C",
    },
  });
  const hasPassed = async () => (PASSED.test(await server.log()) ? true : null);
  await server.waitFor(hasPassed, AbortSignal.any([signal, AbortSignal.timeout(START_WITHIN_MS)]));
  signal.throwIfAborted();
  if (await hasPassed()) return null;
  const reasons = (await server.log())
    .split("\n")
    .map((line) => line.replace(/^[A-Z]+: +/, ""))
    .filter((line) => line !== "" && !PROGRESS.test(line));
  if (!server.exited.aborted) reasons.push(`it was still starting after ${START_WITHIN_MS / 1_000} s`);
  return `the server does not start with its configuration on this host: ${reasons.join("; ")}`;
}

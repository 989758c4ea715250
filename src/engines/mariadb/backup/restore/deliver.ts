// Writes the option file of a restored data directory and builds the command that starts a server on it.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { ifMissing } from "../../../../platform/runtime/files/expected-errors.ts";
import { usageError, definiteError } from "../../../../core/outcome.ts";
import { shellQuote } from "../../../../core/text/shell-quote.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { canListen } from "../../../../platform/runtime/can-listen.ts";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";
import type { RestoreDelivery, DisabledFeature, RestoreResult } from "../../../backup/contract.ts";
import {
  type IsolatedMariadb,
  OUTBOUND_PLUGINS,
  type IsolatedMariadbSpec,
  withoutPlugins,
} from "../isolated-server.ts";
import { currentPreparedXa } from "../base/prepared-xa.ts";
import {
  INERT_COPY_SETTINGS,
  restoredCopySettings,
  RESTORED_OPTION_FILE,
  formatOptionFile,
  type MariadbServerSettings,
} from "../server-settings.ts";
import { restoredMariadbProblems } from "./host-problems.ts";

const EVENTS = "SELECT CONCAT(db, '.', name) AS name FROM mysql.event WHERE status = 'ENABLED' ORDER BY 1";
const PLUGINS = "SELECT LOWER(name) AS name FROM mysql.plugin ORDER BY 1";
const COPY_PORTS = { first: 3307, last: 3406 };
/** In the data directory, which only its owner can enter: root@localhost of a managed server has no password. */
const SOCKET_FILE = "mariadbd.sock";
/** The user may have created the data directory, with any mode. */
const WRITE_PRIVATELY = 'chmod go= "$2" && umask 077 && exec cat >"$1"';
/** sun_path holds 108 bytes. */
const SOCKET_MAX_BYTES = 107;

/** Only its owner can make the directory private, which otherwise would fail after the whole restore. */
export async function requireOwnDirectory(dataDirectory: string): Promise<void> {
  const stats = await stat(dataDirectory).catch(ifMissing(null));
  const userId = process.getuid?.();
  if (stats === null || userId === 0 || stats.uid === userId) return;
  throw usageError(
    "this directory belongs to another user, so the server's socket in it cannot be made private",
    dataDirectory,
    "restore into a new subdirectory of it",
  );
}

export function refuseUnsupportedDelivery(
  delivery: RestoreDelivery | undefined,
  dataDirectory: string,
): void {
  const refused = (what: string, next: string) =>
    definiteError("RESTORE_OPTION_UNSUPPORTED", 2, what, dataDirectory, next);
  if (delivery?.role === "standby")
    throw refused(
      "a MariaDB backup cannot be restored as a standby",
      "restore it without that option, then run CHANGE MASTER TO … MASTER_USE_GTID=slave_pos: gtid_slave_pos is already set",
    );
  const names = Object.keys(delivery?.settings ?? {});
  if (names.length > 0)
    throw refused(
      `recovery options are not supported for MariaDB: ${names.join(", ")}`,
      `restore without them, then add them to ${RESTORED_OPTION_FILE} in the restored directory`,
    );
}

export async function deliverMariadbRestore(
  server: IsolatedMariadb,
  spec: IsolatedMariadbSpec,
  role: RestoreDelivery["role"],
): Promise<Pick<RestoreResult, "start" | "disabled" | "problems">> {
  const { directory: dataDirectory, settings, signal } = spec;
  const optionFile = join(dataDirectory, RESTORED_OPTION_FILE);
  const isCopy = role === "copy";
  const { overrides, disabled } = isCopy
    ? await disableSideEffects(server, settings, optionFile)
    : { overrides: {}, disabled: [] };
  const input = formatOptionFile({
    ...(isCopy ? { ...restoredCopySettings(settings), ...overrides } : settings),
    socket: SOCKET_FILE,
  });
  await runCommandOk(
    asUnprivilegedUser(["sh", "-c", WRITE_PRIVATELY, "sh", optionFile, dataDirectory], dataDirectory),
    {
      input,
      signal,
    },
  );
  const prepared = (await currentPreparedXa(server)).map((xid) => ({
    what: `XA transaction ${xid} is prepared and holds its locks`,
    enable: `XA COMMIT ${xid}, or XA ROLLBACK ${xid}`,
  }));
  return {
    start: await mariadbStartCommand(spec.programs, dataDirectory, isCopy),
    disabled: [...disabled, ...prepared],
    problems: await restoredMariadbProblems(await server.log(), settings, role),
  };
}

/** A copy gets a port of its own. Under root, the server runs as `user`, or else as the owner of the directory. */
export async function mariadbStartCommand(
  programs: IsolatedMariadbSpec["programs"],
  dataDirectory: string,
  isCopy: boolean,
  user?: string,
): Promise<string> {
  const socket = join(dataDirectory, SOCKET_FILE);
  const argv = [
    programs["mariadbd"],
    `--defaults-file=${shellQuote(join(dataDirectory, RESTORED_OPTION_FILE))}`,
    `--datadir=${shellQuote(dataDirectory)}`,
    // The server resolves a relative path in its data directory.
    `--socket=${Buffer.byteLength(socket) > SOCKET_MAX_BYTES ? SOCKET_FILE : shellQuote(socket)}`,
    ...(isCopy ? [await freePortOption()] : []),
    ...(process.getuid?.() === 0
      ? [`--user=${user ?? (await foreignOwner(dataDirectory))?.uid ?? "root"}`]
      : []),
  ];
  return argv.join(" ");
}

async function disableSideEffects(
  server: IsolatedMariadb,
  settings: MariadbServerSettings,
  optionFile: string,
) {
  const names = async (text: string) => (await server.query(text)).map(({ name }) => String(name));
  const events = await names(EVENTS);
  const plugins = (await names(PLUGINS)).filter((name) => OUTBOUND_PLUGINS.includes(name));
  const overrides: MariadbServerSettings = { ...INERT_COPY_SETTINGS, ...withoutPlugins(plugins) };
  const disabled: DisabledFeature[] = plugins.map((name) => ({
    what: `plugin ${name}`,
    enable: `remove loose_plugin_${name} from ${optionFile} and restart the server`,
  }));
  if (events.length > 0 && settings["event_scheduler"] !== "OFF")
    disabled.push({
      what: `event scheduler (${events.join(", ")})`,
      enable: "SET GLOBAL event_scheduler = ON",
    });
  return { overrides, disabled };
}

/** Production may be using the default port on this host. */
async function freePortOption(): Promise<string> {
  for (let port = COPY_PORTS.first; port <= COPY_PORTS.last; port += 1)
    if (await canListen(port)) return `--port=${port}`;
  return "--skip-networking";
}

// Finds what a restored MariaDB needs and this host lacks: the libraries of plugins and functions, and its address.
import { failing, type Problem } from "../../../../core/problem.ts";
import { canListen } from "../../../../platform/runtime/can-listen.ts";
import type { RestoreDelivery } from "../../../backup/contract.ts";
import { type MariadbServerSettings, RESTORED_OPTION_FILE } from "../server-settings.ts";

/** The server logs a plugin or function library that it cannot load, and starts without it. */
const UNLOADED_LIBRARY = /Can't open shared library '([^']+)'.*/g;

export async function restoredMariadbProblems(
  serverLog: string,
  settings: MariadbServerSettings,
  role: RestoreDelivery["role"],
): Promise<Problem[]> {
  const libraries = new Map(
    [...serverLog.matchAll(UNLOADED_LIBRARY)].map(([message, library]) => [library, message]),
  );
  const problems = [...libraries.values()].map((message) =>
    failing(
      "DATABASE_UNUSABLE",
      `a plugin or function cannot be loaded on this host: ${message}`,
      "install the missing library on this host before you start the server",
    ),
  );
  if (role === "copy" || settings["skip_networking"] === "ON") return problems;
  for (const address of settings["bind_address"]?.split(",") ?? [])
    if (!(await canListen(0, address.trim())))
      problems.push(
        failing(
          "RESTORED_CANNOT_START",
          `bind_address names ${address}, which is not an address of this host`,
          `correct it in ${RESTORED_OPTION_FILE} in the data directory; the restore need not be repeated`,
        ),
      );
  return problems;
}

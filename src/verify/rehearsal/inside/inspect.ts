// Runs the built-in verification of a database in the environment: it reads every table, and looks for defects.
import { OutlastError } from "../../../core/outcome.ts";
import type { CopyServer, Inventory, TableCount } from "../../../engines/backup/rehearsal-contract.ts";
import { isCausedByHost } from "../blame.ts";
import { failureOf } from "./probes.ts";
import type { MethodInput, MethodOutput } from "./protocol.ts";

const INSPECTED_WITHIN_MS = 24 * 3_600_000;
const OWN_QUERY = /^the query "(.{1,300}?)" failed: /;

/** For a driver without `inventory`. */
async function countTables(server: CopyServer, signal: AbortSignal): Promise<Inventory> {
  const names = (await server.tables?.(signal)) ?? new Map<string, readonly string[]>();
  const tables: TableCount[] = [];
  for (const [database, each] of names)
    for (const table of each) {
      const rows = Number(await server.query({ database, text: `select count(*) from ${table}` }, signal));
      tables.push({ database, table: table.replace(/^only /, ""), partitionOf: null, rows });
    }
  return { databases: [...names.keys()], tables };
}

/** Throws only if the cause lies in this host. */
export async function inspectCopy(
  server: CopyServer,
  scope: Omit<MethodInput<"inspect">, "name">,
): Promise<MethodOutput<"inspect">> {
  const signal = AbortSignal.timeout(INSPECTED_WITHIN_MS);
  try {
    const inventory = await (server.inventory?.(scope, signal) ?? countTables(server, signal));
    return { inventory, defects: (await server.findDefects?.(scope, signal)) ?? [] };
  } catch (cause) {
    if (signal.aborted || (cause instanceof OutlastError && isCausedByHost(cause.failure, "recover")))
      throw cause;
    const { reason, output } = failureOf(cause);
    // The driver's own query names the table. The server's message after it may quote a row.
    const query = cause instanceof OutlastError ? OWN_QUERY.exec(cause.failure.what)?.[1] : undefined;
    return { reason: query === undefined ? reason : `${reason}: ${query}`, output };
  }
}

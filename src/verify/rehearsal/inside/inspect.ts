// Runs the built-in verification of a database in the environment: it reads every table, and looks for defects.
import { OutlastError } from "../../../core/outcome.ts";
import type { CopyServer } from "../../../engines/backup/rehearsal-contract.ts";
import { isCausedByHost } from "../blame.ts";
import { failureOf } from "./probes.ts";
import type { MethodInput, MethodOutput } from "./protocol.ts";

const INSPECTED_WITHIN_MS = 24 * 3_600_000;
const OWN_QUERY = /^the query "(.{1,300}?)" failed: /;

/** Throws only if the cause lies in this host. */
export async function inspectCopy(
  server: CopyServer,
  scope: Omit<MethodInput<"inspect">, "name">,
): Promise<MethodOutput<"inspect">> {
  const signal = AbortSignal.timeout(INSPECTED_WITHIN_MS);
  try {
    const inventory = await server.inventory(scope, signal);
    return { inventory, defects: await server.findDefects(scope, signal) };
  } catch (cause) {
    if (signal.aborted || (cause instanceof OutlastError && isCausedByHost(cause.failure, "recover")))
      throw cause;
    const { reason, output } = failureOf(cause);
    // The driver's own query names the table. The server's message after it may quote a row.
    const query = cause instanceof OutlastError ? OWN_QUERY.exec(cause.failure.what)?.[1] : undefined;
    return { reason: query === undefined ? reason : `${reason}: ${query}`, output };
  }
}

// Refuses a plan that does not match a site's existing data, before the agent starts. A volume's name, size and mode
// are fixed for life. Under a different plan its data would appear to be missing, and a site without data is reseeded
// from another.
import { join } from "node:path";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { definiteError } from "../../core/outcome.ts";
import { hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import { readAdoptionRecord } from "../../engines/postgresql/adoption/record.ts";
import { engineFacts } from "../../engines/table.ts";
import { formatSize } from "../../core/text/units.ts";
import { readExistingReplica } from "../../storage/volumes/member/existing-replica.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import { strategyOf } from "../table.ts";

/** Whether an agent has run in this directory. */
export const holdsMember = async (dataDirectory: string): Promise<boolean> =>
  (await listDirectory(dataDirectory)).some((name) => name === "store" || name === "member.log");

/** `dataDirectory` is the agent's directory. Throws DATA_OF_ANOTHER_KIND or VOLUME_OF_ANOTHER (exit 4). */
export async function checkExistingData(plan: Plan, dataDirectory: string): Promise<void> {
  const memberDirectory = join(dataDirectory, "member");
  // The ledger's access rules would replace the user's.
  if (!hasUserDatabases(plan) && (await readAdoptionRecord(memberDirectory)) !== null)
    throw definiteError(
      "DATA_OF_ANOTHER_KIND",
      4,
      "the directory holds an adopted server, but the plan would run the sample ledger",
      memberDirectory,
      "write 'databases: yours' in spec.workload; nothing was changed",
    );
  const existingReplica = await readExistingReplica(memberDirectory);
  const plannedVolume = plan.strategy.kind === "volume-replication" ? plan.strategy.volume : null;
  const mismatchError = (code: ErrorCode, what: string, originalSetting: string) =>
    definiteError(
      code,
      4,
      what,
      memberDirectory,
      `restore ${originalSetting} in the plan; nothing was changed. To change the volume, use a new data directory and copy the data into it (docs/how-to/volumes.md)`,
    );
  if (existingReplica === null) {
    if (await hasOtherFiles(plan, memberDirectory))
      throw mismatchError(
        "DATA_OF_ANOTHER_KIND",
        `the directory holds ${plan.workload.engine} data files, but the plan specifies ${plannedVolume === null ? `${plan.strategy.kind}, which uses another layout` : "a volume"}`,
        "the original strategy",
      );
    return;
  }
  const { name, bytes, mode } = existingReplica;
  const plannedMode =
    plannedVolume === null ? null : plannedVolume.everyMs === undefined ? "synchronous" : "asynchronous";
  if (plannedMode !== mode)
    throw mismatchError(
      "DATA_OF_ANOTHER_KIND",
      `the directory holds a volume in ${mode} mode, but the plan specifies ${plannedMode === null ? "no volume" : `${plannedMode} mode`}`,
      `"kind: volume-replication, mode: ${mode}"`,
    );
  if (bytes !== plannedVolume?.bytes)
    throw mismatchError(
      "VOLUME_OF_ANOTHER",
      `the existing volume has a size of ${formatSize(bytes)}, but the plan specifies ${formatSize(plannedVolume?.bytes ?? 0)}`,
      `"size: ${formatSize(bytes)}"`,
    );
  if (name !== plan.name)
    throw mismatchError(
      "VOLUME_OF_ANOTHER",
      `the existing volume belongs to "${name}", but the plan is named "${plan.name}"`,
      `"name: ${name}"`,
    );
}

/**
 * Whether the directory has this engine's data in another strategy's layout. A user's program runs only on a volume.
 */
async function hasOtherFiles(plan: Plan, memberDirectory: string): Promise<boolean> {
  if (plan.workload.engine === "program") return false;
  const defaultFacts = engineFacts(plan.workload.engine);
  const plannedFacts = plan.strategy.kind === "volume-replication" ? null : strategyOf(plan).engineFacts;
  for (const facts of [
    defaultFacts,
    "withColdSite" in defaultFacts ? defaultFacts.withColdSite : undefined,
  ]) {
    if (facts === undefined || facts === plannedFacts) continue;
    const driver = (await facts.engine())({
      cacheDirectory: defaultCacheDirectory(),
      progress: () => undefined,
    });
    if (await driver.hasData(memberDirectory)) return true;
  }
  return false;
}

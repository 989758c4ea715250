// Turns the value of `drill run --from-backup` into a rehearsal.
import { resolve } from "node:path";
import { parseRepositoryLocation } from "../../core/backup.ts";
import { usageError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../platform/runtime/directories.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { loadRehearsal } from "../../verify/rehearsal/load.ts";
import { rehearsalOfRepository, withTokenDirectory } from "../../verify/rehearsal/single-backup.ts";
import type { RehearsalSpec } from "../../verify/rehearsal/spec.ts";
import type { DrillSeriesOptions } from "../../verify/sessions/drill-series.ts";
import { invalidLocationError } from "./repository.ts";

const OPTION = "--from-backup";

export async function rehearsalOf(source: string | true, { name, backup }: Plan): Promise<RehearsalSpec> {
  if (source === true) {
    if (backup !== undefined) return rehearsalOfRepository(backup, name);
    throw usageError(
      `the plan ${name} has no backups`,
      OPTION,
      `name a rehearsal file, a dump or a repository: ${OPTION} rehearsal.yaml`,
    );
  }
  if (/\.ya?ml$/i.test(source)) return await loadRehearsal(source);
  const storage = parseRepositoryLocation(source, null);
  if (storage === null) throw invalidLocationError(source, OPTION);
  return rehearsalOfRepository({ storage, passwordFile: backup?.passwordFile ?? "" }, name);
}

export const userDataOf = async (
  source: string | true,
  { directory, certificates }: { readonly directory: string; readonly certificates: string },
  plan: Plan,
  signal: AbortSignal,
): Promise<DrillSeriesOptions["userData"]> => ({
  rehearsal: withTokenDirectory(await rehearsalOf(source, plan), certificates),
  context: { ...driverEnvironment(), signal, clock, progress: printProgress, directory: resolve(directory) },
});

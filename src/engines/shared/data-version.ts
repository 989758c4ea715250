// Chooses the engine version from the existing data. A newer series installed next to the old one either cannot read
// the data or changes it irreversibly.
import { done, type Outcome } from "../../core/outcome.ts";
import type { EngineProcess } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";

/** Returns the version to provision. `planVersion` is the plan's version, or null for any. */
export async function versionForData(
  engine: Pick<EngineProcess, "dataSeries">,
  memberDirectory: string,
  planVersion: string | null,
): Promise<Outcome<string | null>> {
  const dataSeries = (await engine.dataSeries?.(memberDirectory)) ?? null;
  if (dataSeries === null || planVersion === dataSeries || planVersion?.startsWith(`${dataSeries}.`) === true)
    return done(planVersion);
  if (planVersion === null) return done(dataSeries);
  return definiteFailure(
    "DATA_OF_OTHER_VERSION",
    `the plan specifies version ${planVersion}, but the data was written by version ${dataSeries}`,
    memberDirectory,
    `set "version: ${dataSeries}" in the plan, or upgrade the data to ${planVersion} first (PostgreSQL: docs/how-to/upgrade.md#major-upgrade)`,
  );
}

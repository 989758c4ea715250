// Identifies a site's consensus store by the forced recovery that created it. The record is in the site's store directory and
// in its status, so that two sites can compare their stores while neither has a quorum.
import { join } from "node:path";
import { type ForcedRecovery, forcedRecoverySchema } from "../../../core/api/agent-workflows.ts";
import { currentHost } from "../../host.ts";

const FILE = "forced-recovery.json";

/** Returns null if the site still uses the workload's first store. */
export async function readForcedRecovery(storeDirectory: string): Promise<ForcedRecovery | null> {
  const text = await currentHost().readText(join(storeDirectory, FILE));
  return text === null ? null : forcedRecoverySchema.parse(JSON.parse(text));
}

export const writeForcedRecovery = (storeDirectory: string, recovery: ForcedRecovery): Promise<void> =>
  currentHost().writeFileAtomic(join(storeDirectory, FILE), `${JSON.stringify(recovery, null, 2)}\n`);

export const generationOf = (recovery: ForcedRecovery | null | undefined): number =>
  recovery?.generation ?? 1;

/** How another site's store relates to this site's. "conflicting" stores were forced independently of each other. */
export type StoreRelation = "same" | "older" | "newer" | "conflicting";

export function storeRelation(own: ForcedRecovery | null, other: ForcedRecovery | null): StoreRelation {
  const lead = generationOf(other) - generationOf(own);
  if (lead !== 0) return lead > 0 ? "newer" : "older";
  return own?.site === other?.site && own?.at === other?.at ? "same" : "conflicting";
}

/** A store has one key under this prefix for each generation from 2 to its own. */
export const FORCED_RECOVERIES_PREFIX = "forced-recoveries/";
export const forcedRecoveryKey = (generation: number): string => `${FORCED_RECOVERIES_PREFIX}${generation}`;

// Checks what a drill requires whatever the plan's objectives: the clients are served again, and the data is protected again. Pure.
import type { ClientImpact } from "../../core/results/client-impact.ts";
import type { ObjectiveResult } from "../../core/results/drill-result.ts";
import type { DrillCriteria } from "../sites/contract.ts";
import { type MeasuredRecovery, measuredRecovery } from "./objectives.ts";

/** Applies if there is no RTO objective. A restore always has this result, and another drill only if it is not met. */
export function clientRecoveryResult(
  { objectives, restoredBackup, requiresFullRecovery, failoverRequestedAtNs }: DrillCriteria,
  { longestOutageMs, undecided, onlyOnceHealed }: MeasuredRecovery,
  hasCountedClients: boolean,
): ObjectiveResult[] {
  if (objectives.recoveryTimeMs !== null) return [];
  const hasRecovered = longestOutageMs !== null;
  const result = { name: "recovery time", unit: "ms", asked: "any", measured: longestOutageMs } as const;
  if (restoredBackup !== undefined) return [{ ...result, met: hasRecovered }];
  if (requiresFullRecovery !== true || !hasCountedClients) return [];
  if (!hasRecovered) return [{ ...result, met: undecided === undefined ? false : null }];
  // An operator's failover is meant to serve the clients without the lost sites.
  return onlyOnceHealed && failoverRequestedAtNs !== undefined ? [{ ...result, met: null }] : [];
}

/** If the only region's clients run in a cluster, none counts. They must then show that the service resumed. */
export function doubtsAboutExcludedRegions(
  criteria: DrillCriteria,
  clients: readonly ClientImpact[],
): string[] {
  if (criteria.restoredBackup !== undefined || clients.some(({ counted }) => counted)) return [];
  const excluded = clients.filter(({ profile }) => !criteria.excludedFromRto.profiles.includes(profile));
  return clientRecoveryResult(criteria, measuredRecovery(excluded, true), excluded.length > 0).length === 0
    ? []
    : [
        "no client counts towards the RTO, and those in the region of the fault did not show a recovery; add a region that the fault spares to the plan",
      ];
}

/** A restored database whose new writes reach no repository cannot be restored a second time. */
const BACKUPS_NOT_RESUMED: ObjectiveResult = {
  name: "backups after the restore",
  unit: "verdict",
  asked: "resumed",
  measured: "not resumed",
  met: false,
};

/** The plan sets no time for this, so a site that is still catching up has missed no objective. */
const REDUNDANCY_NOT_RESTORED: ObjectiveResult = {
  name: "redundancy after the heal",
  unit: "verdict",
  asked: "restored",
  measured: "not restored",
  met: null,
};

/** For a drill that stopped waiting for redundancy. */
export function missingRedundancyResult(
  { requiresFullRecovery }: DrillCriteria,
  wasRestored: boolean,
): ObjectiveResult[] {
  if (wasRestored) return [BACKUPS_NOT_RESUMED];
  return requiresFullRecovery === true ? [REDUNDANCY_NOT_RESTORED] : [];
}

export const doubtsAboutRedundancy = (results: readonly ObjectiveResult[]): string[] =>
  results.includes(REDUNDANCY_NOT_RESTORED)
    ? [
        "redundancy had not been restored when the drill stopped waiting; the logs in the evidence show what the returning site was doing",
      ]
    : [];
